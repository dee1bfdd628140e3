//! Dynamic client registration (RFC 7591) and registration management (RFC 7592).

use std::net::{IpAddr, SocketAddr};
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
use zeroize::Zeroizing;

use super::public::{error_response, render};
use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::cors::preflight;
use crate::middleware::read;
use crate::middleware::routing::{Routes, get, post};

/// The maximum size of a client's metadata.
const MAX_BYTES: usize = 64 << 10;
/// Registrations that one address may make at once.
const BURST: u64 = 200;
/// One more registration is allowed after this time.
const REFILL_MS: u64 = 5000;

/// Limits the client registrations of one address.
struct RegistrationLimiter(Limiter<IpAddr>);

impl Component for RegistrationLimiter {
    fn new(key: BucketHashKey) -> RegistrationLimiter {
        RegistrationLimiter(Limiter::new(BURST, key))
    }
}

pub fn routes() -> Routes {
    Routes::new().route("/register", post(register).options(preflight)).route(
        "/register/{id}",
        get(manage_registration).put(manage_registration).delete(manage_registration).options(preflight),
    )
}

async fn register(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Response {
    if !app.component::<RegistrationLimiter>().0.try_acquire_if_known(
        app.known_network(peer.ip()),
        REFILL_MS,
        app.clock.now().tick,
    ) {
        let error = OAuthError::temporarily_unavailable(
            "too many client registrations from this IP address: try again later",
        );
        return error_response(&app, OAuthError { status: 429, ..error });
    }
    let token = bearer_token(request.headers());
    let document = match read_metadata(request).await {
        Ok(document) => document,
        Err(error) => return error_response(&app, error),
    };
    let question = Register::new(document, token);
    match app.execute_audited(Actor::Anonymous(peer.ip().to_string()), question).await {
        Ok(Ok(record)) => (StatusCode::CREATED, render(&record)).into_response(),
        Ok(Err(error)) => error_response(&app, error),
        Err(unavailable) => error_response(&app, OAuthError::temporarily_unavailable(&unavailable.to_string())),
    }
}

async fn manage_registration(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    id: Result<Path<String>, PathRejection>,
    request: Request,
) -> Response {
    let Ok(Path(id)) = id else {
        return error_response(&app, OAuthError::invalid_request("the client ID in the path is not valid UTF-8"));
    };
    let token = Zeroizing::new(bearer_token(request.headers()).unwrap_or_default());
    let action = match *request.method() {
        Method::PUT => match read_metadata(request).await {
            Ok(document) => RegistrationAction::Replace(document),
            Err(error) => return error_response(&app, error),
        },
        Method::DELETE => RegistrationAction::Delete,
        _ => RegistrationAction::Read,
    };
    let question = ManageRegistration { id: id.clone(), token, wish: action };
    match app.execute_audited(Actor::Anonymous(peer.ip().to_string()), question).await {
        Ok(Ok(Value::Null)) => StatusCode::NO_CONTENT.into_response(),
        Ok(Ok(record)) => render(&record),
        Ok(Err(error)) => error_response(&app, error),
        Err(unavailable) => error_response(&app, OAuthError::temporarily_unavailable(&unavailable.to_string())),
    }
}

async fn read_metadata(request: Request) -> Result<Value, OAuthError> {
    let invalid = |problem: &str| OAuthError::invalid_request(problem);
    if !read::has_content_type(request.headers(), "application/json") {
        return Err(OAuthError { status: 415, ..invalid("Content-Type must be application/json") });
    }
    let body = read::body(request.into_body(), MAX_BYTES).await.map_err(|error| {
        let (status, message) = error.status_and_message();
        OAuthError { status, ..invalid(message) }
    })?;
    serde_json::from_slice(&body)
        .map_err(|problem| invalid(&format!("the request body is not valid JSON: {problem}")))
}

fn bearer_token(headers: &HeaderMap) -> Option<String> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.to_owned())
}
