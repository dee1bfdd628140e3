//! The routes of the cluster-wide settings, and the functions that the console shares with them.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{FromRequest, Request, State};
use axum::response::{IntoResponse, Response};
use hyper::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use symbolon_api::settings::{AdoptBody, SettingsBody, SettingsList, SettingsSection};
use symbolon_base::ports::Workload;
use symbolon_core::admin::{EditTarget, RemoveSettings, SaveSettings, SectionUpdate, leftovers};
use symbolon_core::fault::{Invalid, Message};
use symbolon_core::request::{Receipt, Refusal, Unavailable};
use symbolon_core::state::{GeneralSection, SectionName, View};

use super::routing::Routes;
use super::webhooks::redact_urls;
use super::{deletions, not_found, policies, receipt_response, with_receipt, with_warning};
use crate::api_schema::{DraftOperation, response};
use crate::app::App;
use crate::commit::conditional::{atomically, with_etag};
use crate::commit::requirement::Requirement;
use crate::commit::target::{self, edit_target, section_name};
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{self, Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;
use crate::ops;
use crate::settings::candidate::{SectionCandidate, UpdateMode};

/// The path below which request bodies may have [`MAX_BODY_BYTES`].
pub(super) const PATH: &str = "/api/admin/settings";
/// The largest request body. It has room for all images of the site in base64.
pub(super) const MAX_BODY_BYTES: usize = 384 << 10;

pub(super) fn routes() -> Routes {
    let saves = |summary| {
        move |op: DraftOperation| {
            op.summary(summary)
                .body::<SettingsBody>(json!({ "values": { "name": "Example Org" } }))
                .errors(&[404, 409])
                .with_receipt(200, response::<SettingsSection>())
        }
    };
    Routes::new()
        .at("/api/admin/settings")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the settings that apply on this node, without secrets.").returns::<SettingsList>(200)
        })
        .at("/api/admin/settings/adopt")
        .post(adopt_sections, Requirement::ALL_SECTIONS, |op| {
            op.summary("Copies sections of this node's configuration into the cluster.")
                .body::<AdoptBody>(json!({ "sections": ["mail"] }))
                .errors(&[409])
                .with_receipt(200, response::<SettingsList>())
        })
        .at("/api/admin/settings/{section}")
        .get(show, Requirement::VIEW, |op| {
            op.summary(
                "Returns a section, such as `mail`, `policies`, `keycloak` or `upstream.NAME`, without secrets.",
            )
            .errors(&[404])
            .returns::<SettingsSection>(200)
        })
        .put(
            write,
            Requirement::SECTION,
            saves("Replaces a section on all nodes. Omitted keys, except secrets, return to their defaults."),
        )
        .patch(write, Requirement::SECTION, saves("Changes the specified keys of a section on all nodes."))
        .delete(delete, Requirement::SECTION, |op| {
            op.summary("Removes a section. Removing a provider or the directory signs out all of its users.")
                .errors(&[404, 409])
                .empty_or_receipt()
        })
}

/// A JSON body of up to [`MAX_BODY_BYTES`].
pub(crate) struct LargeJson<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Sync> FromRequest<S> for LargeJson<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _state: &S) -> Result<LargeJson<T>, ApiError> {
        read::json(request, MAX_BODY_BYTES).await.map(LargeJson)
    }
}

/// All sections, as they apply on this node.
pub fn sections(app: &App) -> Vec<SettingsSection> {
    let describe = |name: SectionName| app.settings.describe_section(&name);
    let fixed = [SectionName::Mail, SectionName::Directory, SectionName::Pages].into_iter().filter_map(describe);
    let providers = app.settings.provider_sections().into_iter().filter_map(describe);
    let optional = [SectionName::Keycloak, SectionName::Notifications].into_iter().filter_map(describe);
    let optional = optional.filter(|section| section.source == "cluster");
    let general = GeneralSection::ALL.map(SectionName::General).into_iter().filter_map(describe);
    let view = app.handle.view();
    let integrations =
        view.sections().map(|(name, _)| name.clone()).filter(SectionName::is_integration).filter_map(describe);
    fixed
        .chain([policies::section(&view)])
        .chain(optional)
        .chain(providers)
        .chain(general)
        .chain(integrations)
        .collect()
}

/// One section, as it applies on this node.
pub fn section(app: &App, name: &str) -> Result<SettingsSection, ApiError> {
    section_from_view(app, &app.handle.view(), name)
}

/// Like [`section`], for a given state.
pub fn section_from_view(app: &App, view: &View, name: &str) -> Result<SettingsSection, ApiError> {
    if name == target::POLICIES_SECTION {
        return Ok(policies::section(view));
    }
    let section = app.settings.describe_section_in(view, &section_name(name)?);
    let mut section = section.ok_or_else(|| not_found("section", name))?;
    if name == GeneralSection::Backups.name() {
        section.warnings.extend(ops::backups::schedule_warning(app));
    }
    Ok(section)
}

/// Validates submitted values in combination with the cluster's value of the section.
pub(crate) fn resolve_update(
    app: &App,
    name: &str,
    values: &BTreeMap<String, Value>,
    mode: UpdateMode,
) -> Result<SectionCandidate, ApiError> {
    Ok(SectionCandidate::resolve(&app.handle.view(), &section_name(name)?, values, mode).map_err(Refusal::from)?)
}

/// The linked accounts that saving these values would give to a new provider or directory. Saving reports any error.
pub fn inherited_accounts(app: &App, name: &str, values: &BTreeMap<String, Value>) -> Option<Message> {
    let view = app.handle.view();
    let section = SectionName::parse(name).filter(|it| it.is_user_source() && view.section(it).is_none())?;
    let candidate = SectionCandidate::resolve(&view, &section, values, UpdateMode::Patch).ok()?;
    leftovers::inherited_by_provider(&view, &candidate.into_update())
}

/// Validates and saves a section, and returns its new state.
pub async fn save(
    app: &App,
    admin: Admin,
    name: &str,
    body: &SettingsBody,
    mode: UpdateMode,
    wait: &WaitParams,
) -> Result<(SettingsSection, Receipt), ApiError> {
    let receipt = if name == target::POLICIES_SECTION {
        policies::save(app, admin, body.values.clone(), mode == UpdateMode::Replace, wait).await?
    } else if app.handle.view().is_overridden(&section_name(name)?) {
        return Err(overridden_error());
    } else {
        let save = |admin, view: Arc<View>| async move {
            let candidate = SectionCandidate::resolve(&view, &section_name(name)?, &body.values, mode);
            let update = candidate.map_err(Refusal::from)?.into_update();
            save_all(app, admin, vec![update], body.same_users, wait).await
        };
        atomically(app, admin, edit_target(name)?, save).await?
    };
    Ok((section(app, name)?, receipt))
}

/// Removes the cluster's value of a section, also if this node overrides it.
pub async fn remove(app: &App, admin: Admin, name: &str, wait: &WaitParams) -> Result<Receipt, ApiError> {
    if name == target::POLICIES_SECTION {
        return policies::delete(app, admin, wait).await;
    }
    let section = section_name(name)?;
    if app.handle.view().is_overridden(&section) && app.handle.view().section(&section).is_none() {
        return Err(overridden_error());
    }
    Ok(commit_change(app, admin, RemoveSettings { section }, &wait.or_brief_wait()).await?.1)
}

async fn save_all(
    app: &App,
    admin: Admin,
    updates: Vec<SectionUpdate>,
    same_users: bool,
    wait: &WaitParams,
) -> Result<Receipt, ApiError> {
    let saved = commit_change(app, admin, SaveSettings { updates, same_users }, &wait.or_brief_wait()).await;
    saved.map(|((), receipt)| receipt).map_err(|error| {
        let code = match error.reason.field.as_deref() {
            Some(SaveSettings::UNCONFIRMED) => "same_users_required",
            Some(SaveSettings::OUTDATED) => "conflict",
            _ => return error,
        };
        ApiError::with_message(409, code, *error.reason)
    })
}

fn overridden_error() -> ApiError {
    let problem = "this node's configuration sets this section: change it there, or run `symbolon settings adopt` \
                   and then remove it from the configuration";
    ApiError::new(409, "overridden", problem)
}

async fn list(State(app): State<Arc<App>>, admin: Admin) -> Response {
    let mut sections = sections(&app);
    for section in &mut sections {
        redact_urls(&app.handle.view(), &admin.0, &section.section, section.values.get_mut("url"));
    }
    to_json(SettingsList { sections, cluster_secrets: app.settings.cluster_secrets() }).into_response()
}

async fn show(State(app): State<Arc<App>>, admin: Admin, PathParams(name): PathParams) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let mut section = section_from_view(&app, &view, &name)?;
    redact_urls(&view, &admin.0, &name, section.values.get_mut("url"));
    Ok(with_etag(&view, &edit_target(&name)?, section))
}

async fn write(
    State(app): State<Arc<App>>,
    admin: Admin,
    method: Method,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
    LargeJson(body): LargeJson<SettingsBody>,
) -> Result<Response, ApiError> {
    let mode = if method == Method::PUT { UpdateMode::Replace } else { UpdateMode::Patch };
    let deletion = deletions::preview(&app, &name, &body.values, mode).await?;
    let inherited = inherited_accounts(&app, &name, &body.values).map(|it| it.text);
    let (section, receipt) = save(&app, admin, &name, &body, mode, &wait).await?;
    Ok(with_warning(section, &receipt, deletion.map(|deletion| deletion.message).or(inherited)))
}

async fn delete(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let deletion = deletions::preview(&app, &name, &BTreeMap::new(), UpdateMode::Replace).await?;
    let receipt = remove(&app, admin, &name, &wait).await?;
    Ok(receipt_response(&receipt, &wait, deletion.map(|deletion| deletion.message)))
}

/// Copies sections of this node's configuration into the cluster.
async fn adopt_sections(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    LargeJson(body): LargeJson<AdoptBody>,
) -> Result<Response, ApiError> {
    let has_policies = app.handle.view().config.policies.is_some();
    let mut names: Vec<String> = app.settings.local_sections().iter().map(SectionName::to_string).collect();
    names.extend(has_policies.then(|| target::POLICIES_SECTION.to_owned()));
    if let Some(missing) = body.sections.iter().find(|name| !names.contains(name)) {
        return Err(
            Refusal::invalid("sections", format!("this node's configuration does not set {missing:?}")).into()
        );
    }
    names.retain(|name| body.sections.is_empty() || body.sections.contains(name));
    let local = names.iter().filter_map(|name| SectionName::parse(name)).collect();
    let updates = local_updates(&app, local).await?;
    let mut receipt = save_all(&app, admin.clone(), updates, body.same_users, &wait).await?;
    let tightened = policies::file_values(&app.handle.view());
    if names.iter().any(|name| name == target::POLICIES_SECTION) && !tightened.is_empty() {
        let save = |admin, view: Arc<View>| policies::save(&app, admin, policies::file_values(&view), false, &wait);
        receipt = atomically(&app, admin, EditTarget::Policies, save).await?;
    }
    let sections = names.iter().map(|name| section(&app, name)).collect::<Result<_, _>>()?;
    Ok(with_receipt(SettingsList { sections, cluster_secrets: app.settings.cluster_secrets() }, &receipt))
}

/// Reads sections of this node's configuration, with the files that they name.
async fn local_updates(app: &App, names: Vec<SectionName>) -> Result<Vec<SectionUpdate>, ApiError> {
    let settings = app.settings.clone();
    let read = move || {
        let mut updates = Vec::new();
        for name in names {
            let qualified =
                |invalid: Invalid| Invalid { field: format!("{name}.{}", invalid.field).into(), ..invalid };
            updates.extend(settings.local_candidate(&name).map_err(qualified)?.map(SectionCandidate::into_update));
        }
        Ok::<_, Refusal>(updates)
    };
    Ok(app.blocking_pool.compute_as(Workload::ConfiguredFiles, read).await.ok_or(Unavailable::Busy)??)
}
