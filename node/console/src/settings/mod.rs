//! The pages for cluster-wide settings. All sections share one form, which saves and tests through the same functions
//! as the admin API.

mod draft;
mod form;
mod integrations;
pub(crate) mod labels;
mod navigation;
mod page;
mod presets;
mod providers;
mod remove;
mod topics;

use std::sync::Arc;

use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_api::settings::{SettingsBody, SettingsSection, SettingsTestBody};
use symbolon_core::admin::EditTarget;
use symbolon_core::state::{GeneralSection, MAX_SITE_LOGO_BYTES, View, Webhook};
use symbolon_http::admin;
use symbolon_http::edit_form::{self, SaveAttempt};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, Files, FormFields, WaitParams};
use symbolon_http::settings::candidate::UpdateMode;
use symbolon_http::setup::branding::Logo;

use self::draft::SettingsDraft;
use self::form::{Control, Integration, SettingsArea, SettingsForm};
pub(crate) use self::navigation::{SettingsNavigation, search_entries};
use self::page::SubmitOutcome;
use super::{Console, query_param, webhooks};
use crate::message_html;
use crate::routing::{Requirement, Routes, get};
use crate::search::GroupPicker;

/// A page, or the redirect or error that replaces it.
type PageResult = Result<Response, Response>;

pub(crate) fn routes() -> Routes {
    let areas = [
        SettingsArea::Site,
        SettingsArea::Mail,
        SettingsArea::Directory,
        SettingsArea::Policies,
        SettingsArea::Keycloak,
        SettingsArea::Notifications,
    ];
    let areas = areas.into_iter().chain(GeneralSection::ALL.map(SettingsArea::General));
    let routes = areas.fold(Routes::new(), |routes, area| {
        let show = move |console: Console, RawQuery(query): RawQuery| {
            show_form(console, SettingsForm::for_area(area), query)
        };
        let submit = move |console: Console, request: Request| async move {
            let upload = read::image_uploads(request, MAX_SITE_LOGO_BYTES).await;
            let (mut fields, files) = upload.map_err(|error| unreadable_form(&console, area, error))?;
            let form = SettingsForm::for_area(area).with_preset(fields.get("preset"));
            apply_pickers(&console.view(), &form, &mut fields);
            submit(&console, &form, &fields, &files).await
        };
        routes.route(area.path(), get(show, Requirement::VIEW.with_fresh_sign_in()).post(submit, Requirement::CHANGE))
    });
    routes.merge(providers::routes()).merge(integrations::routes()).merge(remove::routes())
}

/// Turns the choices in a group picker or among the color swatches into the text of their field.
fn apply_pickers(view: &View, form: &SettingsForm, fields: &mut FormFields) {
    for spec in form.field_specs().into_iter().filter(|spec| spec.control == Control::Groups) {
        let groups = GroupPicker::accepted(view, fields, spec.key);
        fields.set(spec.key, [groups.join("\n")]);
    }
    // A swatch also carries the text that the form showed, so that a typed color takes precedence.
    let swatch = fields.get("accent-swatch").and_then(|swatch| swatch.split_once(' '));
    let swatch = swatch.filter(|(_, shown)| *shown == fields.get("accent").unwrap_or_default());
    if let Some(color) = swatch.map(|(color, _)| color.to_owned()) {
        fields.set("accent", [color]);
    }
}

/// The section that a form edits. That of a new provider or integration is empty.
fn stored_section(console: &Console, view: &View, form: &SettingsForm) -> Result<SettingsSection, Response> {
    if form.is_new {
        return Ok(SettingsSection::default());
    }
    let mut section = admin::settings::section_from_view(&console.app, view, &form.section())
        .map_err(IntoResponse::into_response)?;
    let is_suspended = form.section_name().is_some_and(|name| view.section(&name).is_some_and(|it| it.is_suspended));
    if is_suspended && section.source == "cluster" {
        // The stored list comes from only one of the conflicting edits, so it must be entered again.
        section.values.remove("allowed_groups");
    }
    Ok(section)
}

/// The response to a request whose body could not be read. On the site's page, an oversized body is due to an image.
fn unreadable_form(console: &Console, area: SettingsArea, error: ApiError) -> Response {
    let form = SettingsForm::for_area(area);
    if area != SettingsArea::Site || error.status != 413 {
        return error.into_response();
    }
    let Ok(section) = stored_section(console, &console.view(), &form) else { return error.into_response() };
    let (mut draft, problem) =
        (SettingsDraft::from_values(section.values.clone()), Logo::too_large(MAX_SITE_LOGO_BYTES));
    draft.basis = page::snapshot(&console.app.text, &form, &section).baseline();
    draft.problems.insert(String::new(), console.app.text.localize_text(&problem).into_owned());
    (StatusCode::PAYLOAD_TOO_LARGE, page::render(console, &form, &section, &draft, SubmitOutcome::Refused, ""))
        .into_response()
}

/// Shows a form. The sign-in is renewed first, because saving requires a recent one.
async fn show_form(console: Console, form: SettingsForm, query: Option<String>) -> PageResult {
    let query = query.unwrap_or_default();
    let form = form.with_preset(query_param(&query, "preset").as_deref());
    let section = stored_section(&console, &console.view(), &form)?;
    let mut draft = SettingsDraft::from_values(section.values.clone());
    // The values of a preset count as the user's edits.
    draft.basis = page::snapshot(&console.app.text, &form, &section).baseline();
    if let Some(Ok(values)) = form.preset.map(|preset| presets::preset_values(preset, &query)) {
        draft.values.extend(values);
    }
    if form.is_new && query_param(&query, "send").as_deref() == Some("alarms") {
        draft.values.insert("send".to_owned(), "alarms".into());
    }
    Ok(page::render(&console, &form, &section, &draft, SubmitOutcome::None, &query))
}

async fn submit(console: &Console, form: &SettingsForm, fields: &FormFields, files: &Files) -> PageResult {
    let object = form.section_name().map_or(EditTarget::Policies, EditTarget::Section);
    let snapshot = |view: &View| {
        let section = stored_section(console, view, form).ok().filter(|section| section.source != "file")?;
        Some(page::snapshot(&console.app.text, form, &section).with_dependencies(secret_destinations(form, fields)))
    };
    let respond = |edit| process_form(console, form, files, edit);
    Ok(edit_form::submit(&console.app, fields, object, snapshot, respond).await)
}

/// The keys that decide where the entered secrets are sent. A secret is meant for the server that the form showed.
fn secret_destinations(form: &SettingsForm, fields: &FormFields) -> Vec<&'static str> {
    let is_entered = |key: &str| fields.get(key).or(fields.get(&format!("{key}-carried"))).is_some();
    let secrets =
        form.field_specs().into_iter().filter(|spec| spec.control == Control::Secret && is_entered(spec.key));
    secrets.filter_map(|spec| Some(form.section_name()?.secret_binding(spec.key))).flatten().copied().collect()
}

async fn process_form(console: &Console, form: &SettingsForm, files: &Files, edit: Arc<SaveAttempt>) -> PageResult {
    let (section, fields) = (stored_section(console, &edit.view, form)?, &edit.form);
    let mut draft = SettingsDraft::from_submission(console, form, fields, files);
    draft.basis = edit.basis.clone();
    if section.source == "file" && fields.get("action") == Some("test") {
        // A read-only form submits no values. It is shown again with those of the file.
        draft = SettingsDraft::from_values(section.values.clone());
        draft.test_input = fields.get(draft::TEST_INPUT).unwrap_or_default().trim().to_owned();
    }
    if fields.get("action") == Some("test_saved") {
        // The button on a status page submits no values.
        draft = SettingsDraft::from_values(section.values.clone());
        draft.basis = page::snapshot(&console.app.text, form, &section).baseline();
    }
    // Conflicting lists of allowed groups appear as an empty one. Submitting that must not open the provider to all.
    if !section.values.contains_key("allowed_groups") {
        draft.values.retain(|key, value| key != "allowed_groups" || !value.is_null());
    }
    let name_problem = match form.area {
        SettingsArea::Integration(kind) => integrations::name_problem(console, form, kind),
        _ => providers::name_problem(console, form),
    };
    if let Some(problem) = name_problem {
        draft.problems.insert("name".into(), problem);
    }
    let (status, outcome) = if console.require_recent_sign_in().is_err() {
        // A redirect to the sign-in page would discard the input.
        (StatusCode::FORBIDDEN, SubmitOutcome::SignInAgain)
    } else if !draft.problems.is_empty() {
        (StatusCode::BAD_REQUEST, SubmitOutcome::Refused)
    } else {
        let result = match fields.get("action") {
            Some("test" | "test_saved") => test_settings(console, form, &section, &draft).await,
            _ => save(console, form, &section, &draft, &edit).await,
        };
        match result {
            Ok(response) => return Ok(response),
            Err(error) => {
                let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_REQUEST);
                draft.set_error(console, form, error);
                (status, SubmitOutcome::Refused)
            }
        }
    };
    Ok((status, page::render(console, form, &section, &draft, outcome, "")).into_response())
}

async fn save(
    console: &Console,
    form: &SettingsForm,
    section: &SettingsSection,
    draft: &SettingsDraft,
    edit: &SaveAttempt,
) -> Result<Response, ApiError> {
    let admin = console.authorized_admin(&console.path)?;
    let mut body = SettingsBody { values: draft.changes(), same_users: draft.same_users == Some(true) };
    if edit.form.get(edit_form::BASELINE_FIELD).is_some() {
        // A control cannot represent every value: an empty list, for example, would be saved as the default.
        let unchanged = page::snapshot(&console.app.text, form, section).unchanged_fields(&edit.form);
        body.values.retain(|key, _| !unchanged.contains(&key.as_str()));
    }
    if form.area == SettingsArea::Provider {
        providers::resolve_blank_groups(section, draft, &mut body.values);
    }
    // The confirmation applies only to the number that the form showed.
    let deletion = admin::deletions::preview(&console.app, &form.section(), &body.values, UpdateMode::Patch).await?;
    let confirmed_count = edit.form.get("confirm_deletion").and_then(|count| count.parse::<u64>().ok());
    if let Some(deletion) = deletion.filter(|it| it.needs_confirmation() && confirmed_count < Some(it.count)) {
        let page = page::render(console, form, section, draft, SubmitOutcome::Unconfirmed(deletion), "");
        return Ok((StatusCode::CONFLICT, page).into_response());
    }
    if edit.form.get("confirm_inherited").is_none()
        && !body.same_users
        && let Some(accounts) = admin::settings::inherited_accounts(&console.app, &form.section(), &body.values)
    {
        let outcome = SubmitOutcome::Inherits(message_html::render_sentence(&console.app.text, &accounts));
        return Ok((StatusCode::CONFLICT, page::render(console, form, section, draft, outcome, "")).into_response());
    }
    // A stored secret is never shown, so that of a new webhook is generated here.
    let needs_secret = form.is_new
        && form.area == SettingsArea::Integration(Integration::Webhook)
        && body.values.get(Webhook::SECRET_KEY).is_none_or(serde_json::Value::is_null);
    let secret = needs_secret.then(|| admin::webhooks::new_secret(&console.app, &form.name));
    if let Some(secret) = &secret {
        body.values.insert(Webhook::SECRET_KEY.to_owned(), secret.as_str().into());
    }
    let (name, wait) = (form.section(), WaitParams::default().or_page_default());
    let save = |precondition| {
        admin::settings::save(
            &console.app,
            admin.with_precondition(precondition),
            &name,
            &body,
            UpdateMode::Patch,
            &wait,
        )
    };
    let (_, receipt) = edit.commit(save).await?;
    if let Some(secret) = &secret {
        return Ok(webhooks::secret_page(console, &form.name, secret));
    }
    Ok(console.redirect_with_notice(&form.status_path(), "saved", &receipt))
}

async fn test_settings(
    console: &Console,
    form: &SettingsForm,
    section: &SettingsSection,
    draft: &SettingsDraft,
) -> Result<Response, ApiError> {
    let admin = console.authorized_admin(&console.path)?;
    let input = |area| Some(draft.test_input.clone()).filter(|input| form.area == area && !input.is_empty());
    // Without values, each node tests the section that is in effect there.
    let values = if section.source == "file" { Default::default() } else { draft.changes() };
    let body = SettingsTestBody { values, to: input(SettingsArea::Mail), user: input(SettingsArea::Directory) };
    let result = admin::settings_test::test_section(&console.app, admin, &form.section(), body).await?;
    Ok(page::render(console, form, section, draft, SubmitOutcome::Tested(result), ""))
}
