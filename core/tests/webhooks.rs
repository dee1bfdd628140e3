//! The events, queue and replicated progress of webhooks.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use symbolon_core::admin::{AddUser, DeleteUser, RemoveSettings, RenameUser, SaveSettings};
use symbolon_core::delivery::webhook::*;
use symbolon_core::delivery::{CommitProgress, OutboundResponse};
use symbolon_core::replica::Table;
use symbolon_core::state::{SectionName, SectionSettings, SettingValue, View, Webhook, WebhookLog};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit_copy::AuditKey;

use crate::common::cluster::Cluster;

fn section() -> SectionName {
    SectionName::Webhook("hr".into())
}

fn cluster_with_webhook(nodes: usize) -> (Cluster, Webhook) {
    with_webhook(Cluster::with_nodes(nodes))
}

fn with_webhook(mut cluster: Cluster) -> (Cluster, Webhook) {
    let mut settings = SectionSettings::default();
    settings.values.insert("url".into(), SettingValue::Text("https://hr.example/private-path?private-query".into()));
    let save = SaveSettings::section(&cluster.nodes[0].view, section(), settings);
    cluster.ask(0, save).expect("valid settings");
    cluster.run_ms(5000);
    let webhook = cluster.nodes[0].view.webhook("hr").expect("a webhook");
    (cluster, webhook)
}

fn commit(cluster: &mut Cluster, node: usize, webhook: &Webhook, batch: WebhookBatch) {
    let webhook = webhook.clone();
    assert!(cluster.ask(node, CommitProgress(Box::new(move |view: &View| batch.changes(view, &webhook)))));
}

fn key(number: u32) -> AuditKey {
    AuditKey::numbered(number.into(), 7, number)
}

#[test]
fn every_node_derives_the_same_messages() {
    let (mut cluster, webhook) = cluster_with_webhook(2);
    let eva =
        AddUser { name: "eva".into(), profile: json!({ "name": "Eva" }), groups: BTreeSet::new(), password: None };
    cluster.ask(0, eva).unwrap();
    let sub = cluster.nodes[0].view.user("eva").unwrap().sub.to_string();
    cluster.ask(0, RenameUser { user: "eva".into(), name: "berg".into() }).unwrap();
    cluster.ask(0, DeleteUser { name: "eva".into() }).unwrap();
    cluster.run_ms(5000);
    let [own, copies] = [0, 1].map(|node| {
        let rows = cluster.nodes[node].disk.iter().filter(|(key, _)| key.0 == Table::Audit);
        let messages = rows.filter_map(|(_, row)| WebhookMessage::from_entry(row, ""));
        let bodies = messages.map(|it| String::from_utf8(it.to_request(&webhook, Wall(0)).body).unwrap());
        Vec::from_iter(bodies.filter(|body| body.contains("users/eva")))
    });
    assert_eq!(own, copies);
    let events = own.iter().map(|body| serde_json::from_str::<Json>(body).unwrap()["data"]["events"].take());
    let expected = ["user.created", "user.renamed", "user.deleted"];
    assert_eq!(Vec::from_iter(events), expected.map(|kind| json!([{ "type": kind, "subject": "eva", "sub": sub }])));
}

#[test]
fn change_after_a_clock_correction_is_queued() {
    let set_clock = |cluster: &mut Cluster, skew_ms: i64| {
        cluster.nodes[0].skew_ms = skew_ms;
        cluster.reboot(0);
        cluster.run_ms(180_000);
    };
    let mut cluster = Cluster::with_nodes(1);
    set_clock(&mut cluster, 7_200_000);
    let (mut cluster, webhook) = with_webhook(cluster);
    set_clock(&mut cluster, 0);
    assert_eq!(cluster.nodes[0].view.failing_webhook_messages(&webhook), 0);
    cluster.define_scope(0, "later");
    cluster.reboot(0);
    assert_eq!(cluster.nodes[0].view.failing_webhook_messages(&webhook), 1);
}

#[test]
fn entries_whose_progress_has_expired_are_never_sent_again() {
    let (mut cluster, webhook) = cluster_with_webhook(1);
    let at = Wall(webhook.created.0 + 1000);
    commit(&mut cluster, 0, &webhook, WebhookBatch(vec![(AuditKey::numbered(at.0 as i64, 7, 1), None)]));
    assert_eq!(first_deliverable(&cluster.nodes[0].view, &webhook), webhook.created);
    let expiry = Wall(at.0 + 1000);
    assert!(cluster.ask(0, CommitProgress(Box::new(move |view: &View| obsolete_records(view, expiry, 9)))));
    assert_eq!(first_deliverable(&cluster.nodes[0].view, &webhook), Wall(at.0 + 1));
    assert!(obsolete_records(&cluster.nodes[0].view, expiry, 9).is_empty());
}

#[test]
fn audit_entries_contain_only_the_host_of_the_url() {
    let (mut cluster, _) = cluster_with_webhook(1);
    cluster.ask(0, RemoveSettings { section: section() }).unwrap();
    let rows = cluster.nodes[0].disk.iter().filter(|(key, _)| key.0 == Table::Audit);
    let log = String::from_iter(rows.map(|(_, row)| String::from_utf8_lossy(row)));
    assert!(log.contains("hr.example") && !log.contains("private-"), "{log}");
}

#[test]
fn concurrent_progress_is_united_and_removed_with_the_webhook() {
    let (mut cluster, webhook) = cluster_with_webhook(2);
    cluster.set_partitioned(0, 1, true);
    for (node, number) in [(0, 1), (1, 3)] {
        commit(&mut cluster, node, &webhook, WebhookBatch(vec![(key(number), None)]));
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(120_000);
    commit(&mut cluster, 0, &webhook, WebhookBatch(vec![(key(4), None)]));
    let view = &cluster.nodes[0].view;
    assert_eq!([1, 2, 3, 4].map(|number| is_unsent(view, &webhook, key(number))), [false, true, false, false]);
    assert!(!is_unsent(view, &webhook, AuditKey(2, [9; 16])), "a sign-in from a handover");
    assert_eq!([4, 5].map(|expired| obsolete_records(view, Wall(expired), 9).len()), [0, 1]);
    cluster.ask(0, RemoveSettings { section: section() }).unwrap();
    assert_eq!(obsolete_records(&cluster.nodes[0].view, Wall(0), 9).len(), 1);
}

#[test]
fn more_rejected_messages_than_fit_in_memory_block_no_later_or_late_one() {
    const COUNT: u32 = 2100;
    let (mut cluster, webhook) = cluster_with_webhook(1);
    let (mut queue, mut log) = (WebhookQueue::default(), BTreeSet::from_iter((2..=COUNT).map(key)));
    let mut delivered = Vec::new();
    for pass in 0..36 {
        let (view, now, mut batch) = (&cluster.nodes[0].view, cluster.now(0), WebhookBatch::default());
        let is_late_arrival = pass == 35 && log.insert(key(1));
        queue.record_added_rows((pass, is_late_arrival.then_some(1)), Wall(0));
        for backlog in queue.refresh(view, &webhook, now.tick) {
            while let Some(after) = backlog.next_page() {
                let page = log.iter().copied().filter(|key| *key > after).take(Backlog::PAGE_KEYS);
                backlog.add_page(view, &webhook, &Vec::from_iter(page));
            }
        }
        assert!(queue.unsent_count() < 2 * Backlog::PAGE_KEYS);
        let lanes = Vec::from_iter(queue.lanes(view, &webhook, now.tick).into_iter().map(|lane| lane.key));
        for next in queue.next_batch(&lanes) {
            let status = if [key(1), key(COUNT)].contains(&next) { 204 } else { 422 };
            let result = Ok(OutboundResponse { status, ..OutboundResponse::default() });
            delivered
                .extend(matches!(queue.record_result(next, &result, now), AttemptOutcome::Delivered).then_some(next));
            let message = WebhookMessage::test(&webhook, u128::from_be_bytes(next.1), "");
            batch.0.push((next, Some(message.attempt(view, &webhook, &result, now.wall))));
        }
        commit(&mut cluster, 0, &webhook, batch);
    }
    let view = &cluster.nodes[0].view;
    assert_eq!(delivered, [key(COUNT), key(1)]);
    assert_eq!(view.failing_webhook_messages(&webhook), COUNT as usize - 2);
    assert_eq!(view.webhook_log(&webhook).len(), WebhookLog::MAX_MESSAGES);
}

#[test]
fn rejected_entries_are_retried_separately_even_after_another_delivery() {
    let (mut cluster, webhook) = cluster_with_webhook(1);
    let response = |status| Ok(OutboundResponse { status, ..OutboundResponse::default() });
    let mut queue = WebhookQueue::default();
    let mut batch = WebhookBatch::default();
    let now = cluster.now(0);
    for rejected in [key(1), key(2)] {
        queue.record_result(rejected, &response(400), now);
        let message = WebhookMessage::test(&webhook, u128::from_be_bytes(rejected.1), "");
        batch.0.push((rejected, Some(message.attempt(&cluster.nodes[0].view, &webhook, &response(400), now.wall))));
    }
    commit(&mut cluster, 0, &webhook, batch);
    assert!(!queue.may_combine(key(3)));

    let view = &cluster.nodes[0].view;
    for backlog in queue.refresh(view, &webhook, now.tick) {
        backlog.add_page(view, &webhook, &[1, 2, 3, 4].map(key));
    }
    queue.record_result(key(3), &response(204), now);
    assert_eq!([1, 2, 4].map(|number| queue.may_combine(key(number))), [false, false, true]);
}
