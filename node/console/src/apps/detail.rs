//! The page of one app: its details, and the form that edits them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::body::Bytes;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use serde_json::{Map, Value, json};
use symbolon_core::admin::{EditClient, EditTarget};
use symbolon_core::state::{AppProtocol, Client, Group, Scope, View};
use symbolon_http::edit_form::{self, EMPTY_LIST, FieldKind, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields, PathParams};
use symbolon_http::pages::dates::date_element;
use symbolon_http::pages::launch_url::start_url;
use symbolon_http::pages::response::{reject_form, render};
use symbolon_http::tasks::delivery::provisioning::provisioning_status;

use super::launch_url::path_segment;
use super::new::FieldErrors;
use super::protocol_form::ProtocolForm;
use super::provisioning::StateSummary;
use super::settings::app_not_found;
use super::users::{self, AppUsers};
use super::{AppIcon, AppKind, access};
use crate::apps::AppUsageIndex;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::{Console, query_param};

/// Scopes that every app may ask for.
const STANDARD_SCOPES: [&str; 7] = ["openid", "profile", "email", "address", "phone", "groups", "offline_access"];
/// The most custom scopes that the page lists.
const MAX_SCOPES: usize = 200;
/// Maps the fields of the client profile to the form fields that change them.
const FIELDS: [(&str, &str); 7] = [
    ("client_name", "name"),
    ("redirect_uris", "redirect_uris"),
    ("post_logout_redirect_uris", "post_logout_redirect_uris"),
    ("backchannel_logout_uri", "backchannel_logout_uri"),
    ("access_token_ttl_s", "ttl"),
    ("scope", "scope"),
    ("default_scopes", "default_scopes"),
];

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/apps/{id}", get(show, Requirement::VIEW).post(edit, Requirement::CHANGE))
        .route("/ui/apps/{id}/people", get(show, Requirement::VIEW).post(users::revoke, Requirement::CHANGE))
}

#[derive(Template)]
#[template(path = "console/app.html")]
struct AppPage<'a> {
    frame: Frame,
    id: &'a str,
    segment: &'a str,
    client: &'a Client,
    icon: AppIcon,
    has_uploaded_logo: bool,
    kind: AppKind,
    /// Whether users are redirected back to the app after signing in.
    has_ways_back: bool,
    redirect_help: SafeHtml<'a>,
    start: Option<String>,
    issuer: String,
    default_minutes: String,
    said: AppForm,
    basis: FormBaseline,
    /// The basis of the buttons that enable the app.
    use_basis: FormBaseline,
    /// The fields of an app that does not use OAuth 2.0 or OpenID Connect.
    protocol_form: Option<ProtocolForm>,
    /// A short description of who may use the app.
    access: SafeHtml<'a>,
    /// The groups that may use the app.
    groups: Vec<GroupTag>,
    rule: access::AccessSummary,
    /// The groups that had access before the app was disabled.
    former_groups: String,
    is_provisioned: bool,
    /// Requires a scan of the users, so a page that only repeats a rejected form omits it.
    provisioning: Option<StateSummary<'a>>,
    /// The app's users; `None` while the index is being built.
    using: Option<AppUsers>,
    /// The custom scopes, their descriptions, and whether the app may ask for them.
    scopes: Vec<ScopeChoice>,
    problems: FieldErrors,
}

struct GroupTag {
    name: String,
    /// `None` if the group does not exist.
    key: Option<String>,
}

struct ScopeChoice {
    name: String,
    means: String,
    is_allowed: bool,
}

/// The values in the form that edits an app.
struct AppForm {
    name: String,
    redirect_uris: String,
    post_logout_redirect_uris: String,
    backchannel_logout_uri: String,
    /// The access token lifetime, in minutes.
    ttl: String,
    scopes: BTreeSet<String>,
    /// The scopes, separated by spaces. Blank if they are not set, and [`EMPTY_LIST`] for none.
    default_scopes: String,
    access_token_claims: bool,
    current_names: bool,
}

impl AppPage<'_> {
    /// Whether the page lists the app's signed-in users. Other protocols may not record them.
    fn lists_users(&self) -> bool {
        match self.kind {
            AppKind::Service => false,
            AppKind::Protocol(_) => self.using.as_ref().is_some_and(|users| users.count > 0),
            AppKind::Web | AppKind::Public | AppKind::Device => true,
        }
    }

    fn is_oauth(&self) -> bool {
        self.client.protocol() == AppProtocol::OpenId
    }

    fn is_saml(&self) -> bool {
        self.client.protocol() == AppProtocol::Saml
    }

    /// The sentence above the signed-in users, which also explains an empty list.
    fn users_lead(&self) -> SafeHtml<'_> {
        let text = &self.frame.text.one_app;
        match &self.using {
            None => text.counting(self.url("/people#people")),
            Some(users) if !users.people.is_empty() => text.people_lead(self.url("/access")),
            Some(_) if self.client.grants.contains("refresh_token") => text.nobody(),
            Some(_) => text.keeps_nothing(),
        }
    }

    /// The URL of the app's page, or of a page below it.
    fn url(&self, rest: &str) -> String {
        self.frame.url_for(&format!("/ui/apps/{}{rest}", self.segment))
    }

    fn discovery_url(&self) -> String {
        format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'))
    }

    /// Whether the advanced settings are open: if the form has an error that may be in one of them.
    fn shows_advanced(&self) -> bool {
        let is_elsewhere =
            ["name", "redirect_uris", "logo"].iter().any(|field| !self.problems.for_field(field).is_empty())
                || self.protocol_form.as_ref().is_some_and(|form| form.has_common_error(&self.problems));
        !self.problems.is_empty() && !is_elsewhere
    }

    fn auth_method_text(&self) -> SafeHtml<'_> {
        let text = &self.frame.text.app_kinds;
        match self.client.auth_method.name() {
            "none" => text.by_nothing(),
            "private_key_jwt" => text.by_key(),
            "tls_client_auth" | "self_signed_tls_client_auth" => text.by_certificate(),
            _ => text.by_secret(),
        }
    }

    fn creation_date(&self) -> SafeHtml<'_> {
        date_element(&self.frame.text, self.client.created)
    }
}

impl AppForm {
    fn from_client(client: &Client) -> AppForm {
        AppForm {
            name: client.name.clone(),
            redirect_uris: client.redirect_uris.join("\n"),
            post_logout_redirect_uris: client.post_logout_redirect_uris.join("\n"),
            backchannel_logout_uri: client.backchannel_logout_uri.clone().unwrap_or_default(),
            ttl: client.access_token_ttl_s.map(format_minutes).unwrap_or_default(),
            scopes: client.scopes.clone(),
            default_scopes: match client.default_scopes.as_deref() {
                Some([]) => EMPTY_LIST.to_owned(),
                names => names.unwrap_or_default().join(" "),
            },
            access_token_claims: client.access_token_claims.unwrap_or(client.is_from_keycloak()),
            current_names: client.current_names == Some(true),
        }
    }

    fn from_form(form: &FormFields, client: &Client) -> AppForm {
        let text = |name: &str| form.get(name).unwrap_or_default().trim().to_owned();
        // The app keeps the scopes that the page does not list.
        let listed: BTreeSet<&str> = form.all("listed").collect();
        let unlisted = client.scopes.iter().filter(|scope| !listed.contains(scope.as_str())).cloned();
        AppForm {
            name: text("name"),
            redirect_uris: text("redirect_uris"),
            post_logout_redirect_uris: text("post_logout_redirect_uris"),
            backchannel_logout_uri: text("backchannel_logout_uri"),
            ttl: text("ttl"),
            scopes: unlisted.chain(form.all("scope").map(str::to_owned)).collect(),
            // A blank field counts as absent, so a hidden field shows that the form had it.
            default_scopes: match form.get("has_default_scopes").or(form.get("default_scopes")) {
                Some(_) => text("default_scopes"),
                None => AppForm::from_client(client).default_scopes,
            },
            // Browsers omit an unchecked box, so a hidden field shows that the form had it.
            access_token_claims: match form.get("has_access_token_claims") {
                Some(_) => form.get("access_token_claims").is_some(),
                None => client.access_token_claims.unwrap_or(client.is_from_keycloak()),
            },
            current_names: match form.get("has_current_names") {
                Some(_) => form.get("current_names").is_some(),
                None => client.current_names == Some(true),
            },
        }
    }

    /// The profile fields that differ from `before`.
    fn changes(&self, before: &AppForm) -> Result<Value, InvalidMinutes> {
        let lines = |text: &str| json!(text.split_whitespace().collect::<Vec<_>>());
        let mut changed = Map::new();
        if self.name != before.name {
            changed.insert("client_name".into(), json!(self.name));
        }
        if lines(&self.redirect_uris) != lines(&before.redirect_uris) {
            changed.insert("redirect_uris".into(), lines(&self.redirect_uris));
        }
        if lines(&self.post_logout_redirect_uris) != lines(&before.post_logout_redirect_uris) {
            changed.insert("post_logout_redirect_uris".into(), lines(&self.post_logout_redirect_uris));
        }
        if self.backchannel_logout_uri != before.backchannel_logout_uri {
            let address = Some(&self.backchannel_logout_uri).filter(|address| !address.is_empty());
            changed.insert("backchannel_logout_uri".into(), json!(address));
        }
        if self.ttl != before.ttl {
            changed.insert("access_token_ttl_s".into(), json!(parse_minutes(&self.ttl)?));
        }
        if self.scopes != before.scopes {
            let scopes: Vec<&str> = self.scopes.iter().map(String::as_str).collect();
            changed.insert("scope".into(), json!(scopes.join(" ")));
        }
        if self.default_scopes != before.default_scopes {
            let names = match self.default_scopes.as_str() {
                "" => Value::Null,
                EMPTY_LIST => json!([]),
                names => lines(names),
            };
            changed.insert("default_scopes".into(), names);
        }
        if self.access_token_claims != before.access_token_claims {
            changed.insert("access_token_claims".into(), json!(self.access_token_claims));
        }
        if self.current_names != before.current_names {
            changed.insert("current_names".into(), json!(self.current_names));
        }
        Ok(Value::Object(changed))
    }
}

/// The input is not a number of minutes.
struct InvalidMinutes;

/// Seconds as minutes, such as `10` or `0.5`.
fn format_minutes(seconds: u32) -> String {
    (f64::from(seconds) / 60.0).to_string()
}

/// Parses minutes into whole seconds; `None` for an empty text. The core checks the range.
fn parse_minutes(minutes: &str) -> Result<Option<u64>, InvalidMinutes> {
    if minutes.is_empty() {
        return Ok(None);
    }
    let typed = minutes.parse::<f64>().ok();
    // Adding half a second rounds to the nearest second.
    let lifetime = typed.and_then(|minutes| Duration::try_from_secs_f64(minutes * 60.0 + 0.5).ok());
    lifetime.map(|lifetime| Some(lifetime.as_secs())).ok_or(InvalidMinutes)
}

async fn show(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return app_not_found(&console) };
    console.app.component::<AppUsageIndex>().wait_for_build(&console.app).await;
    let provisioning =
        provisioning_status(&console.app, &id).await.map(|status| StateSummary::new(&console.app.text, &status));
    render(&AppPage {
        provisioning,
        ..build_page(&console, &view, (&id, client), &path_segment(&id), &query.unwrap_or_default())
    })
}

fn build_page<'a>(
    console: &'a Console,
    view: &'a View,
    (id, client): (&'a str, &'a Client),
    segment: &'a str,
    query: &str,
) -> AppPage<'a> {
    let (app_form, access, frame) = (
        AppForm::from_client(client),
        access::AccessSummary::for_app(view, id),
        console.frame(MenuItem::Apps, query),
    );
    let after = query_param(query, "after").unwrap_or_default();
    let tag = |key: &str| GroupTag {
        name: view.group_name(key).to_owned(),
        key: view.get::<Group>(key).map(|_| key.to_owned()),
    };
    AppPage {
        groups: access.allowed_groups().into_iter().flatten().map(tag).collect(),
        using: AppUsers::find(console, view, (id, client), &frame, &after),
        former_groups: access::previous_groups(view, id).join(", "),
        is_provisioned: view.provisioning_target(id).is_some(),
        provisioning: None,
        frame,
        id,
        segment,
        client,
        icon: AppIcon::for_app(view, id),
        has_uploaded_logo: view.app_logo(id).is_some(),
        kind: AppKind::from_client(client),
        has_ways_back: client.grants.contains("authorization_code"),
        redirect_help: match client.keycloak_realm {
            Some(_) => console.app.text.one_app.redirect_wildcard_help(),
            None => console.app.text.one_app.ways_back_help(),
        },
        start: start_url(id, client, &view.issuer_for(client)),
        issuer: view.issuer_for(client).into_owned(),
        default_minutes: format_minutes(u32::try_from(view.access_ttl().as_secs()).unwrap_or(u32::MAX)),
        access: access.describe_access(&console.app.text),
        rule: access,
        scopes: scope_choices(view, &app_form),
        said: app_form,
        use_basis: super::access::enabled_snapshot(view, id, client).baseline(),
        basis: form_snapshot(console, view, client).baseline(),
        protocol_form: (client.protocol() != AppProtocol::OpenId)
            .then(|| ProtocolForm::for_edit(&console.app.text, client)),
        problems: FieldErrors::default(),
    }
}

/// Renders the page of an app again after a change was refused.
pub(super) fn error_page(
    console: &Console,
    view: &View,
    app: (&str, &Client),
    segment: &str,
    problem: &str,
) -> Response {
    reject_form(&AppPage {
        problems: FieldErrors::single("", problem),
        ..build_page(console, view, app, segment, "")
    })
}

/// Renders the page of an app with an error next to the logo field.
pub(super) fn logo_error_page(console: &Console, view: &View, app: (&str, &Client), problem: &str) -> Response {
    reject_form(&AppPage {
        problems: FieldErrors::single("logo", problem),
        ..build_page(console, view, app, &path_segment(app.0), "")
    })
}

/// The custom scopes, and those of the app's scopes that are not defined.
fn scope_choices(view: &View, app_form: &AppForm) -> Vec<ScopeChoice> {
    let defined = view.all::<Scope>("").take(MAX_SCOPES);
    let defined = defined.map(|(name, scope)| (name.to_string(), scope.description.clone()));
    let mut all: BTreeMap<String, String> = defined.collect();
    for own in app_form.scopes.iter().filter(|scope| !STANDARD_SCOPES.contains(&scope.as_str())) {
        all.entry(own.clone()).or_default();
    }
    all.into_iter()
        .map(|(name, description)| ScopeChoice {
            is_allowed: app_form.scopes.contains(&name),
            name,
            means: description,
        })
        .collect()
}

fn form_snapshot(console: &Console, view: &View, client: &Client) -> Snapshot {
    if client.protocol() != AppProtocol::OpenId {
        return ProtocolForm::for_edit(&console.app.text, client).snapshot(client).text("name", &client.name);
    }
    let stored = AppForm::from_client(client);
    let allowed = scope_choices(view, &stored).into_iter().filter(|scope| scope.is_allowed).map(|scope| scope.name);
    let uris = ["redirect_uris", "post_logout_redirect_uris", "backchannel_logout_uri"];
    Snapshot::for_app(client)
        .text("name", &stored.name)
        .field("redirect_uris", FieldKind::Lines, &stored.redirect_uris)
        .field("post_logout_redirect_uris", FieldKind::Lines, &stored.post_logout_redirect_uris)
        .text("backchannel_logout_uri", &stored.backchannel_logout_uri)
        .text("ttl", &stored.ttl)
        .field("scope", FieldKind::Choices, &Vec::from_iter(allowed).join("\n"))
        .field("default_scopes", FieldKind::Words, &stored.default_scopes)
        .with_label(console.app.text.one_app.default_scopes())
        .checkbox("access_token_claims", stored.access_token_claims)
        .checkbox("current_names", stored.current_names)
        .with_omitted(uris.into_iter().filter(|_| !client.grants.contains("authorization_code")))
}

async fn edit(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let (mut form, file) = read::upload(request).await?;
    // Accept a decimal comma, as German and French use.
    form.set("ttl", form.get("ttl").map(|minutes| minutes.replace(',', ".")));
    for name in ["redirect_uris", "post_logout_redirect_uris", "origins"] {
        form.set(name, form.get(name).map(|uris| Vec::from_iter(uris.split_whitespace()).join("\n")));
    }
    // A form without the field must not count as clearing it.
    let filter = form.get("has_default_scopes").map(|_| "default_scopes");
    let snapshot = |view: &View| Some(form_snapshot(&console, view, view.get(&id)?).with_filter_lists(filter));
    let save = |edit| save(&console, &id, file.as_ref(), edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::App(id.clone()), snapshot, save).await)
}

async fn save(console: &Console, id: &str, file: Option<&Bytes>, edit: Arc<SaveAttempt>) -> Response {
    let (view, form) = (&*edit.view, &edit.form);
    let Some(client) = view.get::<Client>(id) else { return app_not_found(console) };
    if client.protocol() != AppProtocol::OpenId {
        return edit_protocol_fields(console, &edit, (id, client), file).await;
    }
    let app_form = AppForm::from_form(form, client);
    let changed = match app_form.changes(&AppForm::from_client(client)) {
        Ok(profile) => {
            let question = EditClient { id: id.to_owned(), profile };
            console.save(&edit, question).await.map_err(|error| FieldErrors::from_error(&error, &FIELDS))
        }
        Err(InvalidMinutes) => {
            Err(FieldErrors::single("ttl", console.app.text.one_app.wrong_minutes().to_plain_text()))
        }
    };
    match changed {
        Ok((_, receipt)) => {
            console.redirect_with_notice(&format!("/ui/apps/{}", path_segment(id)), "saved", &receipt)
        }
        Err(problems) => {
            let segment = path_segment(id);
            let page = build_page(console, view, (id, client), &segment, "");
            let scopes = scope_choices(view, &app_form);
            reject_form(&AppPage { said: app_form, scopes, problems, basis: edit.basis.clone(), ..page })
        }
    }
}

/// Saves the form of a forward auth, LDAP, SAML or MCP app.
async fn edit_protocol_fields(
    console: &Console,
    edit: &SaveAttempt,
    (id, client): (&str, &Client),
    file: Option<&Bytes>,
) -> Response {
    let (mut fields, segment) = (ProtocolForm::for_edit(&console.app.text, client), path_segment(id));
    let name = edit.form.get("name").unwrap_or_default().trim().to_owned();
    let problems = match fields.apply_submission(&edit.form, file) {
        Ok(mut profile) => {
            profile.extend((name != client.name).then(|| ("client_name".to_owned(), json!(name))));
            let question = EditClient { id: id.to_owned(), profile: profile.into() };
            match console.save(edit, question).await {
                Ok((_, receipt)) => {
                    return console.redirect_with_notice(&format!("/ui/apps/{segment}"), "saved", &receipt);
                }
                Err(error) => fields.field_errors(&error),
            }
        }
        Err(problems) => problems.translated(&console.app.text),
    };
    let app_form = AppForm { name, ..AppForm::from_client(client) };
    let page = build_page(console, &edit.view, (id, client), &segment, "");
    reject_form(&AppPage { said: app_form, protocol_form: Some(fields), problems, basis: edit.basis.clone(), ..page })
}
