//! The admin API. Each route requires an administrator's session, an API token, or a request signed by the host's
//! operator; a few also admit the help desk. The response to a change can list the nodes to which it has replicated.

mod access;
mod api_tokens;
pub mod app_passwords;
mod audit;
pub(crate) mod audit_log;
pub mod bulk;
mod ca_key;
mod clients;
mod configuration;
mod crud;
pub mod deletions;
mod directory;
mod duplicates;
pub mod enrolment;
mod failover;
mod groups;
pub mod import;
pub mod import_batches;
pub mod input;
pub mod invitations;
pub mod issuer_url;
mod keys;
mod logos;
mod mail;
mod members;
mod names;
mod nodes;
mod offboarding;
pub mod operator;
mod page;
pub(crate) mod policies;
pub mod provisioning;
mod proxy;
mod read_only;
mod recovery;
mod routing;
pub mod saml;
pub mod scim_sources;
mod sessions;
pub mod settings;
pub mod settings_test;
mod site_hosts;
mod users;
pub mod webhooks;

use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use serde::Serialize;
use symbolon_api::receipt::{self, WithReceipt};
use symbolon_core::request::{Question, Receipt, Refusal};
use symbolon_core::state::{Activity, View};

pub use self::access::effective_rule;
pub use self::api_tokens::parse_new_token as token_creation;
pub use self::groups::delete_group;
use self::routing::Routes;
pub(crate) use self::routing::operations;
pub use self::routing::routes;
pub use self::users::IssuedLink;
pub use self::users::create_password_link;
use crate::app::App;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::WaitParams;
use crate::middleware::reply::to_json;

fn declared_routes() -> Routes {
    Routes::new()
        .merge(clients::routes())
        .merge(logos::routes())
        .merge(proxy::routes())
        .merge(site_hosts::routes())
        .merge(provisioning::routes())
        .merge(access::routes())
        .merge(crud::routes())
        .merge(users::routes())
        .merge(enrolment::routes())
        .merge(offboarding::routes())
        .merge(groups::routes())
        .merge(names::routes())
        .merge(duplicates::routes())
        .merge(import::routes())
        .merge(bulk::routes())
        .merge(invitations::routes())
        .merge(directory::routes())
        .merge(keys::routes())
        .merge(saml::routes())
        .merge(api_tokens::routes())
        .merge(scim_sources::routes())
        .merge(app_passwords::routes())
        .merge(nodes::routes())
        .merge(failover::routes())
        .merge(recovery::routes())
        .merge(members::routes())
        .merge(ca_key::routes())
        .merge(sessions::routes())
        .merge(settings::routes())
        .merge(settings_test::routes())
        .merge(configuration::routes())
        .merge(mail::routes())
        .merge(webhooks::routes())
        .merge(audit_log::routes())
}

/// Applies a change whose only result is its replication receipt.
async fn apply_change<Q>(app: &App, admin: Admin, request: Q, wait: &WaitParams) -> Result<Response, ApiError>
where
    Q: Question<Answer = Result<(), Refusal>>,
{
    let ((), receipt) = commit_change(app, admin, request, wait).await?;
    Ok(receipt_response(&receipt, wait, None))
}

fn receipt_response(receipt: &Receipt, wait: &WaitParams, warning: Option<String>) -> Response {
    match wait.wants_receipt() {
        true => with_warning((), receipt, warning),
        false => StatusCode::NO_CONTENT.into_response(),
    }
}

fn render_receipt(receipt: &Receipt) -> receipt::Receipt {
    let &Receipt { changed, ref held_by, peers, concern_met, .. } = receipt;
    let held_by = held_by.iter().map(ToString::to_string).collect();
    let unreplicated_revocation = receipt.is_unreplicated_revocation().then_some(true);
    let not_a_member = (receipt.is_former_member && receipt.held_by.is_empty()).then_some(true);
    receipt::Receipt {
        changed,
        held_by,
        peers,
        concern_met,
        unreplicated_revocation,
        not_a_member,
        wildcard_nodes: receipt.wildcard_nodes.clone(),
        warning: None,
    }
}

/// The view for imports and configurations. A node that is behind its peers may lack objects, import markers and
/// ownership records. It would then create what an administrator has deleted, and its export would be incomplete.
fn require_current_view(app: &App) -> Result<Arc<View>, ApiError> {
    let view = Arc::clone(&app.handle.view());
    if !view.may(Activity::Validate) {
        return Err(ApiError::new(503, "unavailable", "this node is not ready").retryable());
    }
    Ok(view)
}

/// Responds with the result of a change and its receipt.
fn with_receipt(result: impl Serialize, receipt: &Receipt) -> Response {
    with_warning(result, receipt, None)
}

/// Like [`with_receipt`], for a change that may have a consequence that requires attention.
fn with_warning(result: impl Serialize, receipt: &Receipt, warning: Option<String>) -> Response {
    to_json(WithReceipt { result, receipt: receipt::Receipt { warning, ..render_receipt(receipt) } }).into_response()
}

fn not_found(what: &'static str, name: &str) -> ApiError {
    Refusal::not_found(what, name).into()
}
