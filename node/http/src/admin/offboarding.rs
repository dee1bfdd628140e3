//! Offboards users, now or at a scheduled time.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_api::offboarding::{
    CompletedOffboarding, LeaverAccess, LogoutDelivery, OffboardingApp, OffboardingRequest, OffboardingStatus,
    ScheduledOffboarding,
};
use symbolon_api::provisioning::ProvisionedAccount;
use symbolon_core::admin::{CancelOffboarding, OffboardUser, ScheduleOffboarding};
use symbolon_core::provisioning::{AccountStatus, user_accounts};
use symbolon_core::request::Receipt;
use symbolon_core::state::{AppSessionEnd, CleanupApp, LogoutState, LogoutStatus, MAX_APP_SESSIONS, UserRange};
use symbolon_core::time::Wall;
use symbolon_recipes::leavers::RegisteredAccess;

use super::routing::{Routes, describe_action};
use super::{not_found, receipt_response};
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;

const LAST_ADMIN_WARNING: &str = "no administrator remains after the offboarding: appoint another one, if necessary with a command on a node's host";
const UNREPLICATED_WARNING: &str =
    "some nodes have not confirmed this change, and follow the previous schedule until they receive it";

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/users/{name}/offboarding")
        .get(show, Requirement::VIEW, |op| {
            op.summary("Returns a user's pending or completed offboarding, and the apps to clean up.")
                .errors(&[404])
                .returns::<OffboardingStatus>(200)
        })
        .put(offboard, Requirement::CHANGE, |op| {
            op.summary("Disables a user now or at a scheduled time, and records what ended.")
                .body::<OffboardingRequest>(json!({ "at": 1_932_735_600 }))
                .errors(&[404])
                .empty_or_receipt()
        })
        .delete(cancel, Requirement::CHANGE, describe_action("Cancels a user's scheduled offboarding."))
}

async fn show(State(app): State<Arc<App>>, _: Admin, PathParams(name): PathParams) -> Result<Response, ApiError> {
    let (name, view) = (resolve_user(&app, name), app.handle.view());
    view.user(&name).ok_or_else(|| not_found("user", &name))?;
    let scheduled = view.offboarding_schedule(&name);
    let scheduled =
        scheduled.map(|pending| ScheduledOffboarding { at: pending.at.seconds(), by: pending.by.clone() });
    let completed = view.offboarding_record(&name).map(|record| CompletedOffboarding {
        at: record.at.seconds(),
        by: record.by.clone(),
        sessions: record.sessions,
        authorizations: record.authorizations,
        app_passwords: record.app_passwords,
        api_tokens: record.api_tokens,
    });
    let (mut apps, accounts) = (view.apps_to_clean_up(&name), user_accounts(&view, &name));
    // An account can outlast the user's access, if the app has not confirmed its deactivation.
    for account in &accounts {
        let client = match account.is_app_deleted {
            true => view.deleted_provisioned_app(&account.app).map(|deleted| &deleted.client),
            false => view.get(&account.app),
        };
        let unlisted = client.filter(|_| !apps.iter().any(|app| is_account_in(account, app)));
        let is_deleted = account.is_app_deleted;
        apps.extend(unlisted.map(|client| CleanupApp { id: &account.app, client, was_used: false, is_deleted }));
    }
    let now = app.clock.now().wall;
    let apps = Vec::from_iter(apps.into_iter().map(|app| {
        OffboardingApp {
            client_id: app.id.to_owned(),
            name: app.client.name.clone(),
            deleted: app.is_deleted,
            protocol: app.client.protocol().name().to_owned(),
            known_use: app.was_used,
            leaver_access: leaver_access(&RegisteredAccess::for_client(&view, app.client)),
            session_end: AppSessionEnd::for_client(app.client).name().to_owned(),
            logout: (AppSessionEnd::for_client(app.client) == AppSessionEnd::Notified)
                .then(|| logout_delivery(&view.logout_status(&name, app.id, app.client, now))),
            provisioning: accounts.iter().find(|account| is_account_in(account, &app)).map(|account| {
                ProvisionedAccount {
                    state: account.state.name().to_owned(),
                    confirmed_at: account.confirmed_at.map(Wall::seconds),
                    unverified: account.is_unverified,
                    paused: view.scim_target(app.id).is_some_and(|target| target.is_paused),
                    error: account.error.clone(),
                }
            }),
        }
    }));
    Ok(to_json(OffboardingStatus { scheduled, completed, apps }).into_response())
}

fn is_account_in(account: &AccountStatus, app: &CleanupApp<'_>) -> bool {
    account.app == app.id && account.is_app_deleted == app.is_deleted
}

fn logout_delivery(status: &LogoutStatus) -> LogoutDelivery {
    let states = &status.sessions;
    let count = |wanted: LogoutState| states.iter().filter(|state| **state == wanted).count();
    LogoutDelivery {
        open: count(LogoutState::Open),
        pending: count(LogoutState::Pending) + count(LogoutState::Retrying),
        failed: count(LogoutState::Failed),
        rejected: count(LogoutState::RetryingRejected) + count(LogoutState::Rejected),
        confirmed: count(LogoutState::Confirmed),
        limit_reached: states.len() >= MAX_APP_SESSIONS,
        all_sessions: status.all_sessions.map(|state| state.name().to_owned()),
    }
}

fn leaver_access(registered: &RegisteredAccess) -> LeaverAccess {
    LeaverAccess {
        sessions: registered.access.sessions.name().to_owned(),
        limit_s: registered.limit_s(),
        summary: registered.summary(),
        outlasts: registered.access.outlasts.iter().map(|remnant| remnant.name().to_owned()).collect(),
        assumes_settings: registered.assumes_settings,
    }
}

async fn offboard(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
    Json(body): Json<OffboardingRequest>,
) -> Result<Response, ApiError> {
    let (name, by, wait) = (resolve_user(&app, name), admin.0.clone(), wait.or_brief_wait());
    let ((), receipt) = match body.at.map(Wall::from_seconds) {
        Some(at) => commit_change(&app, admin, ScheduleOffboarding { name: name.clone(), at, by }, &wait).await?,
        None => commit_change(&app, admin, OffboardUser { name: name.clone(), by: by.to_string() }, &wait).await?,
    };
    app.notify_user_logout(&name);

    let view = app.handle.view();
    let is_last = view.is_last_administrator(&name, view.members_of(view.admin_group(), &UserRange::after("")));
    let warnings =
        is_last.then(|| LAST_ADMIN_WARNING.to_owned()).into_iter().chain(body.at.and(replication_warning(&receipt)));
    Ok(receipt_response(&receipt, &wait, warnings.reduce(|first, second| format!("{first}; {second}"))))
}

async fn cancel(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let wait = wait.or_brief_wait();
    let ((), receipt) =
        commit_change(&app, admin, CancelOffboarding { name: resolve_user(&app, name) }, &wait).await?;
    Ok(receipt_response(&receipt, &wait, replication_warning(&receipt)))
}

fn replication_warning(receipt: &Receipt) -> Option<String> {
    (receipt.changed && receipt.held_by.len() < receipt.peers).then(|| UNREPLICATED_WARNING.to_owned())
}
