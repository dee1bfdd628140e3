//! The list of upstream providers, and the forms that add and edit one.

use std::collections::BTreeMap;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use serde_json::Value;
use symbolon_api::presets::Preset;
use symbolon_api::settings::SettingsSection;
use symbolon_core::state::SectionName;
use symbolon_http::admin;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::response::render;

use super::draft::SettingsDraft;
use super::form::{SettingsArea, SettingsForm};
use super::page::{self, SubmitOutcome};
use super::presets::{self, PresetCard};
use super::{PageResult, stored_section};
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::{Console, query_param};

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/settings/providers", get(list, Requirement::VIEW).post(add_provider, Requirement::CHANGE))
        .route(
            "/ui/settings/providers/{name}",
            get(show, Requirement::VIEW.with_fresh_sign_in()).post(edit_provider, Requirement::CHANGE),
        )
}

#[derive(Template)]
#[template(path = "console/settings/providers.html")]
struct ListPage<'a> {
    frame: Frame,
    providers: Vec<ProviderRow<'a>>,
    presets: Vec<PresetCard<'a>>,
}

struct ProviderRow<'a> {
    name: &'a str,
    title: &'a str,
    issuer: &'a str,
    is_from_file: bool,
    has_warnings: bool,
}

/// The part of a provider's redirect URI that precedes its name.
pub(super) fn redirect_base(console: &Console) -> String {
    format!("{}/ui/upstream/", console.view().config.issuer.trim_end_matches('/'))
}

/// Why a new provider cannot have its name. Saving under an existing name would change that provider.
pub(super) fn name_problem(console: &Console, form: &SettingsForm) -> Option<String> {
    let text = &console.app.text.settings_provider;
    match (form.is_new, SectionName::parse(&form.section())) {
        (false, _) => None,
        (true, None) => Some(text.name_invalid().to_plain_text()),
        (true, Some(_)) => {
            admin::settings::section(&console.app, &form.section()).ok().map(|_| text.name_taken().to_plain_text())
        }
    }
}

/// Gives a blank list of allowed groups its meaning in the changes that a provider's form saves. Only the checkbox
/// for all accounts lifts the restriction.
pub(super) fn resolve_blank_groups(
    stored: &SettingsSection,
    draft: &SettingsDraft,
    changes: &mut BTreeMap<String, Value>,
) {
    if draft.values.get("allowed_groups").is_some_and(|groups| !groups.is_null()) {
        return;
    }

    let new_users = draft.values.get("new_users").cloned().unwrap_or_default();
    if draft.allows_all_accounts {
        changes.insert("allowed_groups".to_owned(), Value::Null);
        changes.insert("new_users".to_owned(), new_users);
    } else if stored.values.contains_key("allowed_groups") {
        changes.insert("allowed_groups".to_owned(), Value::Array(Vec::new()));
    } else if new_users == true && !stored.values.contains_key("new_users") {
        // The form starts with this box checked, so it is not an explicit choice.
        changes.remove("new_users");
    }
}

fn provider_protocol(values: &BTreeMap<String, Value>) -> &str {
    values.get("type").and_then(Value::as_str).unwrap_or("oidc")
}

fn new_form(name: &str, protocol: &str, preset: Option<&str>) -> SettingsForm {
    let protocol = if ["oauth2", "github"].contains(&protocol) { protocol } else { "oidc" };
    SettingsForm {
        name: name.trim().into(),
        protocol: protocol.into(),
        is_new: true,
        ..SettingsForm::for_area(SettingsArea::Provider)
    }
    .with_preset(preset)
}

/// Lists the providers, or shows the form for a new one if the query string selects a preset or a type.
async fn list(console: Console, RawQuery(query): RawQuery) -> PageResult {
    let query = query.unwrap_or_default();
    let preset = query_param(&query, "preset").and_then(|name| Preset::find(&name));
    let chosen = match preset.filter(|preset| preset.section == "upstream") {
        Some(preset) => presets::preset_values(preset, &query)
            .ok()
            .map(|values| (new_form(preset.name, provider_protocol(&values), Some(preset.name)), values)),
        None => query_param(&query, "type").map(|protocol| (new_form("sso", &protocol, None), BTreeMap::new())),
    };
    if let Some((form, values)) = chosen {
        console.require_recent_sign_in()?;
        return Ok(page::render(
            &console,
            &form,
            &SettingsSection::default(),
            &SettingsDraft::from_values(values),
            SubmitOutcome::None,
            "",
        ));
    }
    let sections = admin::settings::sections(&console.app);
    Ok(render(&ListPage {
        frame: console.frame(MenuItem::Settings, &query),
        providers: sections.iter().filter_map(provider_row).collect(),
        presets: presets::preset_cards(&console.app.text, "upstream", &query),
    }))
}

fn provider_row(section: &SettingsSection) -> Option<ProviderRow<'_>> {
    let name = section.section.strip_prefix("upstream.")?;
    let text = |key: &str| section.values.get(key).and_then(Value::as_str);
    Some(ProviderRow {
        name,
        title: text("title").unwrap_or(name),
        issuer: text("issuer").or(text("base_url")).unwrap_or_default(),
        is_from_file: section.source == "file",
        has_warnings: !section.warnings.is_empty(),
    })
}

async fn add_provider(console: Console, request: Request) -> PageResult {
    let fields = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let text = |name| fields.get(name).unwrap_or_default();
    super::submit(&console, &new_form(text("name"), text("type"), fields.get("preset")), &fields, &read::Files::new())
        .await
}

/// The form of an existing provider.
pub(super) fn existing_form(console: &Console, name: String) -> Result<SettingsForm, Response> {
    let form = SettingsForm { name, ..SettingsForm::for_area(SettingsArea::Provider) };
    Ok(SettingsForm {
        protocol: provider_protocol(&stored_section(console, &console.view(), &form)?.values).to_owned(),
        ..form
    })
}

async fn show(console: Console, PathParams(name): PathParams) -> PageResult {
    let form = existing_form(&console, name)?;
    super::show_form(console, form, None).await
}

async fn edit_provider(console: Console, PathParams(name): PathParams, request: Request) -> PageResult {
    let fields = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let form =
        existing_form(&console, name).map_err(|missing| console.require_recent_sign_in().err().unwrap_or(missing))?;
    super::submit(&console, &form, &fields, &read::Files::new()).await
}
