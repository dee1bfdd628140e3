//! Admin routes that create, read, update and delete clients, and rotate their secrets. Field names follow RFC 7591.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{HeaderValue, LOCATION};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use symbolon_api::clients::{AppConnection, ClientResponse, ClientSecret, CreatedClient};
use symbolon_core::admin::{
    ClientOptions, CreateClientWithOptions, DeleteClient, EditClient, EditTarget, NewClientCredentials, RotateSecret,
    new_client, shared_host_warnings,
};
use symbolon_core::request::Refusal;
use symbolon_core::state::{Client, Scope, SecondFactor, View};

use super::access::{EffectiveRule, effective_rule};
use super::page::Page;
use super::read_only::{self, ReadOnlyFields};
use super::routing::Routes;
use super::{apply_change, not_found, with_receipt, with_warning};
use crate::api_schema::{all_of, response, schema_ref};
use crate::app::App;
use crate::apps;
use crate::commit::conditional::with_etag;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::{to_fields, to_json};

/// Standard scopes, which no administrator has to define.
const STANDARD_SCOPES: [&str; 7] = ["openid", "profile", "email", "address", "phone", "offline_access", "groups"];

const READ_ONLY: ReadOnlyFields = ReadOnlyFields {
    fixed: &[
        ("client_id", None),
        ("client_id_issued_at", None),
        ("protocol", None),
        ("denied", Some("/api/admin/clients/{id}/denied/{user}")),
    ],
    status: &["for_each_of", "undefined_groups", "undefined_scopes"],
    copy_marker: Some("client_id_issued_at"),
};
/// The fields of a client's access rule.
const RULE_FIELDS: [&str; 2] = ["for", "second_factor"];

pub(super) fn routes() -> Routes {
    let example = || json!({ "client_name": "notes", "redirect_uris": ["https://notes.example.org/back"] });
    Routes::new()
        .at("/api/admin/clients")
        .get(list, Requirement::VIEW, |op| op.summary("Lists clients.").paginated("clients", schema_ref("Client")))
        .post(create, Requirement::CHANGE, move |op| {
            op.summary("Creates a client, optionally with a given ID and secret. The secret is returned only once.")
                .with_write_concern()
                .json_body(schema_ref("NewClient"), example())
                .errors(&[409])
                .example_response(
                    201,
                    all_of(&[schema_ref("Client"), schema_ref("Receipt"), response::<CreatedClient>()]),
                )
        })
        .at("/api/admin/clients/{id}")
        .get(show, Requirement::VIEW, |op| {
            op.summary("Returns the client.").errors(&[404]).example_response(200, schema_ref("Client"))
        })
        .put_and_patch(edit, Requirement::CHANGE, move |op| {
            op.summary("Updates the specified fields. A `null` value removes a field.")
                .json_body(schema_ref("ClientProfile"), example())
                .errors(&[404])
                .with_receipt(200, schema_ref("Client"))
        })
        .delete(delete, Requirement::CHANGE, |op| {
            op.summary("Deletes the client.").errors(&[404, 409]).empty_or_receipt()
        })
        .at("/api/admin/clients/{id}/secret")
        .post(rotate_secret, Requirement::CHANGE, |op| {
            op.summary("Rotates the client secret. The previous secret remains valid for one hour.")
                .errors(&[404])
                .with_receipt(200, response::<ClientSecret>())
        })
        .at("/api/admin/clients/{id}/connection")
        .get(show_connection, Requirement::VIEW, |op| {
            op.summary("Returns the details of the cluster that an app's settings contain.")
                .errors(&[404])
                .returns::<AppConnection>(200)
        })
}

fn render(view: &View, id: &str, client: &Client) -> ClientResponse {
    let mut profile = to_fields(client);
    // `ClientResponse` has its own fields for these.
    profile.retain(|name, _| !["client_name", "token_endpoint_auth_method", "recipe"].contains(&name.as_str()));
    // An undefined scope may be misspelt, so the answer names it. This is not an error: the scope may be defined later,
    // or on a node whose changes have not arrived yet.
    // An MCP server defines its own scopes.
    let is_defined = |scope: &str| {
        client.mcp_resource.is_some() || STANDARD_SCOPES.contains(&scope) || view.get::<Scope>(scope).is_some()
    };
    let EffectiveRule { groups, second_factor, for_each_of, undefined_groups } = effective_rule(view, id);
    ClientResponse {
        client_id: id.to_owned(),
        client_id_issued_at: client.created.seconds(),
        protocol: Some(client.protocol().name().to_owned()),
        client_name: client.name.clone(),
        token_endpoint_auth_method: client.auth_method.name().to_owned(),
        recipe: client.recipe.clone(),
        groups,
        second_factor: second_factor.map(|SecondFactor::Required| "required".to_owned()),
        for_each_of,
        undefined_groups,
        undefined_scopes: client.scopes.iter().filter(|scope| !is_defined(scope)).cloned().collect(),
        denied: Vec::new(),
        profile,
    }
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let view = app.handle.view();
    let clients = view.all::<Client>(&page.query.after);
    page.respond("clients", clients.map(|(id, client)| render(&view, id, client)))
}

/// A client with the users who are denied access.
fn render_one(view: &View, id: &str) -> Option<ClientResponse> {
    let client = render(view, id, view.get::<Client>(id)?);
    Some(ClientResponse { denied: view.denied_users(id).into_iter().map(str::to_owned).collect(), ..client })
}

async fn show(State(app): State<Arc<App>>, _: Admin, PathParams(id): PathParams) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let client = render_one(&view, &id).ok_or_else(|| not_found("client", &id))?;
    Ok(with_etag(&view, &EditTarget::App(id), client))
}

async fn show_connection(
    State(app): State<Arc<App>>,
    _: Admin,
    PathParams(id): PathParams,
) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let client = view.get::<Client>(&id).ok_or_else(|| not_found("client", &id))?;
    Ok(to_json(apps::connection(&app, &view, &id, client)).into_response())
}

async fn create(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(mut profile): Json<Value>,
) -> Result<Response, ApiError> {
    profile.as_object_mut().map_or(Ok(()), |profile| super::saml::import_metadata(profile, None))?;
    let given = ClientOptions::take(&mut profile).map_err(Refusal::from)?;
    let client = new_client(&profile).map_err(Refusal::from)?;
    let (NewClientCredentials { id, secret }, receipt) =
        commit_change(&app, admin, CreateClientWithOptions(client.clone(), given), &wait).await?;
    // The core normalizes some fields. The app is missing only if another request has just deleted it.
    let (view, sent) = (app.handle.view(), Client { created: app.now(), ..client });
    let client = render_one(&view, &id).unwrap_or_else(|| render(&view, &id, &sent));
    let body = CreatedClient { client, client_secret: secret };
    let warning = view.get(&id).and_then(|client| settings_warning(&view, &id, client));
    let mut response = (StatusCode::CREATED, with_warning(body, &receipt, warning)).into_response();
    // An id that the caller chose may have characters with a special meaning in a path. Then there is no `Location`.
    let is_plain = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte));
    if let Some(location) = HeaderValue::try_from(format!("/api/admin/clients/{id}")).ok().filter(|_| is_plain) {
        response.headers_mut().insert(LOCATION, location);
    }
    // The response contains the client secret.
    no_store(response.headers_mut());
    Ok(response)
}

async fn edit(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
    Json(mut profile): Json<Map<String, Value>>,
) -> Result<Response, ApiError> {
    super::saml::import_metadata(&mut profile, app.handle.view().get(&id))?;
    let warning = strip_read_only_fields(&app.handle.view(), &id, &mut profile)?;
    let question = EditClient { id: id.clone(), profile: profile.into() };
    let (client, receipt) = commit_change(&app, admin, question, &wait).await?;
    let warning = warning.or_else(|| settings_warning(&app.handle.view(), &id, &client));
    Ok(with_warning(render(&app.handle.view(), &id, &client), &receipt, warning))
}

/// The warnings about an app's SAML attributes, claim mappings and hosts, as one text.
fn settings_warning(view: &View, id: &str, client: &Client) -> Option<String> {
    let hosts = shared_host_warnings(view, Some(id)).into_iter().map(|warning| warning.text + ".");
    let mappings = client.mapping_warnings().into_iter().map(|warning| warning.text);
    super::saml::attribute_warning(client)
        .into_iter()
        .chain(mappings)
        .chain(hosts)
        .reduce(|all, next| format!("{all} {next}"))
}

/// Removes the fields from an update that it may only repeat. Returns the warning of [`ReadOnlyFields::strip_from`].
fn strip_read_only_fields(
    view: &View,
    id: &str,
    update: &mut Map<String, Value>,
) -> Result<Option<String>, ApiError> {
    let current = render_one(view, id).map(to_fields);
    if let Some(current) = &current {
        // A response summarizes concurrent or unreadable rules as one. Writing that summary back would replace them.
        if READ_ONLY.is_response_copy(update)
            && RULE_FIELDS.iter().all(|name| update.get(*name) == current.get(*name))
        {
            update.retain(|name, _| !RULE_FIELDS.contains(&name.as_str()));
        }
    }
    if let Some(secret) = update.remove("client_secret").filter(|_| current.is_some()) {
        let hash = secret.as_str().map(|secret| <[u8; 32]>::from(Sha256::digest(secret.as_bytes())));
        let is_secret_or_null = hash.is_some() || secret.is_null();
        if !is_secret_or_null || hash != view.client_secret(id).map(|stored| stored.current) {
            return Err(read_only::read_only_error("client_secret", Some("/api/admin/clients/{id}/secret")));
        }
    }
    READ_ONLY.strip_from(update, current.as_ref())
}

async fn delete(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, DeleteClient { id }, &wait).await
}

async fn rotate_secret(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (NewClientCredentials { id, secret }, receipt) =
        commit_change(&app, admin, RotateSecret { id }, &wait).await?;
    let mut response = with_receipt(ClientSecret { client_id: id, client_secret: secret }, &receipt);
    no_store(response.headers_mut());
    Ok(response)
}
