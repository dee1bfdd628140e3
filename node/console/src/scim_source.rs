//! The page of a SCIM source: its URL, what it has provisioned, and its tokens.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use symbolon_api::scim::{NewScimToken, ScimSourceInfo};
use symbolon_core::request::{Actor, Refusal};
use symbolon_core::state::{ApiToken, View};
use symbolon_http::admin::scim_sources::{describe_source, token_request};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::ops::scim_health;
use symbolon_http::pages::response::{reject_form, render};

use super::api_tokens::{TokenRow, lifetime_s, token_row};
use super::frame::{Frame, MenuItem};
use super::{Console, message_html};
use crate::routing::{Requirement, Routes, get};

pub(crate) fn routes() -> Routes {
    Routes::new().route(
        "/ui/settings/scim/{name}/tokens",
        get(show, Requirement::VIEW).post(create_token, Requirement::CHANGE.with_fresh_sign_in()),
    )
}

#[derive(Template)]
#[template(path = "console/api-tokens/scim-source.html")]
struct SourcePage<'a> {
    frame: Frame,
    source: ScimSourceInfo,
    /// The causes of this node's alarms about the source, such as users who wait for a link.
    warnings: Vec<SafeHtml<'static>>,
    tokens: Vec<TokenRow<'a>>,
    /// The token that this request created; otherwise empty.
    new_token: &'a str,
    days: &'a str,
    problem: &'a str,
}

fn page<'a>(console: &'a Console, view: &'a View, name: &str, query: &str) -> Result<SourcePage<'a>, Response> {
    let unknown = || ApiError::from(Refusal::not_found("section", format!("scim.{name}"))).into_response();
    let source = view.scim_source(name).ok_or_else(unknown)?;
    let unmanaged = scim_health::unmanaged_users_warning(view, &source);
    let source = describe_source(view, source, console.app.now());
    let own = view.all::<ApiToken>("").filter(|(_, token)| token.source_name() == Some(name));
    let mut tokens = Vec::from_iter(own.filter_map(|(id, token)| token_row(console, view, id, token)));
    tokens.sort_by_key(|row| (!row.is_active, row.token.created));
    // The page has its own warning about an expiring token.
    let warnings = scim_health::alarm_details(&console.app, view)
        .iter()
        .filter(|(alarm, detail)| {
            *alarm != "scim_token_expiring" && message_html::argument(detail, "source") == Some(name)
        })
        .map(|(_, detail)| detail)
        .chain(&unmanaged)
        .map(|detail| message_html::render(&console.app.text, detail))
        .collect();
    let frame = console.frame(MenuItem::Settings, query);
    Ok(SourcePage { frame, source, warnings, tokens, new_token: "", days: "366", problem: "" })
}

async fn show(
    console: Console,
    PathParams(name): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    Ok(render(&page(&console, &console.view(), &name, &query.unwrap_or_default())?))
}

async fn create_token(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let days = form.get("days").unwrap_or_default().trim();
    let body = NewScimToken { name: None, expires_in: Some(lifetime_s(days)), owner: None };
    let question = token_request(&console.app, name.clone(), body, Actor::User(console.session.user.clone()));
    let created = console.apply_change(question, &WaitParams::default()).await;
    let view = console.view();
    let page = page(&console, &view, &name, "")?;
    Ok(match &created {
        Ok((created, _)) => render(&SourcePage { new_token: &created.token, ..page }),
        Err(error) => {
            let problem = error.field_message(&["expires_in"]).unwrap_or(&error.message);
            reject_form(&SourcePage { days, problem, ..page })
        }
    })
}
