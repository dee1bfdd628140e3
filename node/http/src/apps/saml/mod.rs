//! The HTTP interface for SAML apps.

mod sign_on;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use symbolon_core::apps::saml::{IdentityProvider, ReadIdentityProvider};
use symbolon_core::request::{Actor, Refusal, Unavailable};
use symbolon_core::state::{Activity, Client, View};
use symbolon_recipes::connect::RecipeValues;

use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::read::PathParams;
use crate::middleware::routing::{Routes, get};

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/saml/{id}/metadata", get(serve_metadata))
        .route("/saml/{id}/certificate", get(serve_certificate))
        .route("/saml/{id}/sso", get(sign_on::redirect_binding).post(sign_on::post_binding))
        .route("/saml/{id}/login", get(sign_on::idp_initiated))
        .route("/saml/{id}/continue", get(sign_on::resume_sign_on))
}

/// The values for an app's settings that only a node knows. See [`super::node_recipe_values`].
pub(super) fn node_recipe_values(_app: &App, view: &View, id: &str, _client: &Client) -> RecipeValues {
    let Some(IdentityProvider { metadata, certificates, fingerprint }) = IdentityProvider::for_app(view, id) else {
        return RecipeValues::new();
    };
    let certificates = ["certificate", "published_certificate"].into_iter().zip(certificates);
    let values = [("metadata", metadata), ("fingerprint", fingerprint)].into_iter().chain(certificates);
    values.map(|(name, value)| (name.to_owned(), value)).collect()
}

async fn identity_provider(app: &App, peer: SocketAddr, id: String) -> Result<IdentityProvider, ApiError> {
    // A stale node could publish a certificate that has since been replaced.
    if !app.handle.view().may(Activity::Issue(app.clock.now())) {
        return Err(Unavailable::Down("this node is not ready".into()).into());
    }
    let question = ReadIdentityProvider { app: id.clone() };
    let (provider, _) = app.execute(Actor::Anonymous(peer.ip().to_string()), question, None).await?;
    provider.ok_or_else(|| Refusal::not_found("SAML app", id).into())
}

fn document_response(content_type: &'static str, body: String) -> Response {
    let headers = [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "no-cache"), (X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (headers, body).into_response()
}

async fn serve_metadata(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(id): PathParams,
) -> Result<Response, ApiError> {
    Ok(document_response("application/samlmetadata+xml", identity_provider(&app, peer, id).await?.metadata))
}

async fn serve_certificate(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(id): PathParams,
) -> Result<Response, ApiError> {
    let signing = identity_provider(&app, peer, id).await?.certificates.into_iter().next();
    Ok(document_response("application/x-pem-file", signing.unwrap_or_default()))
}
