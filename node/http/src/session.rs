//! Extracts the caller's session from its cookie, and redirects callers without one to the sign-in page.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, FromRequestParts};
use axum::response::Response;
use hyper::header::HeaderValue;
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method};
use symbolon_core::admin::{DuringBootstrap, bootstrap_view};
use symbolon_core::login::session::cookie_name;
use symbolon_core::login::{OpenSession, Session};
use symbolon_core::request::{Actor, WriteConcern, try_from_view};
use symbolon_core::state::RecoveryMark;
use zeroize::Zeroizing;

use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::brief_write_concern;
use crate::pages::PageContext;
use crate::pages::response::see_other;

/// Extracts the caller's session. Requests other than GET must also be same-origin, to prevent CSRF.
pub(crate) struct CallerSession(pub(crate) Session);

impl FromRequestParts<Arc<App>> for CallerSession {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<CallerSession, ApiError> {
        if parts.method != Method::GET {
            SameOrigin::from_request_parts(parts, app).await?;
        }
        let peer = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip().to_string());
        from_cookie(app, &parts.headers, peer.unwrap_or_default()).await.map(CallerSession)
    }
}

/// The session in the cookie.
pub async fn from_cookie(app: &App, headers: &HeaderMap, peer: String) -> Result<Session, ApiError> {
    let no_session = || ApiError::new(401, "no_session", "sign in at /api/auth/login first");
    let cookie = read_session_cookie(app, headers).ok_or_else(no_session)?;
    let (session, _) = app.execute(Actor::Anonymous(peer), OpenSession { cookie }, None).await?;
    Ok(session?)
}

/// The header that sets or deletes the session cookie. The cookie is `Lax`, because browsers must send it when an app
/// on another site redirects here. Every request that changes state therefore needs a same-origin check.
pub(crate) fn session_cookie(app: &App, value: &str, max_age_s: Option<u64>) -> HeaderValue {
    app.cookie_header(cookie_name(app.over_tls), value, "Lax", max_age_s)
}

/// Parses the id of a session, as the audit log and lists show it.
pub fn decode_session_id(text: &str) -> Option<[u8; 16]> {
    symbolon_core::hex::decode(text)
}

/// The session cookie of a request.
pub(crate) fn read_session_cookie(app: &App, headers: &HeaderMap) -> Option<Zeroizing<String>> {
    app.read_cookie(headers, cookie_name(false))
}

/// The session of an administrator from the users file, if this node is joining and has not imported that file.
pub(crate) fn bootstrap_session(app: &App, headers: &HeaderMap) -> Option<Session> {
    let view = app.handle.view();
    let cookie =
        read_session_cookie(app, headers).filter(|_| view.own_recovery_mark() == Some(RecoveryMark::Joining))?;
    let session =
        try_from_view(&DuringBootstrap(OpenSession { cookie }), &view, app.clock.now(), &app.crypto)?.ok()?;
    (!session.in_browser && bootstrap_view(&view).is_admin(&session.user)).then_some(session)
}

impl App {
    /// The browser's next request after a sign-out may be checked by any node, so where sites are protected, a sign-out
    /// waits briefly for the reachable peers.
    pub(crate) fn sign_out_write_concern(&self) -> Option<WriteConcern> {
        self.handle.view().has_forward_auth_apps().then(brief_write_concern)
    }
}

/// Stands for `&` within the value of `to`, which an `&` would end.
pub(crate) const AMPERSAND_ESCAPE: char = ';';

pub(crate) fn is_safe_url_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "/-_.~%=?+".contains(letter)
}

/// Marks a response of [`sign_in_and_return`], so that middleware can preserve the form that it interrupts.
#[derive(Clone, Copy)]
pub(crate) struct SignInRequired;

/// Redirects a user to sign in, and then to this page of the server, with its query string.
pub fn sign_in_and_return(app: &PageContext, page: &str) -> Response {
    let encoded = page.bytes().map(|byte| match char::from(byte) {
        '&' => AMPERSAND_ESCAPE.to_string(),
        letter if is_safe_url_char(letter) => letter.to_string(),
        _ => format!("%{byte:02X}"),
    });
    let mut response = see_other(&format!("{}/ui/sign-in?to={}", app.site().root, encoded.collect::<String>()));
    response.extensions_mut().insert(SignInRequired);
    response
}
