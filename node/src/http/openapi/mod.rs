//! The description of the HTTP interface, as OpenAPI 3.1 and as a page. Each route has a line in a table here, beside
//! those that follow from tables of the core; a test compares them with what the router answers.

mod admin;
mod apps;
mod operation;
mod ops;
mod page;
mod shape;

use std::sync::Arc;

use axum::extract::State;
use serde_json::{Value, json};
use symbolon_core::login::session::cookie_name;

use super::App;
use crate::http::routing::{Routes, get};

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/openapi.json", get(show)).route("/api/docs", get(page::show))
}

async fn show(State(app): State<Arc<App>>) -> axum::Json<Value> {
    axum::Json(document(&app))
}

/// The whole document, with a tag for each kind of caller.
fn document(app: &App) -> Value {
    let parts = [
        (
            "Apps",
            "Sign people in, and get tokens. Most apps leave all of this to their OpenID Connect library.",
            apps::apps(),
        ),
        (
            "Registration",
            "Apps that register themselves, and programs that cannot open a browser.",
            apps::registration(),
        ),
        ("Resource servers", "Judge the tokens that clients show.", apps::resource_servers()),
        ("Administrators", "Log in first, and keep the cookie.", admin::operations()),
        ("Well-known addresses", "What programs look for at any server.", ops::well_known()),
        ("Monitoring", "Tells how a node is doing.", ops::monitoring()),
        ("Nodes", "What the nodes of a cluster say to each other.", ops::nodes()),
    ];
    let config = &app.handle.view().config;
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Symbolon",
            "version": env!("CARGO_PKG_VERSION"),
            "summary": "OAuth 2.0 and OpenID Connect by nodes without a master",
        },
        "servers": [{ "url": config.issuer.trim_end_matches('/') }],
        "tags": parts.iter().map(|(tag, about, _)| json!({ "name": tag, "description": about })).collect::<Vec<_>>(),
        "components": {
            "schemas": shape::named(),
            "securitySchemes": {
                "client": { "type": "http", "scheme": "basic", "description": "The id and the secret of a client." },
                "token": { "type": "http", "scheme": "bearer" },
                "session": { "type": "apiKey", "in": "cookie", "name": cookie_name(app.over_tls) },
            },
        },
    });
    for (tag, _, operations) in &parts {
        operations.iter().for_each(|operation| operation.tell(tag, &mut document));
    }
    document
}
