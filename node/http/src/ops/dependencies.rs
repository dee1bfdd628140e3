//! Turns the health records of the mail server, providers and alarm recipients into alarms and console warnings.

use std::collections::BTreeMap;

use arc_swap::ArcSwap;
use symbolon_core::delivery::{Alarm, AlarmCause, AlarmRecipient, Dependency};
use symbolon_core::fault::Message;
use symbolon_core::state::{SectionName, View, Webhook};

use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

const MAIL_FAILING: Alarm = Alarm::cluster_wide("mail_failing", || {
    Message::new("mail_failing", "email cannot be sent: see `symbolon status`", &[])
});
const PROVIDER_FAILING: Alarm = Alarm::cluster_wide("provider_failing", || {
    Message::new("provider_failing", "sign-ins at an identity provider keep failing: see `symbolon status`", &[])
});
const NOTIFICATION_FAILING: Alarm = Alarm::per_node("notification_failing", || {
    Message::new("notification_failing", "alarm notifications cannot be delivered: see `symbolon status`", &[])
});

/// The [`failing_webhooks`] that the peers last reported. Often only one member sends an alarm.
#[derive(Default)]
pub(super) struct PeerWebhookFailures(pub ArcSwap<BTreeMap<String, String>>);

impl Component for PeerWebhookFailures {
    fn new(_: BucketHashKey) -> PeerWebhookFailures {
        PeerWebhookFailures::default()
    }
}

fn describe(dependency: &Dependency, error: &str) -> AlarmCause {
    let section = dependency.section();
    match dependency {
        Dependency::MailServer => MAIL_FAILING.cause(Message::new(
            "mail_failed",
            "an email was not sent: {error}; \
             after fixing this, run `symbolon settings test {section} --to ADDRESS` on this node",
            &[&error, &section],
        )),
        Dependency::Provider(_) => PROVIDER_FAILING.cause(Message::new(
            "provider_failed",
            "a sign-in failed: {error}; \
             check the provider and the client secret, then run `symbolon settings test {section}`",
            &[&error, &section],
        )),
        Dependency::Recipient(AlarmRecipient::Email(name) | AlarmRecipient::Webhook(name)) => NOTIFICATION_FAILING
            .cause(Message::new(
                "notification_failed",
                "an alarm did not reach {recipient}: {error}; \
             after fixing this, run `symbolon settings test {section}`",
                &[name, &error, &section],
            )),
    }
}

pub(super) fn causes(app: &App, _: &View) -> Vec<AlarmCause> {
    let now = app.clock.now().tick;
    let persistent = app.health.failing().into_iter().filter(|(_, record)| record.is_persistent(now));
    persistent.map(|(dependency, record)| describe(&dependency, &record.problem)).collect()
}

/// This node's failures that concern a section, including those that are too recent for an alarm.
pub fn section_failures(app: &App, section: &SectionName) -> Vec<Message> {
    let own = app.health.failing().into_iter().filter(|(dependency, _)| dependency.belongs_to(section));
    own.map(|(dependency, record)| describe(&dependency, &record.problem).message).collect()
}

/// The error of each webhook that did not accept this node's latest alarm, by name.
pub(super) fn failing_webhooks(app: &App) -> BTreeMap<String, String> {
    let webhooks = app.health.failing().into_iter().filter_map(|(dependency, record)| match dependency {
        Dependency::Recipient(AlarmRecipient::Webhook(name)) => Some((name, record.problem)),
        _ => None,
    });
    webhooks.collect()
}

/// Why a webhook did not accept the latest alarm of this node or a peer.
pub(crate) fn alarm_webhook_problem(app: &App, webhook: &Webhook) -> Option<String> {
    let at_peer = app.component::<PeerWebhookFailures>().0.load().get(&webhook.name).cloned();
    failing_webhooks(app).remove(&webhook.name).or(at_peer)
}
