//! The page that shows how to configure an app, with the same values that `symbolon app settings` prints.

use askama::Template;
use axum::extract::RawQuery;
use axum::response::Response;
use hyper::StatusCode;
use serde_json::{Value, json};
use symbolon_core::oauth;
use symbolon_core::request::Receipt;
use symbolon_core::state::{AppProtocol, Client, DenialReason, View};
use symbolon_core::time::Wall;
use symbolon_http::app::App;
use symbolon_http::apps::private_ca;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::PathParams;
use symbolon_http::ops::ca_certificate;
use symbolon_http::pages::launch_url::{is_loopback, start_url};
use symbolon_http::pages::problem::message_page;
use symbolon_http::pages::response::render;
use symbolon_recipes::connect::RecipeValues;
use symbolon_recipes::fill::{FilledSetting, RenderContext};
use symbolon_recipes::values::{self, SECRET_PLACEHOLDER, generic_settings, omitted_secrets, random_key};
use symbolon_recipes::{EMAIL_VERIFIED, Recipe, Role, built_in_recipe, lacks_claim};

use super::access;
use super::group_apps::roles_without_access;
use super::launch_url::path_segment;
use super::protocol_settings::{FormatLink, ProtocolSettings, ProxyChoices};
use super::verification::RecipeVerification;
use crate::audit_format::encode_path_segment;
use crate::frame::{Frame, MenuItem};
use crate::replication_status::confirmation_query;
use crate::routing::{Requirement, Routes, get};
use crate::users::access_check;
use crate::{Console, address};

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/apps/{id}/settings", get(show_existing, Requirement::VIEW))
}

/// The reason why the settings are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DisplayReason {
    /// The app was registered just now.
    JustRegistered,
    /// The app's secret has just been rotated.
    NewSecret,
    /// The settings are shown again, with a placeholder for the secret, which is shown only once.
    Revisited,
}

#[derive(Template)]
#[template(path = "console/app-settings.html")]
struct SettingsPage<'a> {
    frame: Frame,
    app: &'a str,
    name: &'a str,
    occasion: DisplayReason,
    protocol: AppProtocol,
    formats: Vec<FormatLink>,
    proxy: Option<ProxyChoices>,
    /// How the app's recipe was verified, if it has one.
    verification: Option<RecipeVerification>,
    /// The page that replaces the app's secret, if the app has one.
    secret_page: Option<String>,
    /// Secrets that the settings leave out.
    beside: Vec<(&'a String, &'a String)>,
    /// The alternative ways to configure the app, the usual one first.
    ways: Vec<SetupMethod>,
    /// What the operator must do before the settings can work.
    prerequisite: Option<SafeHtml<'a>>,
    /// Why no user can sign in to the app with these settings.
    obstacle: Option<SafeHtml<'a>>,
    /// A notice that the administrator cannot test the app, because they have no access to it.
    not_for_reader: Option<SafeHtml<'a>>,
    notes: Vec<SafeHtml<'a>>,
    /// A short description of who may use the app.
    access: SafeHtml<'a>,
    start: Option<String>,
    since: Wall,
}

/// One way to configure an app, such as a file or environment variables.
pub(super) struct SetupMethod {
    pub(super) name: String,
    /// The label of a protocol's format.
    pub(super) title: Option<String>,
    pub(super) settings: Vec<SettingRow>,
    /// Why the settings are not available in this format.
    pub(super) problem: Option<SafeHtml<'static>>,
    pub(super) notes: Vec<SafeHtml<'static>>,
}

/// One setting with its place on the page.
pub(super) struct SettingRow {
    id: String,
    place: SafeHtml<'static>,
    filled: FilledSetting,
}

impl SettingsPage<'_> {
    /// The label that introduces an alternative way to configure the app.
    fn alternative_label(&self, method: &SetupMethod) -> SafeHtml<'_> {
        let text = &self.frame.text.app_settings;
        if let Some(title) = &method.title {
            return text.or_as_format(title);
        }
        match &*method.name {
            "env" => text.or_as_variables(),
            "compose" => text.or_as_compose(),
            "flags" => text.or_as_flags(),
            _ => text.or_as_file(),
        }
    }
}

impl SetupMethod {
    pub(super) fn new(number: usize, name: &str, settings: Vec<FilledSetting>) -> SetupMethod {
        let numbered = settings.into_iter().enumerate();
        let setting = |(at, filled): (usize, FilledSetting)| {
            let (id, label) = (format!("setting-{number}-{at}"), SafeHtml::with_code(&filled.place));
            SettingRow { id, place: label, filled }
        };
        let settings = numbered.map(setting).collect();
        SetupMethod { name: name.to_owned(), title: None, settings, problem: None, notes: Vec::new() }
    }
}

pub(super) struct SettingsSource<'a> {
    pub(super) id: &'a str,
    pub(super) client: &'a Client,
    /// The values to fill in, including the app's ids and secrets.
    pub(super) values: RecipeValues,
    pub(super) reason: DisplayReason,
    /// Additional notes to show with the settings.
    pub(super) notes: Vec<SafeHtml<'a>>,
}

/// The app's addresses, as they were entered when it was connected.
pub(super) fn app_urls(client: &Client) -> Vec<String> {
    let typed = client.recipe.as_ref().and_then(|chosen| chosen.get("address"));
    typed.into_iter().flat_map(|all| all.split_whitespace()).map(str::to_owned).collect()
}

/// The values that are filled into the settings of every app.
pub(super) fn common_values(app: &App, addresses: &[String]) -> RecipeValues {
    let label = Some(app.branding().name.clone()).filter(|name| !name.is_empty());
    values::base_values(&oauth::discovery(&app.handle.view().config), label, addresses)
}

/// The values for the settings of a registered app, with placeholders for secrets that were already shown.
pub(super) fn setting_values(app: &App, id: &str, client: &Client) -> RecipeValues {
    let mut values = common_values(app, &app_urls(client));
    let realm = client.keycloak_realm.as_ref().and_then(|realm| oauth::realm_discovery(&app.handle.view(), realm));
    if let Some(metadata) = realm {
        values.extend(values::base_values(&metadata, values.get("place").cloned(), &[]));
    }
    values.extend([("id".to_owned(), id.to_owned())]);
    if client.auth_method.has_secret() {
        values.insert("secret".into(), SECRET_PLACEHOLDER.into());
    }
    if let Some(recipe) = recipe_of(client) {
        values.extend(recipe.default_values());
        let chosen = client.recipe.clone().unwrap_or_default();
        values.extend(chosen.into_iter().filter(|(name, _)| !["recipe", "address"].contains(&&**name)));
        values.extend(values::redacted_values(recipe, id));
    }
    values
}

pub(super) fn recipe_of(client: &Client) -> Option<&'static Recipe> {
    built_in_recipe(client.recipe.as_ref()?.get("recipe")?)
}

async fn show_existing(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return app_not_found(&console) };
    let values = setting_values(&console.app, &id, client);
    let source = SettingsSource { id: &id, client, values, reason: DisplayReason::Revisited, notes: Vec::new() };
    show(&console, &view, source, &query.unwrap_or_default())
}

/// The error page for an app that does not exist.
pub(super) fn app_not_found(console: &Console) -> Response {
    let (site, text) = (console.app.site(), &console.app.text.one_app);
    let lead = text.gone_lead(site.url_for("/ui/apps"));
    message_page(site, StatusCode::NOT_FOUND, (text.gone(), lead))
}

/// The query string that makes a page show the replication status of a change.
pub(super) fn replication_query(view: &View, receipt: &Receipt) -> String {
    confirmation_query(view, "saved", receipt)
}

/// The ways to configure an OAuth client.
fn oauth_methods(text: &Texts, source: &SettingsSource<'_>) -> Vec<SetupMethod> {
    let SettingsSource { client, values, reason: occasion, .. } = source;
    let generate_key = (*occasion == DisplayReason::JustRegistered).then_some(random_key as fn() -> String);
    let context = RenderContext {
        values: values.clone(),
        way: None,
        draw: generate_key,
        has_private_ca: values.contains_key("ca"),
    };
    let methods = recipe_of(client).and_then(|recipe| setup_methods(&text.localize_recipe(recipe), &context).ok());
    methods.unwrap_or_else(|| vec![SetupMethod::new(0, "", vec![settings_without_recipe(text, values, client)])])
}

pub(super) fn show(console: &Console, view: &View, mut source: SettingsSource<'_>, query: &str) -> Response {
    let app = &console.app;
    source.values.extend(private_ca(app, source.client.protocol()).map(|text| ("ca".to_owned(), text)));
    let (mut ways, formats, prerequisite, proxy) = match ProtocolSettings::for_app(console, view, &source, query) {
        Some(ProtocolSettings { methods, links, prerequisite, proxy }) => (methods, links, prerequisite, proxy),
        None => (oauth_methods(&app.text, &source), Vec::new(), None, None),
    };
    let SettingsSource { id, client, values, reason: occasion, mut notes } = source;
    notes.extend(std::mem::take(&mut ways[0].notes));
    notes.extend(setup_notes(&app.text, (id, client), &values, &view.config.issuer));
    notes.extend(missing_claim_warnings(console, client));
    notes.extend(
        roles_without_access(view, id, client).map(|(roles, groups)| app.text.app_access.closed_role(roles, groups)),
    );
    let issuer = view.config.issuer.as_str();
    let is_unreachable = is_loopback(issuer) && values.get("address").is_some_and(|address| !is_loopback(address));
    let mut obstacle =
        is_unreachable.then(|| app.text.app_settings.loopback(issuer, app.site().url_for(address::PAGE)));
    let reader = &console.session.user;
    let mut not_for_reader =
        view.may_use(reader, id).is_err_and(|denial| denial != DenialReason::NoSecondFactor).then(|| {
            let why = format!("{}?app={}", access_check::explanation_path(reader), encode_path_segment(id));
            app.text.app_settings.not_you(&client.name, app.site().url_for(&why))
        });
    if occasion != DisplayReason::Revisited {
        // The secret is gone once the reader leaves this page.
        notes.iter_mut().chain(&mut obstacle).chain(&mut not_for_reader).for_each(|html| *html = html.in_new_tab());
    }
    let default: Vec<FilledSetting> = ways[0].settings.iter().map(|setting| setting.filled.clone()).collect();
    let omitted = omitted_secrets(&values, &default);
    let app_page = format!("/ui/apps/{}", path_segment(id));
    let has_secret = client.auth_method.has_secret();
    let secret_page = has_secret.then(|| console.app.site().url_for(&format!("{app_page}/secret")));
    let page = SettingsPage {
        frame: console.frame(MenuItem::Apps, query),
        app: &path_segment(id),
        name: &client.name,
        occasion,
        protocol: client.protocol(),
        formats,
        proxy,
        verification: recipe_of(client).map(|recipe| RecipeVerification::for_recipe(&app.text, recipe)),
        secret_page,
        beside: omitted,
        ways,
        prerequisite,
        obstacle,
        not_for_reader,
        notes,
        access: access::AccessSummary::for_app(view, id).describe_access(&app.text),
        start: start_url(id, client, &view.issuer_for(client)),
        since: app.now(),
    };
    render(&page)
}

/// Additional notes for the administrator who connects the app.
fn setup_notes<'a>(
    text: &'a Texts,
    (id, client): (&str, &Client),
    values: &RecipeValues,
    issuer: &str,
) -> Vec<SafeHtml<'a>> {
    let recipe = recipe_of(client).map(|recipe| text.localize_recipe(recipe));
    let translate = |note: &String| SafeHtml::with_code(&text.localize_text(note));
    let (text, mut notes) = (&text.app_settings, Vec::new());
    if let Some(recipe) = recipe {
        notes.extend(recipe.notes(values).iter().map(translate));
        let member = |role: &Role| Some(text.role(values.get(&role.name)?, &role.about));
        notes.extend(recipe.role.iter().filter_map(member));
        notes.extend(recipe.needs.iter().map(|claim| match claim.as_str() {
            EMAIL_VERIFIED => text.needs_verified_email(),
            _ => text.needs(claim),
        }));
    } else if client.recipe.as_ref().is_some_and(|chosen| chosen.contains_key("recipe")) {
        notes.push(text.own_recipe(format!("symbolon app settings {id}")));
    }
    // These apps never connect to a node, and a proxy's settings include the CA.
    if values.contains_key("ca") && !matches!(client.protocol(), AppProtocol::Saml | AppProtocol::ForwardAuth) {
        notes.push(text.private_authority(format!("{issuer}{}", ca_certificate::PATH)));
    }
    notes
}

/// Warnings about claims that the app needs and that the reader's own profile lacks.
pub(super) fn missing_claim_warnings(console: &Console, client: &Client) -> Vec<SafeHtml<'static>> {
    let (view, name) = (console.view(), &console.session.user);
    let profile = view.user(name).map_or(Value::Null, |user| json!(user.profile));
    let page = console.app.site().url_for(&format!("/ui/people/{}/edit", encode_path_segment(name)));
    let needs = recipe_of(client).map_or(&[][..], |recipe| &recipe.needs);
    let missing = needs.iter().filter(|claim| lacks_claim(&profile, claim));
    missing.map(|claim| console.app.text.app_trial.lacks(&*client.name, &**claim, &*page).into_owned()).collect()
}

/// The settings of an app without a recipe.
fn settings_without_recipe(text: &Texts, values: &RecipeValues, client: &Client) -> FilledSetting {
    let profile: Value = json!(client);
    let mut filled = generic_settings(values, &profile);
    let labels = filled.fields.iter_mut().map(|(label, _)| label);
    labels.chain([&mut filled.place]).for_each(|label| *label = text.localize_text(label).into_owned());
    filled
}

/// All ways to configure the app. The one that the command prints comes first.
fn setup_methods(recipe: &Recipe, context: &RenderContext) -> Result<Vec<SetupMethod>, String> {
    let default = recipe.default_method().unwrap_or_default();
    let mut methods = vec![SetupMethod::new(0, default, recipe.settings(context)?)];
    for name in recipe.config_methods().into_iter().filter(|name| *name != default) {
        let context = RenderContext { way: Some(name.to_owned()), ..context.clone() };
        methods.push(SetupMethod::new(methods.len(), name, recipe.settings(&context)?));
    }
    Ok(methods)
}
