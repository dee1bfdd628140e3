//! Groups of users, and the claims that their members share. Memberships are listed here, and set with the users.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::Response;
use serde_json::{Map, Value, json};
use symbolon_api::groups::{GroupResponse, RoleGroupNames};
use symbolon_base::runtime::task;
use symbolon_core::admin::{
    AddGroup, DeleteGroup, EditGroup, EditTarget, FinishGroupDeletion, PrepareGroupDeletion, SetRoleGroups, leftovers,
};
use symbolon_core::fault::Message;
use symbolon_core::request::{Question, Receipt, Refusal, Unavailable};
use symbolon_core::state::{Group, Namespace, View};
use tokio::sync::oneshot;

use super::names::{aliases, current_name};
use super::page::{Page, render_users};
use super::read_only::ReadOnlyFields;
use super::routing::Routes;
use super::{apply_change, not_found, receipt_response, users, with_warning};
use crate::api_schema::schema_ref;
use crate::app::App;
use crate::commit::conditional::with_etag;
use crate::commit::requirement::Requirement;
use crate::commit::target::group_key;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::to_fields;

/// `symbolon group show --json` adds `members` to the response.
const READ_ONLY: ReadOnlyFields = ReadOnlyFields {
    fixed: &[
        ("name", Some("/api/admin/groups/{name}/name")),
        ("current_name", Some("/api/admin/groups/{name}/name")),
        ("aliases", None),
        ("members", Some("/api/admin/users/{name}/groups/{group}")),
    ],
    status: &[],
    copy_marker: None,
};

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/groups")
        .get(list, Requirement::VIEW, |op| op.summary("Lists groups.").paginated("groups", schema_ref("Group")))
        .at("/api/admin/groups/{name}")
        .get(show, Requirement::VIEW, |op| {
            op.summary("Returns the group.").errors(&[404]).example_response(200, schema_ref("Group"))
        })
        .put_and_patch(edit, Requirement::CHANGE, |op| {
            op.summary("Creates the group, or updates the specified fields. A `null` value removes a field.")
                .json_body(schema_ref("GroupProfile"), json!({ "claims": { "role": ["writer"] } }))
                .with_receipt(200, schema_ref("Group"))
        })
        .delete(delete, Requirement::CHANGE, |op| {
            op.summary("Deletes the group.").errors(&[404, 409]).empty_or_receipt()
        })
        .at("/api/admin/groups/{name}/members")
        .get(list_members, Requirement::VIEW, |op| {
            op.summary("Lists the users who belong to a group.")
                .errors(&[404])
                .paginated("members", schema_ref("User"))
        })
        .at("/api/admin/role-groups")
        .get(show_roles, Requirement::VIEW, |op| {
            op.summary("Returns the groups that confer roles.").returns::<RoleGroupNames>(200)
        })
        .put(set_roles, Requirement::ADMINISTRATORS, |op| {
            op.summary("Changes the groups that confer roles on all nodes.")
                .body::<RoleGroupNames>(json!({ "helper_group": "helpdesk" }))
                .errors(&[404])
                .empty_or_receipt()
        })
}

async fn show_roles(State(app): State<Arc<App>>, _: Admin) -> Response {
    let view = app.handle.view();
    let [admin_group, helper_group] =
        [view.admin_group(), view.helper_group()].map(|key| Some(view.group_name(key).to_owned()));
    with_etag(&view, &EditTarget::RoleGroups, RoleGroupNames { admin_group, helper_group })
}

async fn set_roles(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(RoleGroupNames { admin_group, helper_group }): Json<RoleGroupNames>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, SetRoleGroups { admin_group, helper_group }, &wait.or_brief_wait()).await
}

fn render(view: &View, name: &str, group: &Group) -> GroupResponse {
    GroupResponse {
        name: name.to_owned(),
        current_name: current_name(view, Namespace::Groups, name),
        aliases: aliases(view, Namespace::Groups, name),
        profile: to_fields(group),
    }
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let view = app.handle.view();
    let groups = view.all::<Group>(&page.query.after);
    page.respond("groups", groups.map(|(name, group)| render(&view, name, group)))
}

async fn list_members(
    State(app): State<Arc<App>>,
    _: Admin,
    PathParams(name): PathParams,
    page: Page,
) -> Result<Response, ApiError> {
    let (name, view) = (group_key(&app, &name), app.handle.view());
    view.get::<Group>(&name).ok_or_else(|| not_found("group", &name))?;
    let members = users::select_page(&view, &page, view.members_after(&name, &page.query.after));
    Ok(page.respond("members", render_users(&members, |user| users::render(&view, user)).await.into_iter()))
}

async fn show(State(app): State<Arc<App>>, _: Admin, PathParams(name): PathParams) -> Result<Response, ApiError> {
    let (name, view) = (group_key(&app, &name), app.handle.view());
    let group = view.get::<Group>(&name).ok_or_else(|| not_found("group", &name))?;
    Ok(with_etag(&view, &EditTarget::Group(name.clone()), render(&view, &name, group)))
}

async fn edit(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
    headers: HeaderMap,
    Json(mut fields): Json<Map<String, Value>>,
) -> Result<Response, ApiError> {
    let name = group_key(&app, &name);
    if let Some(Value::String(repeated)) = fields.get_mut("name") {
        // The body may use an alias of the group, which must not count as changing the read-only name.
        *repeated = group_key(&app, repeated);
    }
    let mut current = to_fields(render(&app.handle.view(), &name, &Group::default()));
    if fields.contains_key("members") {
        current.insert("members".into(), app.handle.view().members_after(&name, "").collect());
    }
    READ_ONLY.strip_from(&mut fields, Some(&current))?;
    let warning = leftovers::inherited_by_group(&app.handle.view(), &name).map(|it| it.text);
    let question = EditGroup { name: name.clone(), fields: fields.into() };
    let (group, receipt) = match headers.contains_key(header::IF_NONE_MATCH) {
        true => commit_change(&app, admin, AddGroup(question), &wait).await?,
        false => commit_change(&app, admin, question, &wait).await?,
    };
    Ok(with_warning(render(&app.handle.view(), &name, &group), &receipt, warning))
}

async fn delete(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let name = group_key(&app, &name);
    let receipt = delete_group(&app, admin, name, wait).await?;
    Ok(receipt_response(&receipt, &wait, None))
}

/// Deletes a group. A large one takes several writes, between which the replica serves other requests.
pub async fn delete_group(app: &Arc<App>, admin: Admin, name: String, wait: WaitParams) -> Result<Receipt, ApiError> {
    let batches = PrepareGroupDeletion::count_batches(&app.handle.view(), &name);
    if batches == 0 {
        return Ok(commit_change(app, admin, DeleteGroup { name }, &wait).await?.1);
    }
    let batch = PrepareGroupDeletion::new(&app.handle.view(), &name);
    delete_group_in_batches(app.clone(), admin, batch.clone(), batches, FinishGroupDeletion(batch), wait).await
}

/// Commits `batch`, which removes members, `batches` times, and then `last`, which deletes the group.
pub(super) async fn delete_group_in_batches(
    app: Arc<App>,
    admin: Admin,
    batch: impl Question<Answer = Result<(), Refusal>> + Clone,
    batches: usize,
    last: impl Question<Answer = Result<(), Refusal>>,
    wait: WaitParams,
) -> Result<Receipt, ApiError> {
    let deletion = async move {
        // Waiting for the peers keeps them from receiving many batches as one large delta.
        let pace = wait.at_most_brief();
        for done in 0..batches {
            let result = commit_change(&app, admin.clone(), batch.clone(), &pace).await;
            result.map_err(|error| if done == 0 { error } else { explain_partial_deletion(error) })?;
        }
        let result = commit_change(&app, admin, last, &wait).await;
        result.map(|((), receipt)| receipt).map_err(explain_partial_deletion)
    };
    // If the caller disconnects, the group must not be left with some of its members.
    let (sender, result) = oneshot::channel();
    task::spawn(async move { drop(sender.send(deletion.await)) });
    result.await.map_err(|_| Unavailable::Busy)?
}

/// Adds to an error that the group has lost members, unless another request has completed the deletion.
fn explain_partial_deletion(mut error: ApiError) -> ApiError {
    if error.status != 404 {
        // `apply` recognizes an outdated step by its field.
        let field = error.reason.field.take();
        *error.reason = Message::new(
            "group_deletion_interrupted",
            "the deletion stopped after some of the group's members were removed: {problem}",
            &[&error.message],
        );
        error.reason.field = field;
        error.message.clone_from(&error.reason.text);
    }
    error
}
