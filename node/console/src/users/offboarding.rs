//! The page that offboards a user, and the summary on the user's page.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use hyper::HeaderMap;
use symbolon_base::formats::date::Zone;
use symbolon_core::admin::{EditTarget, OffboardUser, ScheduleOffboarding};
use symbolon_core::provisioning::{AccountState, AccountStatus, user_accounts};
use symbolon_core::request::Actor;
use symbolon_core::state::{
    AppSessionEnd, CleanupApp, Client, LogoutState, LogoutStatus, MAX_APP_SESSIONS, OffboardingRecord, View,
};
use symbolon_core::time::Wall;
use symbolon_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::pages::dates::time_element;
use symbolon_http::pages::response::{reject_form, render};
use symbolon_http::pages::zone::browser_zone;
use symbolon_recipes::leavers::RegisteredAccess;

use super::super::Console;
use super::super::api_tokens::owner_warning;
use super::super::audit_format::AuditFormatter;
use super::super::frame::{Frame, MenuItem};
use super::actions::{last_administrator_warning, sign_out_effects};
use super::{display_name, user_not_found, user_page_path, user_path};

/// The maximum number of apps on a user's page. The API lists all.
const MAX_APPS: usize = 100;

#[derive(Template)]
#[template(path = "console/users/offboard.html")]
struct OffboardPage<'a> {
    frame: Frame,
    name: &'a str,
    back: String,
    address: String,
    warnings: Vec<SafeHtml<'a>>,
    effects: Vec<SafeHtml<'a>>,
    zone: String,
    typed: String,
    problem: String,
    basis: FormBaseline,
}

/// The parts of a user's page about their offboarding.
pub(super) struct OffboardingSummary<'a> {
    pub(super) scheduled: Option<SafeHtml<'a>>,
    /// The record, with a sentence about its time and actor.
    pub(super) completed: Option<(&'a OffboardingRecord, SafeHtml<'a>)>,
    /// The apps of a disabled user, each with what happens to its session.
    pub(super) apps: Vec<(CleanupApp<'a>, SafeHtml<'a>)>,
    /// For each of those apps, how long the user keeps access.
    pub(super) access_notes: Vec<Vec<String>>,
    pub(super) more_apps: usize,
    /// Which sessions back-channel logout covers, if one of the apps supports it.
    pub(super) logout_limits: Option<SafeHtml<'a>>,
    pub(super) accounts: Vec<AccountRow<'a>>,
    /// The path of the user's page, while an account has a pending change.
    pub(super) refresh_path: Option<String>,
}

/// A user's account in an app that is provisioned with SCIM.
pub(super) struct AccountRow<'a> {
    pub(super) account: AccountStatus,
    pub(super) app_name: &'a str,
    /// The CSS class of the badge.
    pub(super) tone: &'static str,
    pub(super) label: SafeHtml<'a>,
    pub(super) note: Option<SafeHtml<'a>>,
}

impl<'a> AccountRow<'a> {
    fn new(texts: &'a Texts, view: &'a View, account: AccountStatus) -> Option<AccountRow<'a>> {
        let text = &texts.provisioning;
        let confirmed = account.confirmed_at.map(|at| text.confirmed(time_element(texts, at)));
        let paused = view.scim_target(&account.app)?.is_paused.then(|| text.paused_lead());
        let (tone, label, note) = match account.state {
            AccountState::Active => ("ok", text.active(), confirmed),
            AccountState::Deactivated if account.is_unverified => {
                ("warn", text.unverified(), Some(text.unverified_help()))
            }
            AccountState::Deactivated => ("off", text.deactivated(), confirmed),
            AccountState::ActivationPending => ("warn", text.activation_pending(), paused),
            AccountState::DeactivationPending => ("bad", text.deactivation_pending(), paused),
        };
        let client = match account.is_app_deleted {
            true => &view.deleted_provisioned_app(&account.app)?.client,
            false => view.get::<Client>(&account.app)?,
        };
        Some(AccountRow { app_name: &client.name, account, tone, label, note })
    }
}

impl<'a> OffboardingSummary<'a> {
    pub(super) fn for_user(console: &'a Console, view: &'a View, user: &str) -> OffboardingSummary<'a> {
        let text = &console.app.text.offboarding;
        let is_disabled = view.user(user).is_some_and(|known| known.is_disabled);
        let apps = if is_disabled { view.apps_to_clean_up(user) } else { Vec::new() };
        let accounts = user_accounts(view, user);
        let is_deactivated = |id: &str| {
            accounts.iter().any(|it| it.app == id && it.state == AccountState::Deactivated && !it.is_unverified)
        };
        let is_pending = accounts
            .iter()
            .any(|it| matches!(it.state, AccountState::ActivationPending | AccountState::DeactivationPending));
        let now = console.app.clock.now().wall;
        let has_logout = apps.iter().any(|app| AppSessionEnd::for_client(app.client) == AppSessionEnd::Notified);
        let session_end = |app: &CleanupApp<'_>| match AppSessionEnd::for_client(app.client) {
            AppSessionEnd::Notified => {
                logout_note(&console.app.text, &view.logout_status(user, app.id, app.client, now))
            }
            AppSessionEnd::NextRequest => text.next_request(),
            AppSessionEnd::TokenExpiry => text.token_expiry(),
            AppSessionEnd::NotNotified if RegisteredAccess::for_client(view, app.client).limit_s().is_some() => {
                text.limited_time()
            }
            AppSessionEnd::NotNotified if is_deactivated(app.id) => console.app.text.provisioning.session(),
            AppSessionEnd::NotNotified => text.not_notified(),
        };
        OffboardingSummary {
            scheduled: schedule_note(console, view, user),
            completed: view.offboarding_record(user).map(|record| {
                (
                    record,
                    text.completed(time_element(&console.app.text, record.at), actor_name(console, view, &record.by)),
                )
            }),
            apps: apps.iter().take(MAX_APPS).map(|app| (*app, session_end(app))).collect(),
            logout_limits: has_logout.then(|| text.logout_limits(MAX_APP_SESSIONS)),
            access_notes: apps.iter().take(MAX_APPS).map(|app| access_notes(&console.app.text, view, app)).collect(),
            more_apps: apps.len().saturating_sub(MAX_APPS),
            refresh_path: is_pending.then(|| user_page_path(user)),
            accounts: accounts
                .into_iter()
                .filter_map(|account| AccountRow::new(&console.app.text, view, account))
                .collect(),
        }
    }
}

/// Describes which of a disabled user's logouts an app has confirmed.
fn logout_note<'a>(texts: &'a Texts, status: &LogoutStatus) -> SafeHtml<'a> {
    let text = &texts.offboarding;
    let states = Vec::from_iter(status.sessions.iter().chain(&status.all_sessions).copied());
    let confirmed = states.iter().filter(|state| **state == LogoutState::Confirmed).count();
    match states.len() {
        0 => text.notified(),
        total if states.iter().any(|state| state.is_rejected()) => text.logout_rejected(confirmed, total),
        total if states.contains(&LogoutState::Failed) => text.logout_failed(confirmed, total),
        total if confirmed < total => text.logout_pending(confirmed, total),
        _ if status.all_sessions.is_some() => text.logout_all_confirmed(),
        total => text.logout_confirmed(confirmed, total),
    }
}

fn access_notes(texts: &Texts, view: &View, app: &CleanupApp<'_>) -> Vec<String> {
    let notes = RegisteredAccess::for_client(view, app.client).notes();
    notes.iter().map(|note| texts.localize_text(note).into_owned()).collect()
}

/// An actor's name, as the audit page shows it.
pub(crate) fn actor_name(console: &Console, view: &View, actor: &str) -> String {
    AuditFormatter { view, text: &console.app.text, root: "" }.actor_name(actor)
}

pub(super) fn schedule_note<'a>(console: &'a Console, view: &View, user: &str) -> Option<SafeHtml<'a>> {
    let (text, schedule) = (&*console.app.text, view.offboarding_schedule(user)?);
    Some(text.offboarding.scheduled(time_element(text, schedule.at), actor_name(console, view, &schedule.by)))
}

/// A form must not replace or cancel a schedule that it did not show.
pub(super) fn snapshot(view: &View, user: &str) -> Snapshot {
    Snapshot::for_user(view, user)
        .with_assumption("offboarding", view.offboarding_schedule(user).map(|pending| pending.at))
}

fn build_page<'a>(
    console: &'a Console,
    view: &'a View,
    user: &'a str,
    zone: &Zone,
) -> Result<OffboardPage<'a>, Response> {
    view.user(user).ok_or_else(|| user_not_found(user))?;
    let (text, frame) = (&console.app.text, console.frame(MenuItem::People, ""));
    let mut effects = vec![text.offboarding.lead()];
    effects.extend(sign_out_effects(console, view, user));
    effects.extend((!user_accounts(view, user).is_empty()).then(|| text.provisioning.offboarding_effect()));
    effects.push(text.person_questions.nothing_lost());
    effects.extend(owner_warning(console, view, user));
    effects.extend(view.has_role(user).then(|| text.offboarding.sent_links()));
    let own_account = (console.session.user == user).then(|| text.offboarding.own_account());
    let warnings = [own_account, last_administrator_warning(console, view, user), schedule_note(console, view, user)];
    Ok(OffboardPage {
        name: display_name(view, user),
        back: frame.url_for(&user_page_path(user)),
        address: frame.url_for(&format!("{}/offboard", user_path(user))),
        warnings: warnings.into_iter().flatten().collect(),
        effects,
        zone: zone.name(),
        typed: view.offboarding_schedule(user).map(|pending| zone.format_local(pending.at)).unwrap_or_default(),
        problem: String::new(),
        basis: snapshot(view, user).baseline(),
        frame,
    })
}

pub(super) async fn show(
    console: Console,
    PathParams(name): PathParams,
    headers: HeaderMap,
) -> Result<Response, Response> {
    let view = console.view();
    Ok(render(&build_page(&console, &view, &name, &browser_zone(&headers))?))
}

pub(super) async fn submit(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let reported = browser_zone(request.headers());
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    // The browser may have reported another zone since the page named this one.
    let zone = form.get("zone").and_then(Zone::from_name).unwrap_or(reported);
    let (object, save) = (EditTarget::User(name.clone()), |edit| save(&console, &name, &zone, edit));
    Ok(edit_form::submit(&console.app, &form, object, |view| Some(snapshot(view, &name)), save).await)
}

async fn save(console: &Console, user: &str, zone: &Zone, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    let (name, by) = (user.to_owned(), Actor::User(console.session.user.clone()));
    let (admin, wait) = (console.admin(), WaitParams::default().or_brief_wait());
    let typed = edit.form.get("at").unwrap_or_default();
    let postpones = |at: Wall| edit.view.offboarding_schedule(user).is_some_and(|pending| pending.at < at);
    let describe = |error: ApiError| error.field_message(&["at", "user"]).unwrap_or(&error.message).to_owned();
    let saved = if edit.form.get("when") == Some("now") && typed.is_empty() {
        let request = OffboardUser { name, by: by.to_string() };
        console.save_with(&edit, admin, request, &wait).await.map_err(describe)
    } else if let Some(at) = zone.parse_local(typed) {
        // Postponing extends the user's role, so it requires a recent sign-in, as granting a role does.
        if edit.view.has_role(user) && postpones(at) {
            console.require_recent_sign_in()?;
        }
        console.save_with(&edit, admin, ScheduleOffboarding { name, at, by }, &wait).await.map_err(describe)
    } else {
        Err(console.app.text.offboarding.invalid_time().to_plain_text())
    };
    Ok(match saved {
        Ok(((), receipt)) => {
            console.app.notify_user_logout(user);
            console.redirect_with_notice(&user_page_path(user), "saved", &receipt)
        }
        Err(problem) => reject_form(&OffboardPage {
            typed: typed.to_owned(),
            problem,
            ..build_page(console, &edit.view, user, zone)?
        }),
    })
}
