//! The console's bulk actions, which apply one action, such as sending an invitation, to many users after a
//! confirmation.
//!
//! No node stores the job. Each page carries it, encrypted for the session, and each request advances it for a few
//! seconds. Any node can therefore continue it, and the session is checked again for every change.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use symbolon_api::bulk::{BulkAction, BulkRequest, BulkResult};
use symbolon_core::admin::UserStatus;
use symbolon_core::login::PendingInvitation;
use symbolon_core::state::View;
use symbolon_http::admin::bulk::{apply_action, strip_error_prefix, user_summary};
use symbolon_http::middleware::error::{ApiError, to_api_reason};
use symbolon_http::middleware::read::{self, FormFields, WaitParams};
use symbolon_http::pages::response::see_other;

use super::super::Console;
use super::export::{self, download_response, users_csv};
use super::filter::UserListFilter;
use super::import::{decrypt_form_state, encrypt_form_state};
use super::suggestions::unknown_group_error;
use super::{bulk_pages, list};
use crate::routing::{Requirement, Routes, get};

pub(super) const PAGE_PATH: &str = "/ui/bulk";
/// The number of users in a job. With their links, the form stays below the 1 MiB that proxies commonly accept.
pub(super) const MAX_JOB_USERS: usize = 1000;
const MAX_FORM_BYTES: usize = 4 << 20;
/// A request starts no further user after this time.
const TIME_SLICE: Duration = Duration::from_secs(3);

pub(super) fn routes() -> Routes {
    Routes::new()
        .route(PAGE_PATH, get(redirect_interrupted_job, Requirement::VIEW).post(submit, Requirement::CHANGE))
        .route("/ui/bulk/export", get(export::export, Requirement::VIEW))
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct BulkJob {
    /// The name of the action, or `update` for a file.
    pub(super) action: String,
    pub(super) items: Vec<JobItem>,
    /// The number of users that the same file created.
    pub(super) created: usize,
    /// The invitations to offer afterwards.
    pub(super) invitations: Vec<BulkRequest>,
    pub(super) has_unreplicated_revocation: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct JobItem {
    pub(super) request: BulkRequest,
    /// Its outcome is empty before the first attempt.
    pub(super) result: BulkResult,
}

impl JobItem {
    pub(super) fn is_deferred(&self) -> bool {
        self.result.outcome == "deferred"
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.result.outcome.is_empty() || self.is_deferred()
    }
}

impl BulkJob {
    pub(super) fn new(action: &str, requests: impl IntoIterator<Item = BulkRequest>) -> BulkJob {
        let items = requests.into_iter().map(|request| JobItem { request, result: BulkResult::default() }).collect();
        BulkJob { action: action.to_owned(), items, ..BulkJob::default() }
    }

    pub(super) fn encrypt(&self, console: &Console) -> Result<String, ApiError> {
        encrypt_form_state(console, PAGE_PATH, self)
    }

    /// Works on the waiting users until the time is up or the mail server defers a message, and shows the progress.
    pub(super) async fn run_next_batch(mut self, console: &Console) -> Result<Response, ApiError> {
        let started = tokio::time::Instant::now();
        for item in &mut self.items {
            if !item.is_waiting() {
                continue;
            }
            let was_deferred = item.is_deferred();
            item.result =
                match apply_action(&console.app, console.admin(), &item.request, WaitParams::default()).await {
                    // A deferred email is retried only once, so that the job always ends.
                    Ok((result, _)) if was_deferred && result.outcome == "deferred" => {
                        BulkResult::new("failed", &result.detail)
                    }
                    Ok((result, receipt)) => {
                        self.has_unreplicated_revocation |= receipt.is_unreplicated_revocation();
                        result
                    }
                    Err(error) => {
                        let message = strip_error_prefix(*error.reason);
                        BulkResult { reason: to_api_reason(&message), ..BulkResult::new("failed", &message.text) }
                    }
                };
            if item.is_deferred() || started.elapsed() >= TIME_SLICE {
                break;
            }
        }
        bulk_pages::render_progress(console, &self)
    }
}

/// The invitations for those of these users who are enabled, but cannot sign in.
pub(super) fn invitation_requests(console: &Console, names: &[String]) -> Vec<BulkRequest> {
    let (view, now) = (console.view(), console.app.now());
    let invitation = |typed: &String| {
        let name = view.find_user(typed).filter(|name| UserStatus::NotSetUp.matches(&view, name, now))?;
        let (sub, action) = (view.user(&name)?.sub.to_string(), BulkAction::Invite { replaces: None });
        Some(BulkRequest { username: name.to_string(), sub, action })
    };
    names.iter().filter_map(invitation).collect()
}

/// The value of a user's checkbox.
pub(super) fn checkbox_value(view: &View, name: &str) -> String {
    view.user(name).map(|user| format!("{}:{name}", user.sub)).unwrap_or_default()
}

/// A job cannot continue in another session.
async fn redirect_interrupted_job(console: Console) -> Response {
    see_other(&console.app.site().url_for("/ui/people?again=1"))
}

async fn submit(console: Console, request: Request) -> Result<Response, ApiError> {
    let form = FormFields::parse(&read::body(request.into_body(), MAX_FORM_BYTES).await?)?;
    let job: Option<BulkJob> =
        form.get("job").and_then(|encrypted| decrypt_form_state(&console, PAGE_PATH, encrypted));
    let action = job.as_ref().map_or(form.get("action").unwrap_or_default(), |job| job.action.as_str());
    let filter = form.get("filter").unwrap_or_default();
    // As for one user, links and email addresses require a recent sign-in.
    if ["invite", "resend", "update"].contains(&action)
        && let Err(sign_in) = console.require_recent_sign_in()
    {
        return Ok(sign_in);
    }
    match job {
        Some(job) if form.get("download").is_some() => Ok(bulk_pages::download_results(&console, &job)),
        Some(mut job) => {
            let is_retried = |item: &&mut JobItem| form.get("retry").is_some() && item.result.outcome == "failed";
            job.items.iter_mut().filter(is_retried).for_each(|item| item.result = BulkResult::default());
            job.run_next_batch(&console).await
        }
        None if form.get("job").is_some() => Ok(redirect_interrupted_job(console).await),
        None if form.get("action") == Some("export") && form.get("all").is_some() => {
            export::export(console, RawQuery(Some(filter.to_owned()))).await
        }
        None => match prepare_job(&console, &form).await {
            Err(error) if error.status == 400 => Ok(list::show_bulk_error(&console, &form, error.message).await),
            other => Ok(other.into_response()),
        },
    }
}

/// Responds to the form of the user list with a confirmation page, or with an export.
async fn prepare_job(console: &Console, form: &FormFields) -> Result<Response, ApiError> {
    let (view, now, text) = (Arc::clone(&console.view()), console.app.now(), &console.app.text.bulk);
    let invalid = |problem: String| ApiError::new(400, "invalid", problem);
    let selection = selected_users(console, &view, form).await?;
    if selection.len() > MAX_JOB_USERS {
        return Err(invalid(text.too_many(MAX_JOB_USERS).to_plain_text()));
    }
    let users: Option<Vec<(&str, &str)>> = selection.iter().map(|value| value.split_once(':')).collect();
    let users =
        users.filter(|users| !users.is_empty()).ok_or_else(|| invalid(text.none_selected().to_plain_text()))?;
    let (action, group) = (form.get("action").unwrap_or_default(), form.get("target").unwrap_or_default().trim());
    if action.ends_with("-group")
        && let Some(problem) = unknown_group_error(console, &view, view.group_key(group))
    {
        return Err(invalid(if group.is_empty() { text.no_group().to_plain_text() } else { problem }));
    }
    if action == "export" {
        let users = Vec::from_iter(users.iter().filter_map(|(_, name)| user_summary(&view, name, now)));
        return Ok(download_response(console, "users", users_csv(&users, &console.app.text.language).into()));
    }
    let request = |(sub, name): (&str, &str)| {
        let invited_ms = PendingInvitation::for_user(&view, name, now).map(|pending| pending.created.0);
        let action = BulkAction::from_name(action, group, invited_ms)?;
        Some(BulkRequest { username: name.to_owned(), sub: sub.to_owned(), action })
    };
    let requests: Option<Vec<BulkRequest>> = users.into_iter().map(request).collect();
    let job = BulkJob::new(action, requests.ok_or_else(|| invalid(text.none_selected().to_plain_text()))?);
    bulk_pages::render_confirmation(console, &job, group, form.get("filter").unwrap_or_default())
}

/// The checkbox values of the selected users. The search ends once there are too many.
async fn selected_users(console: &Console, view: &View, form: &FormFields) -> Result<Vec<String>, ApiError> {
    if form.get("all").is_none() {
        return Ok(form.all("user").map(str::to_owned).collect());
    }
    let filter = UserListFilter::from_query(console, view, form.get("filter").unwrap_or_default()).validate()?;
    let (mut selection, mut next) = (Vec::new(), Some(String::new()));
    while let Some(after) = next.filter(|_| selection.len() <= MAX_JOB_USERS) {
        let matches = filter.scan(console, view, &after, MAX_JOB_USERS + 1);
        selection.extend(matches.users.iter().map(|name| checkbox_value(view, name)));
        next = matches.stopped_at;
        tokio::task::yield_now().await;
    }
    Ok(selection)
}
