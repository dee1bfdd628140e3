//! The JSON API for sessions: log in, log out, and get the current user. It reads and sets the session cookie.
//! Passwords are verified only when the core requests it.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, FromRequestParts, State};
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, COOKIE, HeaderValue, SET_COOKIE};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, StatusCode};
use symbolon_api::auth::{Credentials, CurrentSession};
use symbolon_core::admin::EndSession;
use symbolon_core::login::session::cookie_name;
use symbolon_core::login::{OpenSession, Session};
use symbolon_core::request::Actor;
use symbolon_core::state::View;
use symbolon_server_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_server_base::formats::headers::split_header;
use zeroize::Zeroizing;

use super::sign_in::{SignInContext, SignInStep};
pub(in crate::http) use crate::http::middleware::origin::SameOrigin;
use crate::http::middleware::read::Json;
use crate::http::middleware::reply::to_json;
use crate::http::middleware::routing::{Routes, get, post};
use crate::http::{ApiError, App};

/// The maximum length in bytes of a login name that is looked up.
pub(in crate::http) const MAX_USERNAME_BYTES: usize = 256;

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .route("/api/auth/login", post(login))
        .route("/api/auth/logout", post(logout))
        .route("/api/auth/session", get(show_session))
}

/// Extracts the caller's session. Requests other than GET must also be same-origin, to prevent CSRF.
pub(in crate::http) struct CallerSession(pub(in crate::http) Session);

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
pub(in crate::http) async fn from_cookie(app: &App, headers: &HeaderMap, peer: String) -> Result<Session, ApiError> {
    let no_session = || ApiError::new(401, "no_session", "sign in at /api/auth/login first");
    let cookie = read_session_cookie(app, headers).ok_or_else(no_session)?;
    let (session, _) = app.execute(Actor::Anonymous(peer), OpenSession { cookie }, None).await?;
    Ok(session?)
}

pub(in crate::http) fn find_cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let pairs = split_header(headers, COOKIE, b';');
    pairs.filter_map(|pair| pair.split_once('=')).find(|(key, _)| *key == name).map(|(_, value)| value)
}

async fn login(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    Json(Credentials { username, password, code }): Json<Credentials>,
) -> Result<Response, ApiError> {
    if username.len() > MAX_USERNAME_BYTES || password.len() > MAX_PASSWORD_BYTES {
        return Err(ApiError::new(400, "invalid", "the username or password is too long"));
    }
    let visitor = SignInContext::for_api_client(&app, peer.ip(), &headers);
    let step = match (visitor.log_in_via_api(&username, password).await?, code) {
        (SignInStep::NeedsSecondFactor(ticket), Some(code)) => visitor.verify_code(ticket, code).await??,
        (step, _) => step,
    };
    let SignInStep::Complete(session, cookies) = step else {
        let message =
            "this user has two-factor authentication enabled: send a TOTP code or a recovery code in `code`";
        return Err(ApiError::new(401, "second_factor_required", message));
    };
    let mut response = to_json(render(&app.handle.view(), &session)).into_response();
    cookies.append_to(response.headers_mut());
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

async fn logout(State(app): State<Arc<App>>, CallerSession(session): CallerSession) -> Result<Response, ApiError> {
    app.end_session(session).await?;
    Ok(clear_session_cookie(&app, StatusCode::NO_CONTENT.into_response()))
}

impl App {
    /// Ends a session on behalf of its user, and notifies its apps.
    pub(super) async fn end_session(self: &Arc<App>, session: Session) -> Result<(), ApiError> {
        let question = EndSession { sid: session.sid, expires: Some(session.expires) };
        self.execute(Actor::User(session.user), question, self.sign_out_write_concern()).await?.0?;
        self.notify_logout(session.sid);
        Ok(())
    }
}

async fn show_session(State(app): State<Arc<App>>, CallerSession(session): CallerSession) -> Response {
    let mut response = to_json(render(&app.handle.view(), &session)).into_response();
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// A session with the groups that its user has now.
fn render(view: &View, session: &Session) -> CurrentSession {
    let Session { user, sub, expires, .. } = session;
    CurrentSession {
        user: user.clone(),
        sub: sub.to_string(),
        groups: view.groups_of(user).map(str::to_owned).collect(),
        admin: view.is_admin(user),
        helper: Some(view.is_helper(user)),
        expires: expires.seconds(),
    }
}

fn clear_session_cookie(app: &App, mut response: Response) -> Response {
    response.headers_mut().insert(SET_COOKIE, session_cookie(app, "", Some(0)));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    super::kerberos::mark_signed_out(app, response)
}

/// The header that sets or deletes the session cookie. The cookie is `Lax`, because browsers must send it when an app
/// on another site redirects here. Every request that changes state therefore needs a same-origin check.
pub(in crate::http) fn session_cookie(app: &App, value: &str, max_age_s: Option<u64>) -> HeaderValue {
    app.cookie_header(cookie_name(app.over_tls), value, "Lax", max_age_s)
}

/// Parses the id of a session, as the audit log and lists show it.
pub(in crate::http) fn decode_session_id(text: &str) -> Option<[u8; 16]> {
    // `from_str_radix` would also take a leading sign.
    let is_hex = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    u128::from_str_radix(text, 16).ok().filter(|_| is_hex).map(u128::to_be_bytes)
}

/// The session cookie of a request.
pub(in crate::http) fn read_session_cookie(app: &App, headers: &HeaderMap) -> Option<Zeroizing<String>> {
    app.read_cookie(headers, cookie_name(false))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn non_ascii_cookie_does_not_hide_or_replace_another() {
        let line = HeaderValue::from_bytes(b"city=K\xf6ln; \xc2\xa0id=other; id=own; name=Zo\xc3\xab").unwrap();
        let mut headers = HeaderMap::new();
        headers.insert(COOKIE, line);
        assert_eq!(find_cookie(&headers, "id"), Some("own"));
        assert_eq!(find_cookie(&headers, "name"), None);
    }
}
