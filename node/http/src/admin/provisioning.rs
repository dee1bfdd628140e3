//! Reports the progress of outbound SCIM, and approves its plans. The section `provisioning.APP` configures it.

use std::sync::Arc;

use axum::body::HttpBody;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_api::provisioning::{
    AppProvisioning, OpenRemoval, ProvisioningApproval, ProvisioningItem, ProvisioningList, ProvisioningPlan,
    RemovalDismissal, UnmanagedAccount,
};
use symbolon_core::fault::Message;
use symbolon_core::provisioning::{
    ApproveProvisioning, DismissRemovals, PendingAdoption, ProvisioningState, ProvisioningStatus, RemovalStatus,
    SyncProvisioning, UnmanagedAccountStatus, apps_with_open_removals, open_removals, unmanaged_accounts,
    warns_of_name_id,
};
use symbolon_core::state::{Client, View};
use symbolon_core::time::Wall;

use super::routing::{Routes, describe_action};
use super::{apply_change, not_found};
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::{self, Json, MAX_JSON_BYTES, Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;
use crate::tasks::delivery::provisioning::provisioning_status;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/provisioning")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the apps that are provisioned with SCIM.").returns::<ProvisioningList>(200)
        })
        .at("/api/admin/clients/{id}/provisioning")
        .get(show, Requirement::VIEW, |op| {
            op.summary("Returns an app's pending and failing SCIM changes.")
                .errors(&[404])
                .returns::<AppProvisioning>(200)
        })
        .at("/api/admin/clients/{id}/provisioning/approve")
        .post(approve, Requirement::PROVISIONING, |op| {
            op.summary(
                "Approves the first run, a large removal, adoptions, or changes that are waiting for other nodes.",
            )
            .body::<ProvisioningApproval>(json!({}))
            .errors(&[404, 409])
            .empty_or_receipt()
        })
        .at("/api/admin/clients/{id}/provisioning/dismiss")
        .post(dismiss, Requirement::PROVISIONING, |op| {
            op.summary("Ends the alarm for open removals, also of a deleted app. It changes nothing in the app.")
                .body::<RemovalDismissal>(json!({ "users": ["eva"] }))
                .errors(&[404])
                .empty_or_receipt()
        })
        .at("/api/admin/clients/{id}/provisioning/sync")
        .post(
            sync,
            Requirement::PROVISIONING,
            describe_action("Starts a comparison with the app, and retries failures."),
        )
}

/// An app's status, as the API and the console show it.
pub struct ProvisioningReport {
    pub url: String,
    /// Whether this is the status of a deleted app, which receives only removals.
    pub is_deleted: bool,
    pub status: ProvisioningStatus,
    /// Identifies what an approval would allow, if anything is waiting for one.
    pub plan_id: Option<String>,
    /// The adoptions that an approval would allow. Other approvals come first.
    pub adoptions: Vec<PendingAdoption>,
    pub name_id_differs: bool,
    pub unmanaged: Vec<UnmanagedAccountStatus>,
}

impl ProvisioningReport {
    pub async fn for_app(app: &App, view: &View, id: &str) -> Result<ProvisioningReport, ApiError> {
        let found = provisioning_status(app, id).await.zip(view.scim_target(id));
        let Some((mut status, target)) = found else {
            return Err(match view.get::<Client>(id) {
                Some(_) => ApiError::with_message(
                    404,
                    "not_found",
                    Message::new("not_provisioned", "provisioning is not set up for app {id:?}", &[&id]),
                ),
                None => not_found("client", id),
            });
        };
        status.retry_at = status.retry_at.filter(|at| *at > app.now());
        let size = match status.state {
            ProvisioningState::NeedsApproval
            | ProvisioningState::ActivationsHeld
            | ProvisioningState::WaitingForPeers => Some(status.pending),
            ProvisioningState::RemovalsHeld => Some(status.held_removals),
            _ => None,
        };
        let mut plan_id = size.map(|size| format!("{:x}-{}-{size}", target.generation, status.state.name()));
        let mut adoptions = Vec::new();
        if status.state == ProvisioningState::NeedsApproval {
            (adoptions, status.waiting_adoptions) = PendingAdoption::planned(view, &target);
            if !adoptions.is_empty() {
                plan_id = plan_id.map(|id| format!("{id}-{:x}", PendingAdoption::fingerprint(&adoptions)));
            }
        } else if plan_id.is_none() && status.waiting_adoptions > 0 && !target.is_paused {
            adoptions = PendingAdoption::list(view, &target);
            plan_id =
                (!adoptions.is_empty()).then(|| format!("adoptions-{:x}", PendingAdoption::fingerprint(&adoptions)));
        }
        let name_id_differs = warns_of_name_id(view, &target);
        let unmanaged = unmanaged_accounts(view, &target);
        let is_deleted = target.deletion.is_some();
        Ok(ProvisioningReport { url: target.url, is_deleted, unmanaged, status, plan_id, adoptions, name_id_differs })
    }

    /// Whether the app was deleted, and has confirmed all removals.
    pub fn is_finished(&self) -> bool {
        self.is_deleted && self.status.state == ProvisioningState::InSync && self.status.open_removals.is_empty()
    }

    /// The request that approves this plan. An outdated page must not approve something else, such as a later removal.
    pub fn approval(&self, id: &str, reviewed: Option<&str>) -> Result<ApproveProvisioning, ApiError> {
        // The status of a paused app does not show what would be approved.
        if self.status.state == ProvisioningState::Paused {
            return Err(ApiError::with_message(
                409,
                "conflict",
                Message::new(
                    "provisioning_is_paused",
                    "provisioning is paused: resume it in its settings, then review the plan",
                    &[],
                ),
            ));
        }
        if reviewed.is_some() && reviewed != self.plan_id.as_deref() {
            return Err(ApiError::with_message(
                409,
                "conflict",
                Message::new(
                    "provisioning_plan_changed",
                    "the plan has changed or was already approved: review the current status",
                    &[],
                ),
            ));
        }

        // Only the plan's ID shows that the caller has seen the accounts. The first run can start without them.
        let mut adoptions = self.adoptions.clone();
        adoptions.retain(|adoption| reviewed.is_some() || adoption.is_unlisted);
        if adoptions.len() < self.adoptions.len() && self.status.state != ProvisioningState::NeedsApproval {
            return Err(ApiError::with_message(
                409,
                "conflict",
                Message::new(
                    "provisioning_adoptions_unreviewed",
                    "the plan adopts existing accounts: review them in the status, then send its plan_id",
                    &[],
                ),
            ));
        }
        Ok(ApproveProvisioning { app: id.to_owned(), removals: self.status.held_removals, adoptions })
    }

    fn into_body(self, client_id: String) -> AppProvisioning {
        let ProvisioningReport { url, is_deleted, status, plan_id, adoptions, name_id_differs, unmanaged } = self;
        let names = |is_unlisted: bool| {
            adoptions.iter().filter(|it| it.is_unlisted == is_unlisted).map(|it| it.name.clone()).collect()
        };
        let items = status.items.into_iter().map(|item| ProvisioningItem {
            kind: if item.action.is_for_group() { "group" } else { "user" }.to_owned(),
            name: item.name,
            action: item.action.name().to_owned(),
            error: item.error,
        });
        AppProvisioning {
            open_removals: removal_bodies(&client_id, status.open_removals),
            unmanaged_accounts: unmanaged
                .into_iter()
                .map(|it| UnmanagedAccount { name: it.name, user: it.user })
                .collect(),
            listing_incomplete: status.is_listing_incomplete,
            awaits_listing: status.awaits_listing,
            client_id,
            deleted: is_deleted,
            url,
            state: status.state.name().to_owned(),
            plan: ProvisioningPlan {
                create: status.plan.create,
                activate: status.plan.activate,
                update: status.plan.update,
                deactivate: status.plan.deactivate,
                create_groups: status.plan.create_groups,
                rename_groups: status.plan.rename_groups,
                add_members: status.plan.add_members,
                remove_members: status.plan.remove_members,
            },
            plan_id,
            active_accounts: status.active_accounts,
            groups: status.groups,
            pending: status.pending,
            failing: status.failing,
            held_removals: status.held_removals,
            unverified_removals: status.unverified_removals,
            waiting_adoptions: status.waiting_adoptions,
            adoptions: names(false),
            manual_removals: names(true),
            name_id_differs,
            withheld_emails: status.withheld_emails,
            withheld_renames: status.withheld_renames,
            unknown_groups: status.unknown_groups,
            items: items.collect(),
            error: status.error,
            retry_at: status.retry_at.map(Wall::seconds),
            compared_at: status.compared_at.map(Wall::seconds),
            sync_requested: status.is_sync_requested,
        }
    }
}

fn removal_bodies(client_id: &str, removals: Vec<RemovalStatus>) -> Vec<OpenRemoval> {
    Vec::from_iter(removals.into_iter().map(|removal| OpenRemoval {
        client_id: client_id.to_owned(),
        user: removal.user,
        since: removal.since.seconds(),
        cause: removal.cause.to_owned(),
        problems: removal.problems,
    }))
}

async fn list(State(app): State<Arc<App>>, _: Admin) -> Result<Response, ApiError> {
    let (view, mut apps) = (app.handle.view(), Vec::new());
    let ids = Vec::from_iter(view.scim_targets().map(|target| target.app));
    for id in ids {
        let report = ProvisioningReport::for_app(&app, &view, &id).await?;
        if !report.is_finished() {
            apps.push(report.into_body(id));
        }
    }

    let stopped = apps_with_open_removals(&view).into_iter().filter(|id| view.scim_target(id).is_none());
    let stopped_removals = stopped.flat_map(|id| removal_bodies(&id, open_removals(&view, &id))).collect();
    Ok(to_json(ProvisioningList { apps, stopped_removals }).into_response())
}

async fn show(State(app): State<Arc<App>>, _: Admin, PathParams(id): PathParams) -> Result<Response, ApiError> {
    let report = ProvisioningReport::for_app(&app, &app.handle.view(), &id).await?;
    Ok(to_json(report.into_body(id)).into_response())
}

async fn approve(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
    request: Request,
) -> Result<Response, ApiError> {
    let has_body = !request.body().is_end_stream();
    let reviewed =
        if has_body { read::json::<ProvisioningApproval>(request, MAX_JSON_BYTES).await?.plan_id } else { None };
    let report = ProvisioningReport::for_app(&app, &app.handle.view(), &id).await?;
    apply_change(&app, admin, report.approval(&id, reviewed.as_deref())?, &wait).await
}

async fn dismiss(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
    Json(body): Json<RemovalDismissal>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, DismissRemovals { app: id, users: body.users.into_iter().collect() }, &wait).await
}

async fn sync(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, SyncProvisioning { app: id }, &wait).await
}
