//! When alarms are reported, by which member, and in what form.

use std::time::Duration;

use serde_json::Value as Json;
use symbolon_core::config::Upstream;
use symbolon_core::crdt::NodeId;
use symbolon_core::delivery::webhook::{TextMessage, WebhookMessage};
use symbolon_core::delivery::{
    AlarmMonitor, AlarmNotice, AlarmRecipient, NotificationSettings, ObservedCause, OutboundRequest, PeerObservation,
};
use symbolon_core::fault::Message;
use symbolon_core::login::ExternalIdentity;
use symbolon_core::state::{Identity, SectionSettings, SettingValue, Webhook};
use symbolon_core::time::{Now, Tick, Wall};

use crate::common::cluster::Cluster;

/// Three monitors with the default timers, in the order of their IDs.
struct Members {
    identities: Vec<Identity>,
    settings: NotificationSettings,
    /// `None` while the member is down.
    monitors: [Option<AlarmMonitor>; 3],
    alarms: [Vec<(String, String)>; 3],
    /// They replace a member's `alarms`.
    causes: [Vec<ObservedCause>; 3],
    is_recipient_down: bool,
    now_ms: u64,
    delivered: Vec<AlarmNotice>,
}

impl Members {
    fn new() -> Members {
        let cluster = Cluster::with_nodes(3);
        let mut identities = Vec::from_iter(cluster.nodes.iter().map(|node| node.view.identity.clone()));
        identities.sort_by_key(|identity| identity.node);
        let mut settings = NotificationSettings::from_view(&cluster.nodes[0].view);
        assert_eq!(settings.recipients, [], "notifications are opt-in");
        settings.recipients.push(AlarmRecipient::Email("ops@example.org".into()));
        let (monitors, alarms) = ([(); 3].map(|()| Some(AlarmMonitor::default())), Default::default());
        Members {
            identities,
            settings,
            monitors,
            alarms,
            causes: Default::default(),
            is_recipient_down: false,
            now_ms: 0,
            delivered: Vec::new(),
        }
    }

    fn set(&mut self, members: &[usize], name: Option<&str>) {
        for member in members {
            self.alarms[*member] = Vec::from_iter(name.map(|name| (name.to_owned(), "cause".to_owned())));
        }
    }

    fn set_leavers(&mut self, member: usize, users: &[&str]) {
        let cause = |user: &&str| {
            let message = Message::new("leaver", "see webhook.push: {user:?} for {age} ms", &[user, &self.now_ms]);
            ObservedCause::new("removal_unconfirmed", &message)
        };
        self.causes[member] = users.iter().map(cause).collect();
        self.set(&[member], users.first().map(|_| "removal_unconfirmed"));
    }

    fn last_request(&self, webhook: &Webhook) -> OutboundRequest {
        let notices = &self.delivered[self.delivered.len() - 1..];
        let text = TextMessage::for_alarms("id.example", "n1.example", notices);
        WebhookMessage::for_alarms(&self.identities[0], notices, text, "").to_request(webhook, Wall(0))
    }

    fn peers_of(&self, own: NodeId) -> Vec<PeerObservation> {
        let observe = |(at, peer): (usize, &Identity)| PeerObservation {
            node: peer.node,
            name: peer.name.to_string(),
            causes: self.causes[at].iter().map(|cause| cause.key).collect(),
            alarms: self.monitors[at].as_ref().map(|_| self.alarms[at].iter().map(|it| it.0.clone()).collect()),
        };
        self.identities.iter().enumerate().filter(|(_, peer)| peer.node != own).map(observe).collect()
    }

    /// The notices of the next minutes, such as `0+store` if member 0 raises `store`.
    fn run(&mut self, minutes: u64) -> Vec<String> {
        let (end_ms, mut sent, recipient) =
            (self.now_ms + minutes * 60_000, Vec::new(), &self.settings.recipients[0]);
        while self.now_ms < end_ms {
            self.now_ms += self.settings.poll_interval().as_millis() as u64;
            let now = Now { tick: Tick(self.now_ms), wall: Wall(self.now_ms) };
            for (at, own) in self.identities.iter().map(|it| it.node).enumerate() {
                let peers = self.peers_of(own);
                let Some(monitor) = &mut self.monitors[at] else { continue };
                match &self.causes[at][..] {
                    [] => monitor.observe(&self.settings, (own, &self.alarms[at]), &peers, now),
                    causes => monitor.observe_causes(&self.settings, own, causes, &peers, now),
                }
                let notices = monitor.pending(recipient, now.tick);
                if notices.is_empty() {
                    continue;
                } else if self.is_recipient_down {
                    monitor.record_failure(recipient, Some(Duration::from_secs(600)), now.tick);
                    continue;
                }
                sent.extend(
                    notices.iter().map(|it| format!("{at}{}{}", if it.is_cleared { '-' } else { '+' }, it.name)),
                );
                self.delivered.extend(notices.clone());
                monitor.record_delivery(recipient, notices);
            }
        }
        sent
    }
}

#[test]
fn lost_member_is_reported_once_and_so_is_its_return() {
    let mut members = Members::new();
    for (lost, reporter) in [(0, 1), (1, 0), (2, 0)] {
        members.monitors[lost] = None;
        assert!(members.run(1).is_empty());
        members.monitors[lost] = Some(AlarmMonitor::default());
        assert!(members.run(10).is_empty(), "a restart is not reported");
        members.monitors[lost] = None;
        assert_eq!(members.run(3), [format!("{reporter}+node_unreachable")]);
        assert!(members.run(120).is_empty());
        members.monitors[lost] = Some(AlarmMonitor::default());
        assert_eq!(members.run(10), [format!("{reporter}-node_unreachable")]);
    }
}

#[test]
fn next_member_takes_over_from_one_whose_notifications_fail() {
    let mut members = Members::new();
    members.monitors[2] = None;
    assert_eq!(members.run(5), ["0+node_unreachable"]);

    members.set(&[0], Some("notification_failing"));
    assert_eq!(members.run(5), ["0+notification_failing", "1+node_unreachable"]);
}

#[test]
fn shared_alarm_comes_from_the_lowest_member_that_has_it_and_others_from_each() {
    let mut members = Members::new();
    let cases: [(&str, &[usize], &[usize]); 3] =
        [("delivery_failing", &[0, 1, 2], &[0]), ("delivery_paused", &[1, 2], &[1]), ("store", &[0, 2], &[0, 2])];
    for (name, affected, reporters) in cases {
        for (alarm, sign) in [(Some(name), '+'), (None, '-')] {
            members.set(affected, alarm);
            assert_eq!(members.run(10), Vec::from_iter(reporters.iter().map(|at| format!("{at}{sign}{name}"))));
        }
    }
}

#[test]
fn former_member_reports_only_its_removal_and_ends_its_earlier_alarms() {
    let mut members = Members::new();
    members.monitors[1] = None;
    assert_eq!(members.run(10), ["0+node_unreachable"]);

    members.monitors[2] = None;
    members.set(&[0], Some("not_a_member"));
    members.alarms[0].push(("changes_missing".into(), "cause".into()));
    assert_eq!(members.run(120), ["0-node_unreachable", "0+not_a_member"]);
}

#[test]
fn further_cause_is_reported_but_changed_wording_is_not() {
    let mut members = Members::new();
    members.set(&[0], Some("removal_unconfirmed"));
    assert_eq!(members.run(10), ["0+removal_unconfirmed"]);
    members.alarms[0][0].1 = "reworded".into();
    assert_eq!(members.run(10), [""; 0]);
    members.alarms[0].push(("removal_unconfirmed".into(), "another user".into()));
    assert_eq!(members.run(10), ["0+removal_unconfirmed"]);
}

#[test]
fn return_of_a_lower_member_does_not_clear_an_alarm() {
    let mut members = Members::new();
    members.monitors[0] = None;
    members.set(&[0, 1, 2], Some("edit_conflict"));
    assert_eq!(members.run(10), ["1+edit_conflict", "1+node_unreachable"]);
    members.monitors[0] = Some(AlarmMonitor::default());
    assert_eq!(members.run(10), ["1-node_unreachable", "0+edit_conflict"]);
}

#[test]
fn flapping_alarm_stays_raised_until_it_has_been_absent_for_an_hour() {
    let (mut members, mut sent) = (Members::new(), Vec::new());
    for alarm in [Some("store"), None].repeat(20) {
        members.set(&[1], alarm);
        sent.extend(members.run(5));
    }
    assert_eq!(sent, ["1+store", "1-store", "1+store", "1-store", "1+store"]);
    assert_eq!(members.delivered.iter().position(|notice| notice.is_flapping), Some(4));
    assert_eq!(members.run(60), ["1-store"]);
    members.set(&[1], Some("store"));
    assert_eq!(members.run(3), ["1+store"]);
}

#[test]
fn failed_message_is_retried_after_the_requested_delay() {
    let mut members = Members::new();
    members.set(&[2], Some("backup_failed"));
    members.is_recipient_down = true;
    members.run(3);
    members.is_recipient_down = false;
    assert!(members.run(5).is_empty());
    assert_eq!(members.run(30), ["2+backup_failed"]);
}

#[test]
fn names_stay_text_and_messages_fit_in_every_format() {
    let name = "@everyone <!channel> ``` [x](https://evil.example) {{DATE(0)}}\r\nBcc: a@evil.example\u{202e}";
    let mut members = Members::new();
    members.alarms[0] = vec![("removal_unconfirmed".to_owned(), name.to_owned() + &"&é".repeat(400)); 30];
    members.run(3);
    let text = TextMessage::for_alarms("id.example", "n1\r\nBcc: x", &members.delivered);
    let is_inert =
        |text: &str| ["@e", "://", "evil.e", "\nBcc", "\r", "\u{202e}"].iter().all(|it| !text.contains(it));
    assert!(is_inert(&text.title) && is_inert(&text.body) && text.body.contains("20 more"), "{text:?}");
    let message = WebhookMessage::for_alarms(&members.identities[0], &members.delivered, text, "");
    let body = |format: &str| {
        let mut settings = SectionSettings::default();
        settings.values.insert("format".into(), SettingValue::Text(format.into()));
        String::from_utf8(message.to_request(&Webhook::from_settings("chat", &settings), Wall(0)).body).unwrap()
    };
    let [slack, discord, teams, standard] =
        ["slack", "discord", "teams", "standard"].map(|it| serde_json::from_str::<Json>(&body(it)).unwrap());
    let run = &teams["attachments"][0]["content"]["body"][3]["inlines"][0];
    let ntfy = Json::from(body("ntfy"));
    let texts = [&slack["text"], &discord["content"], &run["text"], &ntfy].map(|it| it.as_str().unwrap());
    assert!(texts.iter().all(|it| is_inert(it) && it.contains("everyone") && it.len() <= 2000), "{texts:?}");
    assert!(!texts[0].contains('<') && slack["mrkdwn"] == false);
    assert!(texts[1].matches('`').count() == 6 && discord["allowed_mentions"]["parse"] == Json::Array(Vec::new()));
    assert!(!texts[2].contains("{{") && run["type"] == "TextRun");
    assert_eq!(standard["type"], "alarm.raised");
    assert!(standard["data"]["events"][0]["details"][0].as_str().unwrap().starts_with(name));
}

fn webhook(format: &str, url: &str) -> Webhook {
    let mut settings = SectionSettings::default();
    settings.values.insert("format".into(), SettingValue::Text(format.into()));
    settings.values.insert("url".into(), SettingValue::Text(url.into()));
    Webhook::from_settings("chat", &settings)
}

#[test]
fn cause_that_replaces_another_is_reported_first_and_under_a_new_id() {
    let mut members = Members::new();
    let id = |members: &Members| {
        members.last_request(&webhook("standard", "")).headers.into_iter().find(|(name, _)| *name == "webhook-id")
    };
    members.set_leavers(0, &["ann", "ben"]);
    assert_eq!(members.run(10), ["0+removal_unconfirmed"]);
    let first_id = id(&members);

    members.set_leavers(0, &["ben"]);
    assert!(members.run(10).is_empty());
    members.set_leavers(0, &["ben", "cem"]);
    assert_eq!(members.run(10), ["0+removal_unconfirmed"]);
    assert!(members.delivered[1].details[0].contains("cem"));
    assert_ne!(id(&members), first_id);

    members.set_leavers(0, &[]);
    assert_eq!(members.run(10), ["0-removal_unconfirmed"]);
    members.set_leavers(0, &["ben"]);
    assert_eq!(members.run(10), ["0+removal_unconfirmed"]);
}

#[test]
fn further_causes_share_a_message_and_recur_only_after_an_hour() {
    let mut members = Members::new();
    let steps: [(&[&str], u64, usize); 8] = [
        (&["ann"], 10, 1),
        (&["ann", "ben"], 1, 1),
        (&["ann", "ben", "cem"], 1, 0),
        (&["ann", "ben", "cem", "dan"], 10, 1),
        (&["ann"], 30, 0),
        (&["ann", "ben"], 10, 0),
        (&["ann"], 61, 0),
        (&["ann", "ben"], 10, 1),
    ];
    for (step, (users, minutes, messages)) in steps.into_iter().enumerate() {
        members.set_leavers(0, users);
        assert_eq!(members.run(minutes).len(), messages, "step {step}");
    }
}

#[test]
fn cause_that_no_lower_member_has_is_reported() {
    let mut members = Members::new();
    (0..3).for_each(|member| members.set_leavers(member, &["ann"]));
    assert_eq!(members.run(10), ["0+removal_unconfirmed"]);

    members.set_leavers(2, &["ann", "ben"]);
    assert_eq!(members.run(10), ["2+removal_unconfirmed"]);
}

#[test]
fn only_user_supplied_values_get_invisible_characters() {
    let mut members = Members::new();
    members.set_leavers(0, &["\"evil.example"]);
    members.run(3);

    let text = String::from_utf8(members.last_request(&webhook("ntfy", "")).body).unwrap();
    assert!(text.contains("evil.\u{200b}example") && text.matches('\u{200b}').count() == 1, "{text}");
}

#[test]
fn only_unversioned_urls_of_discord_get_a_version() {
    for (configured, requested) in [
        ("https://discord.com/api/webhooks/1/a", "https://discord.com/api/v10/webhooks/1/a"),
        ("https://ptb.discordapp.com/api/webhooks/1/a", "https://ptb.discordapp.com/api/v10/webhooks/1/a"),
        ("https://discord.com/api/v9/webhooks/1/a", "https://discord.com/api/v9/webhooks/1/a"),
        ("https://relay.example/api/webhooks/1/a", "https://relay.example/api/webhooks/1/a"),
    ] {
        let webhook = webhook("discord", configured);
        assert_eq!(WebhookMessage::test(&webhook, 0, "").to_request(&webhook, Wall(0)).url, requested);
    }
}

#[test]
fn chat_messages_are_combined_without_truncation() {
    let chat = webhook("discord", "");
    let part = WebhookMessage::test(&chat, 0, "");
    let mut whole = part.clone();
    assert!(!whole.try_append(&part, &webhook("standard", "")));

    let appended = (0..100).take_while(|_| whole.try_append(&part, &chat)).count();
    let body = String::from_utf8(whole.to_request(&chat, Wall(0)).body).unwrap();
    assert!(appended > 10 && body.matches("this destination.").count() == appended + 1, "{body}");
}

#[test]
fn groups_that_are_not_names_are_detected() {
    let provider = Upstream { groups_claim: "groups".into(), ..Upstream::default() };
    for (groups, is_unreadable) in
        [(r#"[{"name":"a"}]"#, true), (r#"["a",7]"#, true), ("7", true), (r#"["a"]"#, false), ("[]", false)]
    {
        let claims = serde_json::from_str(&format!(r#"{{"groups":{groups}}}"#)).unwrap();
        let identity = ExternalIdentity { upstream: "work".into(), subject: "1".into(), claims, authenticated: None };
        assert_eq!(identity.has_unreadable_groups(&provider), is_unreadable, "{groups}");
    }
}
