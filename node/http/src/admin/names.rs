//! Renames users and groups, and describes their names in responses.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use serde_json::json;
use symbolon_api::names::{NameConflict, NewName};
use symbolon_api::readiness::Condition;
use symbolon_core::admin::{RenameGroup, RenameUser};
use symbolon_core::state::{Namespace, View};

use super::apply_change;
use super::routing::Routes;
use crate::api_schema::DraftOperation;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::commit::target::{group_key, resolve_user};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};

/// The maximum number of conflicts that the status lists.
const MAX_CONFLICTS: usize = 100;

pub(super) fn routes() -> Routes {
    let renames = |noun| {
        move |op: DraftOperation| {
            op.summary(&format!("Renames a {noun}. Apps keep receiving the original name by default."))
                .body::<NewName>(json!({ "name": "new-name" }))
                .errors(&[404, 409])
                .empty_or_receipt()
        }
    };
    Routes::new()
        .at("/api/admin/users/{name}/name")
        .put(rename_user, Requirement::CHANGE, renames("user"))
        .at("/api/admin/groups/{name}/name")
        .put(rename_group, Requirement::CHANGE, renames("group"))
}

async fn rename_user(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(user): PathParams,
    Params(wait): Params<WaitParams>,
    Json(NewName { name }): Json<NewName>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, RenameUser { user: resolve_user(&app, user), name }, &wait.or_brief_wait()).await
}

async fn rename_group(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(group): PathParams,
    Params(wait): Params<WaitParams>,
    Json(NewName { name }): Json<NewName>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, RenameGroup { group: group_key(&app, &group), name }, &wait.or_brief_wait()).await
}

/// The keys of the groups that a request lists.
pub(super) fn group_keys(app: &App, typed: &BTreeSet<String>) -> BTreeSet<String> {
    typed.iter().map(|group| group_key(app, group)).collect()
}

/// The current name, if it differs from the key.
pub(super) fn current_name(view: &View, namespace: Namespace, key: &str) -> Option<String> {
    Some(view.current_name(namespace, key)).filter(|name| *name != key).map(str::to_owned)
}

/// All reserved names other than the key.
pub(super) fn aliases(view: &View, namespace: Namespace, key: &str) -> Vec<String> {
    let names = view.aliases_of(namespace, key).into_iter().map(|alias| &alias.name);
    names.filter(|name| *name != key).cloned().collect()
}

pub(super) fn conflicts(view: &View) -> Vec<NameConflict> {
    let describe = |(namespace, owner, name): (Namespace, &str, &str)| NameConflict {
        kind: namespace.noun().to_owned(),
        owner: owner.to_owned(),
        name: name.to_owned(),
    };
    view.name_conflicts().take(MAX_CONFLICTS).map(describe).collect()
}

/// Warnings about groups whose names differ only in case.
pub(super) fn warnings(view: &View) -> Vec<Condition> {
    let describe = |groups: String| Condition {
        name: "similar_groups".into(),
        detail: format!(
            "the names of the groups {groups} differ only in case or spacing: if they are meant to be one group, \
             use one spelling everywhere and delete the others"
        ),
    };
    view.similar_groups().take(MAX_CONFLICTS).map(|keys| describe(keys.join(", "))).collect()
}
