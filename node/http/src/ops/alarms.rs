//! Sends this node's alarms by email and webhook, as the core's [`AlarmMonitor`] decides. It never waits for the
//! replica or the database, so that it also reports their failure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use symbolon_base::cluster::members::PeerQueryError;
use symbolon_base::formats::mail_message::Message;
use symbolon_base::ports::ProbeReport;
use symbolon_core::crdt::NodeId;
use symbolon_core::delivery::webhook::{TextMessage, WebhookMessage};
use symbolon_core::delivery::{
    AlarmMonitor, AlarmNotice, AlarmRecipient, Dependency, Failure, FailureKind, NotificationSettings,
    PeerObservation, Verdict,
};
use symbolon_core::{fault, uri};
use tokio::task::JoinSet;

use crate::app::App;
use crate::i18n::sentence::SafeHtml;
use crate::ops;
use crate::ops::dependencies::PeerWebhookFailures;
use crate::ops::readiness_query::{self, NodeReport};
use crate::tasks::delivery::webhooks::{send_test, timestamp};

/// The longest wait for the emails to other recipients.
const MAIL_TURN_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time for one email, so that a hanging mail server does not stop the observations.
const MAIL_TIMEOUT: Duration = Duration::from_secs(60);

pub async fn run(app: Arc<App>) {
    let mut monitor = AlarmMonitor::default();
    loop {
        let settings = NotificationSettings::from_view(&app.handle.view());
        if settings.recipients.is_empty() {
            monitor = AlarmMonitor::default();
            app.component::<PeerWebhookFailures>().0.store(Arc::default());
            app.handle.wait_for_view(|view| !NotificationSettings::from_view(view).recipients.is_empty()).await;
            continue;
        }

        let queries = app.members.other_members().into_iter().map(|peer| observe_peer(app.clone(), peer));
        let (peers, failures): (Vec<_>, Vec<_>) = JoinSet::from_iter(queries).join_all().await.into_iter().unzip();
        app.component::<PeerWebhookFailures>().0.store(Arc::new(failures.into_iter().flatten().collect()));

        let view = app.members.view();
        let causes = ops::causes::observe(&app, &view, &ops::readiness(&app));
        monitor.observe_causes(&settings, view.identity.node, &causes, &peers, app.clock.now());
        send_pending(&app, &mut monitor, &settings).await;

        let delay_changed =
            app.handle.wait_for_view(|view| NotificationSettings::from_view(view).delay != settings.delay);
        tokio::time::timeout(settings.poll_interval(), delay_changed).await.unwrap_or_default();
    }
}

/// Returns a peer's alarms, and the errors of the webhooks that do not accept them.
async fn observe_peer(app: Arc<App>, node: NodeId) -> (PeerObservation, BTreeMap<String, String>) {
    let response = app.members.send_query(node, readiness_query::KIND, &[]).await;
    let is_reachable = !matches!(response, Err(PeerQueryError::Lost(_)));
    let report = response.ok().and_then(|body| serde_json::from_slice::<NodeReport>(&body).ok());
    let (alarms, causes, failing_webhooks) =
        report.map(|it| (it.readiness.alarms, it.causes, it.failing_webhooks)).unwrap_or_default();

    let view = app.members.view();
    let observation = PeerObservation {
        node,
        name: view.nodes.get(&node).map_or_else(|| node.to_string(), |record| record.name.to_string()),
        alarms: is_reachable.then(|| alarms.into_iter().map(|alarm| alarm.name).collect()),
        causes,
    };
    (observation, failing_webhooks)
}

async fn send_pending(app: &Arc<App>, monitor: &mut AlarmMonitor, settings: &NotificationSettings) {
    let mut attempts = JoinSet::new();
    // Emails take turns, because mail servers limit the connections of one account.
    let mail_turn = Arc::new(tokio::sync::Mutex::new(()));
    for recipient in &settings.recipients {
        let notices = monitor.pending(recipient, app.clock.now().tick);
        if !notices.is_empty() {
            let (app, recipient) = (app.clone(), recipient.clone());
            let mail_turn = mail_turn.clone();
            attempts.spawn(async move {
                let _turn = match recipient {
                    AlarmRecipient::Email(_) => tokio::time::timeout(MAIL_TURN_TIMEOUT, mail_turn.lock()).await.ok(),
                    AlarmRecipient::Webhook(_) => None,
                };
                (send(&app, &recipient, &notices).await, recipient, notices)
            });
        }
    }
    for (result, recipient, notices) in attempts.join_all().await {
        match result {
            Some(Ok(())) => {
                monitor.record_delivery(&recipient, notices);
                app.health.lock().record_success(&Dependency::Recipient(recipient));
            }
            Some(Err(Failure { problem, retry_after })) => {
                tracing::warn!(?recipient, problem, "cannot send an alarm notification; will retry");
                monitor.record_failure(&recipient, retry_after, app.clock.now().tick);
                // The resulting alarm is also sent to this recipient, so its recovery cannot go unnoticed.
                app.health.record_failure(Dependency::Recipient(recipient), FailureKind::Lasting, &problem);
            }
            None => {}
        }
    }
}

/// `None` if the recipient is a webhook that must not receive messages now.
async fn send(app: &App, recipient: &AlarmRecipient, notices: &[AlarmNotice]) -> Option<Result<(), Failure>> {
    let view = app.members.view();
    let text = TextMessage::for_alarms(uri::authority(&view.config.issuer), &view.identity.name, notices);
    Some(match recipient {
        AlarmRecipient::Email(address) => send_email(app, address, text).await.map_err(|it| Failure::new(&it)),
        AlarmRecipient::Webhook(name) => {
            let webhook = view.webhook(name).filter(|it| !it.is_paused && !view.is_webhook_disabled(it))?;
            let message = WebhookMessage::for_alarms(&view.identity, notices, text, &timestamp(app.now()));
            match Verdict::of(&app.send_outbound(message.to_request(&webhook, app.now())).await, app.now()) {
                Verdict::Success => Ok(()),
                Verdict::Retry(failure) | Verdict::Rejected(failure) => Err(failure),
            }
        }
    })
}

async fn send_email(app: &App, address: &str, TextMessage { title, body }: TextMessage) -> Result<(), String> {
    if !app.mailer.is_configured() {
        return Err(no_mail_server().text);
    }
    let console = format!("{}/ui/overview", app.members.view().config.issuer.trim_end_matches('/'));
    let html = format!(
        "<!doctype html>\n<p style=\"white-space:pre-wrap\">{}</p>\n<p><a href=\"{link}\">{link}</a></p>\n",
        SafeHtml::escape(&body),
        link = SafeHtml::escape(&console),
    );
    let mail = Message {
        to: address.to_owned(),
        place: "Symbolon".to_owned(),
        subject: title,
        text: format!("{body}\n\n{console}\n"),
        html,
        date: app.now(),
        id: *app.crypto.bytes::<16>(),
        needs_trusted_mail: false,
    };
    match tokio::time::timeout(MAIL_TIMEOUT, app.mailer.try_once(mail)).await {
        // An unconfirmed email has probably arrived, and a retry would repeat it.
        Ok(Err(error)) if !error.is_unconfirmed => Err(error.problem),
        Ok(_) => Ok(()),
        Err(_) => Err(mail_timeout().text),
    }
}

/// Sends a test message to these addresses, and to each webhook that receives alarms.
pub(crate) async fn test_notifications(app: &App, emails: &[String]) -> ProbeReport {
    let view = app.members.view();
    let by_email = async {
        let mut results = Vec::new();
        for address in emails {
            results.push((address.clone(), send_email(app, address, TextMessage::test()).await));
        }
        results
    };
    let webhooks = Vec::from_iter(view.webhooks().filter(|webhook| webhook.options.sends_alarms));
    let by_webhook = async {
        let mut results = Vec::new();
        for webhook in webhooks {
            let section = format!("webhook.{}", webhook.name);
            let result = match webhook.is_paused || view.is_webhook_disabled(&webhook) {
                true => Err(webhook_paused().text),
                false => send_test(app, webhook).await.map(drop),
            };
            results.push((section, result));
        }
        results
    };
    let (by_email, by_webhook) = tokio::join!(biased; by_email, by_webhook);
    let mut report = ProbeReport { has_failed: false, lines: Vec::new() };
    for (recipient, result) in by_email.into_iter().chain(by_webhook) {
        report.add(result.map(|()| format!("{recipient}: OK")).map_err(|problem| format!("{recipient}: {problem}")));
    }
    if report.lines.is_empty() {
        report.add(Err(no_recipient().text));
    }
    report
}

fn no_mail_server() -> fault::Message {
    fault::Message::new(
        "notification_no_mail_server",
        "no mail server is configured: set one up in the section mail",
        &[],
    )
}

fn mail_timeout() -> fault::Message {
    fault::Message::new("notification_mail_timeout", "the mail server did not respond", &[])
}

fn webhook_paused() -> fault::Message {
    fault::Message::new("notification_webhook_paused", "the webhook is paused or disabled: resume it", &[])
}

fn no_recipient() -> fault::Message {
    fault::Message::new(
        "notification_no_recipient",
        "alarms have no recipient: add an email address, or a webhook that sends alarms",
        &[],
    )
}

/// The problems that a test can report, for translation.
pub(crate) fn test_problems() -> [fault::Message; 4] {
    [no_mail_server(), mail_timeout(), webhook_paused(), no_recipient()]
}
