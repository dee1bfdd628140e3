//! The JSON API for sessions: log in, log out, and get the current user.
//! Passwords are verified only when the core requests it.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, HeaderValue, SET_COOKIE};
use hyper::{HeaderMap, StatusCode};
use symbolon_api::auth::{Credentials, CurrentSession};
use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_core::admin::EndSession;
use symbolon_core::login::Session;
use symbolon_core::request::Actor;
use symbolon_core::state::View;

use super::sign_in::{SignInContext, SignInStep};
use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::Json;
use crate::middleware::reply::to_json;
use crate::middleware::routing::{Routes, get, post};
use crate::session::{CallerSession, session_cookie};

/// The maximum length in bytes of a login name that is looked up.
pub(crate) const MAX_USERNAME_BYTES: usize = 256;

pub fn routes() -> Routes {
    Routes::new()
        .route("/api/auth/login", post(login))
        .route("/api/auth/logout", post(logout))
        .route("/api/auth/session", get(show_session))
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
