//! The pages that import users from a CSV file: upload, preview and result.
//!
//! No node stores the upload. The preview carries it in encrypted form, so any node can handle the confirmation.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use serde::Serialize;
use serde::de::DeserializeOwned;
use symbolon_api::bulk::{BulkAction, BulkRequest, PlannedRow};
use symbolon_api::import::{ImportOptions, Note, Records};
use symbolon_core::request::{Confirmations, Context, SideEffect, Unavailable, WorkResults};
use symbolon_http::admin::{bulk, import};
use symbolon_http::commit::Admin;
use symbolon_http::commit::confirmation::CONFIRM_FIELD;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields};
use symbolon_http::pages::response::render;
use symbolon_import::csv::{self, Column};
use symbolon_import::{InputFile, ParseResult};
use zeroize::Zeroizing;

use super::super::Console;
use super::super::frame::{Frame, MenuItem};
use super::bulk::{BulkJob, MAX_JOB_USERS, invitation_requests};
use super::bulk_pages::InvitationOffer;
use super::import_pages::{PreviewPage, ResultPage};
use crate::routing::{Requirement, Routes, get};

const PAGE_PATH: &str = "/ui/import";
/// The limits keep an import short enough for one request. `symbolon import` accepts much more.
const MAX_FILE_BYTES: usize = 1 << 20;
const MAX_USERS: usize = 10_000;
const MAX_PASSWORDS: usize = 1000;
/// The confirmation contains the file and the planned updates in Base64, and the names of existing groups.
const MAX_CONFIRMATION_BYTES: usize = 6 * MAX_FILE_BYTES;
/// Excel recognizes UTF-8 only by the byte order mark.
const EXAMPLE_CSV: &str = concat!(
    "\u{feff}username,email,given_name,family_name,groups,disabled\r\n",
    "ada,ada@example.org,Ada,Lovelace,staff|engineering,no\r\n",
    "zoe,zoe@example.org,Zoë,Müller,staff,yes\r\n",
);

pub(super) fn routes() -> Routes {
    Routes::new()
        .route(
            PAGE_PATH,
            get(show, Requirement::VIEW.with_fresh_sign_in()).post(submit, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route("/ui/import/example.csv", get(download_example, Requirement::VIEW))
}

#[derive(Template)]
#[template(path = "console/users/import.html")]
struct UploadPage {
    frame: Frame,
    problem: String,
}

impl UploadPage {
    fn limits_note(&self) -> String {
        self.frame.text.import.limits(MAX_FILE_BYTES >> 20, MAX_USERS, MAX_PASSWORDS).to_plain_text()
    }
}

async fn show(console: Console) -> Response {
    render(&UploadPage { frame: console.frame(MenuItem::People, ""), problem: String::new() })
}

async fn download_example(_: Console) -> Response {
    let headers =
        [(CONTENT_TYPE, "text/csv; charset=utf-8"), (CONTENT_DISPOSITION, "attachment; filename=\"users.csv\"")];
    (headers, EXAMPLE_CSV).into_response()
}

/// Handles an upload, which is multipart, or the confirmation of a preview.
async fn submit(console: Console, request: Request) -> Result<Response, Response> {
    let outcome = match read::has_content_type(request.headers(), "multipart/form-data") {
        true => handle_upload(&console, request).await,
        false => confirm_import(&console, request).await,
    };
    outcome.map_err(|error| {
        let problem = match error.status {
            413 => console.app.text.import.too_large(MAX_FILE_BYTES >> 20, MAX_USERS, MAX_PASSWORDS).to_plain_text(),
            _ => console.app.text.localize(&error.reason).into_owned(),
        };
        render_with_status(error.status, &UploadPage { frame: console.frame(MenuItem::People, ""), problem })
    })
}

fn render_with_status(status: u16, page: &impl Template) -> Response {
    (StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST), render(page)).into_response()
}

async fn handle_upload(console: &Console, request: Request) -> Result<Response, ApiError> {
    let (form, file) = read::upload(request).await?;
    let file =
        file.ok_or_else(|| ApiError::new(400, "invalid", console.app.text.import.no_file().to_plain_text()))?;
    show_preview(console, &file, ImportChoices { updates_users: form.get("update").is_some(), trusts_email: false })
        .await
}

/// The checkboxes that change what a file imports.
#[derive(Clone, Copy)]
struct ImportChoices {
    updates_users: bool,
    /// Whether the addresses of new users are verified unless the file states otherwise.
    trusts_email: bool,
}

async fn show_preview(console: &Console, file: &[u8], choices: ImportChoices) -> Result<Response, ApiError> {
    // A record reports only its first side effect, so the plan is repeated until it has no new one.
    let mut side_effects = BTreeMap::new();
    let mut page = loop {
        let page = plan_preview(
            console,
            file,
            choices,
            side_effects.keys().filter_map(|name: &&str| SideEffect::parse(name)).collect(),
        )
        .await?;
        let known = side_effects.len();
        for (effect, consequence) in page.report.errors.iter().filter_map(missing_confirmation) {
            side_effects
                .entry(effect.name())
                .or_insert_with(|| console.app.text.localize_text(consequence).to_string());
        }
        if side_effects.len() == known {
            break page;
        }
    };
    page.side_effects.extend(side_effects);
    if !page.report.errors.is_empty() {
        return Ok(render_with_status(400, &page));
    }
    if page.report.has_changes || !page.updates.is_empty() {
        let encrypted = with_context(console, |on| console.session.seal_form_file(on, PAGE_PATH, file));
        page.sealed = Some(encrypted.ok_or(Unavailable::Busy)?);
    }
    Ok(render(&page))
}

/// The side effect that an error asks to confirm, and its description.
fn missing_confirmation(error: &Note) -> Option<(SideEffect, &str)> {
    let reason = error.reason.as_deref().filter(|reason| reason.id.as_deref() == Some("confirmation_required"))?;
    Some((SideEffect::parse(reason.args.get("flag")?)?, reason.args.get("problem")?))
}

fn confirming_admin(console: &Console, confirmed: Confirmations) -> Result<Admin, ApiError> {
    Ok(confirmed.iter().fold(console.authorized_admin(PAGE_PATH)?, Admin::confirming))
}

/// Describes what a file would import if these side effects were confirmed.
async fn plan_preview(
    console: &Console,
    file: &[u8],
    ImportChoices { updates_users, trusts_email }: ImportChoices,
    confirmed: Confirmations,
) -> Result<PreviewPage, ApiError> {
    let (parsed, columns) = parse(console, file, updates_users).await?;
    let mut page = PreviewPage::new(console.frame(MenuItem::People, ""), columns.clone());
    match parsed {
        Err(errors) => page.report.errors = errors,
        Ok(mut source) => {
            let mut errors = Vec::new();
            if updates_users {
                let plan = bulk::plan_rows(
                    &console.app,
                    csv::update_rows(&source.records, &columns, &import_options([])),
                    confirmed,
                )
                .await?;
                page.sealed_plan = Some(encrypt_form_state(console, "plan", &plan)?);
                match csv::take_updates(&mut source.records, plan, &import_options([])) {
                    Ok(updates) if updates.len() > MAX_JOB_USERS => {
                        return Err(ApiError::new(
                            400,
                            "invalid",
                            console.app.text.bulk.too_many(MAX_JOB_USERS).to_plain_text(),
                        ));
                    }
                    Ok(updates) => page.updates = updates,
                    Err(refused) => errors = refused,
                }
            }
            page.fill_from_source(&source, trusts_email);
            let source = source.with_email_trust(trusts_email);
            let admin = confirming_admin(console, confirmed)?;
            let groups = Records { groups: source.records.groups.clone(), ..Records::default() };
            page.existing_groups =
                import::plan(&console.app, &admin, groups, &import_options([])).await?.joinable_groups;
            let joining = import_options(page.existing_groups.clone());
            page.report = import::plan(&console.app, &admin, source.records, &joining).await?;
            page.report.errors.extend(errors);
        }
    }
    Ok(page)
}

async fn confirm_import(console: &Console, request: Request) -> Result<Response, ApiError> {
    let form = FormFields::parse(&read::body(request.into_body(), MAX_CONFIRMATION_BYTES).await?)?;
    let encrypted = form.get("upload").unwrap_or_default();
    let file = with_context(console, |on| console.session.open_form_file(on, PAGE_PATH, encrypted));
    let expired = || ApiError::new(400, "invalid", console.app.text.import.expired().to_plain_text());
    let (file, plan) = (file.ok_or_else(expired)?, form.get("plan"));
    let choices = ImportChoices { updates_users: plan.is_some(), trusts_email: form.get("trust_email").is_some() };
    let Ok(mut source) = parse(console, &file, plan.is_some()).await?.0 else {
        return show_preview(console, &file, choices).await;
    };
    let confirmed: Confirmations = form.all(CONFIRM_FIELD).filter_map(SideEffect::parse).collect();
    // The previewed differences are applied, and not those to the current state.
    let mut updates = Vec::new();
    if let Some(encrypted) = plan {
        let plan = decrypt_form_state::<Vec<PlannedRow>>(console, "plan", encrypted)
            .filter(|plan| plan.len() == source.records.users.len());
        updates = csv::take_updates(&mut source.records, plan.ok_or_else(expired)?, &import_options([]))
            .map_err(|_| expired())?;
    }
    let is_unverifying = |request: &BulkRequest| matches!(&request.action, BulkAction::Edit(edit) if edit.profile.contains_key("email_verified"));
    let unverified = updates.iter().any(is_unverifying).then_some(SideEffect::UnverifiedAddress);
    if source.side_effects.iter().map(|(_, it)| it.effect).chain(unverified).any(|it| !confirmed.contains(it)) {
        return Ok((StatusCode::BAD_REQUEST, show_preview(console, &file, choices).await?).into_response());
    }
    // Only new users are left, so an update never verifies an address.
    let source = source.with_email_trust(choices.trusts_email);
    let names = Vec::from_iter(source.records.users.iter().map(|user| user.name.clone()));

    // Users join only the existing groups that the administrator saw and accepted.
    let accepted: BTreeSet<String> =
        form.all("group").filter(|_| form.get("join").is_some()).map(str::to_owned).collect();
    let admin = confirming_admin(console, confirmed)?;
    let report = import::run(&console.app, &admin, source.records, &import_options(accepted)).await?;
    if !report.errors.is_empty() {
        let mut page = show_preview(console, &file, choices).await?;
        *page.status_mut() = StatusCode::BAD_REQUEST;
        return Ok(page);
    }
    let invitations = invitation_requests(console, &names);
    if !updates.is_empty() {
        return BulkJob { created: report.users.created, invitations, ..BulkJob::new("update", updates) }
            .run_next_batch(console)
            .await;
    }
    let offer = InvitationOffer::new(console, &invitations)?;
    Ok(render(&ResultPage { frame: console.frame(MenuItem::People, ""), report, offer }))
}

async fn parse(console: &Console, bytes: &[u8], updates_users: bool) -> Result<(ParseResult, Vec<Column>), ApiError> {
    let too_large = || ApiError::from(read::BodyError::TooLarge);
    if bytes.len() > MAX_FILE_BYTES {
        return Err(too_large());
    }
    let files = [InputFile { name: "CSV".to_owned(), bytes: Zeroizing::new(bytes.to_vec()) }];
    let reader = if updates_users { csv::read_for_update } else { csv::read_with_columns };
    let read = console.app.blocking_pool.compute(move || reader(&files)).await;
    let (parsed, columns) = read.ok_or(Unavailable::Busy)?;
    if let Ok(source) = &parsed {
        let Records { users, groups, .. } = &source.records;
        let passwords = users.iter().filter(|user| user.password.is_some()).count();
        if users.len().max(groups.len()) > MAX_USERS || passwords > MAX_PASSWORDS {
            return Err(too_large());
        }
    }
    Ok((parsed, columns))
}

/// The source has the same name as in `symbolon import csv`, so each skips what the other has imported.
fn import_options(joined_groups: impl IntoIterator<Item = String>) -> ImportOptions {
    let map_groups = joined_groups.into_iter().map(|name| (name.clone(), name)).collect();
    ImportOptions { source: "csv".to_owned(), map_groups, ..ImportOptions::default() }
}

/// Encrypts a value that a form carries to any node, for this session and purpose.
pub(super) fn encrypt_form_state(
    console: &Console,
    purpose: &str,
    value: &impl Serialize,
) -> Result<String, ApiError> {
    let json = Zeroizing::new(serde_json::to_vec(value).expect("the keys of all maps are strings"));
    Ok(with_context(console, |on| console.session.seal_form_file(on, purpose, &json)).ok_or(Unavailable::Busy)?)
}

/// Decrypts the result of [`encrypt_form_state`], unless it has expired.
pub(super) fn decrypt_form_state<T: DeserializeOwned>(
    console: &Console,
    purpose: &str,
    encrypted: &str,
) -> Option<T> {
    serde_json::from_slice(&with_context(console, |on| console.session.open_form_file(on, purpose, encrypted))?).ok()
}

fn with_context<T>(console: &Console, action: impl FnOnce(&Context<'_>) -> T) -> T {
    let (view, app, known) = (console.view(), &console.app, WorkResults::default());
    action(&Context::new(&view, &known, app.clock.now(), &app.crypto))
}
