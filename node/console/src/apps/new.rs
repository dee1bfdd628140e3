//! The console pages that register an app, either from a recipe (built-in setup instructions for a known app) or as
//! one of a few generic kinds. They register the same clients as `symbolon app add`.

use std::collections::BTreeMap;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use serde_json::{Map, Value, json};
use symbolon_core::admin::{
    ClientOptions, CreateClientWithOptions, EditGroup, NewClientCredentials, leftovers, new_client,
};
use symbolon_core::fault::Message;
use symbolon_core::request::{Receipt, Refusal};
use symbolon_core::state::{Client, Group, NameClaimError, NameClaimant, Namespace};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields, WaitParams};
use symbolon_http::pages::app_logos::recipe_logo_url;
use symbolon_http::pages::response::{reject_form, render};
use symbolon_recipes::connect::{
    ConnectRequest, RecipeValues, derive_client_id, id_and_prefix, normalize_origin, with_defaults,
};
use symbolon_recipes::{AddressCount, Recipe, built_in_recipe};
use zeroize::Zeroizing;

use super::settings::{DisplayReason, SettingsSource, common_values, replication_query, show};
use super::verification::RecipeVerification;
use super::{AppIcon, AppKind, catalog};
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::search::GroupPicker;
use crate::{Console, query_param};

/// The recipe name in the URL for an app without a recipe.
const NO_RECIPE: &str = "none";

pub(super) fn routes() -> Routes {
    Routes::new().route(
        "/ui/apps/new",
        get(show_recipes, Requirement::VIEW).post(submit_new_app, Requirement::CHANGE.with_fresh_sign_in()),
    )
}

#[derive(Template)]
#[template(path = "console/app-connect.html")]
struct RecipePage<'a> {
    frame: Frame,
    recipe: &'a Recipe,
    /// The name of the recipe.
    known_as: &'a str,
    /// The recipe's additional inputs.
    asked: Vec<RecipeInput<'a>>,
    typed: NewAppForm<'a>,
}

impl RecipePage<'_> {
    fn title(&self) -> SafeHtml<'_> {
        self.frame.text.new_app.connect(&self.recipe.title)
    }

    fn icon(&self) -> AppIcon {
        AppIcon::new(recipe_logo_url(&self.frame.root, self.known_as), &self.recipe.title)
    }

    fn groups_help(&self) -> SafeHtml<'_> {
        let text = &self.frame.text.new_app;
        if self.recipe.requires_role() { text.groups_help_roles() } else { text.groups_help() }
    }

    fn verification(&self) -> RecipeVerification {
        RecipeVerification::for_recipe(&self.frame.text, self.recipe)
    }
}

/// An input of a recipe: one of its parameters, or the group for a role.
struct RecipeInput<'a> {
    field: String,
    label: SafeHtml<'a>,
    first: &'a str,
    help: SafeHtml<'a>,
    is_group: bool,
}

#[derive(Template)]
#[template(path = "console/app-other.html")]
struct GenericAppPage<'a> {
    frame: Frame,
    typed: NewAppForm<'a>,
}

impl GenericAppPage<'_> {
    fn title(&self) -> SafeHtml<'_> {
        self.frame.text.new_app.other()
    }
}

/// The form for a new app, with the submitted values and their errors.
pub(super) struct NewAppForm<'a> {
    form: &'a FormFields,
    /// The groups that may use the app.
    pub(super) groups: GroupPicker,
    pub(super) problems: FieldErrors,
}

/// Error messages by form field. An error that belongs to no field has the empty name.
#[derive(Default)]
pub(super) struct FieldErrors(BTreeMap<String, String>);

impl FieldErrors {
    /// A field with its problem.
    pub(super) fn single(field: &str, problem: impl ToString) -> FieldErrors {
        FieldErrors(BTreeMap::from([(field.to_owned(), problem.to_string())]))
    }

    pub(super) fn for_field(&self, field: &str) -> &str {
        self.0.get(field).map_or("", String::as_str)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Turns the messages that are still in English into translated sentences.
    pub(super) fn translated(mut self, text: &Texts) -> FieldErrors {
        self.0.values_mut().for_each(|problem| *problem = text.localize_sentence(&Message::without_id(problem)));
        self
    }

    fn add(&mut self, field: impl Into<String>, problem: impl ToString) {
        self.0.insert(field.into(), problem.to_string());
    }

    /// Assigns an error to a form field. `fields` pairs the request's fields with those of the form.
    pub(super) fn from_error(error: &ApiError, fields: &[(&str, &str)]) -> FieldErrors {
        FieldErrors::from_nested_error(error, "", fields)
    }

    /// Like [`FieldErrors::from_error`], for a form that edits the fields whose paths begin with `parent`.
    pub(super) fn from_nested_error(error: &ApiError, parent: &str, fields: &[(&str, &str)]) -> FieldErrors {
        let name = error.field().and_then(|path| path.strip_prefix(parent).unwrap_or(path).split(['[', '.']).next());
        match fields.iter().find(|(known, _)| Some(*known) == name) {
            Some((_, field)) => FieldErrors::single(field, error.problem()),
            None => FieldErrors::single("", error.message.strip_prefix(parent).unwrap_or(&error.message)),
        }
    }
}

impl NewAppForm<'_> {
    pub(super) fn new<'a>(console: &Console, form: &'a FormFields, problems: FieldErrors) -> NewAppForm<'a> {
        let view = console.view();
        let note = console.app.text.new_app.create_group().to_plain_text();
        let groups = GroupPicker::new(&view, "for", GroupPicker::accepted(&view, form, "for"))
            .offering(&GroupPicker::rejected(&view, form, "for"), &note);
        NewAppForm { form, groups, problems }
    }

    /// The submitted value of a field, or its initial value if none was submitted.
    pub(super) fn value<'a>(&'a self, field: &str, initial: &'a str) -> &'a str {
        self.form.get(field).unwrap_or(initial)
    }
}

/// Shows the recipes, or the form for the one that was chosen. The next page shows a secret, so this requires a fresh
/// sign-in.
async fn show_recipes(console: Console, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let Some(chosen) = query_param(&query, "recipe") else { return catalog::show(&console, &query) };
    if let Err(sign_in) = console.require_recent_sign_in() {
        return sign_in;
    }
    render_form(&console, &chosen, NewAppForm::new(&console, &FormFields::default(), FieldErrors::default()))
}

fn render_form(console: &Console, chosen: &str, typed: NewAppForm<'_>) -> Response {
    let (frame, has_errors) = (console.frame(MenuItem::Apps, ""), !typed.problems.is_empty());
    match built_in_recipe(chosen) {
        Some(recipe) => {
            let recipe = &console.app.text.localize_recipe(recipe);
            let suggested = recipe.suggested_values(&console.view());
            let inputs = recipe_inputs(&console.app.text, recipe, &suggested);
            form_response(&RecipePage { frame, recipe, known_as: chosen, asked: inputs, typed }, has_errors)
        }
        None => form_response(&GenericAppPage { frame, typed }, has_errors),
    }
}

/// The inputs of the recipe's form.
fn recipe_inputs<'a>(text: &'a Texts, recipe: &'a Recipe, suggested: &'a RecipeValues) -> Vec<RecipeInput<'a>> {
    let questions = recipe.ask.iter().map(|(name, ask)| RecipeInput {
        field: format!("chosen-{name}"),
        label: SafeHtml::escape(name),
        first: ask.default.as_deref().unwrap_or_default(),
        help: SafeHtml::with_code(&ask.about),
        is_group: false,
    });
    let roles = recipe.role.iter().map(|role| RecipeInput {
        field: format!("chosen-{}", role.name),
        label: text.new_app.group_of(&role.name),
        first: &suggested[&role.name],
        help: text.new_app.group_help(&role.about),
        is_group: true,
    });
    questions.chain(roles).collect()
}

pub(super) fn form_response(page: &impl Template, has_errors: bool) -> Response {
    if has_errors { reject_form(page) } else { render(page) }
}

async fn submit_new_app(console: Console, request: Request) -> Result<Response, ApiError> {
    let submitted = read::form(request.into_body()).await?;
    let chosen =
        submitted.get("recipe").filter(|name| built_in_recipe(name).is_some()).unwrap_or(NO_RECIPE).to_owned();
    let connected = match built_in_recipe(&chosen) {
        Some(recipe) => register_from_recipe(&console, &chosen, recipe, &submitted).await,
        None => register_generic(&console, &submitted).await,
    };
    Ok(connected
        .unwrap_or_else(|problems| render_form(&console, &chosen, NewAppForm::new(&console, &submitted, problems))))
}

/// Registers an app from its recipe, and creates the groups for its roles.
async fn register_from_recipe(
    console: &Console,
    name: &str,
    recipe: &'static Recipe,
    form: &FormFields,
) -> Result<Response, FieldErrors> {
    let (addresses, chosen) = (parse_app_urls(console, recipe, form)?, parse_choices(console, recipe, form)?);
    let chosen = with_existing_groups(console, recipe, chosen)?;
    let title = form.get("name").unwrap_or(&recipe.title);
    let id = if title == recipe.title { name.to_owned() } else { client_id_for(console, title)? };
    let default_rule = recipe.admitted_groups(&chosen).map(|groups| ("for".to_owned(), json!(groups)));
    let typed = default_rule.into_iter().chain(access_rule_fields(console, form)).collect();
    let wanted = ConnectRequest { recipe, name: name.to_owned(), id, title, addresses, chosen, typed };
    let mut values = common_values(&console.app, &wanted.addresses);
    values.extend(wanted.chosen.clone());
    let profiles = wanted.profiles(&values).map_err(|problem| FieldErrors::single("", problem))?;
    let ids: Vec<String> = profiles.iter().map(|(suffix, _)| id_and_prefix(&wanted.id, suffix).0).collect();
    // Check all IDs first, so that a taken ID does not leave the recipe partly registered.
    check_ids_unused(console, &ids)?;
    check_typed_groups(console, form)?;
    let wait = WaitParams::from_form(form.get("wait"));
    let mut last = Receipt::default();

    let roles = wanted.role_mappings();
    for (suffix, profile) in profiles {
        let profile = roles.add_to(profile);
        let (id, prefix) = id_and_prefix(&wanted.id, &suffix);
        let (secret, receipt) = register_client(console, &id, profile, &wait).await?;
        values.insert(format!("{prefix}id"), id);
        values.extend(secret.map(|secret| (format!("{prefix}secret"), secret.to_string())));
        last = receipt;
    }
    for group in wanted.role_groups() {
        last = upsert_group(console, group, roles.group_patch(group), &wait).await?.unwrap_or(last);
    }
    last = create_missing_groups(console, form, &wait).await?.unwrap_or(last);
    Ok(connected_page(console, &wanted.id, values, &last))
}

/// The client ID of a new app, or an error for its name.
pub(super) fn client_id_for(console: &Console, name: &str) -> Result<String, FieldErrors> {
    derive_client_id(name)
        .ok_or_else(|| FieldErrors::single("name", console.app.text.new_app.no_name().to_plain_text()))
}

/// Spells the groups of a recipe's roles as the app will receive them, and checks that the missing ones can be created.
fn with_existing_groups(
    console: &Console,
    recipe: &Recipe,
    mut chosen: RecipeValues,
) -> Result<RecipeValues, FieldErrors> {
    let view = console.view();
    for role in &recipe.role {
        let Some(group) = chosen.get_mut(&role.name) else { continue };
        let is_fixed = role.fixed && *group == role.group;
        if !is_fixed {
            *group = view.resolve_group(group).to_owned();
        }
        if view.get::<Group>(group).is_none() {
            let by = if is_fixed { NameClaimant::Automation } else { NameClaimant::Administrator };
            match view.claim_name(Namespace::Groups, group, by) {
                // The app's registration asks for that confirmation.
                Ok(_) | Err(NameClaimError::Reused(..)) => {}
                Err(fault) => {
                    return Err(FieldErrors::single(
                        "",
                        console.translate_error(Refusal::from(fault).into()).message,
                    ));
                }
            }
        }
    }
    Ok(chosen)
}

/// The keys of the groups that were chosen in the form, which need not exist.
fn chosen_groups(console: &Console, form: &FormFields) -> Vec<String> {
    GroupPicker::submitted(&console.view(), form, "for")
}

/// Refuses an unknown name in the group picker's search field, until the administrator chooses to create that group.
pub(super) fn check_typed_groups(console: &Console, form: &FormFields) -> Result<(), FieldErrors> {
    let view = console.view();
    let rejected = GroupPicker::rejected(&view, form, "for");
    match rejected.iter().find_map(|name| crate::users::unknown_group_error(console, &view, name)) {
        Some(problem) => Err(FieldErrors::single("for", problem)),
        None => Ok(()),
    }
}

/// Who may use the app, as fields of its profile. Without a group, the field is omitted.
pub(super) fn access_rule_fields(console: &Console, form: &FormFields) -> Map<String, Value> {
    let groups = chosen_groups(console, form);
    Map::from_iter((!groups.is_empty()).then(|| ("for".to_owned(), json!(groups))))
}

/// Creates the groups with access to the app that do not exist yet. Returns the last receipt.
pub(super) async fn create_missing_groups(
    console: &Console,
    form: &FormFields,
    wait: &WaitParams,
) -> Result<Option<Receipt>, FieldErrors> {
    let mut last = None;
    for group in &chosen_groups(console, form) {
        let view = console.view();
        // The app is already registered, so an ambiguous name stays undefined, which its access page shows.
        let claimed = view.claim_name(Namespace::Groups, group, NameClaimant::Administrator);
        if claimed.is_ok() && view.get::<Group>(group).is_none() {
            last = upsert_group(console, group, json!({}), wait).await?.or(last);
        }
    }
    Ok(last)
}

/// Creates a group, or updates its fields. Returns the receipt if the group is new.
async fn upsert_group(
    console: &Console,
    group: &str,
    fields: Value,
    wait: &WaitParams,
) -> Result<Option<Receipt>, FieldErrors> {
    let exists = console.view().get::<Group>(group).is_some();
    let result = console.apply_change(EditGroup { name: group.to_owned(), fields }, wait).await;
    let (_, receipt) = result.map_err(|error| FieldErrors::single("", error.message))?;
    Ok((!exists).then_some(receipt))
}

/// Registers an app without a recipe, with the usual settings for its kind.
async fn register_generic(console: &Console, form: &FormFields) -> Result<Response, FieldErrors> {
    let text = &console.app.text.new_app;
    let kind = form
        .get("kind")
        .and_then(AppKind::parse)
        .filter(|kind| AppKind::OAUTH.contains(kind))
        .unwrap_or(AppKind::Web);
    let mut problems = FieldErrors::default();
    let name = form.get("name").unwrap_or_default();
    if derive_client_id(name).is_none() {
        problems.add("name", text.no_name().to_plain_text());
    }
    let uris: Vec<&str> = form.get("redirect_uris").unwrap_or_default().split_whitespace().collect();
    let redirects = matches!(kind, AppKind::Web | AppKind::Public);
    if redirects && uris.is_empty() {
        problems.add("redirect_uris", text.no_way_back().to_plain_text());
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    let mut profile = Map::from_iter([("client_name".to_owned(), json!(name))]);
    if redirects {
        profile.insert("redirect_uris".into(), json!(uris));
    }
    if matches!(kind, AppKind::Public | AppKind::Device) {
        profile.insert("token_endpoint_auth_method".into(), json!("none"));
    }
    match kind {
        AppKind::Service => drop(profile.insert("grant_types".into(), json!(["client_credentials"]))),
        AppKind::Device => drop(profile.insert("grant_types".into(), json!([super::DEVICE_CODE, "refresh_token"]))),
        AppKind::Web | AppKind::Public | AppKind::Protocol(_) => {}
    }
    profile.extend(access_rule_fields(console, form));
    let (id, wait) = (client_id_for(console, name)?, WaitParams::from_form(form.get("wait")));
    let mut values = common_values(&console.app, &[]);
    with_defaults(&mut profile, &values);
    check_ids_unused(console, std::slice::from_ref(&id))?;
    check_typed_groups(console, form)?;
    let (secret, receipt) = register_client(console, &id, profile, &wait).await?;
    let receipt = create_missing_groups(console, form, &wait).await?.unwrap_or(receipt);
    values.insert("id".into(), id.clone());
    values.extend(secret.map(|secret| ("secret".to_owned(), secret.to_string())));
    Ok(connected_page(console, &id, values, &receipt))
}

/// The page with the settings of an app that was just registered.
pub(super) fn connected_page(console: &Console, id: &str, values: RecipeValues, receipt: &Receipt) -> Response {
    let view = console.view();
    let Some(client) = view.get::<Client>(id) else { return super::settings::app_not_found(console) };
    let denials = leftovers::inherited_denials(view.denied_users(id).into_iter().map(|user| view.user_name(user)));
    let denials = denials.map(|it| console.app.text.localize(&it).into_owned());
    let notes = denials.into_iter().chain(super::site_hosts::warnings(console, Some(id)));
    let shown = SettingsSource {
        id,
        client,
        values,
        reason: DisplayReason::JustRegistered,
        notes: notes.map(|note| SafeHtml::with_code(&note)).collect(),
    };
    show(console, &view, shown, &replication_query(&view, receipt))
}

/// Reads from the form the URLs at which users open the app.
fn parse_app_urls(console: &Console, recipe: &Recipe, form: &FormFields) -> Result<Vec<String>, FieldErrors> {
    let mut problems = FieldErrors::default();
    let typed = form.get("address").unwrap_or_default().split_whitespace();
    let addresses: Result<Vec<String>, String> = typed.map(normalize_origin).collect();
    match addresses {
        Ok(addresses) if recipe.addresses.allows_count(addresses.len()) => return Ok(addresses),
        Ok(_) if recipe.addresses == AddressCount::None => return Ok(Vec::new()),
        Ok(_) => problems.add("address", console.app.text.new_app.no_address(&recipe.title).to_plain_text()),
        Err(problem) => problems.add("address", problem),
    }
    Err(problems)
}

/// Reads the values chosen for a recipe's roles and questions from the form.
fn parse_choices(console: &Console, recipe: &Recipe, form: &FormFields) -> Result<RecipeValues, FieldErrors> {
    let (mut chosen, mut problems) = (recipe.suggested_values(&console.view()), FieldErrors::default());
    let roles = recipe.role.iter().map(|role| &role.name);
    for name in roles.chain(recipe.ask.keys()) {
        let typed = form.get(&format!("chosen-{name}")).map(str::trim).filter(|typed| !typed.is_empty());
        chosen.extend(typed.map(|typed| (name.clone(), typed.to_owned())));
        if !chosen.contains_key(name) {
            problems.add(format!("chosen-{name}"), console.app.text.new_app.needed().to_plain_text());
        }
    }
    if problems.is_empty() { Ok(chosen) } else { Err(problems) }
}

pub(super) fn check_ids_unused(console: &Console, ids: &[String]) -> Result<(), FieldErrors> {
    let view = console.view();
    let Some(taken) = ids.iter().find(|id| view.get::<Client>(id).is_some()) else { return Ok(()) };
    let mut problems = FieldErrors::default();
    problems.add("name", console.app.text.new_app.exists(taken).to_plain_text());
    Err(problems)
}

/// Registers an OAuth client, and assigns an error to its form field.
async fn register_client(
    console: &Console,
    id: &str,
    profile: Map<String, Value>,
    wait: &WaitParams,
) -> Result<(Option<Zeroizing<String>>, Receipt), FieldErrors> {
    let fields = [("client_name", "name"), ("client_id", "name"), ("redirect_uris", "redirect_uris"), ("for", "for")];
    create_client(console, id, profile, wait).await.map_err(|error| FieldErrors::from_error(&error, &fields))
}

/// Registers a client in the same way as `POST /api/admin/clients`.
pub(super) async fn create_client(
    console: &Console,
    id: &str,
    mut profile: Map<String, Value>,
    wait: &WaitParams,
) -> Result<(Option<Zeroizing<String>>, Receipt), ApiError> {
    profile.insert("client_id".into(), json!(id));
    let mut profile = Value::Object(profile);
    let question = ClientOptions::take(&mut profile)
        .and_then(|options| Ok(CreateClientWithOptions(new_client(&profile)?, options)));
    let result = match question.map_err(|invalid| ApiError::from(Refusal::from(invalid))) {
        Ok(question) => console.apply_change(question, wait).await,
        Err(error) => Err(console.translate_error(error)),
    };
    let (NewClientCredentials { secret, .. }, receipt) = result?;
    Ok((secret, receipt))
}
