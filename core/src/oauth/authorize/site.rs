//! Sign-in for a site that forward auth protects. It uses the authorization endpoint with its own response type, so
//! every sign-in method and the page for denied users work as they do for OpenID Connect apps.

use zeroize::Zeroizing;

use super::redirect::reject_unknown_client;
use super::{AccessDenied, App, Authorization, error_page};
use crate::login::{OpenSession, Session, SessionFault, SiteBinding, SiteSession};
use crate::oauth::Form;
use crate::request::{Context, EarlyExit, Outcome, Question};
use crate::state::{Activity, AppProtocol, Client, DataKey, SiteOrigin};

const RESPONSE_TYPE: &str = "response_type=forward_auth";
/// The length of a SHA-256 hash in base64url.
const STATE_CHARS: usize = 43;

/// The path on a protected site to which the browser returns with a code.
const CALLBACK_PATH: &str = "/.symbolon/callback";

/// Whether the query of an authorization request comes from a protected site.
pub(super) fn is_site_request(query: &str) -> bool {
    query.split('&').any(|pair| pair == RESPONSE_TYPE)
}

/// The parameters that pass from a site through the issuer to the callback. They are not authenticated.
#[derive(Clone, Copy)]
pub(crate) struct SiteAttempt<'a> {
    /// The hash of the secret in the browser's cookie.
    pub state: &'a str,
    /// The requested path in base64url, for a browser that no longer has the cookie.
    pub page: Option<&'a str>,
    /// Whether a failed callback started this attempt. A browser that blocks cookies would otherwise loop.
    pub is_retry: bool,
}

impl<'a> SiteAttempt<'a> {
    /// Reads the parameters from a query. `None` if it has no state.
    pub(crate) fn parse(form: &'a Form) -> Option<SiteAttempt<'a>> {
        Some(SiteAttempt { state: form.get("state")?, page: form.get("page"), is_retry: form.get("retry").is_some() })
    }

    /// The URL at which the browser signs in.
    pub(crate) fn sign_in_url(self, issuer: &str, app: &str, site: &SiteOrigin) -> String {
        let target = encode_query(&[("client_id", app), ("site", site.as_str())]);
        format!("{}/authorize?{RESPONSE_TYPE}&{target}&{}", issuer.trim_end_matches('/'), self.to_query())
    }

    fn callback_url(self, app: &str, site: &SiteOrigin, code: &str) -> String {
        let client = encode_query(&[("client_id", app)]);
        format!("{site}{CALLBACK_PATH}?{client}&{}&{}", self.to_query(), encode_query(&[("code", code)]))
    }

    fn to_query(self) -> String {
        let mut pairs = Vec::from_iter(self.page.map(|page| ("page", page)));
        pairs.extend(self.is_retry.then_some(("retry", "1")));
        pairs.push(("state", self.state));
        encode_query(&pairs)
    }
}

fn encode_query(pairs: &[(&str, &str)]) -> String {
    serde_urlencoded::to_string(pairs).expect("pairs of strings make a query")
}

struct SiteRequest<'a> {
    query: &'a str,
    id: &'a str,
    client: &'a Client,
    site: SiteOrigin,
    attempt: SiteAttempt<'a>,
}

/// Handles a request for which [`is_site_request`] is true.
pub(super) fn authorize(
    on: &Context<'_>,
    query: &str,
    cookie: Option<Zeroizing<String>>,
) -> Result<Outcome<Authorization>, EarlyExit<Box<Authorization>>> {
    let malformed = || error_page(None, "the authorization request URL is malformed", query);
    let form = Form::parse(query.as_bytes()).map_err(|_| malformed())?;
    let (id, site) = form.get("client_id").zip(form.get("site").and_then(SiteOrigin::parse)).ok_or_else(malformed)?;
    let attempt =
        SiteAttempt::parse(&form).filter(|attempt| attempt.state.len() == STATE_CHARS).ok_or_else(malformed)?;
    let missing = |answer| EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(id.to_owned())), answer);
    let client = on.state.app_using(AppProtocol::ForwardAuth, id);
    let client = client.ok_or_else(|| missing(reject_unknown_client(id)))?;
    // The code is sent to this origin, so it is validated as strictly as a redirect URI.
    if on.state.app_at_site(&site) != Ok(id) {
        return Err(missing(error_page(
            Some(&client.name),
            "the site is not an origin of this app alone",
            site.as_str(),
        )));
    }
    let request = SiteRequest { query, id, client, site, attempt };
    let sign_in = || Authorization::SignIn { app: request.app_info(), request: query.to_owned(), hint: None };
    let Some(cookie) = cookie else { return Ok(Outcome::answer(sign_in())) };
    Ok(match (OpenSession { cookie }).decide(on) {
        Outcome::Done { answer: Ok(session), .. } => request.authorize_session(on, session),
        Outcome::Done { answer: Err(SessionFault::NotYet), .. } => {
            Outcome::answer(Authorization::NotNow("this node is waiting for data from its peers"))
        }
        other => other.map(|_| sign_in()),
    })
}

impl SiteRequest<'_> {
    fn app_info(&self) -> App {
        let Client { name, policy_uri, tos_uri, logo_uri, .. } = self.client.clone();
        App { id: self.id.to_owned(), name, policy_uri, tos_uri, logo_uri, is_protected: true, ..App::default() }
    }

    fn authorize_session(&self, on: &Context<'_>, session: Session) -> Outcome<Authorization> {
        let SiteRequest { query, id, ref site, attempt, .. } = *self;
        if let Err(why) = session.may_use(on.state, id) {
            // Access may have been granted on another node a moment ago, so peers are asked before the denial is
            // shown.
            let wanted = on.state.app_access_lookup(&session.user, id);
            let (request, back) = (query.to_owned(), query.to_owned());
            let denied = AccessDenied { app: self.app_info(), user: session.user, why, request, back };
            return Outcome::Missing(wanted, Authorization::Barred(Box::new(denied)));
        }
        let code =
            SiteSession::new(on, session, id).encrypt(on, SiteBinding { app: id, site, state: Some(attempt.state) });
        Outcome::answer(match code.filter(|_| on.state.may(Activity::Issue(on.now))) {
            Some(code) => Authorization::Back(attempt.callback_url(id, site, code.as_str())),
            None => Authorization::NotNow("this node is not ready"),
        })
    }
}
