//! Serves a node that is not set up yet. The setup link opens a single form; requests for other pages and endpoints
//! get status 503.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use hyper::body::Incoming;
use hyper::header::{ACCEPT_LANGUAGE, DATE, HOST, ORIGIN, RETRY_AFTER};
use hyper::{HeaderMap, StatusCode, Uri};
use serde_json::json;
use symbolon_api::readiness::{Condition, Readiness};
use symbolon_base::config::acme::{self, ChallengeKind};
use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_base::crypto::provider;
use symbolon_base::formats::urls::{origin_of, with_default_scheme};
use symbolon_base::net::server;
use symbolon_base::ports::BoxFuture;
use symbolon_base::runtime::task;
use symbolon_core::login::MIN_PASSWORD_CHARS;
use symbolon_core::login::webauthn::RelyingParty;
use symbolon_core::request::Submission;
use symbolon_core::uri;
use symbolon_http::app::component::Component;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::limit::BucketHashKey;
use symbolon_http::login::after_setup;
use symbolon_http::login::new_password::weakness_message;
use symbolon_http::middleware::error::{self, ApiError};
use symbolon_http::middleware::form_id::{self, FormIds, HasForms};
use symbolon_http::middleware::read::{self, FormFields};
use symbolon_http::middleware::reply::to_json;
use symbolon_http::pages::Site;
use symbolon_http::pages::problem::{already_set_up_page, message_page};
use symbolon_http::pages::response::{reject_form, render};
use symbolon_http::setup::first_start::link;
use symbolon_http::setup::first_start::state::{SetupError, SetupForm, SetupState};
use tokio::sync::{Mutex, oneshot};
use zeroize::Zeroizing;

use crate::http::assets::{publish_asset_version, serve_asset};
use crate::http::protocol::{catch_panic, date_header, has_valid_host_count};

/// The site name if the operator configured none.
const DEFAULT_SITE_NAME: &str = "Symbolon";
/// The username that the form suggests for the first administrator.
const DEFAULT_ADMIN_NAME: &str = "admin";
/// The error message for clients other than browsers.
const NOT_SET_UP_MESSAGE: &str = "this server is not set up yet: open the setup link that it printed at startup, or run \
     `symbolon setup` to get the link";

/// Held while a setup form is being processed.
static SETUP_TURN: Mutex<()> = Mutex::const_new(());

#[derive(Template)]
#[template(path = "setup.html")]
struct SetupPage<'a> {
    site: Site,
    token: &'a str,
    address: &'a str,
    /// Whether the configuration already sets the public address.
    is_chosen: bool,
    /// The node's own address; `None` if the form does not ask for it.
    node_address: Option<&'a str>,
    name: &'a str,
    min_password_chars: usize,
    acme: Option<AcmeOffer<'a>>,
    problem: Option<SafeHtml<'a>>,
}

impl SetupPage<'_> {
    fn address_help(&self) -> SafeHtml<'_> {
        let text = &self.site.text.setup;
        if self.is_chosen { text.address_chosen() } else { text.address_help() }
    }

    fn is_ip_address(&self) -> bool {
        !self.address.is_empty() && RelyingParty::for_issuer(&with_default_scheme(self.address.trim())).is_none()
    }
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

/// Handles the requests to a server that is not set up yet.
pub struct SetupResponder {
    router: Router,
    state: Arc<SetupState>,
    form_ids: FormIds,
}

impl SetupResponder {
    fn with_router(router: Router<Arc<SetupState>>, state: Arc<SetupState>) -> SetupResponder {
        let router = router.fallback(not_set_up_response).with_state(state.clone());
        SetupResponder { router, state, form_ids: FormIds::new(BucketHashKey(*provider::production().bytes())) }
    }

    pub fn new(state: Arc<SetupState>) -> SetupResponder {
        publish_asset_version();
        let page = Router::new()
            .route(link::PATH, get(show_form).post(submit_form))
            .route("/ui/assets/{name}", get(serve_asset));
        SetupResponder::with_router(page.merge(for_health_checks()), state)
    }

    /// A responder for the monitoring port, which serves only `/livez` and `/readyz`. The setup page requires TLS and
    /// is not served there.
    pub fn for_health_checks(state: Arc<SetupState>) -> SetupResponder {
        SetupResponder::with_router(for_health_checks(), state)
    }
}

fn for_health_checks() -> Router<Arc<SetupState>> {
    Router::new()
        .route("/livez", get(|| async { axum::Json(json!({ "alive": true })) }))
        .route("/readyz", get(serve_not_ready))
}

impl server::Respond for SetupResponder {
    fn answer(self: Arc<Self>, request: hyper::Request<Incoming>) -> BoxFuture<Response<Body>> {
        Box::pin(async move {
            let mut response = match has_valid_host_count(&request) {
                true => catch_panic(Box::pin(server::call_router(self.router.clone(), request.map(Body::new)))).await,
                false => {
                    ApiError::new(400, "invalid", "the request must have exactly one Host header").into_response()
                }
            };
            if response.extensions().get::<HasForms>().is_some() {
                response = self.form_ids.add_to_page(response, self.state.now()).await;
            }
            response.headers_mut().insert(DATE, date_header(self.state.now()));
            response
        })
    }
}

/// A request, and the texts in the language of its sender.
struct SetupRequest<'a> {
    state: &'a SetupState,
    headers: &'a HeaderMap,
    text: Arc<Texts>,
    path: &'a str,
}

impl<'a> SetupRequest<'a> {
    fn new(state: &'a SetupState, headers: &'a HeaderMap, address: &'a Uri) -> SetupRequest<'a> {
        let accepted = headers.get(ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        SetupRequest { state, headers, text: state.languages.negotiate("", accepted), path: address.path() }
    }

    fn site(&self) -> Site {
        // A proxy may have stripped a path prefix, so all URLs are relative to the page.
        let root = match self.path.matches('/').count() {
            0 | 1 => ".".to_owned(),
            depth => vec![".."; depth - 1].join("/"),
        };
        let name = Some(self.state.name()).filter(|name| !name.is_empty()).unwrap_or(DEFAULT_SITE_NAME).to_owned();
        let (text, host) = (self.text.clone(), name.clone());
        Site {
            text,
            host,
            name,
            has_logo: false,
            logo_style: Default::default(),
            has_accent: false,
            has_background: false,
            root,
            has_passkeys: false,
            help: SafeHtml::escape(""),
            names: Default::default(),
        }
    }

    /// The origin that the browser used, according to the request headers, which are not trusted.
    fn address(&self) -> String {
        let header = |name: &str| self.headers.get(name).and_then(|value| value.to_str().ok());
        if let Some(origin) = header(ORIGIN.as_str()).filter(|origin| *origin != "null") {
            return origin.to_owned();
        }
        // Each proxy on the way may have added a value of its own. The first value is that of the proxy that the browser reached.
        let forwarded = |name: &str| header(name).and_then(|value| value.split(',').next()).map(str::trim);
        let scheme = match (self.state.uses_tls(), forwarded("x-forwarded-proto")) {
            (_, Some("https")) | (true, _) => "https",
            (false, _) => "http",
        };
        let host = forwarded("x-forwarded-host").or(header(HOST.as_str())).unwrap_or_default();
        origin_of(&format!("{scheme}://{host}"))
    }

    /// The issuer URL that the form proposes. Passkeys work with `localhost`, but not with its IP addresses.
    fn proposed_address(&self) -> String {
        let address = self.address();
        match uri::host(&address) {
            host @ ("127.0.0.1" | "[::1]") => address.replacen(host, "localhost", 1),
            _ => address,
        }
    }

    fn page<'b>(
        &'b self,
        token: &'b str,
        address: &'b str,
        node_address: &'b str,
        name: &'b str,
        problem: Option<SafeHtml<'b>>,
    ) -> SetupPage<'b> {
        let configured = self.state.chosen_address();
        let host = acme::url_host(&with_default_scheme(configured.unwrap_or(address).trim()));
        let acme = self.state.acme_offer().map(|settings| AcmeOffer {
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
            address: configured.unwrap_or(address),
            is_chosen: configured.is_some(),
            node_address: self.state.asks_for_node_address().then_some(node_address),
            name,
            min_password_chars: MIN_PASSWORD_CHARS,
            problem,
        }
    }

    fn invalid_link_page(&self) -> Response {
        let text = &self.text.setup;
        message_page(self.site(), StatusCode::FORBIDDEN, (text.over(), text.over_lead()))
    }
}

/// The value of the `token` query parameter, or an empty string.
fn query_token(address: &Uri) -> &str {
    let query = address.query().unwrap_or_default();
    query.split('&').find_map(|pair| pair.strip_prefix("token=")).unwrap_or_default()
}

async fn show_form(State(state): State<Arc<SetupState>>, headers: HeaderMap, address: Uri) -> Response {
    let (caller, token) = (SetupRequest::new(&state, &headers, &address), query_token(&address));
    if !state.is_valid_token(token) {
        return caller.invalid_link_page();
    }

    let node_address = state.proposed_node_address().unwrap_or_default();
    render(&caller.page(token, &caller.proposed_address(), &node_address, DEFAULT_ADMIN_NAME, None))
}

async fn submit_form(
    State(state): State<Arc<SetupState>>,
    ConnectInfo(peer): ConnectInfo<std::net::SocketAddr>,
    request: Request,
) -> Result<Response, ApiError> {
    let (parts, body) = request.into_parts();
    if !state.is_valid_token(query_token(&parts.uri)) {
        return Ok(SetupRequest::new(&state, &parts.headers, &parts.uri).invalid_link_page());
    }
    let (submission, body) = form_id::read_form(&parts, body).await?;
    let form = read::form(body).await?;

    // A double click closes the first connection, which must not interrupt the node's creation. The second request waits
    // here, and then gets the same response.
    let turn = SETUP_TURN.lock().await;
    if let Some(response) = submission.as_ref().and_then(|form| after_setup::repeat_redirect(form, state.now())) {
        return Ok(response);
    }
    let (sender, receiver) = oneshot::channel();
    task::spawn(async move {
        let caller = SetupRequest::new(&state, &parts.headers, &parts.uri);
        sender.send(set_up(&caller, query_token(&parts.uri), peer, &form, submission).await).ok();
        drop(turn);
    });
    receiver.await.map_err(|_| ApiError::new(500, "internal", "internal error: see this node's log for details"))
}

async fn set_up(
    caller: &SetupRequest<'_>,
    token: &str,
    peer: std::net::SocketAddr,
    form: &FormFields,
    submission: Option<Submission>,
) -> Response {
    let state = caller.state;
    let field = |name: &str| form.get(name).unwrap_or_default();
    let (issuer, name) = (field("address"), field("name"));
    let node_address = field("node_address");
    let text = &caller.text.setup;
    let uses_acme = form.get("acme").is_some();
    let show_error = |problem: SafeHtml<'_>| {
        let mut page = caller.page(token, issuer, node_address, name, Some(problem));
        page.acme.iter_mut().for_each(|offer| offer.is_checked = uses_acme && offer.is_shown);
        reject_form(&page)
    };
    let password = Zeroizing::new(field("password").to_owned());
    // Without JavaScript, the form asks for the password twice. With it, the user can reveal the password instead.
    if form.get("again").is_some_and(|again| again != *password) {
        return show_error(text.differ());
    }
    let input = SetupForm {
        address: issuer.to_owned(),
        name: name.to_owned(),
        password: password.clone(),
        uses_acme,
        node_address: node_address.to_owned(),
    };
    match state.create_node(input).await {
        Ok(()) => {
            tracing::info!(by = %peer.ip(), "setup form submitted and node created");
            after_setup::issue_ticket(submission, caller.address(), name.trim().to_owned(), password, state.now())
        }
        Err(SetupError::InvalidAddress) => show_error(text.wrong_address()),
        Err(SetupError::InvalidNodeAddress) => show_error(text.wrong_node_address()),
        Err(SetupError::Insecure) => show_error(text.insecure()),
        Err(SetupError::Acme) => show_error(text.acme_unavailable()),
        Err(SetupError::Name(reason)) => show_error(text.wrong_name(&*caller.text.localize_text(&reason))),
        Err(SetupError::Password(weakness)) => {
            let limits = || text.wrong_password(MIN_PASSWORD_CHARS, MAX_PASSWORD_BYTES);
            show_error(weakness.and_then(|weakness| weakness_message(&caller.text, weakness)).unwrap_or_else(limits))
        }
        Err(SetupError::AlreadySetUp) => already_set_up_page(caller.site(), "sign-in"),
        Err(SetupError::Failed(problem)) => {
            tracing::error!(problem, "could not create the node");
            show_error(text.failed(&*caller.text.localize_text(&problem)))
        }
    }
}

async fn serve_not_ready() -> Response {
    let reasons = vec![Condition { name: "not_set_up".to_owned(), detail: NOT_SET_UP_MESSAGE.to_owned() }];
    let body = Readiness { ready: false, reasons, alarms: Vec::new(), version: env!("CARGO_PKG_VERSION").to_owned() };
    (StatusCode::SERVICE_UNAVAILABLE, to_json(body)).into_response()
}

/// Handles all other paths. Status 503 lets a load balancer try another node.
async fn not_set_up_response(State(state): State<Arc<SetupState>>, headers: HeaderMap, address: Uri) -> Response {
    let refusal = ApiError::new(503, "not_set_up", NOT_SET_UP_MESSAGE).retryable().into_response();
    if !error::accepts_html(&headers) {
        return refusal;
    }
    let caller = SetupRequest::new(&state, &headers, &address);
    let text = &caller.text.setup;
    let mut page =
        message_page(caller.site(), StatusCode::SERVICE_UNAVAILABLE, (text.not_yet(), text.not_yet_lead()));
    if let Some(seconds) = refusal.headers().get(RETRY_AFTER) {
        page.headers_mut().insert(RETRY_AFTER, seconds.clone());
    }
    page
}
