//! The route that returns a reverse proxy's configuration for all forward auth apps.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::json;
use symbolon_api::proxy::{PATH, ProxyFile, SharedProxySettings};
use symbolon_core::fault::Message;
use symbolon_recipes::protocols::{SHARED_PROXY_FORMATS, shared_settings};

use super::routing::Routes;
use crate::api_schema::shape::one_of;
use crate::app::App;
use crate::apps;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::Params;
use crate::middleware::reply::to_json;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SettingsQuery {
    format: Option<String>,
    #[serde(default)]
    behind_tunnel: bool,
}

pub(super) fn routes() -> Routes {
    Routes::new().at(PATH).get(show, Requirement::VIEW, |op| {
        op.summary("Returns a reverse proxy's configuration for all forward auth apps.")
            .query_parameters(&[
                ("format?", "The reverse proxy. Defaults to `traefik`.", one_of(format_names())),
                ("behind_tunnel?", "Whether a tunnel in front of the proxy terminates TLS.", json!(true)),
            ])
            .errors(&[409])
            .returns::<SharedProxySettings>(200)
    })
}

fn format_names() -> impl Iterator<Item = &'static str> {
    SHARED_PROXY_FORMATS.iter().map(|format| format.name)
}

async fn show(
    State(app): State<Arc<App>>,
    _: Admin,
    Params(query): Params<SettingsQuery>,
) -> Result<Response, ApiError> {
    let name = query.format.as_deref().unwrap_or(SHARED_PROXY_FORMATS[0].name);
    let Some(format) = format_names().find(|known| known.eq_ignore_ascii_case(name)) else {
        let known = Vec::from_iter(format_names()).join(", ");
        let message = Message::new(
            "unknown_proxy_format",
            "the proxy configuration has no format {name:?}: use one of {known}",
            &[&name, &known],
        );
        return Err(ApiError::with_message(400, "invalid", message));
    };

    let cluster = apps::proxy_connection(&app, &app.handle.view());
    let (files, notes) = shared_settings(&cluster, format, query.behind_tunnel)
        .map_err(|problem| ApiError::new(409, "conflict", problem))?;

    let files = files.into_iter().map(|file| ProxyFile {
        path: file.place,
        syntax: json!(file.syntax).as_str().unwrap_or_default().to_owned(),
        text: file.text,
    });
    Ok(to_json(SharedProxySettings { format: format.to_owned(), settings: files.collect(), notes }).into_response())
}
