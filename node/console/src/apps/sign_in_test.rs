//! The page that uses the audit log to show whether a test sign-in to an app succeeded, and if not, why. A button
//! grants the app the permission that it lacked.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use serde_json::{Value, json};
use symbolon_core::admin::{EditClient, EditTarget};
use symbolon_core::oauth::{Authorize, AuthorizeDevice, CheckLogoutRedirect, IssueToken, PushRequest};
use symbolon_core::request::Question;
use symbolon_core::state::{AppProtocol, Client};
use symbolon_core::time::Wall;
use symbolon_http::audit::cluster_audit::{self, AuditRequest};
use symbolon_http::edit_form::{self, SaveAttempt};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::launch_url::start_url;
use symbolon_http::pages::response::{render, see_other};

use super::detail;
use super::diagnosis::{Diagnosis, FailureCause};
use super::launch_url::path_segment;
use super::settings::{app_not_found, missing_claim_warnings};
use crate::audit_format::{Refusal, describe_denial};
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::users::access_check;
use crate::{Console, query_param};

/// The maximum number of audit entries that are examined.
const MAX_ENTRIES: usize = 100;
/// If the URL gives no start time, the page covers the last hour.
const HOUR_MS: u64 = 3_600_000;
/// The audit actions that make up a sign-in at an app.
const SIGN_IN_ACTIONS: [&str; 4] = [Authorize::NAME, PushRequest::NAME, AuthorizeDevice::NAME, IssueToken::NAME];

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/apps/{id}/trial", get(show, Requirement::VIEW).post(apply_fix, Requirement::CHANGE))
}

#[derive(Template)]
#[template(path = "console/app-sign-in-test.html")]
struct SignInTestPage<'a> {
    frame: Frame,
    app: &'a str,
    name: &'a str,
    issuer: &'a str,
    start: Option<String>,
    since: Wall,
    since_when: SafeHtml<'static>,
    /// The time of the latest successful sign-in.
    worked: Option<SafeHtml<'static>>,
    failed: Option<FailedAttempt<'a>>,
    /// A later attempt that used an unknown client id.
    stray: Option<FailedAttempt<'a>>,
    /// The last sign-out, if its post-logout redirect URI is not registered.
    sign_out: Option<FailedAttempt<'a>>,
    /// The reasons why the app may refuse the administrator who tests it.
    lacks: Vec<SafeHtml<'static>>,
}

/// The last sign-in attempt, if it failed.
struct FailedAttempt<'a> {
    at: SafeHtml<'static>,
    trouble: Diagnosis<'a>,
    /// The protocol's error for the failure, if there is one.
    exact: Option<Refusal>,
    /// Whether the attempt certainly came from this app.
    is_own: bool,
}

impl SignInTestPage<'_> {
    fn has_failed(&self) -> bool {
        self.failed.as_ref().is_some_and(|failed| failed.is_own)
    }
}

async fn show(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return app_not_found(&console) };
    if client.protocol() != AppProtocol::OpenId {
        return see_other(&console.app.site().url_for(&format!("/ui/apps/{}", path_segment(&id))));
    }
    let requested = query_param(&query, "since").and_then(|since| since.parse().ok()).map(Wall);
    let since = requested.unwrap_or(Wall(console.app.now().0.saturating_sub(HOUR_MS)));
    let mut entries = sign_in_entries(&console, Some(&id), since).await;
    // The search matches substrings, and one app's id may be part of another's.
    entries.retain(|entry| entry["subject"] == id);
    let (sign_outs, entries): (Vec<Value>, Vec<Value>) = entries.into_iter().partition(is_sign_out);
    let succeeded = entries
        .iter()
        .find(|entry| entry["action"] == IssueToken::NAME && entry["refused"].is_null())
        .map(entry_time);
    let refused = entries.iter().find(|entry| entry["refused"].is_string());
    // A failure matters only if no sign-in has succeeded since.
    let refused = refused.filter(|entry| succeeded.is_none_or(|succeeded| entry_time(entry) > succeeded));
    let frame = console.frame(MenuItem::Apps, &query);
    let failed = match refused {
        Some(entry) => explain_failure(&console, (&id, client), entry, &frame).await,
        None if succeeded.is_some() => None,
        None => unknown_client_attempt(&console, (&id, client), since, &frame).await,
    };
    let stray = match refused.filter(|_| failed.is_some()) {
        Some(entry) => unknown_client_attempt(&console, (&id, client), Wall(entry_time(entry).0 + 1), &frame).await,
        None => None,
    };
    let sign_out = match sign_outs.iter().find(|entry| entry["refused"].is_string()) {
        Some(entry) => explain_failure(&console, (&id, client), entry, &frame).await,
        None => None,
    };
    render(&SignInTestPage {
        app: &path_segment(&id),
        name: &client.name,
        issuer: &view.issuer_for(client),
        start: start_url(&id, client, &view.issuer_for(client)),
        since,
        since_when: frame.time(since),
        worked: succeeded.map(|at| frame.time(at)),
        failed,
        stray,
        sign_out,
        lacks: missing_claim_warnings(&console, client),
        frame,
    })
}

/// Explains a rejected sign-in. Returns `None` if its cause has been fixed since.
async fn explain_failure<'a>(
    console: &'a Console,
    app: (&str, &Client),
    entry: &Value,
    frame: &Frame,
) -> Option<FailedAttempt<'a>> {
    let at = frame.time(entry_time(entry));
    if let Some(user) = denied_user(console, entry) {
        let has_access =
            access_check::check_access(console, user, app.0).await.is_ok_and(|verdict| verdict.may_use());
        return (!has_access).then(|| FailedAttempt {
            at,
            trouble: Diagnosis::access_denied(console, app, user),
            exact: None,
            is_own: true,
        });
    }
    let cause = FailureCause::from_audit_entry(entry);
    let exact = Some(Refusal::from_entry(&console.app.text, entry));
    (!cause.is_fixed(app.1)).then(|| FailedAttempt { at, trouble: cause.explain(console, app), exact, is_own: true })
}

/// The user of an audit line, if they were refused access to the app.
fn denied_user<'a>(console: &Console, entry: &'a Value) -> Option<&'a str> {
    describe_denial(&console.app.text, entry["refused"].as_str()?)?;
    entry["actor"].as_str()?.strip_prefix("user ")
}

/// An attempt with an unknown client id. It may be from this app, if no request with the right id arrived.
async fn unknown_client_attempt<'a>(
    console: &'a Console,
    app: (&str, &Client),
    since: Wall,
    frame: &Frame,
) -> Option<FailedAttempt<'a>> {
    let (view, entries) = (console.view(), sign_in_entries(console, None, since).await);
    let entry = entries.iter().find(|entry| {
        let is_known = entry["subject"].as_str().is_some_and(|id| view.get::<Client>(id).is_some());
        entry["refused"].is_string() && !is_known && !is_sign_out(entry)
    })?;
    let client_id = entry["subject"].as_str().unwrap_or_default();
    let diagnosis = Diagnosis::unknown_id(console, app, client_id);
    let exact = Some(Refusal::from_entry(&console.app.text, entry));
    Some(FailedAttempt { at: frame.time(entry_time(entry)), trouble: diagnosis, exact, is_own: false })
}

/// The audit lines of all nodes about sign-ins and sign-outs at this app, or at all apps, the latest first.
async fn sign_in_entries(console: &Console, id: Option<&str>, since: Wall) -> Vec<Value> {
    let since_ms = i64::try_from(since.0).unwrap_or(i64::MAX);
    let request =
        AuditRequest { since_ms, subject: id.map(str::to_owned), limit: MAX_ENTRIES, ..AuditRequest::default() };
    let mut entries = cluster_audit::search_all(&console.app, request).await.lines;
    entries.retain(|entry| {
        entry["action"].as_str().is_some_and(|action| SIGN_IN_ACTIONS.contains(&action)) || is_sign_out(entry)
    });
    entries
}

fn is_sign_out(entry: &Value) -> bool {
    entry["action"] == CheckLogoutRedirect::NAME
}

fn entry_time(entry: &Value) -> Wall {
    Wall(entry["at_ms"].as_u64().unwrap_or_default())
}

/// Fixes the cause of an app's last failed sign-in: adds a redirect URI, or allows requests without PKCE.
async fn apply_fix(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let save = |edit| save_fix(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::App(id.clone()), |_| None, save).await)
}

async fn save_fix(console: &Console, id: &str, edit: Arc<SaveAttempt>) -> Response {
    let (view, form) = (&*edit.view, &edit.form);
    let Some(client) = view.get::<Client>(id) else { return app_not_found(console) };
    let segment = path_segment(id);
    let page = format!("/ui/apps/{segment}/trial");
    let append_uri = |known: &[String], address: &str| {
        json!(known.iter().map(String::as_str).filter(|known| *known != address).chain([address]).collect::<Vec<_>>())
    };
    let profile = match (form.get("address"), form.get("after_sign_out"), form.get("without")) {
        (Some(address), ..) => json!({ "redirect_uris": append_uri(&client.redirect_uris, address) }),
        (None, Some(address), _) => {
            json!({ "post_logout_redirect_uris": append_uri(&client.post_logout_redirect_uris, address) })
        }
        (None, None, Some("pkce")) => json!({ "pkce_optional": true }),
        (None, None, _) => return see_other(&console.app.site().url_for(&page)),
    };
    match console.save(&edit, EditClient { id: id.to_owned(), profile }).await {
        Ok((_, receipt)) => console.redirect_with_notice(&page, "allowed", &receipt),
        Err(error) => detail::error_page(console, view, (id, client), &segment, &error.message),
    }
}
