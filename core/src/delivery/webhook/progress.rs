//! Reads and writes a webhook's progress. Entries arrive late and out of order, so a position in time could skip some.
//! Instead, each entry has its own bit, which its ID locates.
//!
//! For each webhook and block of 1,024 numbers, a replicated record has one bitmap of attempted entries and one of
//! finished entries. Concurrent values merge to their union.

use std::collections::BTreeMap;

use crate::mutants::{Mutant, enforce};
use crate::request::Change;
use crate::state::{CollectionValue, View, Webhook, WebhookAttempt, WebhookLog, WebhookProgress};
use crate::time::Wall;
use crate::wire::audit_copy::AuditKey;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EntryState {
    Unsent,
    Failed,
    Done,
}

pub(super) fn block_id(webhook: &Webhook, key: AuditKey) -> String {
    format!("{}{:016x}/{}", webhook.record_prefix(), key.stream(), key.number() / WebhookProgress::BLOCK_ENTRIES)
}

/// The word and the mask of an entry in its block.
fn bit(key: AuditKey) -> (usize, u64) {
    let offset = key.number() % WebhookProgress::BLOCK_ENTRIES;
    (offset as usize / 64, 1 << (offset % 64))
}

pub(super) fn entry_state(view: &View, webhook: &Webhook, key: AuditKey) -> EntryState {
    let (block, (word, mask)) = (view.webhook_progress(&block_id(webhook, key)).unwrap_or_default(), bit(key));
    // Entries without a number are the sign-ins that a leaving node has handed over.
    if block.done[word] & mask != 0 || !key.is_numbered() {
        EntryState::Done
    } else if block.attempted[word] & mask != 0 {
        EntryState::Failed
    } else {
        EntryState::Unsent
    }
}

/// Whether no node is known to have processed an entry.
pub fn is_unsent(view: &View, webhook: &Webhook, key: AuditKey) -> bool {
    entry_state(view, webhook, key) == EntryState::Unsent
}

/// The ID of the record that says up to when a webhook's progress was removed.
fn expiry_id(webhook: &Webhook) -> String {
    format!("{}expired", webhook.record_prefix())
}

/// The time of the earliest entry that can be unsent. An entry can outlive its progress, and becomes current again if
/// the retention is raised.
pub fn first_deliverable(view: &View, webhook: &Webhook) -> Wall {
    let records = view.webhook_records::<WebhookLog>(&expiry_id(webhook));
    records.filter_map(|record| record.expired_before).fold(webhook.created, Wall::max)
}

/// Queues this node's new entry for the webhooks that it precedes only by the clock. The search for unsent entries
/// starts at [`first_deliverable`], so the entry is recorded as a retry.
pub(crate) fn queue_early_entry(view: &View, key: AuditKey) -> Vec<Change> {
    let (word, mask) = bit(key);
    let queue = |webhook: Webhook| {
        let id = block_id(&webhook, key);
        let mut added = WebhookProgress { span_ms: (key.0, key.0), ..WebhookProgress::default() };
        added.attempted[word] = mask;
        let block = view.webhook_progress(&id).into_iter().fold(added, WebhookProgress::unite);
        Change::put(id, &block).ok()
    };
    view.webhooks().filter(|webhook| key.0 < first_deliverable(view, webhook).0 as i64).filter_map(queue).collect()
}

/// The keys between which the entry with this ID lies, if the webhook has processed it.
pub fn search_range(view: &View, webhook: &Webhook, id: [u8; 16]) -> Option<(AuditKey, AuditKey)> {
    let (first_ms, last_ms) = view.webhook_progress(&block_id(webhook, AuditKey(0, id)))?.span_ms;
    Some((AuditKey(first_ms, [0; 16]), AuditKey(last_ms, id)))
}

/// The entries that a node has processed since its last commit, each with its attempt, or `None` if it was skipped.
#[derive(Clone, Debug, Default)]
pub struct WebhookBatch(pub Vec<(AuditKey, Option<WebhookAttempt>)>);

impl WebhookBatch {
    /// The changes that add the batch to `view`, which must be the state at commit.
    pub fn changes(&self, view: &View, webhook: &Webhook) -> Vec<Change> {
        if view.webhook(&webhook.name).is_none_or(|current| current.generation != webhook.generation) {
            return Vec::new();
        }
        let (mut blocks, mut log) = (BTreeMap::new(), view.webhook_log(webhook));
        let (logged, mut number) = (log.len(), log.first().map_or(0, |latest| latest.number));
        for (key, attempt) in &self.0 {
            let (id, (word, mask)) = (block_id(webhook, *key), bit(*key));
            let mut added = WebhookProgress { span_ms: (key.0, key.0), ..WebhookProgress::default() };
            added.attempted[word] = mask;
            if attempt.as_ref().is_none_or(|attempt| enforce(Mutant::FailedEventDropped, attempt.problem.is_none())) {
                added.done[word] = mask;
            }
            let known = blocks.remove(&id).or_else(|| view.webhook_progress(&id));
            blocks.insert(id, known.into_iter().fold(added, WebhookProgress::unite));
            if let Some(attempt) = attempt {
                number = number.saturating_add(1);
                log.push(WebhookAttempt { number, ..attempt.clone() });
            }
        }
        let log = (log.len() > logged).then(|| Change::put(webhook.record_prefix(), &WebhookLog::new(log)));
        blocks.into_iter().map(|(id, block)| Change::put(id, &block)).chain(log).flatten().collect()
    }
}

/// Removes up to `limit` records of former webhooks, and of entries from before `expired_before`.
pub fn obsolete_records(view: &View, expired_before: Wall, limit: usize) -> Vec<Change> {
    let prefixes = Vec::from_iter(view.webhooks().map(|webhook| webhook.record_prefix()));
    let is_orphan = |id: &str| !prefixes.iter().any(|prefix| id.starts_with(prefix));
    let is_expired = |id: &str| view.webhook_progress(id).is_some_and(|it| it.span_ms.1 < expired_before.0 as i64);
    let logs = view.ids(WebhookLog::COLLECTION, "").filter(|id| is_orphan(id));
    let blocks = view.ids(WebhookProgress::COLLECTION, "").filter(|id| is_orphan(id) || is_expired(id));
    let blocks = blocks.map(|id| Change::remove::<WebhookProgress>(id));
    let record_expiry = |webhook: Webhook| {
        let ends = view.webhook_blocks(&webhook).map(|block| block.span_ms.1);
        let end = Wall(ends.filter(|end_ms| *end_ms < expired_before.0 as i64).max()?.max(0) as u64 + 1);
        let change = Change::put(expiry_id(&webhook), &WebhookLog::expiry(end)).ok();
        change.filter(|_| end > first_deliverable(view, &webhook))
    };
    let removals = logs.map(|id| Change::remove::<WebhookLog>(id)).chain(blocks).take(limit);
    view.webhooks().filter_map(record_expiry).chain(removals).collect()
}
