//! Serves `/api/login` and `/api/refresh`, which issue tokens for a username and password to programs that cannot
//! open a browser. They are disabled unless `tokens.password_login` names the client for these tokens.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use axum::response::{IntoResponse, Response};
use hyper::HeaderMap;
use serde::Deserialize;
use serde_json::{Value, json};
use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_base::telemetry;
use symbolon_core::oauth::{ClaimRequest, GrantedTokens, IssueForLogin, OAuthError, RenewLogin, TokenReply};
use symbolon_core::request::Actor;
use symbolon_core::state::{Client, Namespace};
use zeroize::Zeroizing;

use crate::app::App;
use crate::login::session::MAX_USERNAME_BYTES;
use crate::login::sign_in::{SignInContext, SignInStep};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{self, Json};
use crate::middleware::routing::{Routes, post};

pub fn routes() -> Routes {
    Routes::new().route("/api/login", post(login)).route("/api/refresh", post(refresh))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LoginBody {
    username: String,
    #[serde(deserialize_with = "read::secret")]
    password: Zeroizing<String>,
    #[serde(default)]
    required_claims: RequiredClaims,
    #[serde(default)]
    filter_claims: Vec<String>,
}

/// Claims that the user must have: all those of at least one object.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected an object such as {\"role\": \"admin\"}, or an array of such objects")]
enum RequiredClaims {
    All(BTreeMap<String, String>),
    AllOfOne(Vec<BTreeMap<String, String>>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RefreshBody {
    refresh: String,
}

impl Default for RequiredClaims {
    fn default() -> RequiredClaims {
        RequiredClaims::AllOfOne(Vec::new())
    }
}

async fn login(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    Json(login): Json<LoginBody>,
) -> Result<Response, ApiError> {
    check_enabled(&app)?;
    let LoginBody { username, password, required_claims, filter_claims } = login;
    if username.len() > MAX_USERNAME_BYTES || password.len() > MAX_PASSWORD_BYTES {
        return Err(ApiError::new(400, "invalid", "the username or password is too long"));
    }
    let required = match required_claims {
        RequiredClaims::All(claims) => vec![claims],
        RequiredClaims::AllOfOne(choices) => choices,
    };
    let visitor = SignInContext::for_tokens(&app, peer.ip(), &headers);
    let SignInStep::Complete(session, _) = visitor.log_in_via_api(&username, password).await? else {
        let message = "this user has two-factor authentication enabled, so a password alone is not enough to obtain \
             a token: sign in with a browser";
        return Err(ApiError::new(401, "second_factor_required", message));
    };
    let (claim_request, user) = (ClaimRequest { required, filter: filter_claims }, session.user.clone());
    let question = IssueForLogin { session, wish: claim_request };
    let issued = app.execute_audited(Actor::User(user.clone()), question).await?;
    record_metric(&app, &issued);
    let view = app.handle.view();
    let client = view.get::<Client>(&view.config.tokens.password_login);
    render(issued, json!({ "username": view.name_for_app(client, Namespace::Users, &user) }))
}

async fn refresh(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    Json(RefreshBody { refresh }): Json<RefreshBody>,
) -> Result<Response, ApiError> {
    check_enabled(&app)?;
    let actor = Actor::Anonymous(peer.ip().to_string());
    let issued = app.execute_audited(actor, RenewLogin { renewal: refresh }).await?;
    record_metric(&app, &issued);
    render(issued, json!({}))
}

fn record_metric(app: &App, issued: &Result<GrantedTokens, OAuthError>) {
    app.metrics
        .count_token_by_method("password_login", issued.as_ref().err().map_or(telemetry::OK, |error| error.error));
}

/// Rejects all requests unless the operator has enabled the feature, so that it cannot be used to guess passwords.
fn check_enabled(app: &App) -> Result<(), ApiError> {
    let message = "obtaining tokens with a password is disabled: set tokens.password_login to enable it";
    match app.handle.view().config.tokens.password_login.is_empty() {
        true => Err(ApiError::new(404, "off", message)),
        false => Ok(()),
    }
}

fn render(issued: Result<GrantedTokens, OAuthError>, mut body: Value) -> Result<Response, ApiError> {
    let issued = issued.map_err(|error| match error.status {
        503 => ApiError::new(503, "unavailable", error.description).retryable(),
        _ if error.error == "invalid_grant" => ApiError::new(401, "refused", error.description),
        status => ApiError::new(status, "invalid", error.description),
    })?;
    let TokenReply { access_token, refresh_token, .. } = issued.sign();
    (body["token"], body["refresh"]) = (json!(access_token), json!(refresh_token));
    let mut response = axum::Json(body).into_response();
    no_store(response.headers_mut());
    Ok(response)
}
