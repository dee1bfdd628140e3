//! The URLs of Keycloak realms. Requests for the endpoints that apps call are rewritten to the native paths before
//! routing, so they pass the same handlers, limits and metrics. Browsers are redirected to the cluster's issuer, whose
//! host has the session cookie and the passkeys.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, RawQuery, Request, State};
use axum::response::{IntoResponse, Response};
use hyper::header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use hyper::{Method, StatusCode};
use symbolon_core::oauth::{self, Form, LogOutByRefreshToken, MAX_FORM_BYTES, OAuthError};
use symbolon_core::state::{Activity, REALM_ENDPOINTS, REALM_PROTOCOL_PATH, View};

use super::public::{cacheable_response, error_response, handle_request};
use crate::app::App;
use crate::middleware::cors::{self, preflight};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::read::{self, PathParams};
use crate::middleware::routing::{Routes, get};
use crate::pages::response::see_other;
use crate::well_known::set_path;

const DISCOVERY: &str = "/.well-known/openid-configuration";

/// Reports that third-party cookies are unavailable, so that keycloak-js uses redirects instead of frames.
const COOKIE_CHECK_HTML: &str = r#"<!doctype html><title>Cookie check</title>
<script>parent.postMessage("unsupported", "*");</script>"#;
/// Answers the message `CLIENT SESSION` of older versions of keycloak-js without looking at the session. An app without
/// a session then redirects, and one with a session learns of its end at the next refresh.
const LOGIN_STATUS_HTML: &str = r#"<!doctype html><title>Session status</title>
<script>addEventListener("message", (event) => {
  if (typeof event.data === "string") event.source.postMessage(/ \S/.test(event.data) ? "unchanged" : "changed", "*");
});</script>"#;

pub fn routes() -> Routes {
    Routes::new()
        .route("/realms/{realm}", get(show_realm_info).options(preflight))
        .route("/realms/{realm}/.well-known/openid-configuration", get(discovery).options(preflight))
        .route("/realms/{realm}/account", get(redirect_to_account))
        .route("/realms/{realm}/protocol/openid-connect/auth", get(authorize).post(authorize))
        .route(
            "/realms/{realm}/protocol/openid-connect/logout",
            get(logout_by_get).post(logout_by_post).options(preflight),
        )
        .route("/realms/{realm}/protocol/openid-connect/3p-cookies/step1.html", get(cookie_check))
        .route("/realms/{realm}/protocol/openid-connect/login-status-iframe.html", get(login_status))
}

/// Rewrites a request for a realm that the cluster serves to the path of its route. Returns whether the request is for
/// such a realm, and pages of other origins may read the response.
pub fn rewrite_realm_path<B>(app: &App, request: &mut hyper::Request<B>) -> bool {
    let path = request.uri().path();
    let Some(rest) = path.strip_prefix("/auth").unwrap_or(path).strip_prefix("/realms/") else { return false };
    let (realm, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    // A stale node may not know the realms yet. Its endpoints return 503, so that clients try again.
    let view = app.handle.view();
    if view.may(Activity::Validate) && !view.keycloak_realms().iter().any(|name| name == realm) {
        return false;
    }
    let rest = if matches!(rest, "/" | "/account/") { rest.trim_end_matches('/') } else { rest };
    let alias = rest.strip_prefix(REALM_PROTOCOL_PATH);
    let endpoint = REALM_ENDPOINTS.iter().find(|endpoint| !endpoint.is_page && Some(endpoint.alias) == alias);
    let (path, is_open) = match endpoint {
        Some(endpoint) => (endpoint.native.to_owned(), cors::allows_cross_origin(endpoint.native)),
        None => {
            let is_logout = alias == Some("/logout") && request.method() != Method::GET;
            (format!("/realms/{realm}{rest}"), is_logout || matches!(rest, "" | DISCOVERY))
        }
    };
    set_path(request, &path);
    is_open
}

/// The error for a realm that is not in this node's settings.
fn unknown_realm(view: &View) -> ApiError {
    match !view.may(Activity::Validate) {
        true => ApiError::new(503, "unavailable", "this node is not ready").retryable(),
        false => ApiError::new(404, "not_found", "no resource exists at this path"),
    }
}

fn check_realm_served(app: &App, realm: &str) -> Result<(), ApiError> {
    let view = app.handle.view();
    view.realm_issuer(realm).map(drop).ok_or_else(|| unknown_realm(&view))
}

async fn show_realm_info(State(app): State<Arc<App>>, PathParams(realm): PathParams) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let info = oauth::realm_info(&view, &realm).ok_or_else(|| unknown_realm(&view))?;
    Ok(cacheable_response(info.to_string(), &view, "application/json"))
}

async fn discovery(State(app): State<Arc<App>>, PathParams(realm): PathParams) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let mut metadata = oauth::realm_discovery(&view, &realm).ok_or_else(|| unknown_realm(&view))?;
    metadata["ui_locales_supported"] = app.branding.languages.tags().collect();
    Ok(cacheable_response(metadata.to_string(), &view, "application/json"))
}

/// Redirects to a path below the cluster's issuer. A form is posted again there.
fn redirect_to_issuer(app: &App, method: &Method, path: &str, query: Option<&str>) -> Response {
    let query = query.map(|query| format!("?{query}")).unwrap_or_default();
    let mut response = see_other(&format!("{}{path}{query}", app.handle.view().config.issuer.trim_end_matches('/')));
    if method == Method::POST && response.status() == StatusCode::SEE_OTHER {
        // Unlike 303, status 307 preserves the method and the body (RFC 9110, section 15.4.8).
        *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
    }
    response
}

async fn redirect_to_account(
    State(app): State<Arc<App>>,
    PathParams(realm): PathParams,
) -> Result<Response, ApiError> {
    check_realm_served(&app, &realm)?;
    Ok(redirect_to_issuer(&app, &Method::GET, "/ui/account", None))
}

async fn authorize(
    State(app): State<Arc<App>>,
    PathParams(realm): PathParams,
    method: Method,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    check_realm_served(&app, &realm)?;
    Ok(redirect_to_issuer(&app, &method, "/authorize", query.as_deref()))
}

async fn logout_by_get(
    State(app): State<Arc<App>>,
    PathParams(realm): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    check_realm_served(&app, &realm)?;
    Ok(redirect_to_issuer(&app, &Method::GET, "/ui/sign-out", query.as_deref()))
}

/// A logout by POST: from an app's server with a refresh token, or else a form from a browser.
async fn logout_by_post(
    State(app): State<Arc<App>>,
    PathParams(realm): PathParams,
    peer: ConnectInfo<SocketAddr>,
    request: Request,
) -> Result<Response, ApiError> {
    check_realm_served(&app, &realm)?;
    let (head, body) = request.into_parts();
    let body = match read::body(body, MAX_FORM_BYTES).await {
        Ok(body) => body,
        Err(unread) => {
            let (status, message) = unread.status_and_message();
            return Ok(error_response(&app, OAuthError { status, ..OAuthError::invalid_request(message) }));
        }
    };
    let is_from_browser = Form::parse(&body).is_ok_and(|form| form.get("refresh_token").is_none());
    if is_from_browser && !head.headers.contains_key(AUTHORIZATION) {
        return Ok(redirect_to_issuer(&app, &Method::POST, "/ui/sign-out", None));
    }
    Ok(match handle_request(&app, peer, Request::from_parts(head, body.into()), LogOutByRefreshToken).await {
        Ok(sid) => {
            app.notify_logout(sid);
            let mut response = StatusCode::NO_CONTENT.into_response();
            no_store(response.headers_mut());
            response
        }
        Err(error) => error_response(&app, error),
    })
}

async fn cookie_check(State(app): State<Arc<App>>, PathParams(realm): PathParams) -> Result<Response, ApiError> {
    check_realm_served(&app, &realm).map(|()| iframe_page(COOKIE_CHECK_HTML))
}

async fn login_status(State(app): State<Arc<App>>, PathParams(realm): PathParams) -> Result<Response, ApiError> {
    check_realm_served(&app, &realm).map(|()| iframe_page(LOGIN_STATUS_HTML))
}

/// A constant page that any site may embed. It has no input, no controls and no access to the network.
fn iframe_page(html: &'static str) -> Response {
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CONTENT_SECURITY_POLICY, "default-src 'none'; script-src 'unsafe-inline'; base-uri 'none'"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CACHE_CONTROL, "public, max-age=3600"),
    ];
    (headers, html).into_response()
}
