//! Sends audit entries to webhooks. The core's [`WebhookQueue`] decides which ones; this module reads and sends them.

use std::collections::VecDeque;
use std::time::Duration;

use symbolon_base::formats::date::{iso_date, time_of_day};
use symbolon_base::ports::{AuditLog, StoreError};
use symbolon_core::delivery::Verdict;
use symbolon_core::delivery::webhook::{self, AttemptOutcome, Backlog, WebhookBatch, WebhookMessage, WebhookQueue};
use symbolon_core::gossip::audit_repair::expired_before;
use symbolon_core::request::Change;
use symbolon_core::state::{Destination, SectionName, View, Webhook, WebhookAttempt};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit_copy::AuditKey;

use super::sender::Delivery;
use crate::app::App;

/// The entries that audit repair copies change no view, so they are found by polling.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// A batch ends after this time, so that peers see progress before they would take over.
const MAX_BATCH_TIME: Duration = Duration::from_secs(2);
/// An administrator waits for a redelivery, and the CLI gives up after ten seconds.
const REDELIVERY_TIMEOUT: Duration = Duration::from_secs(7);

fn destination(webhook: &Webhook) -> Destination {
    Destination { section: SectionName::Webhook(webhook.name.clone()), generation: webhook.generation.to_string() }
}

pub(super) fn destinations(view: &View) -> Vec<Destination> {
    view.webhooks().map(|webhook| destination(&webhook)).collect()
}

pub(super) fn obsolete_records(view: &View, limit: usize) -> Vec<Change> {
    webhook::obsolete_records(view, expired_before(view), limit)
}

/// The time of the oldest entry to deliver. The progress of expired entries is deleted before they are.
fn deliverable_since(view: &View, webhook: &Webhook) -> Wall {
    webhook::first_deliverable(view, webhook).max(expired_before(view))
}

pub(super) async fn run(mut cx: Delivery) {
    let SectionName::Webhook(name) = cx.destination.section.clone() else { return };
    let (mut queue, mut basis) = (WebhookQueue::default(), None);
    loop {
        let view = cx.next_view().await;
        let Some(webhook) = view.webhook(&name).filter(|it| destination(it) == cx.destination) else { continue };
        // A new incarnation may run on another database, and new settings deserve an early retry.
        let current = Some((view.identity.incarnation, webhook.clone()));
        if basis != current {
            (queue, basis) = (WebhookQueue::default(), current);
        }
        if let Err(problem) = run_pass(&mut cx, &mut queue, &view, &webhook).await {
            tracing::warn!(webhook = name, problem, "cannot deliver webhook messages");
            basis = None;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        cx.wake_after(queue.retry_delay(cx.app.clock.now().tick).unwrap_or(POLL_INTERVAL).min(POLL_INTERVAL));
    }
}

async fn run_pass(cx: &mut Delivery, queue: &mut WebhookQueue, view: &View, webhook: &Webhook) -> Result<(), String> {
    let (app, row, now) = (cx.app.clone(), queue.last_row(), cx.app.clock.now().tick);
    let added = app.with_audit_log(move |log| log.added_after(row)).await?;
    queue.record_added_rows(added, deliverable_since(view, webhook));
    for backlog in queue.refresh(view, webhook, now) {
        while let Some(after) = backlog.next_page() {
            backlog.add_page(view, webhook, &read_keys(&app, after, AuditKey::MAX).await?);
        }
    }
    let is_disabled = view.is_webhook_disabled(webhook);
    let pending = queue.unsent_count() + view.failing_webhook_messages(webhook);
    cx.report(pending, is_disabled);
    if pending == 0 || webhook.is_paused {
        // No request will end an earlier failure, so its alarm would stay.
        cx.record_success().await;
    }
    let lanes = if is_disabled || webhook.is_paused { Vec::new() } else { queue.lanes(view, webhook, now) };
    let due = cx.due(lanes).await;
    let keys = queue.next_batch(&due);
    if keys.is_empty() {
        return Ok(());
    }
    let read = move |log: &dyn AuditLog| keys.into_iter().map(|key| Ok((key, read_message(log, key)?))).collect();
    let messages = app.with_audit_log(read).await?;
    cx.wake_after(Duration::ZERO);
    send_batch(cx, queue, webhook, messages).await
}

async fn send_batch(
    cx: &mut Delivery,
    queue: &mut WebhookQueue,
    webhook: &Webhook,
    mut messages: VecDeque<(AuditKey, Option<WebhookMessage>)>,
) -> Result<(), String> {
    let (app, mut batch, mut outcome, mut has_delivered) = (cx.app.clone(), WebhookBatch::default(), None, false);
    let deadline = app.clock.now().tick.after(MAX_BATCH_TIME);
    let mut pause = None;
    while !messages.is_empty() {
        // An edit must apply to the very next message, which may be newer than the edit.
        let Some(view) = cx.view().filter(|view| view.webhook(&webhook.name).as_ref() == Some(webhook)) else {
            break;
        };
        let Some(CombinedMessage { whole, parts }) = take_next(&mut messages, queue, &mut batch, &view, webhook)
        else {
            break;
        };

        let result = cx.send(whole.to_request(webhook, app.now())).await;
        for (key, message) in parts {
            batch.0.push((key, Some(message.attempt(&view, webhook, &result, app.now()))));
            outcome = Some(queue.record_result(key, &result, app.clock.now()));
        }
        has_delivered |= matches!(outcome, Some(AttemptOutcome::Delivered));
        pause = webhook.chat_interval();
        if pause.is_some()
            || matches!(outcome, Some(AttemptOutcome::ReceiverFailed(_)))
            || app.clock.now().tick >= deadline
        {
            break;
        }
    }
    if has_delivered {
        cx.record_success().await;
    }
    match outcome {
        Some(AttemptOutcome::ReceiverFailed(failure)) => cx.record_failure(&failure).await,
        Some(AttemptOutcome::MessageFailed(failure)) => {
            // This raises the alarm if the receiver accepts nothing else, but must not delay other messages.
            cx.record_failure(&failure).await;
            cx.reset_backoff();
        }
        Some(AttemptOutcome::Delivered) | None => {}
    }
    commit(&app, webhook.clone(), batch).await?;

    if let Some(pause) = pause {
        // The events that occur meanwhile share the next request.
        tokio::time::sleep(pause).await;
    }
    Ok(())
}

/// The content of one request, and the entries that it reports. Only a chat service gets several at once.
struct CombinedMessage {
    whole: WebhookMessage,
    parts: Vec<(AuditKey, WebhookMessage)>,
}

/// Removes the messages for the next request, and records the entries that need none as skipped.
fn take_next(
    messages: &mut VecDeque<(AuditKey, Option<WebhookMessage>)>,
    queue: &mut WebhookQueue,
    batch: &mut WebhookBatch,
    view: &View,
    webhook: &Webhook,
) -> Option<CombinedMessage> {
    let mut combined = None;
    while let Some((key, message)) = messages.pop_front() {
        let message = message.filter(|it| it.is_for(webhook) && WebhookQueue::is_undelivered(view, webhook, key));
        let Some(message) = message else {
            queue.skip(key);
            batch.0.push((key, None));
            continue;
        };

        let next = combined.get_or_insert_with(|| CombinedMessage { whole: message.clone(), parts: Vec::new() });
        let fits = next.parts.is_empty() || queue.may_combine(key) && next.whole.try_append(&message, webhook);
        if !fits {
            messages.push_front((key, Some(message)));
            break;
        }
        next.parts.push((key, message));
    }
    combined
}

async fn commit(app: &App, webhook: Webhook, batch: WebhookBatch) -> Result<(), String> {
    let is_stored = app.commit_progress_with(move |view: &View| batch.changes(view, &webhook), None).await;
    is_stored.then_some(()).ok_or_else(|| "this node is not ready".to_owned())
}

async fn read_keys(app: &App, after: AuditKey, last: AuditKey) -> Result<Vec<AuditKey>, String> {
    app.with_audit_log(move |log| log.keys(after, last, Backlog::PAGE_KEYS)).await
}

/// `None` if the entry has expired or is damaged.
fn read_message(log: &dyn AuditLog, key: AuditKey) -> Result<Option<WebhookMessage>, StoreError> {
    Ok(log.entry(key)?.and_then(|entry| WebhookMessage::from_entry(&entry, &timestamp(Wall(key.0 as u64)))))
}

pub(crate) fn timestamp(at: Wall) -> String {
    format!("{}T{}.{:03}Z", iso_date(at), time_of_day(at), at.0 % 1000)
}

async fn for_each_key(
    app: &App,
    (mut after, last): (AuditKey, AuditKey),
    mut visit: impl FnMut(AuditKey),
) -> Result<(), String> {
    loop {
        let page = read_keys(app, after, last).await?;
        page.iter().copied().for_each(&mut visit);
        let Some(end) = page.get(Backlog::PAGE_KEYS - 1) else { return Ok(()) };
        after = *end;
    }
}

/// Counts the entries in this node's audit log that no node has processed yet.
pub(crate) async fn count_unsent(app: &App, view: &View, webhook: &Webhook) -> Result<usize, String> {
    let (first, mut count) = (AuditKey(deliverable_since(view, webhook).0 as i64, [0; 16]), 0);
    for_each_key(app, (first, AuditKey::MAX), |key| count += usize::from(webhook::is_unsent(view, webhook, key)))
        .await?;
    Ok(count)
}

/// Sends a message again, and logs the attempt. `None` if the webhook has no message with this ID.
pub(crate) async fn redeliver(
    app: &App,
    view: &View,
    webhook: &Webhook,
    id: [u8; 16],
) -> Result<Option<WebhookAttempt>, String> {
    let Some(range) = webhook::search_range(view, webhook, id) else { return Ok(None) };
    let mut found = None;
    for_each_key(app, range, |key| found = found.or((key.1 == id).then_some(key))).await?;
    let Some(key) = found else { return Ok(None) };
    let message = app.with_audit_log(move |log| read_message(log, key)).await?;
    let Some(message) = message.filter(|message| message.is_for(webhook)) else { return Ok(None) };
    let sent =
        tokio::time::timeout(REDELIVERY_TIMEOUT, app.send_outbound(message.to_request(webhook, app.now()))).await;
    let result = sent.unwrap_or_else(|_| Err(format!("no response within {} s", REDELIVERY_TIMEOUT.as_secs())));
    let attempt = message.attempt(view, webhook, &result, app.now());
    commit(app, webhook.clone(), WebhookBatch(vec![(key, Some(attempt.clone()))])).await?;
    Ok(Some(attempt))
}

/// Sends a test message, and describes the result.
pub(crate) async fn send_test(app: &App, mut webhook: Webhook) -> Result<String, String> {
    if webhook.secret.is_empty() {
        webhook.secret = Webhook::generate_secret(&app.crypto);
    }
    // During a rotation, the test must be signed as real messages are.
    let stored = app.handle.view().webhook(&webhook.name).filter(|stored| stored.secret == webhook.secret);
    webhook.previous_secret = stored.and_then(|stored| stored.previous_secret);
    let message = WebhookMessage::test(&webhook, u128::from_be_bytes(*app.crypto.bytes()), &timestamp(app.now()));
    let result = app.send_outbound(message.to_request(&webhook, app.now())).await;
    match Verdict::of(&result, app.now()) {
        Verdict::Success => result.map(|response| format!("HTTP {}", response.status)),
        Verdict::Retry(failure) | Verdict::Rejected(failure) => {
            let reply = result.map(|response| webhook.quote_reply(&response.body)).unwrap_or_default();
            Err(if reply.is_empty() { failure.problem } else { format!("{} ({reply})", failure.problem) })
        }
    }
}
