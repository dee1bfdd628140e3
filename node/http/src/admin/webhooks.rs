//! The routes for the status, deliveries and secrets of webhooks, and the functions that the console shares with them.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde_json::Value;
use symbolon_api::settings::SettingsBody;
use symbolon_api::webhooks::{WebhookDeliveries, WebhookDelivery, WebhookList, WebhookSecret, WebhookStatus};
use symbolon_core::fault::Message;
use symbolon_core::request::{Actor, Receipt};
use symbolon_core::state::{SectionName, View, Webhook, WebhookAttempt};
use symbolon_core::uri;
use symbolon_core::wire::audit::REDACTED;
use zeroize::Zeroizing;

use super::routing::Routes;
use super::{not_found, require_current_view, settings, with_receipt};
use crate::api_schema::response;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::{Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;
use crate::ops::dependencies::alarm_webhook_problem;
use crate::settings::candidate::UpdateMode;
use crate::tasks::delivery::webhooks as sender;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/webhooks")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the webhooks with their status.").returns::<WebhookList>(200)
        })
        .at("/api/admin/webhooks/{name}/deliveries")
        .get(list_deliveries, Requirement::VIEW, |op| {
            op.summary("Returns a webhook's delivery log.").errors(&[404]).returns::<WebhookDeliveries>(200)
        })
        .at("/api/admin/webhooks/{name}/deliveries/{id}/redeliver")
        .post(handle_redelivery, Requirement::ALL_SECTIONS, |op| {
            op.summary("Sends a message again, and returns the result.")
                .errors(&[404])
                .returns::<WebhookDelivery>(200)
        })
        .at("/api/admin/webhooks/{name}/secret")
        .post(handle_rotation, Requirement::ALL_SECTIONS, |op| {
            op.summary("Generates a new signing secret. The previous one also signs for 24 hours.")
                .errors(&[404, 409])
                .with_receipt(200, response::<WebhookSecret>())
        })
}

fn section(name: &str) -> String {
    SectionName::Webhook(name.to_owned()).to_string()
}

fn find(view: &View, name: &str) -> Result<Webhook, ApiError> {
    view.webhook(name).ok_or_else(|| not_found("section", &section(name)))
}

/// Whether the URL in this section must be hidden. That of a chat service is a credential.
fn hides_url(view: &View, actor: &Actor, section: &str) -> bool {
    let Actor::ApiToken(token) = actor else { return false };
    matches!(SectionName::parse(section), Some(SectionName::Webhook(_)))
        && view.section_permissions(section).iter().any(|permission| token.check(*permission).is_err())
}

fn redacted_url(url: &str) -> String {
    format!("{}://{}/{REDACTED}", url.split(':').next().unwrap_or_default(), uri::authority(url))
}

/// Reduces a webhook's URLs to their host, for an API token that cannot change its section.
pub(super) fn redact_urls<'a>(
    view: &View,
    actor: &Actor,
    section: &str,
    urls: impl IntoIterator<Item = &'a mut Value>,
) {
    for value in urls.into_iter().filter(|_| hides_url(view, actor, section)) {
        if let Value::String(url) = value {
            *url = redacted_url(url);
        }
    }
}

fn unavailable(problem: String) -> ApiError {
    ApiError::new(503, "unavailable", problem).retryable()
}

pub async fn status(app: &App, view: &View, webhook: &Webhook) -> Result<WebhookStatus, ApiError> {
    let failing_events = view.failing_webhook_messages(webhook);
    let logged_problem = view.webhook_log(webhook).into_iter().find_map(|attempt| attempt.problem);
    // All undelivered alarms form one message.
    let alarm_problem = alarm_webhook_problem(app, webhook);
    let failing = failing_events + usize::from(alarm_problem.is_some());

    let state = match (webhook.is_paused, view.is_webhook_disabled(webhook), failing) {
        (true, ..) => "paused",
        (_, true, _) => "disabled",
        (.., 0) => "active",
        _ => "failing",
    };
    Ok(WebhookStatus {
        name: webhook.name.clone(),
        url: webhook.url.clone(),
        events: webhook.events.clone(),
        state: state.to_owned(),
        pending: sender::count_unsent(app, view, webhook).await.map_err(unavailable)?,
        failing,
        problem: logged_problem.filter(|_| failing_events > 0).or(alarm_problem),
    })
}

pub async fn redeliver(app: &App, admin: Admin, name: &str, id: &str) -> Result<WebhookAttempt, ApiError> {
    let view = require_current_view(app)?;
    let webhook = find(&view, name)?;
    let unknown = || {
        let problem = Message::new(
            "unknown_webhook_message",
            "the message {id:?} was never sent, has expired, or does not match the webhook's filter",
            &[&id],
        );
        ApiError::with_message(404, "not_found", problem)
    };
    let entry_id = symbolon_core::hex::decode(id).ok_or_else(unknown)?;
    let attempt =
        sender::redeliver(app, &view, &webhook, entry_id).await.map_err(unavailable)?.ok_or_else(unknown)?;
    app.audit_event(&admin.0, "redeliver_webhook", format!("{name}/{}", attempt.id));
    Ok(attempt)
}

/// A new signing secret for this webhook.
pub fn new_secret(app: &App, name: &str) -> Zeroizing<String> {
    Webhook::encode_secret(&app.idempotent_secret("webhook secret", name))
}

pub async fn rotate_secret(
    app: &App,
    admin: Admin,
    name: &str,
    wait: &WaitParams,
) -> Result<(WebhookSecret, Receipt), ApiError> {
    find(&app.handle.view(), name)?;
    let (secret, mut body) = (new_secret(app, name), SettingsBody::default());
    body.values.insert(Webhook::SECRET_KEY.to_owned(), secret.as_str().into());
    let (_, receipt) = settings::save(app, admin, &section(name), &body, UpdateMode::Patch, wait).await?;
    Ok((WebhookSecret { secret }, receipt))
}

fn describe(WebhookAttempt { id, event, at, node, status, problem, .. }: WebhookAttempt) -> WebhookDelivery {
    WebhookDelivery { id, event, at_ms: at.0, node, delivered: problem.is_none(), status, problem }
}

async fn list(State(app): State<Arc<App>>, admin: Admin) -> Result<Response, ApiError> {
    let view = Arc::clone(&app.handle.view());
    let (configured, mut webhooks) = (Vec::from_iter(view.webhooks()), Vec::new());
    for webhook in &configured {
        let mut status = status(&app, &view, webhook).await?;
        if hides_url(&view, &admin.0, &section(&webhook.name)) {
            status.url = redacted_url(&status.url);
        }
        webhooks.push(status);
    }
    Ok(to_json(WebhookList { webhooks }).into_response())
}

async fn list_deliveries(
    State(app): State<Arc<App>>,
    _: Admin,
    PathParams(name): PathParams,
) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let deliveries = view.webhook_log(&find(&view, &name)?).into_iter().map(describe).collect();
    Ok(to_json(WebhookDeliveries { deliveries }).into_response())
}

async fn handle_redelivery(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((name, id)): PathParams<(String, String)>,
) -> Result<Response, ApiError> {
    Ok(to_json(describe(redeliver(&app, admin, &name, &id).await?)).into_response())
}

async fn handle_rotation(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (secret, receipt) = rotate_secret(&app, admin, &name, &wait).await?;
    Ok(with_receipt(secret, &receipt))
}
