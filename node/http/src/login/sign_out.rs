//! The sign-out pages, which also serve the link "Not you?" during a sign-in.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::Response;
use hyper::header::{HeaderMap, SET_COOKIE};
use symbolon_core::admin::EndSession;
use symbolon_core::login::Session;
use symbolon_core::oauth::{FindLogoutRedirect, LogoutOutcome, LogoutRedirect, SignOut};
use symbolon_core::request::{Actor, Unavailable};
use symbolon_core::state::SignOutEffects;
use symbolon_core::uri;

use super::kerberos;
use super::sign_in::SignInContext;
use super::sign_in_pages::{MAX_APP_REQUEST_BYTES, query_or_default, redirect_page, request_url};
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{self, FormFields};
use crate::middleware::routing::{Routes, get};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{render, see_other};
use crate::pages::{PageContext, Site};
use crate::session::{read_session_cookie, session_cookie};

/// The parameter with the query of a sign-in that continues with another user.
const SWITCH_USER_PARAMETER: &str = "switch_user";

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/sign-out", get(confirm_sign_out).post(sign_out))
}

#[derive(Template)]
#[template(path = "sign-out.html")]
struct SignOutPage<'a> {
    site: Site,
    /// The user's key.
    user: &'a str,
    request: &'a str,
    /// Where the user continues if they stay signed in.
    stay_url: String,
    effects: SignOutEffects,
}

#[derive(Template)]
#[template(path = "signed-out.html")]
struct SignedOutPage {
    site: Site,
    /// The app that requested the logout, and its registered post-logout redirect URI.
    back: Option<LogoutRedirect>,
    effects: SignOutEffects,
}

impl Site {
    /// The target of "Not you?" during the sign-in with this query.
    pub(crate) fn switch_user_url(&self, request: &str) -> String {
        self.url_for(&format!("/ui/sign-out?{SWITCH_USER_PARAMETER}={}", uri::encode(query_or_default(request))))
    }
}

/// The sign-in that a sign-out's query interrupts. It leads only to this server's pages, which validate it.
fn interrupted_sign_in(query: &str) -> Option<String> {
    let fields = FormFields::parse(query.as_bytes()).ok()?;
    let request = fields.get(SWITCH_USER_PARAMETER)?;
    request.bytes().all(|byte| byte.is_ascii_graphic()).then(|| request.to_owned())
}

fn sign_out_effects(app: &PageContext, session: &Session) -> SignOutEffects {
    app.handle.view().sign_out_effects(&session.user, session.sid, app.now())
}

/// The page for signing out, to which apps may send users (OpenID Connect RP-Initiated Logout).
async fn confirm_sign_out(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let query = query.unwrap_or_default();
    let answer = evaluate_logout(&app, peer, &query, &headers).await;
    if matches!(answer, Ok(LogoutOutcome::Ask(_) | LogoutOutcome::AtOnce(_, None))) {
        app.audit_rejected_logout_redirect(peer.ip(), &query).await;
    }
    match answer {
        Ok(LogoutOutcome::Ask(session)) => {
            let stay_url = request_url(&app, &interrupted_sign_in(&query).unwrap_or_default());
            let effects = sign_out_effects(&app, &session);
            render(&SignOutPage { site: app.site(), user: &session.user, request: &query, stay_url, effects })
        }
        Ok(LogoutOutcome::AtOnce(session, Some(redirect))) => finish_sign_out(&app, session, Some(redirect)).await,
        Ok(LogoutOutcome::AtOnce(session, None)) => {
            sign_out_without_redirect(&app, peer, &headers, session, query).await
        }
        Ok(LogoutOutcome::NotYet) => unavailable_page(&app, "this node is waiting for data from its peers"),
        Err(unavailable) => unavailable_page(&app, &unavailable.to_string()),
    }
}

async fn sign_out(
    app: PageContext,
    peer: ConnectInfo<SocketAddr>,
    same_origin: Result<SameOrigin, ApiError>,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, ApiError> {
    let body = read::body(request.into_body(), MAX_APP_REQUEST_BYTES).await?;
    if same_origin.is_err() {
        // An app posted its logout request. Redirect to the same request as a GET, because browsers omit the `Lax`
        // session cookie from a cross-site POST.
        let query = String::from_utf8(body.to_vec()).unwrap_or_default();
        return Ok(see_other(&format!("{}/ui/sign-out?{query}", app.site().root)));
    }
    let query = FormFields::parse(&body)?.get("request").unwrap_or_default().to_owned();
    let app = app.for_request(&query);
    Ok(match evaluate_logout(&app, peer, &query, &headers).await {
        // The CSP's `form-action` blocks a redirect from this form to an app, so the page only links to the app.
        Ok(LogoutOutcome::Ask(session)) => {
            sign_out_without_redirect(&app, peer, &headers, Some(session), query).await
        }
        Ok(LogoutOutcome::AtOnce(session, _)) => {
            sign_out_without_redirect(&app, peer, &headers, session, query).await
        }
        // The session may still be valid, so the browser keeps its cookie and can end it later.
        Ok(LogoutOutcome::NotYet) => unavailable_page(&app, "this node is waiting for data from its peers"),
        Err(unavailable) => unavailable_page(&app, &unavailable.to_string()),
    })
}

async fn evaluate_logout(
    app: &PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    query: &str,
    headers: &HeaderMap,
) -> Result<LogoutOutcome, Unavailable> {
    let question = SignOut { query: query.to_owned(), cookie: read_session_cookie(app, headers) };
    Ok(app.execute(Actor::Anonymous(peer.ip().to_string()), question, None).await?.0)
}

/// Ends a session, and redirects to the app that requested it, or shows the signed-out page.
pub(crate) async fn finish_sign_out(
    app: &PageContext,
    session: Option<Session>,
    redirect: Option<LogoutRedirect>,
) -> Response {
    let response = match &redirect {
        Some(redirect) => see_other(&redirect.address),
        None => render(&SignedOutPage { site: app.site(), back: None, effects: SignOutEffects::default() }),
    };
    end_session_and_respond(app, session, response).await
}

/// Ends a session, and confirms it on a page. The page has a link to the app, if the request names an address that is
/// registered for that. After "Not you?", the sign-in starts again instead.
async fn sign_out_without_redirect(
    app: &PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: &HeaderMap,
    session: Option<Session>,
    query: String,
) -> Response {
    let visitor = SignInContext::in_browser(app, peer.ip(), headers);
    let page = match interrupted_sign_in(&query) {
        Some(request) => {
            redirect_page(app, app.text.sign_out.done(), app.site().url_for(&format!("/ui/sign-in?{request}")))
        }
        None => {
            let found = app.execute(visitor.actor(), FindLogoutRedirect { query }, None).await;
            let back = found.ok().and_then(|(back, _)| back);
            let effects = session.as_ref().map(|session| sign_out_effects(app, session)).unwrap_or_default();
            render(&SignedOutPage { site: app.site(), back, effects })
        }
    };

    let mut response = end_session_and_respond(app, session, page).await;
    for deletion in visitor.delete_unfinished_sign_in() {
        response.headers_mut().append(SET_COOKIE, deletion);
    }
    response
}

/// Ends a session before its browser receives this response.
async fn end_session_and_respond(app: &PageContext, session: Option<Session>, mut response: Response) -> Response {
    if let Some(session) = session {
        let question = EndSession { sid: session.sid, expires: Some(session.expires) };
        match app.execute(Actor::User(session.user), question, app.sign_out_write_concern()).await {
            Ok((Ok(()), _)) => app.notify_logout(session.sid),
            Ok((Err(refusal), _)) => return unavailable_page(app, &refusal.to_string()),
            Err(unavailable) => return unavailable_page(app, &unavailable.to_string()),
        }
    }
    response.headers_mut().insert(SET_COOKIE, session_cookie(app, "", Some(0)));
    kerberos::mark_signed_out(app, response)
}
