//! The confirmation, the progress and the results of a bulk action.

use std::collections::BTreeMap;

use askama::Template;
use axum::response::Response;
use symbolon_api::bulk::{BulkAction, BulkRequest, DEFERRAL_PAUSE_S};
use symbolon_core::state::View;
use symbolon_http::admin::bulk::{strip_error_prefix, to_bulk_edit};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::pages::launch_url::is_loopback;
use symbolon_http::pages::response::render;

use super::super::api_tokens::owner_warning;
use super::super::audit_export::{BYTE_ORDER_MARK, csv_row};
use super::super::frame::{Frame, MenuItem};
use super::super::{Console, address};
use super::bulk::{BulkJob, JobItem, MAX_JOB_USERS};
use super::export::download_response;
use super::{display_name, user_page_path};

/// The actions of the user list.
pub(super) const ACTIONS: [&str; 7] =
    ["invite", "resend", "add-group", "remove-group", "disable", "enable", "export"];

pub(crate) fn action_label<'a>(texts: &'a Texts, action: &str) -> SafeHtml<'a> {
    let text = &texts.bulk;
    match action {
        "invite" => text.invite(),
        "resend" => text.resend(),
        "add-group" => text.add_group(),
        "remove-group" => text.remove_group(),
        "disable" => text.disable(),
        "enable" => text.enable(),
        "export" => text.export(),
        _ => text.update(),
    }
}

/// The label of a result's outcome, or of an invitation's status.
pub(super) fn outcome_label<'a>(texts: &'a Texts, outcome: &str) -> SafeHtml<'a> {
    let text = &texts.bulk;
    match outcome {
        "changed" => text.changed(),
        "skipped" => text.skipped(),
        "link" => text.link_created(),
        "emailed" => text.emailed(),
        "queued" => text.queued(),
        "unconfirmed" => text.unconfirmed(),
        "failed" => text.failed(),
        "expired" => text.expired(),
        "invalid" => text.invalid(),
        _ => text.waiting(),
    }
}

struct JobItemRow<'a> {
    page: String,
    name: &'a str,
    username: &'a str,
    email: &'a str,
    outcome: &'a str,
    label: SafeHtml<'a>,
    detail: SafeHtml<'a>,
    link: Option<&'a str>,
}

impl<'a> JobItemRow<'a> {
    fn from_item(texts: &'a Texts, view: &'a View, JobItem { request, result }: &'a JobItem) -> JobItemRow<'a> {
        let user = request.username.as_str();
        JobItemRow {
            page: user_page_path(user),
            name: display_name(view, user),
            username: view.user_name(user),
            email: view.user(user).and_then(|user| user.profile.email.as_deref()).unwrap_or_default(),
            outcome: &result.outcome,
            label: outcome_label(texts, &result.outcome),
            detail: SafeHtml::with_code(&texts.localize_reason(result.reason.as_ref(), &result.detail)),
            link: result.link.as_deref().map(String::as_str),
        }
    }

    /// What distinguishes users with the same display name.
    fn identifier(&self) -> &str {
        [self.email, self.username]
            .into_iter()
            .find(|text| !text.is_empty() && *text != self.name)
            .unwrap_or_default()
    }
}

#[derive(Template)]
#[template(path = "console/users/bulk-confirm.html")]
struct ConfirmationPage<'a> {
    frame: Frame,
    title: SafeHtml<'a>,
    effect: SafeHtml<'a>,
    rows: Vec<JobItemRow<'a>>,
    sealed: String,
    filter: &'a str,
}

pub(super) fn render_confirmation(
    console: &Console,
    job: &BulkJob,
    group: &str,
    filter: &str,
) -> Result<Response, ApiError> {
    let (view, texts) = (console.view(), &*console.app.text);
    let effect = match job.action.as_str() {
        "add-group" => texts.bulk.add_group_lead(group),
        "remove-group" => texts.bulk.remove_group_lead(group),
        "disable" => texts.bulk.disable_lead(),
        "enable" => texts.bulk.enable_lead(),
        _ => invitation_delivery_note(console),
    };
    let warning = |BulkRequest { username, sub, action }: &BulkRequest| {
        let BulkAction::Edit(edit) = action else { return None };
        match to_bulk_edit(&view, edit).check(&view, username, sub) {
            Err(refusal) => {
                Some(texts.bulk.excluded(&*texts.localize(&strip_error_prefix(refusal.message()))).into_owned())
            }
            Ok(()) if edit.disabled == Some(true) => {
                owner_warning(console, &view, username).map(SafeHtml::into_owned)
            }
            Ok(()) => None,
        }
    };
    let mut rows = Vec::new();
    for item in &job.items {
        rows.push(JobItemRow {
            detail: warning(&item.request).unwrap_or_else(|| SafeHtml::escape("")),
            ..JobItemRow::from_item(texts, &view, item)
        });
    }
    rows.sort_by_key(|row| row.detail.is_empty());
    let (frame, title) = (console.frame(MenuItem::People, ""), action_label(texts, &job.action));
    Ok(render(&ConfirmationPage { frame, title, effect, rows, sealed: job.encrypt(console)?, filter }))
}

/// How invitations reach their users.
fn invitation_delivery_note(console: &Console) -> SafeHtml<'static> {
    let (texts, site) = (&console.app.text, console.app.site());
    let mut sentences = vec![match console.app.mailer.is_configured() {
        true => texts.import.links_are_mailed(),
        false => texts.import.no_mail(site.url_for("/ui/settings/mail")),
    }];
    if is_loopback(&console.view().config.issuer) {
        sentences.push(texts.invite.only_here(site.url_for(address::PAGE)));
    }
    SafeHtml::join(sentences, " ")
}

/// The button that invites the users of a file.
pub(super) struct InvitationOffer {
    pub(super) lead: SafeHtml<'static>,
    pub(super) button: SafeHtml<'static>,
    pub(super) sealed: String,
}

impl InvitationOffer {
    pub(super) fn new(console: &Console, requests: &[BulkRequest]) -> Result<Option<InvitationOffer>, ApiError> {
        if requests.is_empty() {
            return Ok(None);
        }
        let text = &console.app.text.bulk;
        let mut lead = vec![text.not_set_up_count(requests.len()), invitation_delivery_note(console)];
        lead.extend((requests.len() > MAX_JOB_USERS).then(|| text.too_many(MAX_JOB_USERS)));
        let button = if console.app.mailer.is_configured() { text.invite() } else { text.create_links() };
        let encrypted = BulkJob::new("invite", requests.iter().take(MAX_JOB_USERS).cloned()).encrypt(console)?;
        Ok(Some(InvitationOffer { lead: SafeHtml::join(lead, " "), button: button.into_owned(), sealed: encrypted }))
    }
}

#[derive(Template)]
#[template(path = "console/users/bulk-progress.html")]
struct ProgressPage<'a> {
    frame: Frame,
    job: &'a BulkJob,
    title: SafeHtml<'a>,
    action: SafeHtml<'a>,
    rows: Vec<JobItemRow<'a>>,
    totals: Vec<SafeHtml<'a>>,
    done: usize,
    /// The time until the browser continues.
    pause_s: u64,
    sealed: String,
    offer: Option<InvitationOffer>,
}

impl ProgressPage<'_> {
    fn has_outcome(&self, outcome: &str) -> bool {
        self.rows.iter().any(|row| row.outcome == outcome)
    }
}

pub(super) fn render_progress(console: &Console, job: &BulkJob) -> Result<Response, ApiError> {
    let (view, texts) = (console.view(), &*console.app.text);
    let mut counts = BTreeMap::<&str, usize>::new();
    for item in job.items.iter().filter(|item| !item.is_waiting()) {
        *counts.entry(&item.result.outcome).or_default() += 1;
    }
    let done: usize = counts.values().sum();
    let is_finished = done == job.items.len();
    let mut totals =
        Vec::from_iter((job.created > 0).then(|| texts.import.about(texts.import.new_users(), job.created)));
    totals
        .extend(counts.into_iter().map(|(outcome, count)| texts.import.about(outcome_label(texts, outcome), count)));
    let mut rows = Vec::from_iter(job.items.iter().map(|item| JobItemRow::from_item(texts, &view, item)));
    rows.sort_by_key(|row| !["deferred", "failed", "unconfirmed", "link"].contains(&row.outcome));
    Ok(render(&ProgressPage {
        frame: console.frame(MenuItem::People, ""),
        job,
        title: if is_finished { texts.bulk.finished() } else { texts.bulk.in_progress() },
        action: action_label(texts, &job.action),
        rows,
        totals,
        done,
        pause_s: if job.items.iter().any(JobItem::is_deferred) { DEFERRAL_PAUSE_S } else { 0 },
        sealed: job.encrypt(console)?,
        offer: if is_finished { InvitationOffer::new(console, &job.invitations)? } else { None },
    }))
}

pub(super) fn download_results(console: &Console, job: &BulkJob) -> Response {
    let (view, texts) = (console.view(), &*console.app.text);
    let line = |cells: [&str; 6]| csv_row(&texts.language, cells.map(str::to_owned));
    let mut file = BYTE_ORDER_MARK.to_owned() + &line(["username", "name", "email", "outcome", "detail", "link"]);
    for row in job.items.iter().map(|item| JobItemRow::from_item(texts, &view, item)) {
        file += &line([
            row.username,
            row.name,
            row.email,
            row.outcome,
            &row.detail.to_plain_text(),
            row.link.unwrap_or_default(),
        ]);
    }
    download_response(console, "results", file.into())
}
