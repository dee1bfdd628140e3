//! The page that shows an app's SCIM provisioning: its plan, what is pending or failing, and why.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use hyper::StatusCode;
use symbolon_core::provisioning::{
    DismissRemovals, PendingAction, PendingItem, ProvisioningState, ProvisioningStatus, RemovalStatus,
    SyncProvisioning, open_removals,
};
use symbolon_core::request::Receipt;
use symbolon_core::state::Client;
use symbolon_http::admin::provisioning::ProvisioningReport;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::pages::response::render;

use super::launch_url::path_segment;
use super::settings::app_not_found;
use crate::Console;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

/// Separates the users in a button's value. No username contains it.
const USER_SEPARATOR: &str = "\t";

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/apps/{id}/provisioning", get(show, Requirement::VIEW).post(submit, Requirement::PROVISIONING))
}

#[derive(Template)]
#[template(path = "console/app-provisioning.html")]
struct ProvisioningPage<'a> {
    frame: Frame,
    segment: String,
    name: &'a str,
    /// `None` until provisioning is set up.
    report: Option<(&'a ProvisioningReport, StateSummary<'a>)>,
    /// A deleted app keeps this page while it has open removals.
    is_deleted: bool,
    removals: Vec<RemovalStatus>,
    problem: &'a str,
}

/// The state of an app's provisioning in a few words, and what it means.
pub(super) struct StateSummary<'a> {
    /// The CSS class of the badge.
    pub(super) tone: &'static str,
    pub(super) label: SafeHtml<'a>,
    pub(super) explanation: SafeHtml<'a>,
    /// Why all requests fail, or else why the first user or group does.
    pub(super) error: Option<String>,
}

/// Whether the state is `Failing` only because adoptions need approval, which no retry resolves.
fn only_awaits_adoptions(status: &ProvisioningStatus) -> bool {
    status.state == ProvisioningState::Failing
        && status.error.is_none()
        && status.failing <= status.waiting_adoptions
        && status.items.iter().all(|item| item.error.is_none() || item.awaits_adoption())
}

impl<'a> StateSummary<'a> {
    pub(super) fn new(texts: &'a Texts, status: &ProvisioningStatus) -> StateSummary<'a> {
        let text = &texts.provisioning;
        let (tone, label, explanation) = match status.state {
            ProvisioningState::Paused => ("off", text.paused(), text.paused_lead()),
            ProvisioningState::NeedsApproval if status.awaits_listing => {
                ("warn", text.needs_approval(), text.awaits_listing())
            }
            ProvisioningState::NeedsApproval => ("warn", text.needs_approval(), text.first_run_lead()),
            ProvisioningState::RemovalsHeld => {
                ("bad", text.needs_approval(), text.removals_lead(status.held_removals))
            }
            ProvisioningState::ActivationsHeld => ("bad", text.needs_approval(), text.restored_lead()),
            ProvisioningState::Failing if status.leavers_with_accounts > 0 => {
                ("bad", texts.node_status.needs_attention(), text.removals_open())
            }
            ProvisioningState::Failing if only_awaits_adoptions(status) => {
                ("warn", text.needs_approval(), text.waiting_adoptions(status.waiting_adoptions))
            }
            ProvisioningState::Failing => ("bad", text.failing(), text.failing_lead()),
            ProvisioningState::WaitingForPeers => ("warn", text.waiting(), text.waiting_lead()),
            ProvisioningState::Pending if status.pending == 0 => ("warn", text.pending(), text.sync_requested()),
            ProvisioningState::Pending => ("warn", text.pending(), text.pending_lead(status.pending)),
            ProvisioningState::Unchecked => ("warn", text.unchecked(), text.unchecked_lead()),
            ProvisioningState::InSync if !status.open_removals.is_empty() => {
                ("warn", texts.node_status.needs_attention(), text.removals_open())
            }
            ProvisioningState::InSync if status.unverified_removals > 0 => {
                ("ok", text.in_sync(), text.unverified_removals(status.unverified_removals))
            }
            ProvisioningState::InSync => ("ok", text.in_sync(), text.in_sync_lead()),
        };
        let of_item =
            |item: &PendingItem| Some(format!("{}: {}", item.name, texts.localize_text(item.error.as_ref()?)));
        let error = status.error.as_ref().map(|error| texts.localize_text(error).into_owned());
        let error = error.or_else(|| status.items.iter().filter(|item| !item.awaits_adoption()).find_map(of_item));
        StateSummary { tone, label, explanation, error }
    }
}

impl ProvisioningPage<'_> {
    fn action_label(&self, action: PendingAction) -> SafeHtml<'_> {
        let text = &self.frame.text.provisioning;
        match action {
            PendingAction::Create => text.create(),
            PendingAction::Activate => text.activate(),
            PendingAction::Update => text.update(),
            PendingAction::Deactivate => text.deactivate(),
            PendingAction::CreateGroup => text.create_group(),
            PendingAction::RenameGroup => text.rename_group(),
            PendingAction::AddMember => text.add_member(),
            PendingAction::RemoveMember => text.remove_member(),
        }
    }

    /// The item's error, unless the approval form already covers it.
    fn item_error<'i>(&self, item: &'i PendingItem) -> Option<&'i str> {
        let offers_adoptions = self.report.as_ref().is_some_and(|(report, _)| !report.adoptions.is_empty());
        item.error.as_deref().filter(|_| !(offers_adoptions && item.awaits_adoption()))
    }

    /// The number of waiting adoptions, unless the summary or the approval form already reports them.
    fn unreported_adoptions(&self) -> Option<usize> {
        let (ProvisioningReport { status, adoptions, .. }, _) = self.report.as_ref()?;
        (status.waiting_adoptions > adoptions.len() && !only_awaits_adoptions(status))
            .then_some(status.waiting_adoptions)
    }

    fn listed_users(&self) -> String {
        Vec::from_iter(self.removals.iter().map(|removal| removal.user.as_str())).join(USER_SEPARATOR)
    }

    fn item_label(&self, item: &PendingItem) -> SafeHtml<'_> {
        self.action_label(item.action)
    }

    /// The kinds of pending changes with their numbers, removals first.
    fn plan_rows(&self, status: &ProvisioningStatus) -> Vec<(SafeHtml<'_>, usize)> {
        let all = [
            (PendingAction::Deactivate, status.plan.deactivate),
            (PendingAction::RemoveMember, status.plan.remove_members),
            (PendingAction::Create, status.plan.create),
            (PendingAction::Activate, status.plan.activate),
            (PendingAction::Update, status.plan.update),
            (PendingAction::CreateGroup, status.plan.create_groups),
            (PendingAction::RenameGroup, status.plan.rename_groups),
            (PendingAction::AddMember, status.plan.add_members),
        ];
        all.into_iter()
            .filter(|(_, count)| *count > 0)
            .map(|(action, count)| (self.action_label(action), count))
            .collect()
    }
}

async fn render_page(console: &Console, id: &str, query: &str, problem: &str) -> Response {
    let view = console.view();
    let client = view.get::<Client>(id);
    let report =
        ProvisioningReport::for_app(&console.app, &view, id).await.ok().filter(|report| !report.is_finished());
    let removals = report.as_ref().map_or_else(|| open_removals(&view, id), |it| it.status.open_removals.clone());
    if client.is_none() && report.is_none() && removals.is_empty() {
        return app_not_found(console);
    }

    render(&ProvisioningPage {
        frame: console.frame(MenuItem::Apps, query),
        segment: path_segment(id).into_owned(),
        name: client.map_or(id, |client| &client.name),
        is_deleted: client.is_none(),
        removals,
        report: report.as_ref().map(|report| (report, StateSummary::new(&console.app.text, &report.status))),
        problem,
    })
}

async fn show(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    render_page(&console, &id, &query.unwrap_or_default(), "").await
}

async fn submit(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let result = match (form.get("approve"), form.get("dismiss")) {
        (Some(plan_id), _) => approve(&console, &id, plan_id).await,
        (None, Some(users)) => {
            let users = users.split(USER_SEPARATOR).map(str::to_owned).collect();
            console.apply_change(DismissRemovals { app: id.clone(), users }, &WaitParams::default()).await
        }
        (None, None) => console.apply_change(SyncProvisioning { app: id.clone() }, &WaitParams::default()).await,
    };
    Ok(match result {
        Ok(((), receipt)) => {
            let view = console.view();
            let has_page = view.get::<Client>(&id).is_some() || !open_removals(&view, &id).is_empty();
            let page = format!("/ui/apps/{}/provisioning", path_segment(&id));
            console.redirect_with_notice(if has_page { &page } else { "/ui/apps" }, "saved", &receipt)
        }
        Err(error) => {
            let error = console.translate_error(error);
            let mut page = render_page(&console, &id, "", &error.message).await;
            *page.status_mut() = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_REQUEST);
            page
        }
    })
}

async fn approve(console: &Console, id: &str, plan_id: &str) -> Result<((), Receipt), ApiError> {
    let report = ProvisioningReport::for_app(&console.app, &console.view(), id).await?;
    console.apply_change(report.approval(id, Some(plan_id))?, &WaitParams::default()).await
}
