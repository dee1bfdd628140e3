//! The token, introspection, revocation, userinfo, JWKS and discovery endpoints, which clients and resource servers
//! call.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use hyper::header::{ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use hyper::http::Extensions;
use hyper::{HeaderMap, Method, StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use symbolon_base::formats::headers::split_header;
use symbolon_base::telemetry;
use symbolon_core::login::audit_client_id;
use symbolon_core::oauth::{
    self, BearerError, ClientCertificate, ClientRequest, DpopError, DpopProof, Form, Introspect, IntrospectSigned,
    IssueToken, MAX_FORM_BYTES, OAuthError, PushRequest, Revoke, UnsignedJwt, UserInfo, UserInfoReply,
};
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::View;
use symbolon_core::time::Wall;

use super::device;
use crate::app::App;
use crate::middleware::cors::preflight;
use crate::middleware::error::{OAuthFailure, no_store};
use crate::middleware::read::{self, Params};
use crate::middleware::routing::{Routes, get, post};
use crate::oauth::device::DeviceLimits;

const DPOP: &str = "dpop";
/// The content type of a signed introspection response (RFC 9701).
const SIGNED_INTROSPECTION: &str = "application/token-introspection+jwt";
const FORM: &str = "application/x-www-form-urlencoded";
/// Initial capacities, so that building a token response does not reallocate.
const TYPICAL_REPLY_BYTES: usize = 1024;
const TYPICAL_REPLY_HEADERS: usize = 10;

pub fn routes(app: Option<&Arc<App>>) -> Routes {
    Routes::new()
        .route("/revoke", post(revoke).options(preflight))
        .route("/userinfo", get(userinfo).post(userinfo).options(preflight))
        .route("/jwks", get(jwks).options(preflight))
        .route("/.well-known/jwks.json", get(jwks).options(preflight))
        .route("/api/pkeys", get(jwks_with_expiry).options(preflight))
        .route("/.well-known/openid-configuration", get(discovery).options(preflight))
        .route("/.well-known/oauth-authorization-server", get(discovery).options(preflight))
        .route("/par", post(push_authorization).options(preflight))
        .wrap(app, |routes, app| routes.layer(from_fn_with_state(app, add_dpop_nonce)))
        .route("/token", post(issue_token).options(preflight))
        .route("/introspect", post(introspect))
}

/// If the request has a DPoP proof, adds a nonce for the next proof to the response (RFC 9449, section 8.2).
async fn add_dpop_nonce(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let has_proof = request.headers().contains_key(DPOP);
    add_nonce(&app, has_proof, next.run(request).await)
}

fn add_nonce(app: &App, has_proof: bool, mut response: Response) -> Response {
    let nonce = has_proof.then(|| oauth::fresh_nonce(&app.handle.view(), app.clock.now(), &app.crypto)).flatten();
    if let Some(nonce) = nonce.and_then(|nonce| HeaderValue::try_from(nonce).ok()) {
        response.headers_mut().insert("dpop-nonce", nonce);
    }
    response
}

async fn issue_token(State(app): State<Arc<App>>, peer: ConnectInfo<SocketAddr>, request: Request) -> Response {
    handle_token_request(&app, peer, request).await
}

/// The token endpoint. Requests reach it without passing the router's layers.
pub async fn handle_token_request(app: &App, peer: ConnectInfo<SocketAddr>, request: Request) -> Response {
    let has_proof = request.headers().contains_key(DPOP);
    let (mut code_hash, mut grant) = (None, None);
    let question = |presented: ClientRequest| {
        code_hash = device::poll_key(&presented);
        grant = presented.form.get("grant_type").map(str::to_owned);
        IssueToken(presented)
    };
    let slow_signing = match handle_request(app, peer, request, question).await {
        Ok(issued) => {
            app.metrics.count_token(grant.as_deref(), telemetry::OK);
            if let Some(client) = issued.lacks_groups() {
                app.warn_groups_omitted(client);
            }
            if !issued.is_slow() {
                return add_nonce(app, has_proof, render(&issued.sign()));
            }
            // Awaiting here would reserve space for several copies of the tokens in every request's future.
            Box::pin(app.signing_queue.sign(true, move || issued.sign()))
        }
        Err(error) => {
            let error = app.component::<DeviceLimits>().throttle_poll(app, code_hash, error);
            app.metrics.count_token(grant.as_deref(), error.error);
            return add_nonce(app, has_proof, error_response(app, error));
        }
    };
    add_nonce(app, has_proof, render(&slow_signing.await))
}

/// The pushed authorization request endpoint (RFC 9126).
async fn push_authorization(
    State(app): State<Arc<App>>,
    peer: ConnectInfo<SocketAddr>,
    request: Request,
) -> Response {
    match handle_request(&app, peer, request, PushRequest).await {
        Ok(pushed) => (StatusCode::CREATED, render(&pushed)).into_response(),
        Err(error) => error_response(&app, error),
    }
}

async fn introspect(State(app): State<Arc<App>>, peer: ConnectInfo<SocketAddr>, request: Request) -> Response {
    let wants_signature = split_header(request.headers(), ACCEPT, b',')
        .filter_map(|range| range.split(';').next())
        .any(|kind| kind.trim().eq_ignore_ascii_case(SIGNED_INTROSPECTION));
    if wants_signature {
        return match handle_request(&app, peer, request, |presented| IntrospectSigned(Introspect::new(presented)))
            .await
        {
            Ok(token) => jwt_response(&app, token, SIGNED_INTROSPECTION).await,
            Err(error) => error_response(&app, error),
        };
    }
    match handle_request(&app, peer, request, Introspect::new).await {
        Ok(introspection) => render(&introspection),
        Err(error) => error_response(&app, error),
    }
}

async fn revoke(State(app): State<Arc<App>>, peer: ConnectInfo<SocketAddr>, request: Request) -> Response {
    match handle_request(&app, peer, request, Revoke::new).await {
        Ok(()) => {
            let mut response = StatusCode::OK.into_response();
            no_store(response.headers_mut());
            response
        }
        Err(error) => error_response(&app, error),
    }
}

/// The userinfo endpoint. The app presents its access token in the header or in a form (RFC 6750, section 2).
async fn userinfo(State(app): State<Arc<App>>, peer: ConnectInfo<SocketAddr>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let bearer = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    let presented = bearer.and_then(|value| value.split_once(' '));
    let presented =
        presented.filter(|(scheme, _)| ["bearer", "dpop"].iter().any(|known| scheme.eq_ignore_ascii_case(known)));
    let is_bound = presented.is_some_and(|(scheme, _)| scheme.eq_ignore_ascii_case("dpop"));
    let method = if head.method == Method::POST { "POST" } else { "GET" };
    let token = match presented {
        Some((_, token)) => Some(token.to_owned()),
        None if head.method == Method::POST => {
            read_form(&head.headers, body).await.ok().and_then(|form| form.get("access_token").map(str::to_owned))
        }
        None => None,
    };
    let Some(token) = token else {
        // A challenge must have at least one parameter (RFC 6750, section 3).
        let realm = oauth::sanitize_realm(&app.handle.view().config.issuer);
        return challenge_response(StatusCode::UNAUTHORIZED, format!("Bearer realm=\"{realm}\""));
    };
    let question = match (is_bound, dpop_proof(&head.headers)) {
        (true, Ok(proof)) => UserInfo::by_dpop(token, method, proof),
        (true, Err(_)) => UserInfo::by_dpop(token, method, None),
        (false, _) => UserInfo::new(token),
    };
    let question = question.with_certificate(client_certificate(&head.extensions));
    match app.execute(Actor::Anonymous(peer.0.ip().to_string()), question, None).await {
        Ok((Ok(UserInfoReply::Plain(claims)), _)) => render(&claims),
        Ok((Ok(UserInfoReply::Signed(token)), _)) => jwt_response(&app, token, "application/jwt").await,
        Ok((Err(fault), _)) => {
            let (status, name) = match fault {
                BearerError::InvalidToken | BearerError::Unproven => (StatusCode::UNAUTHORIZED, "invalid_token"),
                BearerError::InsufficientScope => (StatusCode::FORBIDDEN, "insufficient_scope"),
                BearerError::BadProof(proof_error) => {
                    let OAuthError { error, description, .. } = proof_error.into();
                    let challenge = format!("DPoP error=\"{error}\", error_description=\"{description}\"");
                    return challenge_response(StatusCode::UNAUTHORIZED, challenge);
                }
                BearerError::NotYet => {
                    return error_response(&app, OAuthError::temporarily_unavailable(&fault.to_string()));
                }
            };
            // The challenge has the scheme that the app used (RFC 9449, section 7.1).
            let scheme = if is_bound { "DPoP" } else { "Bearer" };
            challenge_response(status, format!("{scheme} error=\"{name}\", error_description=\"{fault}\""))
        }
        Err(unavailable) => error_response(&app, OAuthError::temporarily_unavailable(&unavailable.to_string())),
    }
}

async fn jwt_response(app: &App, token: UnsignedJwt, content_type: &'static str) -> Response {
    let token = app.signing_queue.sign(token.is_slow(), || token.sign()).await;
    let mut response = ([(CONTENT_TYPE, content_type)], token).into_response();
    no_store(response.headers_mut());
    response
}

fn challenge_response(status: StatusCode, challenge: String) -> Response {
    let mut response = status.into_response();
    no_store(response.headers_mut());
    if let Ok(challenge) = HeaderValue::from_bytes(challenge.as_bytes()) {
        response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
    }
    response
}

async fn jwks(State(app): State<Arc<App>>) -> Response {
    key_set(&app, "application/jwk-set+json", oauth::jwks)
}

/// The query of `/api/pkeys`: `?local=true` omits the keys of other nodes.
#[derive(Deserialize)]
struct KeySelection {
    #[serde(default)]
    local: bool,
}

/// The keys of `/jwks`, with the time after which they should be fetched again.
async fn jwks_with_expiry(
    State(app): State<Arc<App>>,
    Params(KeySelection { local }): Params<KeySelection>,
) -> Response {
    key_set(&app, "application/json", |view, now| oauth::pkeys(view, now, local))
}

fn key_set(app: &App, content_type: &'static str, keys: impl FnOnce(&View, Wall) -> Value) -> Response {
    let view = app.handle.view();
    // Clients cache the key set, so an incomplete one would make them reject valid tokens.
    if !oauth::jwks_is_complete(&view) {
        return error_response(
            app,
            OAuthError::temporarily_unavailable("this node does not have all of its signing keys yet"),
        );
    }
    cacheable_response(keys(&view, app.now()).to_string(), &view, content_type)
}

async fn discovery(State(app): State<Arc<App>>) -> Response {
    let view = app.handle.view();
    let mut metadata = oauth::current_discovery(&view);
    metadata["ui_locales_supported"] = app.branding.languages.tags().collect();
    cacheable_response(metadata.to_string(), &view, "application/json")
}

/// Parses the credentials, form and proofs of a client's request, builds a `Question` from them, and submits it.
pub(crate) async fn handle_request<Q, T>(
    app: &App,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    question: impl FnOnce(ClientRequest) -> Q,
) -> Result<T, OAuthError>
where
    Q: Question<Answer = Result<T, OAuthError>>,
{
    let (head, body) = request.into_parts();
    let form = read_form(&head.headers, body).await?;
    let presentation = ClientRequest::new(authorization_header(&head.headers)?, form)
        .with_certificate(client_certificate(&head.extensions));
    if let Err(unavailable) = super::imported_secrets::upgrade_secret_hash(app, &presentation, peer.ip()).await {
        return Err(OAuthError::temporarily_unavailable(&unavailable.to_string()));
    }
    let question = question(presentation.with_proof(dpop_proof(&head.headers)?));
    match app.execute_audited_as(|| Actor::Anonymous(peer.ip().to_string()), question, audit_client_id).await {
        Ok(answer) => answer,
        Err(unavailable) => Err(OAuthError::temporarily_unavailable(&unavailable.to_string())),
    }
}

/// The client certificate of the connection, if the caller presented one.
fn client_certificate(extensions: &Extensions) -> Option<Arc<ClientCertificate>> {
    extensions.get().cloned()
}

/// The DPoP proof of a request (RFC 9449, section 4.3).
fn dpop_proof(headers: &HeaderMap) -> Result<Option<DpopProof>, OAuthError> {
    let mut values = headers.get_all(DPOP).iter();
    let first = values.next().map(|value| value.to_str().unwrap_or_default());
    match values.next() {
        None => Ok(first.map(DpopProof::new)),
        Some(_) => Err(DpopError::Invalid("the request has more than one DPoP header").into()),
    }
}

async fn read_form(headers: &HeaderMap, body: Body) -> Result<Form, OAuthError> {
    if !read::has_content_type(headers, FORM) {
        return Err(OAuthError {
            status: 415,
            ..OAuthError::invalid_request(
                "Content-Type must be application/x-www-form-urlencoded (RFC 6749, section 3.2)",
            )
        });
    }
    let bytes = read::body(body, MAX_FORM_BYTES).await.map_err(|error| {
        let (status, message) = error.status_and_message();
        OAuthError { status, ..OAuthError::invalid_request(message) }
    })?;
    Form::parse(&bytes)
}

fn authorization_header(headers: &HeaderMap) -> Result<Option<&str>, OAuthError> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let first = values.next();
    if values.next().is_some() {
        return Err(OAuthError::invalid_request("the request has more than one Authorization header"));
    }
    first
        .map(|value| value.to_str())
        .transpose()
        .map_err(|_| OAuthError::invalid_client("the Authorization header contains invalid characters"))
}

pub(crate) fn render(reply: &impl Serialize) -> Response {
    let mut body = Vec::with_capacity(TYPICAL_REPLY_BYTES);
    serde_json::to_writer(&mut body, reply).expect("replies are made of text and numbers");
    let mut response = Response::new(Body::from(body));
    *response.headers_mut() = HeaderMap::with_capacity(TYPICAL_REPLY_HEADERS);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    no_store(response.headers_mut());
    response
}

pub(crate) fn error_response(app: &App, error: OAuthError) -> Response {
    let realm = app.handle.view().config.issuer.clone();
    OAuthFailure { error, realm }.into_response()
}

pub(super) fn cacheable_response(body: impl Into<Body>, view: &View, content_type: &'static str) -> Response {
    let mut response = Response::new(body.into());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    let age = oauth::jwks_max_age(view).as_secs();
    if let Ok(value) = HeaderValue::try_from(format!("public, max-age={age}")) {
        headers.insert(CACHE_CONTROL, value);
    }
    response
}
