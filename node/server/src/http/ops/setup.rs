//! The page of a server that is not set up yet: one form, for people who have the link to it. All other requests are told that there is nothing here
//! yet.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use hyper::body::Incoming;
use hyper::header::{ACCEPT_LANGUAGE, CONNECTION, DATE, HOST, HeaderValue, RETRY_AFTER};
use hyper::{HeaderMap, StatusCode, Uri};
use serde_json::json;
use symbolon_api::readiness::{Condition, Readiness};
use symbolon_core::login::MIN_PASSWORD_CHARS;
use zeroize::Zeroizing;

use crate::config::acme::{self, ChallengeKind};
use crate::crypto::password::MAX_PASSWORD_BYTES;
use crate::http::login::new_password::easy_to_guess;
use crate::http::login::people::{again, asset, go, render, tell};
use crate::http::login::sign_in::AFTER_SETUP;
use crate::http::middleware::reply::to_json;
use crate::http::middleware::{error, read};
use crate::http::pages::{Pages, Site};
use crate::http::{ApiError, date, names_one_host, unless_it_panics};
use crate::i18n::{Texts, Words};
use crate::net::server;
use crate::net::urls::{origin_of, with_default_scheme};
use crate::runtime::ports::Pending;
use crate::setup::first_start::{SetupError, SetupForm, SetupState, link};

/// What this server is called where its operator gave no name.
const NAME: &str = "Symbolon";
/// The name that most administrators take.
const ADMINISTRATOR: &str = "admin";
/// The error for programs, which get no page.
const NOT_YET: &str = "this server is not set up yet: open the setup link that it printed at startup, or run \
     `symbolon setup` to get the link";

#[derive(Template)]
#[template(path = "setup.html")]
struct SetupPage<'a> {
    site: Site,
    token: &'a str,
    address: &'a str,
    /// Whether the configuration already sets the public address.
    is_chosen: bool,
    name: &'a str,
    min_password_chars: usize,
    acme: Option<AcmeOffer<'a>>,
    problem: Option<Words<'a>>,
}

/// The checkbox that enables ACME.
struct AcmeOffer<'a> {
    ca: String,
    terms_url: &'a str,
    /// The port to which the CA connects; `None` for DNS-01.
    port: Option<u16>,
    /// Whether the address has a public host name. The page's script updates this while the user types.
    is_shown: bool,
    is_checked: bool,
}

/// Answers for a server that is not set up yet.
pub struct SetupResponder {
    router: Router,
    desk: Arc<SetupState>,
}

impl SetupResponder {
    pub fn new(desk: Arc<SetupState>) -> SetupResponder {
        let page = Router::new().route(link::PATH, get(show).post(fill_in)).route("/ui/assets/{name}", get(asset));
        let router = page.merge(for_health_checks()).fallback(nothing).with_state(desk.clone());
        SetupResponder { router, desk }
    }

    /// The answers on a port for monitoring: `/livez` and `/readyz`. That port does not serve the setup page, which
    /// requires TLS.
    pub fn for_health_checks(desk: Arc<SetupState>) -> SetupResponder {
        SetupResponder { router: for_health_checks().fallback(nothing).with_state(desk.clone()), desk }
    }
}

fn for_health_checks() -> Router<Arc<SetupState>> {
    Router::new().route("/livez", get(|| async { axum::Json(json!({ "alive": true })) })).route("/readyz", get(ready))
}

impl server::Respond for SetupResponder {
    fn answer(self: Arc<Self>, request: hyper::Request<Incoming>) -> Pending<Response<Body>> {
        Box::pin(async move {
            let mut response = match names_one_host(&request) {
                true => unless_it_panics(server::route(self.router.clone(), request)).await,
                false => {
                    ApiError::new(400, "invalid", "the request must have exactly one Host header").into_response()
                }
            };
            response.headers_mut().insert(DATE, date(self.desk.now()));
            response
        })
    }
}

/// The answer to the setup link once the server is set up: people keep the link, and a second browser may have had the
/// page open.
pub(in crate::http) async fn done(app: Pages) -> Response {
    let (site, text) = (app.site(), &app.text.setup);
    let account = site.at("/ui/account");
    tell(site, StatusCode::GONE, (text.done(), text.done_lead(account)))
}

/// A request, and the texts in the language of its sender.
struct SetupRequest<'a> {
    desk: &'a SetupState,
    headers: &'a HeaderMap,
    text: Arc<Texts>,
    path: &'a str,
}

impl<'a> SetupRequest<'a> {
    fn of(desk: &'a SetupState, headers: &'a HeaderMap, address: &'a Uri) -> SetupRequest<'a> {
        let accepted = headers.get(ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        SetupRequest { desk, headers, text: desk.languages.choose("", accepted), path: address.path() }
    }

    fn site(&self) -> Site {
        // A proxy may have taken a path away, so all addresses are relative to that of the page.
        let root = match self.path.matches('/').count() {
            0 | 1 => ".".to_owned(),
            depth => vec![".."; depth - 1].join("/"),
        };
        let name = Some(self.desk.name()).filter(|name| !name.is_empty()).unwrap_or(NAME).to_owned();
        let (text, host) = (self.text.clone(), name.clone());
        Site {
            text,
            host,
            name,
            has_logo: false,
            logo_style: Default::default(),
            has_accent: false,
            root,
            has_passkeys: false,
            help: Words::of(""),
            names: Default::default(),
        }
    }

    /// The address that the browser used, as far as the headers tell. People see it, and can change it.
    fn address(&self) -> String {
        let header = |name: &str| self.headers.get(name).and_then(|value| value.to_str().ok());
        // Each proxy on the way may have added a value of its own. The first value is that of the proxy that the browser reached.
        let told = |name: &str| header(name).and_then(|value| value.split(',').next()).map(str::trim);
        let scheme = match (self.desk.speaks_tls(), told("x-forwarded-proto")) {
            (_, Some("https")) | (true, _) => "https",
            (false, _) => "http",
        };
        let host = told("x-forwarded-host").or(header(HOST.as_str())).unwrap_or_default();
        origin_of(&format!("{scheme}://{host}"))
    }

    fn page<'b>(
        &'b self,
        token: &'b str,
        address: &'b str,
        name: &'b str,
        problem: Option<Words<'b>>,
    ) -> SetupPage<'b> {
        let chosen = self.desk.chosen_address();
        let host = acme::host(&with_default_scheme(chosen.unwrap_or(address).trim()));
        let acme = self.desk.acme_offer().map(|settings| AcmeOffer {
            ca: settings.ca_name(),
            terms_url: settings.terms_url(),
            port: match settings.challenge {
                ChallengeKind::TlsAlpn => Some(443),
                ChallengeKind::Http => Some(80),
                ChallengeKind::Dns => None,
            },
            is_shown: acme::is_public_name(&host),
            is_checked: false,
        });
        SetupPage {
            site: self.site(),
            acme,
            token,
            address: chosen.unwrap_or(address),
            is_chosen: chosen.is_some(),
            name,
            min_password_chars: MIN_PASSWORD_CHARS,
            problem,
        }
    }

    fn is_over(&self) -> Response {
        let text = &self.text.setup;
        tell(self.site(), StatusCode::FORBIDDEN, (text.over(), text.over_lead()))
    }
}

/// What stands behind `token=`.
fn token_in(address: &Uri) -> &str {
    let query = address.query().unwrap_or_default();
    query.split('&').find_map(|pair| pair.strip_prefix("token=")).unwrap_or_default()
}

async fn show(State(desk): State<Arc<SetupState>>, headers: HeaderMap, address: Uri) -> Response {
    let (caller, token) = (SetupRequest::of(&desk, &headers, &address), token_in(&address));
    match desk.admits(token) {
        true => render(&caller.page(token, &caller.address(), ADMINISTRATOR, None)),
        false => caller.is_over(),
    }
}

async fn fill_in(
    State(desk): State<Arc<SetupState>>,
    ConnectInfo(peer): ConnectInfo<std::net::SocketAddr>,
    headers: HeaderMap,
    address: Uri,
    request: Request,
) -> Result<Response, ApiError> {
    let (caller, token) = (SetupRequest::of(&desk, &headers, &address), token_in(&address));
    if !desk.admits(token) {
        return Ok(caller.is_over());
    }
    let form = read::form(request.into_body()).await?;
    let field = |name: &str| form.get(name).unwrap_or_default();
    let (issuer, name) = (field("address"), field("name"));
    let text = &caller.text.setup;
    let uses_acme = form.get("acme").is_some();
    let asked_anew = |problem: Words<'_>| {
        let mut page = caller.page(token, issuer, name, Some(problem));
        page.acme.iter_mut().for_each(|offer| offer.is_checked = uses_acme && offer.is_shown);
        Ok(again(&page))
    };
    let password = Zeroizing::new(field("password").to_owned());
    // Browsers without scripts ask for the password twice. In all others people can make it visible.
    if form.get("again").is_some_and(|again| again != *password) {
        return asked_anew(text.differ());
    }
    let answers = SetupForm { address: issuer.to_owned(), name: name.to_owned(), password, uses_acme };
    match desk.make(answers).await {
        Ok(()) => {
            tracing::info!(by = %peer.ip(), "setup form submitted and node created");
            // The new node answers only on new connections, so this connection is closed.
            let mut response = go(&format!("sign-in?{AFTER_SETUP}"));
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            Ok(response)
        }
        Err(SetupError::Address) => asked_anew(text.wrong_address()),
        Err(SetupError::Insecure) => asked_anew(text.insecure()),
        Err(SetupError::Acme) => asked_anew(text.acme_unavailable()),
        Err(SetupError::Name(reason)) => asked_anew(text.wrong_name(&*caller.text.say(&reason))),
        Err(SetupError::Password(weakness)) => {
            let limits = || text.wrong_password(MIN_PASSWORD_CHARS, MAX_PASSWORD_BYTES);
            asked_anew(weakness.and_then(|weakness| easy_to_guess(&caller.text, weakness)).unwrap_or_else(limits))
        }
        Err(SetupError::Late) => Ok(tell(caller.site(), StatusCode::GONE, (text.done(), text.done_lead("sign-in")))),
        Err(SetupError::Failed(problem)) => {
            tracing::error!(problem, "could not create the node");
            asked_anew(text.failed(&*caller.text.say(&problem)))
        }
    }
}

async fn ready() -> Response {
    let reasons = vec![Condition { name: "not_set_up".to_owned(), detail: NOT_YET.to_owned() }];
    let body = Readiness { ready: false, reasons, alarms: Vec::new(), version: env!("CARGO_PKG_VERSION").to_owned() };
    (StatusCode::SERVICE_UNAVAILABLE, to_json(body)).into_response()
}

/// All other paths. The status 503 lets a load balancer go on to another node.
async fn nothing(State(desk): State<Arc<SetupState>>, headers: HeaderMap, address: Uri) -> Response {
    let refusal = ApiError::new(503, "not_set_up", NOT_YET).retry().into_response();
    if !error::is_for_people(&headers) {
        return refusal;
    }
    let caller = SetupRequest::of(&desk, &headers, &address);
    let text = &caller.text.setup;
    let mut page = tell(caller.site(), StatusCode::SERVICE_UNAVAILABLE, (text.not_yet(), text.not_yet_lead()));
    if let Some(seconds) = refusal.headers().get(RETRY_AFTER) {
        page.headers_mut().insert(RETRY_AFTER, seconds.clone());
    }
    page
}
