//! The pages for a webhook's deliveries and its signing secret.

use std::sync::Arc;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::{IntoResponse, Redirect, Response};
use hyper::StatusCode;
use symbolon_api::webhooks::WebhookStatus;
use symbolon_core::state::{Webhook, WebhookAttempt};
use symbolon_http::admin::webhooks;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::{PathParams, WaitParams};
use symbolon_http::pages::problem::problem_page;
use symbolon_http::pages::response::{reject_form, render};

use super::Console;
use super::confirmation::ConfirmActionPage;
use super::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

const LIST_PATH: &str = "/ui/settings/webhooks";

pub(crate) fn routes() -> Routes {
    let change = Requirement::CHANGE.with_fresh_sign_in();
    Routes::new()
        .route("/ui/settings/webhooks/{name}/deliveries", get(show_deliveries, Requirement::VIEW))
        .route(
            "/ui/settings/webhooks/{name}/deliveries/{id}/redeliver",
            get(back_to_log, Requirement::VIEW).post(redeliver, change),
        )
        .route(
            "/ui/settings/webhooks/{name}/secret",
            get(confirm_rotation, Requirement::VIEW.with_fresh_sign_in()).post(rotate, change),
        )
}

#[derive(Template)]
#[template(path = "console/webhooks/deliveries.html")]
struct DeliveriesPage {
    frame: Frame,
    status: WebhookStatus,
    log: Vec<WebhookAttempt>,
    previous_secret_until: Option<SafeHtml<'static>>,
    problem: String,
}

impl DeliveriesPage {
    fn badge(&self) -> (&'static str, SafeHtml<'_>) {
        let text = &self.frame.text.webhooks;
        match self.status.state.as_str() {
            "active" => ("ok", text.active()),
            "paused" => ("off", text.paused()),
            "disabled" => ("bad", text.disabled()),
            _ => ("warn", text.failing()),
        }
    }
}

#[derive(Template)]
#[template(path = "console/webhooks/secret.html")]
struct SecretPage<'a> {
    frame: Frame,
    name: &'a str,
    secret: &'a str,
}

pub(crate) fn secret_page(console: &Console, name: &str, secret: &str) -> Response {
    render(&SecretPage { frame: console.frame(MenuItem::Settings, ""), name, secret })
}

fn find(console: &Console, name: &str) -> Result<Webhook, Response> {
    console.view().webhook(name).ok_or_else(|| {
        let (app, text) = (&console.app, &console.app.text.problem);
        problem_page(app, StatusCode::NOT_FOUND, text.no_page(), text.no_page_lead(app.site().url_for(LIST_PATH)))
    })
}

fn page_url(console: &Console, name: &str, page: &str) -> String {
    console.app.site().url_for(&format!("{LIST_PATH}/{name}/{page}"))
}

async fn deliveries_page(console: &Console, name: &str, query: &str) -> Result<DeliveriesPage, Response> {
    let (view, webhook) = (Arc::clone(&console.view()), find(console, name)?);
    let status = webhooks::status(&console.app, &view, &webhook).await.map_err(IntoResponse::into_response)?;
    let frame = console.frame(MenuItem::Settings, query);
    let previous_secret_until = webhook.previous_secret_until(console.app.now()).map(|until| frame.time(until));
    Ok(DeliveriesPage {
        frame,
        status,
        log: view.webhook_log(&webhook),
        previous_secret_until,
        problem: String::new(),
    })
}

async fn show_deliveries(
    console: Console,
    PathParams(name): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    Ok(render(&deliveries_page(&console, &name, &query.unwrap_or_default()).await?))
}

/// An administrator who had to sign in again returns to the form's URL.
async fn back_to_log(
    console: Console,
    PathParams((name, _)): PathParams<(String, String)>,
) -> Result<Redirect, Response> {
    Ok(Redirect::to(&page_url(&console, &find(&console, &name)?.name, "deliveries")))
}

async fn redeliver(
    console: Console,
    PathParams((name, id)): PathParams<(String, String)>,
) -> Result<Response, Response> {
    let admin = console.authorized_admin(&console.path).map_err(IntoResponse::into_response)?;
    let Err(error) = webhooks::redeliver(&console.app, admin, &name, &id).await else {
        // The result is now the first row of the log.
        return Ok(Redirect::to(&page_url(&console, &name, "deliveries")).into_response());
    };
    let page = deliveries_page(&console, &name, "").await?;
    Ok(reject_form(&DeliveriesPage { problem: console.translate_error(error).message, ..page }))
}

fn rotation_page<'a>(console: &'a Console, name: &str, problem: String) -> Result<ConfirmActionPage<'a>, Response> {
    let (webhook, text) = (find(console, name)?, &console.app.text.webhooks);
    let last = console.app.text.person_questions.final_end();
    let texts = (text.rotate_question(&webhook.name), vec![text.rotate_effect()], last, text.rotate());
    let (action, cancel) = (format!("{LIST_PATH}/{name}/secret"), format!("{LIST_PATH}/{name}/deliveries"));
    let page = ConfirmActionPage::new(console.frame(MenuItem::Settings, ""), texts, &action, &cancel, problem);
    Ok(ConfirmActionPage { is_final: false, ..page })
}

async fn confirm_rotation(console: Console, PathParams(name): PathParams) -> Result<Response, Response> {
    Ok(render(&rotation_page(&console, &name, String::new())?))
}

async fn rotate(console: Console, PathParams(name): PathParams) -> Result<Response, Response> {
    let admin = console.authorized_admin(&console.path).map_err(IntoResponse::into_response)?;
    Ok(match webhooks::rotate_secret(&console.app, admin, &name, &WaitParams::default().or_page_default()).await {
        Ok((new, _)) => secret_page(&console, &name, &new.secret),
        Err(error) => reject_form(&rotation_page(&console, &name, console.translate_error(error).message)?),
    })
}
