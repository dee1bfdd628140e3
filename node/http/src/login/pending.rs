//! Resumes an app's authorization request after the user interrupts signing in to open an invitation or reset link. A
//! cookie stores the request, because the app accepts a response only in the browser that it sent here.
//!
//! Nothing in the cookie is trusted. It leads either to the authorization endpoint, which validates the request, or to
//! the start URL of an app that an administrator registered.

use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::{HeaderMap, SET_COOKIE};
use symbolon_core::login::Session;
use symbolon_core::oauth::{Authorization, Authorize, ConfirmSignIn};
use symbolon_core::state::{Client, DenialReason, View};
use symbolon_core::uri;

use super::sign_in::SignInContext;
use crate::app::App;
use crate::middleware::read::FormFields;
use crate::pages::launch_url::start_url;
use crate::pages::response::see_other;
use crate::pages::{PageContext, Site};

/// The cookie has the time of the request in Unix seconds, a dot, and the request's query in base64url.
const COOKIE: &str = "symbolon_pending";
/// The cookie lasts as long as a reset link.
const COOKIE_MAX_AGE_S: u64 = 24 * 3600;
/// A request is continued for this long, which is also the lifetime of its sealed progress.
const REQUEST_TTL_S: u64 = 3600;
/// The longest request that is kept. The redirect that sets the cookie repeats the request, and by default nginx
/// rejects responses with more than 4 KiB of headers.
const MAX_REQUEST_BYTES: usize = 1400;

/// Where a user continues after using a link.
pub(crate) enum ReturnTarget {
    /// The query of an authorization request that is still valid.
    Request(String),
    /// The client ID of an app whose request has expired or was made in another browser.
    App(String),
}

/// A link that leads back to an app.
pub(crate) struct AppLink {
    pub(crate) name: String,
    pub(crate) address: String,
}

impl ReturnTarget {
    /// Reads [`ReturnTarget::to_query`].
    pub(crate) fn parse(query: &str) -> Option<ReturnTarget> {
        let fields = FormFields::parse(query.as_bytes()).ok()?;
        match fields.get("client_id") {
            Some(_) => Some(ReturnTarget::Request(query.to_owned())),
            None => fields.get("app").map(|id| ReturnTarget::App(id.to_owned())),
        }
    }

    /// The query string that passes this destination on to another page.
    pub(crate) fn to_query(&self) -> String {
        match self {
            ReturnTarget::Request(request) => request.clone(),
            ReturnTarget::App(id) => format!("app={}", uri::encode(id)),
        }
    }

    /// `None` if the app no longer exists, or has no start URL that can be offered to this user.
    pub(crate) fn app_link(&self, site: &Site, view: &View, user: &str) -> Option<AppLink> {
        match self {
            ReturnTarget::Request(request) => {
                let client = view.get::<Client>(&client_id_from_query(request)?)?;
                Some(AppLink { name: client.name.clone(), address: site.url_for(&format!("/authorize?{request}")) })
            }
            ReturnTarget::App(id) => {
                // No administrator vouches for the URLs of an app that registered itself.
                let client = view.get::<Client>(id).filter(|client| client.is_self_registered != Some(true))?;
                let may_use = matches!(view.may_use(user, id), Ok(()) | Err(DenialReason::NoSecondFactor));
                let address = start_url(id, client, &view.issuer_for(client)).filter(|_| may_use)?;
                Some(AppLink { name: client.name.clone(), address })
            }
        }
    }
}

/// The client ID in the query of an authorization request.
pub(crate) fn client_id_from_query(request: &str) -> Option<String> {
    FormFields::parse(request.as_bytes()).ok()?.get("client_id").map(str::to_owned)
}

/// Redirects to the sign-in page for an app's request, and remembers the request.
pub(crate) fn redirect_to_sign_in(app: &PageContext, request: &str) -> Response {
    store_request(app, request, see_other(&format!("{}/ui/sign-in?{request}", app.site().root)))
}

/// Adds the cookie to a response, if the request names an app. Of a request that is too long, only the app is kept.
pub(crate) fn store_request(app: &App, request: &str, mut response: Response) -> Response {
    let Some(id) = client_id_from_query(request).filter(|id| app.handle.view().get::<Client>(id).is_some()) else {
        return response;
    };
    let (since_s, stored) = match request.len() <= MAX_REQUEST_BYTES {
        true => (app.now().seconds(), request.to_owned()),
        // A time of zero marks the request as expired, so only its client ID is used later.
        false => (0, format!("client_id={}", uri::encode(&id))),
    };
    let value = format!("{since_s}.{}", URL_SAFE_NO_PAD.encode(stored));
    response
        .headers_mut()
        .append(SET_COOKIE, app.set_cookie(&app.cookie_name(COOKIE), &value, "Lax", COOKIE_MAX_AGE_S));
    response
}

/// Deletes the cookie with a response, if the browser has it.
pub(crate) fn clear_request(app: &App, headers: &HeaderMap, mut response: Response) -> Response {
    if app.read_cookie(headers, COOKIE).is_some() {
        response.headers_mut().append(SET_COOKIE, app.set_cookie(&app.cookie_name(COOKIE), "", "Lax", 0));
    }
    response
}

/// Where the user of a session that a link has just opened continues. `linked` is the app that the link records.
pub(crate) async fn resume_target(
    visitor: SignInContext<'_>,
    session: Session,
    linked: Option<String>,
) -> Option<ReturnTarget> {
    let pending = visitor.read_cookie(COOKIE).and_then(|cookie| parse_cookie(&cookie));
    if let Some((since_s, request)) = &pending
        && visitor.app.now().seconds() < since_s.saturating_add(REQUEST_TTL_S)
        && let Some(confirmed) = add_sign_in_proof(visitor, request, session).await
    {
        return Some(ReturnTarget::Request(confirmed));
    }
    linked.or_else(|| client_id_from_query(&pending?.1)).map(ReturnTarget::App)
}

/// The query of the app's request that this browser has interrupted, unless it has expired.
pub(crate) fn stored_request(visitor: SignInContext<'_>) -> Option<String> {
    let (since_s, request) = parse_cookie(&visitor.read_cookie(COOKIE)?)?;
    (visitor.app.now().seconds() < since_s.saturating_add(REQUEST_TTL_S)).then_some(request)
}

fn parse_cookie(cookie: &str) -> Option<(u64, String)> {
    let (since_s, request) = cookie.split_once('.')?;
    let request = String::from_utf8(URL_SAFE_NO_PAD.decode(request).ok()?).ok()?;
    let is_query = request.len() <= MAX_REQUEST_BYTES && request.bytes().all(|byte| byte.is_ascii_graphic());
    is_query.then_some((since_s.parse().ok()?, request))
}

/// The request with the proof that the user has just signed in, which `prompt=login` and `max_age` require. `None` if
/// the request is no longer valid.
async fn add_sign_in_proof(visitor: SignInContext<'_>, request: &str, session: Session) -> Option<String> {
    let (answer, _) = visitor.app.execute(visitor.actor(), Authorize::new(request, None), None).await.ok()?;
    let Authorization::SignIn { .. } = answer else { return None };
    let question = ConfirmSignIn { query: request.to_owned(), session };
    visitor.app.execute(visitor.actor(), question, None).await.ok()?.0
}

pub(crate) const SIGN_IN_METHODS_PATH: &str = "/ui/account/ways-in";

/// Redirects to the page that lists the account's other sign-in methods.
pub(crate) fn redirect_to_sign_in_methods(app: &PageContext, return_target: Option<ReturnTarget>) -> Response {
    let query = return_target.map(|return_target| format!("?{}", return_target.to_query())).unwrap_or_default();
    see_other(&app.site().url_for(&format!("{SIGN_IN_METHODS_PATH}{query}")))
}
