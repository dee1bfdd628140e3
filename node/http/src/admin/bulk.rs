//! Selects users, and applies bulk actions one user at a time. The caller keeps the list, so any node can continue it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_api::bulk::{
    BulkAction, BulkRequest, BulkResult, InvitationSummary, PlannedRow, UpdatePlan, UpdateRow, UpdateRows, UserEdit,
    UserMatches, UserQuery, UserSummary,
};
use symbolon_base::formats::mail_message::Message;
use symbolon_base::runtime::task;
use symbolon_core::admin::{BulkEdit, BulkStep, EditTarget, Precondition, UserStatus, selected_user};
use symbolon_core::fault;
use symbolon_core::login::{InvitationOutcome, InviteIfNeeded, PendingInvitation, RecordDelivery};
use symbolon_core::request::{Confirmations, MissingConfirmation, Receipt, Refusal, SideEffect, Unavailable};
use symbolon_core::state::{CollectionValue, Group, InvitationDelivery, Permission, Profile, View};
use symbolon_core::time::Wall;
use tokio::sync::oneshot;

use super::page::{MAX_PAGE_SIZE, render_users};
use super::routing::Routes;
use super::{not_found, require_current_view, with_receipt};
use crate::api_schema::response;
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::{ApiError, no_store, to_api_reason};
use crate::middleware::read::{Json, Params, WaitParams};
use crate::middleware::reply::{to_fields, to_json};
use crate::pages::mails::{MailKind, Recipient};

/// How long a request waits for the mail server. A later response is still recorded.
const MAIL_TIMEOUT: Duration = Duration::from_secs(10);

type BulkActionResult = Result<(BulkResult, Receipt), ApiError>;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/bulk/users")
        .get(select_users, Requirement::VIEW_USERS, |op| {
            op.summary("Examines up to 1000 users, and returns those that match, with the state of their accounts.")
                .query_parameters(&[
                    ("user?", "Examines only the user with this name.", json!("")),
                    ("status?", "A status of `symbolon user list --status`, such as `invited`.", json!("")),
                    ("group?", "A group of which the users are members.", json!("")),
                    ("after?", "The value of `after` in the previous response.", json!("")),
                ])
                .errors(&[400, 404])
                .returns::<UserMatches>(200)
        })
        .at("/api/admin/bulk/plan")
        .post(handle_plan_request, Requirement::CHANGE, |op| {
            op.summary("Compares rows of a file with the existing users, and returns the requests that update them.")
                .body::<UpdateRows>(json!({ "rows": [{ "name": "ada", "groups": ["staff"] }] }))
                .returns::<UpdatePlan>(200)
        })
        .at("/api/admin/bulk/apply")
        .post(apply, Requirement::CHANGE, |op| {
            op.summary("Invites or changes one user as part of a bulk action. Repeating the request is safe.")
                .body::<BulkRequest>(json!({ "username": "ada", "sub": "…", "action": { "invite": {} } }))
                .errors(&[404, 412])
                .with_receipt(200, response::<BulkResult>())
        })
}

async fn select_users(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(query): Params<UserQuery>,
) -> Result<Response, ApiError> {
    let (view, now) = (app.handle.view(), app.now());
    let (status, group) = (UserStatus::parse(&query.status, &view, now)?, view.group_key(&query.group));
    if !group.is_empty() && view.get::<Group>(group).is_none() {
        return Err(not_found("group", group));
    }
    let mut names: Vec<Arc<str>> = match query.user.as_str() {
        "" if !group.is_empty() => {
            view.members_after(group, &query.after).take(MAX_PAGE_SIZE).map(Arc::from).collect()
        }
        "" => view.ids(Profile::COLLECTION, &query.after).take(MAX_PAGE_SIZE).cloned().collect(),
        typed => vec![view.find_user(typed).ok_or_else(|| not_found("user", typed))?],
    };
    // The cursor is the last user examined, not the last match, so that a page without matches still advances.
    let after = names.get(MAX_PAGE_SIZE - 1).map(|last| last.to_string());
    names.retain(|name| group.is_empty() || view.is_member(name, group));
    names.retain(|name| status.is_none_or(|status| status.matches(&view, name, now)));
    let mut users = render_users(&names, |name| user_summary(&view, name, now)).await;
    // A mail error names the server, and the help desk may not read the settings.
    if admin.principal().require(&view, now, &[Permission::View]).is_err() {
        users.iter_mut().filter_map(|user| user.invitation.as_mut()).for_each(|it| it.problem.clear());
    }
    Ok(to_json(UserMatches { users, after }).into_response())
}

pub fn user_summary(view: &View, name: &str, now: Wall) -> Option<UserSummary> {
    let user = view.user(name)?;
    let groups: Vec<String> = view.groups_of(name).map(str::to_owned).collect();
    Some(UserSummary {
        username: name.to_owned(),
        current_username: view.user_name(name).to_owned(),
        sub: view.public_subject(name, user.sub),
        current_groups: groups.iter().map(|group| view.group_name(group).to_owned()).collect(),
        groups,
        disabled: user.is_disabled,
        set_up: view.has_sign_in_method(name),
        two_factor: view.signs_in_with_two_factors(name),
        last_sign_in: view.last_recorded_sign_in(name).map(Wall::seconds),
        invitation: PendingInvitation::for_user(view, name, now).map(|pending| InvitationSummary {
            status: pending.status.to_owned(),
            created_ms: pending.created.0,
            problem: pending.record.problem.clone(),
        }),
        profile: to_fields(user.profile),
    })
}

async fn handle_plan_request(
    State(app): State<Arc<App>>,
    admin: Admin,
    Json(UpdateRows { rows }): Json<UpdateRows>,
) -> Result<Response, ApiError> {
    Ok(to_json(UpdatePlan { rows: plan_rows(&app, rows, admin.confirmed()).await? }).into_response())
}

/// Compares rows with the existing users, on a thread that serves no requests.
pub async fn plan_rows(
    app: &App,
    rows: Vec<UpdateRow>,
    confirmed: Confirmations,
) -> Result<Vec<PlannedRow>, ApiError> {
    let view = require_current_view(app)?;
    let compare = move |row: UpdateRow| {
        let Some(name) = view.find_user(&row.name) else { return plan_new_user(&view, row) };
        let refused = |refusal: Refusal| refuse_row(strip_error_prefix(refusal.message()));
        PlannedRow {
            username: Some(name.to_string()),
            ..plan_row(&view, &name, row, confirmed).unwrap_or_else(refused)
        }
    };
    let planned = app.blocking_pool.compute(move || Vec::from_iter(rows.into_iter().map(compare)));
    Ok(planned.await.ok_or(Unavailable::Busy)?)
}

/// Refuses a row that probably means an existing user, who would stay unchanged beside a duplicate.
fn plan_new_user(view: &View, row: UpdateRow) -> PlannedRow {
    let email = row.profile.get("email").and_then(|email| email.as_str());
    let error = if view.is_address_in_use(&row.name) {
        fault::Message::new(
            "bulk_unverified_address",
            "this email address is unverified or shared: identify the user by username",
            &[],
        )
    } else if email.is_some_and(|email| view.is_address_in_use(email)) {
        fault::Message::new(
            "bulk_address_in_use",
            "another user has this email address: correct the username, or import this row without updating users",
            &[],
        )
    } else {
        return PlannedRow::default();
    };
    PlannedRow { username: Some(row.name), ..refuse_row(error) }
}

fn refuse_row(message: fault::Message) -> PlannedRow {
    PlannedRow { reason: to_api_reason(&message), error: Some(message.text), ..PlannedRow::default() }
}

fn plan_row(view: &View, name: &str, row: UpdateRow, confirmed: Confirmations) -> Result<PlannedRow, Refusal> {
    let sub = row.sub.or_else(|| Some(view.user(name)?.sub.to_string())).unwrap_or_default();
    selected_user(view, name, &sub)?;
    let edit = BulkEdit::plan(view, name, row.profile, row.groups.as_ref(), row.disabled)?;
    if edit == BulkEdit::default() {
        return Ok(PlannedRow::default());
    }
    if edit.profile.contains_key("email_verified") && !confirmed.contains(SideEffect::UnverifiedAddress) {
        let consequence = fault::Message::new(
            "bulk_replaces_verified_address",
            "an unverified email address would replace a verified one, so many apps and password resets would have none",
            &[],
        );
        return Ok(refuse_row(MissingConfirmation { effect: SideEffect::UnverifiedAddress, consequence }.message()));
    }
    let new_groups = edit.add_groups.iter().filter(|group| view.get::<Group>(group).is_none()).cloned().collect();
    let display_names =
        |groups: BTreeSet<String>| groups.iter().map(|group| view.group_name(group).to_owned()).collect();
    let BulkEdit { profile, before, add_groups, remove_groups, disabled } = edit;
    let edit = UserEdit {
        profile,
        before,
        add_groups: display_names(add_groups),
        remove_groups: display_names(remove_groups),
        disabled,
    };
    let request = BulkRequest { username: name.to_owned(), sub, action: BulkAction::Edit(edit) };
    Ok(PlannedRow { request: Some(request), new_groups, ..PlannedRow::default() })
}

/// An error message without a prefix that names no column or field.
pub fn strip_error_prefix(message: fault::Message) -> fault::Message {
    if !matches!(message.field.as_deref(), Some("user" | "link" | "status")) {
        return message;
    }
    let text = message.strip_field(&message.text).to_owned();
    fault::Message { field: None, text, ..message }
}

async fn apply(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(request): Json<BulkRequest>,
) -> Result<Response, ApiError> {
    let (result, receipt) = apply_action(&app, admin, &request, wait).await.map_err(ApiError::with_username_field)?;
    let mut response = with_receipt(result, &receipt);
    no_store(response.headers_mut());
    Ok(response)
}

/// Applies the action to one user. It waits for the reachable peers, because one of them may receive a repetition.
pub async fn apply_action(app: &Arc<App>, admin: Admin, request: &BulkRequest, wait: WaitParams) -> BulkActionResult {
    let replaces = match &request.action {
        BulkAction::Edit(differences) => {
            return edit_user(app, admin, request, differences, &wait.or_brief_wait()).await;
        }
        BulkAction::Invite { replaces } => replaces.map(Wall),
    };
    // If the caller disconnects, a recorded invitation must still be sent.
    let (app, request, (sender, result)) = (app.clone(), request.clone(), oneshot::channel());
    task::spawn(
        async move { drop(sender.send(invite_user(app, admin, request, replaces, wait.or_brief_wait()).await)) },
    );
    result.await.map_err(|_| Unavailable::Busy)?
}

/// The edit in the core's form.
pub fn to_bulk_edit(view: &View, edit: &UserEdit) -> BulkEdit {
    let keys = |groups: BTreeSet<String>| groups.iter().map(|group| view.group_key(group).to_owned()).collect();
    let UserEdit { profile, before, add_groups, remove_groups, disabled } = edit.clone();
    BulkEdit { profile, before, add_groups: keys(add_groups), remove_groups: keys(remove_groups), disabled }
}

async fn edit_user(
    app: &App,
    admin: Admin,
    request: &BulkRequest,
    differences: &UserEdit,
    wait: &WaitParams,
) -> BulkActionResult {
    let (name, user) = (&request.username, EditTarget::User(request.username.clone()));
    let (edit, before) = (to_bulk_edit(&app.handle.view(), differences), user.revision(&app.handle.view()));
    let mut receipt = Receipt { concern_met: true, ..Receipt::default() };
    for step in edit.steps(name) {
        let view = Arc::clone(&app.handle.view());
        edit.check(&view, name, &request.sub)?;
        // The check above used this view, so the step must fail if the user or the role groups have changed since.
        let admin = admin.clone().with_precondition(Precondition::unchanged(user.clone(), &view));
        let admin = admin.with_precondition(Precondition::unchanged(EditTarget::RoleGroups, &view));
        let ((), latest) = match step {
            BulkStep::Status(question) => commit_change(app, admin, question, wait).await?,
            BulkStep::Membership(question) => commit_change(app, admin, question, wait).await?,
            BulkStep::Profile(question) => commit_change(app, admin, question, wait).await?,
        };
        // A peer that has the latest write has the earlier ones.
        if latest.changed || !receipt.changed {
            receipt = Receipt { is_revocation: receipt.is_revocation || latest.is_revocation, ..latest };
        }
    }
    let result = match user.revision(&app.handle.view()) == before {
        true if edit.disabled == Some(true) && receipt.changed => {
            BulkResult::new("changed", "the user was already disabled on this node, and was disabled again")
        }
        true => BulkResult::new("skipped", "no change was needed"),
        false if !app.handle.view().overridden_mapped_groups(name).is_disjoint(&edit.remove_groups) => {
            let message = fault::Message::new(
                "bulk_mapping_overridden",
                "a group mapping manages this membership, and no longer restores it",
                &[],
            );
            BulkResult { reason: to_api_reason(&message), ..BulkResult::new("changed", &message.text) }
        }
        false => BulkResult::new("changed", ""),
    };
    Ok((result, receipt))
}

async fn invite_user(
    app: Arc<App>,
    admin: Admin,
    request: BulkRequest,
    replaces: Option<Wall>,
    wait: WaitParams,
) -> BulkActionResult {
    let (view, user) = (Arc::clone(&app.handle.view()), request.username);
    selected_user(&view, &user, &request.sub)?;
    let address = app.link_recipient_email(&user);
    let question = InviteIfNeeded { user: user.clone(), maker: admin.0.clone(), address: address.clone(), replaces };
    let unchanged = Precondition::unchanged(EditTarget::User(user.clone()), &view);
    let (outcome, receipt) = commit_change(&app, admin.clone().with_precondition(unchanged), question, &wait).await?;
    let result = match (outcome, address) {
        (InvitationOutcome::Disabled, _) => BulkResult::new("skipped", "disabled users are not invited"),
        (InvitationOutcome::AlreadySetUp, _) => BulkResult::new("skipped", "the user is already set up"),
        (InvitationOutcome::AlreadyInvited(InvitationDelivery::Unconfirmed), _) => unconfirmed_result(),
        (InvitationOutcome::AlreadyInvited(_), _) => {
            BulkResult::new("skipped", "the user already has a valid invitation")
        }
        (InvitationOutcome::Created(link, _), None) => {
            BulkResult { link: Some(link.address), ..BulkResult::new("link", "") }
        }
        (InvitationOutcome::Created(link, created), Some(email)) => {
            let mail =
                app.compose_mail(Recipient { user: user.clone(), email }, "", &MailKind::Invitation((&link).into()));
            let (record, (sender, result)) = (RecordDelivery { user, created, problem: None }, oneshot::channel());
            task::spawn(async move { drop(sender.send(send_invitation(&app, admin, mail, record).await)) });
            tokio::time::timeout(MAIL_TIMEOUT, result)
                .await
                .ok()
                .and_then(Result::ok)
                .unwrap_or_else(unconfirmed_result)
        }
    };
    Ok((result, receipt))
}

fn unconfirmed_result() -> BulkResult {
    BulkResult::new(
        "unconfirmed",
        "the mail server has not confirmed the invitation: resend it if it does not arrive",
    )
}

/// Sends an invitation, and records the outcome.
async fn send_invitation(app: &App, admin: Admin, mail: Message, mut record: RecordDelivery) -> BulkResult {
    let result = match app.mailer.deliver(mail).await {
        Ok(true) => BulkResult::new("emailed", ""),
        Ok(false) => return unconfirmed_result(),
        Err(unsent) => {
            let outcome = if unsent.is_final { "failed" } else { "deferred" };
            BulkResult::new(outcome, record.problem.insert(unsent.problem))
        }
    };
    if let Err(error) = commit_change(app, admin, record, &WaitParams::default().or_brief_wait()).await {
        tracing::warn!(error = error.message, "could not record the outcome of an invitation email");
    }
    result
}
