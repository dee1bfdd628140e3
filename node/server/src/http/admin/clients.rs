//! Clients: create, read, change, delete, new secret. Profiles have the names of RFC 7591.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{HeaderValue, LOCATION};
use serde_json::{Value, json};
use symbolon_core::admin::{CreateGiven, Created, DeleteClient, EditClient, Given, RotateSecret, new_client};
use symbolon_core::ask::Refusal;
use symbolon_core::state::{Client, Scope, View};

use super::access::rule_of;
use super::{Admin, Pagination, change, done, merged, not_found, receipt_json};
use crate::http::middleware::error::no_store;
use crate::http::middleware::read::{Json, Named, Params, Wait};
use crate::http::middleware::routing::{Routes, get, post};
use crate::http::{ApiError, App};

/// Standard scopes, which no administrator has to define.
const STANDARD_SCOPES: [&str; 7] = ["openid", "profile", "email", "address", "phone", "offline_access", "groups"];

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/api/admin/clients", get(list).post(create))
        .route("/api/admin/clients/{id}", get(show).put(edit).patch(edit).delete(delete))
        .route("/api/admin/clients/{id}/secret", post(rotate))
}

fn render(view: &View, id: &str, client: &Client) -> Value {
    let mut profile = json!(client);
    profile["client_id"] = json!(id);
    profile["client_id_issued_at"] = json!(client.created.seconds());
    // An undefined scope may be misspelt, so the answer names it. This is not an error: the scope may be defined later,
    // or on a node whose changes have not arrived yet.
    let is_defined = |scope: &str| STANDARD_SCOPES.contains(&scope) || view.get::<Scope>(scope).is_some();
    let undefined: Vec<&String> = client.scopes.iter().filter(|scope| !is_defined(scope)).collect();
    if !undefined.is_empty() {
        profile["undefined_scopes"] = json!(undefined);
    }
    merged(profile, rule_of(view, id))
}

async fn list(State(app): State<Arc<App>>, _: Admin, Params(page): Params<Pagination>) -> Response {
    let view = app.handle.view();
    let clients = view.all::<Client>(&page.after).take(page.limit());
    let clients: Vec<Value> = clients.map(|(id, client)| render(&view, id, client)).collect();
    axum::Json(json!({ "clients": clients })).into_response()
}

async fn show(State(app): State<Arc<App>>, _: Admin, Named(id): Named) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let client = view.get::<Client>(&id).ok_or_else(|| not_found("client", &id))?;
    let mut shown = render(&view, &id, client);
    let denied = view.denied_at(&id);
    if !denied.is_empty() {
        shown["denied"] = json!(denied);
    }
    Ok(axum::Json(shown).into_response())
}

async fn create(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<Wait>,
    Json(mut profile): Json<Value>,
) -> Result<Response, ApiError> {
    let given = Given::take(&mut profile).map_err(Refusal::from)?;
    let client = new_client(&profile).map_err(Refusal::from)?;
    let (Created { id, secret }, receipt) = change(&app, admin, CreateGiven(client.clone(), given), &wait).await?;
    let client = Client { created: app.now(), ..client };
    let mut body = merged(render(&app.handle.view(), &id, &client), receipt_json(&receipt));
    if let Some(secret) = secret {
        body["client_secret"] = json!(&*secret);
    }
    let mut response = (StatusCode::CREATED, axum::Json(body)).into_response();
    // An id that the caller chose may have characters with a special meaning in a path. Then there is no `Location`.
    let is_plain = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte));
    if let Some(location) = HeaderValue::try_from(format!("/api/admin/clients/{id}")).ok().filter(|_| is_plain) {
        response.headers_mut().insert(LOCATION, location);
    }
    no_store(response.headers_mut());
    Ok(response)
}

async fn edit(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named(id): Named,
    Params(wait): Params<Wait>,
    Json(profile): Json<Value>,
) -> Result<Response, ApiError> {
    let question = EditClient { id: id.clone(), profile };
    let (client, receipt) = change(&app, admin, question, &wait).await?;
    Ok(axum::Json(merged(render(&app.handle.view(), &id, &client), receipt_json(&receipt))).into_response())
}

async fn delete(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named(id): Named,
    Params(wait): Params<Wait>,
) -> Result<Response, ApiError> {
    done(&app, admin, DeleteClient { id }, &wait).await
}

async fn rotate(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named(id): Named,
    Params(wait): Params<Wait>,
) -> Result<Response, ApiError> {
    let (Created { id, secret }, receipt) = change(&app, admin, RotateSecret { id }, &wait).await?;
    let secret = secret.as_ref().map(|secret| secret.as_str());
    let body = merged(json!({ "client_id": id, "client_secret": secret }), receipt_json(&receipt));
    let mut response = axum::Json(body).into_response();
    no_store(response.headers_mut());
    Ok(response)
}
