//! Dynamic client registration (RFC 7591) and registration management (RFC 7592).

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::rejection::PathRejection;
use axum::extract::{ConnectInfo, Path, Request, State};
use axum::response::{IntoResponse, Response};
use hyper::header::AUTHORIZATION;
use hyper::{HeaderMap, Method, StatusCode};
use serde_json::Value;
use symbolon_core::admin::{ManageRegistration, Register, RegistrationAction};
use symbolon_core::oauth::OAuthError;
use symbolon_core::request::Actor;
use symbolon_server_base::callers::network;
use zeroize::Zeroizing;

use super::public::{fail, render};
use crate::http::App;
use crate::http::middleware::cors::preflight;
use crate::http::middleware::read;
use crate::http::middleware::routing::{Routes, get, post};

/// The maximum size of a client's metadata.
const MAX_BYTES: usize = 64 << 10;
/// Registrations that one address may make at once.
pub(in crate::http) const BURST: u64 = 200;
/// One more registration is allowed after this time.
const REFILL_MS: u64 = 5000;

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .route("/register", post(register).options(preflight))
        .route("/register/{id}", get(manage).put(manage).delete(manage).options(preflight))
}

async fn register(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Response {
    if !app.registrations.allows(network(peer.ip()), REFILL_MS, app.clock.now().tick) {
        let error = OAuthError::temporarily_unavailable(
            "too many client registrations from this IP address: try again later",
        );
        return fail(&app, OAuthError { status: 429, ..error });
    }
    let token = bearer(request.headers());
    let document = match read_metadata(request).await {
        Ok(document) => document,
        Err(error) => return fail(&app, error),
    };
    let question = Register::new(document, token);
    match app.ask_audited(Actor::Anonymous(peer.ip().to_string()), question).await {
        Ok(Ok(record)) => (StatusCode::CREATED, render(&record)).into_response(),
        Ok(Err(error)) => fail(&app, error),
        Err(unavailable) => fail(&app, OAuthError::temporarily_unavailable(&unavailable.to_string())),
    }
}

async fn manage(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    id: Result<Path<String>, PathRejection>,
    request: Request,
) -> Response {
    let Ok(Path(id)) = id else {
        return fail(&app, OAuthError::invalid_request("the client ID in the path is not valid UTF-8"));
    };
    let token = Zeroizing::new(bearer(request.headers()).unwrap_or_default());
    let wish = match *request.method() {
        Method::PUT => match read_metadata(request).await {
            Ok(document) => RegistrationAction::Replace(document),
            Err(error) => return fail(&app, error),
        },
        Method::DELETE => RegistrationAction::Delete,
        _ => RegistrationAction::Read,
    };
    let question = ManageRegistration { id: id.clone(), token, wish };
    match app.ask_audited(Actor::Anonymous(peer.ip().to_string()), question).await {
        Ok(Ok(Value::Null)) => StatusCode::NO_CONTENT.into_response(),
        Ok(Ok(record)) => render(&record),
        Ok(Err(error)) => fail(&app, error),
        Err(unavailable) => fail(&app, OAuthError::temporarily_unavailable(&unavailable.to_string())),
    }
}

async fn read_metadata(request: Request) -> Result<Value, OAuthError> {
    let invalid = |problem: &str| OAuthError::invalid_request(problem);
    if !read::is_type(request.headers(), "application/json") {
        return Err(OAuthError { status: 415, ..invalid("Content-Type must be application/json") });
    }
    let body = read::body(request.into_body(), MAX_BYTES).await.map_err(|error| {
        let (status, message) = error.status_and_sentence();
        OAuthError { status, ..invalid(message) }
    })?;
    serde_json::from_slice(&body)
        .map_err(|problem| invalid(&format!("the request body is not valid JSON: {problem}")))
}

fn bearer(headers: &HeaderMap) -> Option<String> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.to_owned())
}
