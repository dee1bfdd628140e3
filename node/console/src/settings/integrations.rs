//! The lists of provisioned apps, webhooks and SCIM sources, and the routes of their forms.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use hyper::Method;
use symbolon_core::state::{Client, SectionName};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::ops::scim_health::needs_token;
use symbolon_http::pages::response::render;

use super::form::{Integration, SettingsArea, SettingsForm};
use super::{PageResult, labels, remove, show_form, stored_section};
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::{Console, query_param};

pub(super) fn routes() -> Routes {
    let kinds = [Integration::Provisioning, Integration::Webhook, Integration::ScimSource];
    kinds.into_iter().fold(Routes::new(), |routes, kind| {
        let list = move |console: Console, RawQuery(query): RawQuery| list(console, kind, query.unwrap_or_default());
        let add = move |console: Console, request: Request| submit(console, kind, None, request);
        let show = move |console: Console, PathParams(name): PathParams| {
            // An app's page links here whether or not the app is provisioned.
            let is_new = kind == Integration::Provisioning && can_provision(&console, &name);
            show_form(console, kind.form(&name, is_new), None)
        };
        let edit = move |console: Console, PathParams(name): PathParams, request: Request| {
            submit(console, kind, Some(name), request)
        };
        let remove = move |console: Console, method: Method, PathParams(name): PathParams| async move {
            let form = existing_form(&console, kind, &name)?;
            remove::remove(console, method, form).await
        };
        let path = SettingsArea::Integration(kind).path();
        routes
            .route(path, get(list, Requirement::VIEW).post(add, Requirement::CHANGE))
            .route(
                &format!("{path}/{{name}}"),
                get(show, Requirement::VIEW.with_fresh_sign_in()).post(edit, Requirement::CHANGE),
            )
            .route(
                &format!("{path}/{{name}}/remove"),
                get(remove, Requirement::VIEW.with_fresh_sign_in())
                    .post(remove, Requirement::CHANGE.with_fresh_sign_in()),
            )
    })
}

#[derive(Template)]
#[template(path = "console/settings/integrations.html")]
struct ListPage<'a> {
    frame: Frame,
    path: &'static str,
    title: SafeHtml<'a>,
    lead: SafeHtml<'a>,
    add: SafeHtml<'a>,
    rows: Vec<IntegrationRow<'a>>,
    /// The IDs and names of the apps for which provisioning can be set up.
    apps: Vec<(&'a str, &'a str)>,
}

struct IntegrationRow<'a> {
    form: SettingsForm,
    /// The URL, or a source's provider.
    detail: &'a str,
    is_paused: bool,
    needs_attention: bool,
}

fn can_provision(console: &Console, app: &str) -> bool {
    let view = console.view();
    view.get::<Client>(app).is_some() && view.section(&SectionName::Provisioning(app.to_owned())).is_none()
}

fn existing_form(console: &Console, kind: Integration, name: &str) -> Result<SettingsForm, Response> {
    let form = kind.form(name, false);
    let section = stored_section(console, &console.view(), &form);
    section.map(|_| form).map_err(|missing| console.require_recent_sign_in().err().unwrap_or(missing))
}

/// Lists the integrations of one kind, or shows the form for a new one if the query string has `add`.
async fn list(console: Console, kind: Integration, query: String) -> PageResult {
    if let Some(name) = query_param(&query, "add") {
        console.require_recent_sign_in()?;
        return show_form(console, kind.form(&name, true), Some(query)).await;
    }
    let (view, prefix) = (console.view(), kind.form("", false).section());
    let rows = view.sections().filter_map(|(name, section)| {
        let has_problem = match name {
            SectionName::ScimSource(source) => needs_token(&view, source, console.app.now()),
            SectionName::Webhook(webhook) => {
                view.webhook(webhook).is_some_and(|it| view.failing_webhook_messages(&it) > 0)
            }
            _ => false,
        };
        Some(IntegrationRow {
            form: kind.form(name.to_string().strip_prefix(prefix.as_str())?, false),
            detail: section.settings.text(if kind == Integration::ScimSource { "provider" } else { "url" }),
            is_paused: section.settings.flag("paused") == Some(true),
            needs_attention: section.is_contested || has_problem,
        })
    });
    let apps = view.all::<Client>("").take_while(|_| kind == Integration::Provisioning);
    let apps = apps.filter(|(id, app)| app.is_self_registered != Some(true) && can_provision(&console, id));
    let [title, lead] = labels::area_texts(&console.app.text, SettingsArea::Integration(kind));
    let [add, _] = labels::heading(&console.app.text, &kind.form("", true));
    Ok(render(&ListPage {
        frame: console.frame(MenuItem::Settings, &query),
        path: SettingsArea::Integration(kind).path(),
        rows: rows.collect(),
        apps: apps.map(|(id, app)| (&**id, app.name.as_str())).collect(),
        title,
        lead,
        add,
    }))
}

/// Saves or tests the integration with this name, or a new one.
async fn submit(console: Console, kind: Integration, name: Option<String>, request: Request) -> PageResult {
    let fields = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let form = match name {
        Some(name) => existing_form(&console, kind, &name)?,
        None => kind.form(fields.get("name").unwrap_or_default().trim(), true),
    };
    super::submit(&console, &form, &fields, &read::Files::new()).await
}

/// Why a new integration cannot have its name. Saving under an existing name would change that integration.
pub(super) fn name_problem(console: &Console, form: &SettingsForm, kind: Integration) -> Option<String> {
    let text = &console.app.text;
    let problem = match SectionName::parse(&form.section()) {
        _ if !form.is_new => return None,
        Some(name) if console.view().section(&name).is_some() => text.settings_integration.name_taken(),
        _ if kind == Integration::Provisioning && !can_provision(console, &form.name) => {
            text.settings_integration.app_unknown()
        }
        None => text.settings_provider.name_invalid(),
        Some(_) => return None,
    };
    Some(problem.to_plain_text())
}
