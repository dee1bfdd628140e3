//! The description of the HTTP interface, as OpenAPI 3.1 and as a page. Admin routes are described where they are
//! declared. The others have a line in a table here, which a test compares with the router.

mod admin;
mod apps;
mod keycloak;
mod ops;
mod page;
mod saml;
mod scim;

use std::sync::Arc;

use axum::extract::State;
use serde_json::{Value, json};
use symbolon_core::login::session::cookie_name;

use crate::api_schema::shape;
use crate::app::App;
use crate::middleware::routing::{Routes, get};

pub fn routes() -> Routes {
    Routes::new().route("/api/openapi.json", get(serve_document)).route("/api/docs", get(page::show_api_page))
}

async fn serve_document(State(app): State<Arc<App>>) -> axum::Json<Value> {
    axum::Json(build_document(&app))
}

/// The whole document, with a tag for each kind of caller.
fn build_document(app: &App) -> Value {
    let parts = [
        (
            "Apps",
            "Sign users in and obtain tokens. Most apps use an OpenID Connect library for these operations.",
            apps::app_operations(),
        ),
        (
            "Registration",
            "Dynamic client registration, and sign-in for programs that cannot open a browser.",
            apps::registration_operations(),
        ),
        ("SAML", "The SAML 2.0 identity provider. Each app has its own endpoints.", saml::saml_operations()),
        ("SCIM", "Provision users and groups with the token of a SCIM source.", scim::scim_operations()),
        (
            "Keycloak realms",
            "The URLs of the realms in the settings section `keycloak`, also with the prefix `/auth`. Each realm's \
             discovery document lists its aliases of the other endpoints.",
            keycloak::realm_operations(),
        ),
        ("Resource servers", "Validate the tokens that clients present.", apps::resource_server_operations()),
        (
            "Administrators",
            "Manage the cluster. Send an API token with each request, or sign in first and send the session cookie.",
            admin::operations(),
        ),
        ("Well-known URIs", "Resources that clients look up at standard locations.", ops::well_known_operations()),
        ("Monitoring", "Health checks, metrics and statistics for a node.", ops::monitoring_operations()),
        ("Nodes", "Communication between the nodes of a cluster.", ops::peer_operations()),
    ];
    let config = &app.handle.view().config;
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Symbolon",
            "version": env!("CARGO_PKG_VERSION"),
            "summary": "Leaderless OAuth 2.0 and OpenID Connect provider",
        },
        "servers": [{ "url": config.issuer.trim_end_matches('/') }],
        "tags": parts.iter().map(|(tag, about, _)| json!({ "name": tag, "description": about })).collect::<Vec<_>>(),
        "components": {
            "schemas": shape::named_schemas(),
            "securitySchemes": {
                "client": { "type": "http", "scheme": "basic", "description": "The client ID and client secret." },
                "token": { "type": "http", "scheme": "bearer" },
                "api_token": { "type": "http", "scheme": "bearer", "description": "An API token. Its role and grants determine which operations it can use." },
                "session": { "type": "apiKey", "in": "cookie", "name": cookie_name(app.over_tls) },
            },
        },
    });
    for (tag, _, operations) in &parts {
        operations.iter().for_each(|operation| operation.write_to(tag, &mut document));
    }
    document
}
