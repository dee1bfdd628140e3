//! Authenticates requests to the admin API and the SCIM server that carry an API token (RFC 6750).

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HeaderValue, WWW_AUTHENTICATE};
use hyper::http::request::Parts;
use symbolon_core::admin::{API_TOKEN_PREFIX, ApiTokenFault, AuthenticateApiToken, api_token_id};
use symbolon_core::request::{Actor, Question, try_from_view};
use symbolon_core::state::TokenAccess;
use zeroize::Zeroizing;

use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;

/// Rejected tokens from one address in one burst, and the time after which one more is checked.
const FAILURE_BURST: u64 = 50;
const FAILURE_REFILL_MS: u64 = 10_000;

/// Limits the rejected API tokens of one address.
struct TokenFailureLimiter(Limiter<IpAddr>);

impl Component for TokenFailureLimiter {
    fn new(key: BucketHashKey) -> TokenFailureLimiter {
        TokenFailureLimiter(Limiter::new(FAILURE_BURST, key))
    }
}

/// Marks a request whose API token is valid.
#[derive(Clone)]
pub(crate) struct AuthenticatedToken(pub(crate) Arc<TokenAccess>);

/// Checks the request's API token, if it has one. Other bearer tokens are ignored, because proxies add their own.
pub async fn check_api_token(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    match authenticate_request(&app, &parts).await {
        Ok(None) => next.run(Request::from_parts(parts, body)).await,
        Ok(Some(access)) => {
            parts.extensions.insert(AuthenticatedToken(Arc::new(access)));
            next.run(Request::from_parts(parts, body)).await
        }
        Err(error) if error.status == 401 => {
            let challenge = HeaderValue::from_static("Bearer realm=\"admin\", error=\"invalid_token\"");
            ([(WWW_AUTHENTICATE, challenge)], error).into_response()
        }
        Err(error) => error.into_response(),
    }
}

/// The access that the request's API token gives; `None` if it has no such token.
pub(crate) async fn authenticate_request(app: &App, parts: &Parts) -> Result<Option<TokenAccess>, ApiError> {
    let Some(token) = extract_api_token(&parts.headers) else { return Ok(None) };
    let peer = parts.extensions.get::<ConnectInfo<SocketAddr>>();
    let address = peer.map_or(Ipv6Addr::UNSPECIFIED.into(), |peer| peer.0.ip());
    authenticate(app, token, address).await.map(Some)
}

pub(crate) fn extract_api_token(headers: &HeaderMap) -> Option<Zeroizing<String>> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let is_api_token = scheme.eq_ignore_ascii_case("bearer") && token.trim().starts_with(API_TOKEN_PREFIX);
    is_api_token.then(|| token.trim().to_owned().into())
}

/// A token that this node knows to be valid is never rate limited: its secret cannot be guessed, and other callers may
/// share its address. The limit protects the peers from lookups, and the audit log from floods.
async fn authenticate(app: &App, token: Zeroizing<String>, address: IpAddr) -> Result<TokenAccess, ApiError> {
    let id = api_token_id(&token).unwrap_or_default().to_owned();
    let (check, now) = (AuthenticateApiToken { token }, app.clock.now());
    let result = try_from_view(&check, &app.handle.view(), now, &app.crypto);
    match result {
        Some(Ok(access)) => return Ok(access),
        Some(Err(fault @ ApiTokenFault::NotReady)) => return Err(fault.into()),
        Some(Err(_)) | None => {}
    }
    let (caller, refill_ms) = (app.known_network(address), FAILURE_REFILL_MS * app.node_count());
    if !app.component::<TokenFailureLimiter>().0.try_acquire_if_known(caller, refill_ms, now.tick) {
        let message = "too many invalid API tokens were sent from this address: try again later";
        return Err(ApiError::new(429, "too_many_guesses", message).retryable());
    }
    let actor = Actor::Anonymous(address.to_string());
    let result = match result {
        Some(result) => result,
        // The local view was not enough: the token may have been created on a peer and not replicated yet.
        None => app.execute_on_replica(actor.clone(), check, None).await?.0,
    };
    match &result {
        // Only invalid tokens count against the rate limit.
        Ok(_) | Err(ApiTokenFault::NotReady) => {
            if let Some(caller) = &caller {
                app.component::<TokenFailureLimiter>().0.refund(caller, refill_ms);
            }
        }
        Err(fault) => {
            // The ID is recorded only if it is known to be one, and not a part of some other secret.
            let subject = if *fault == ApiTokenFault::Unknown { String::new() } else { id };
            app.audit_refusal(&actor, AuthenticateApiToken::NAME, subject, &fault.to_string());
        }
    }
    Ok(result?)
}

impl From<ApiTokenFault> for ApiError {
    fn from(fault: ApiTokenFault) -> ApiError {
        match fault {
            ApiTokenFault::NotReady => ApiError::new(503, "unavailable", fault.to_string()).retryable(),
            _ => ApiError::new(401, "invalid_token", fault.to_string()),
        }
    }
}
