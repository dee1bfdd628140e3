//! Decides which audit entries a node sends to a webhook next. Failed messages wait in a separate backlog, so that
//! they block no others.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::progress::{EntryState, block_id, entry_state};
use crate::delivery::{Backoff, Failure, Pending, SendResult, Verdict};
use crate::state::{CollectionValue, View, Webhook, WebhookProgress};
use crate::time::{Now, Tick, Wall};
use crate::wire::audit_copy::{AuditKey, audit_stream};

/// The maximum number of entries between two commits, and thus of rejected retries per backoff.
const MAX_BATCH_ENTRIES: usize = 64;
/// The lane of failed messages. Each other lane has the unsent entries of one stream.
const RETRY_LANE: &str = "retry";

/// A bounded window on the entries that are in one state. The rest stay on disk.
#[derive(Debug)]
pub struct Backlog {
    state: EntryState,
    keys: BTreeSet<AuditKey>,
    /// The log may have further entries after this key.
    position: Option<AuditKey>,
}

impl Backlog {
    /// The number of keys to read at once. A backlog has fewer than twice as many.
    pub const PAGE_KEYS: usize = 1024;

    /// The key after which to read a page, if there is room for one.
    pub fn next_page(&self) -> Option<AuditKey> {
        self.position.filter(|_| self.keys.len() < Self::PAGE_KEYS)
    }

    /// Adds the page that follows [`Backlog::next_page`].
    pub fn add_page(&mut self, view: &View, webhook: &Webhook, page: &[AuditKey]) {
        self.position = page.get(Self::PAGE_KEYS - 1).copied();
        self.keys.extend(page.iter().filter(|key| entry_state(view, webhook, **key) == self.state));
    }

    /// Drops the entries that other nodes have processed, and returns their number.
    fn refresh(&mut self, view: &View, webhook: &Webhook) -> u64 {
        let before = self.keys.len();
        self.keys.retain(|key| entry_state(view, webhook, *key) == self.state);
        (before - self.keys.len()) as u64
    }
}

/// What an attempt means for the next messages.
pub enum AttemptOutcome {
    /// The receiver accepted the message.
    Delivered,
    /// The receiver may accept other messages.
    MessageFailed(Failure),
    /// Other messages would fail too.
    ReceiverFailed(Failure),
}

/// One node's work for one webhook. It can be rebuilt at any time.
#[derive(Debug)]
pub struct WebhookQueue {
    unsent: Backlog,
    failed: Backlog,
    /// The last row of the local audit log that the backlogs account for.
    last_row: Option<i64>,
    /// `None` while no message is failing.
    retry_at: Option<Tick>,
    failed_retries: u32,
    retried_by_peers: u64,
    is_receiver_down: bool,
    was_message_rejected: bool,
}

impl Default for WebhookQueue {
    fn default() -> WebhookQueue {
        let backlog = |state| Backlog { state, keys: BTreeSet::new(), position: None };
        WebhookQueue {
            unsent: backlog(EntryState::Unsent),
            failed: backlog(EntryState::Failed),
            last_row: None,
            retry_at: None,
            failed_retries: 0,
            retried_by_peers: 0,
            is_receiver_down: false,
            was_message_rejected: false,
        }
    }
}

fn lane_of(key: AuditKey) -> String {
    format!("{:016x}", key.stream())
}

impl WebhookQueue {
    /// The row after which to look for added entries. A new queue reads the whole log anyway.
    pub fn last_row(&self) -> i64 {
        self.last_row.unwrap_or(i64::MAX)
    }

    /// Records the last row, and the earliest time among the added entries. Entries before `since` are not sent.
    pub fn record_added_rows(&mut self, (last_row, earliest_ms): (i64, Option<i64>), since: Wall) {
        let earliest_ms = if self.last_row.replace(last_row).is_some() { earliest_ms } else { Some(0) };
        let added = earliest_ms.map(|at_ms| AuditKey(at_ms.max(since.0 as i64), [0; 16]));
        self.unsent.position = added.into_iter().chain(self.unsent.position).min();
    }

    /// Applies the replicated progress, and returns the backlogs for the caller to fill.
    pub fn refresh(&mut self, view: &View, webhook: &Webhook, now: Tick) -> [&mut Backlog; 2] {
        self.unsent.refresh(view, webhook);
        self.retried_by_peers += self.failed.refresh(view, webhook);
        let failing = view.webhook_blocks(webhook).filter(|block| block.failing() > 0);
        if let Some(first_ms) = failing.map(|block| block.span_ms.0).min() {
            let is_due = *self.retry_at.get_or_insert(now.after(Backoff::WEBHOOK.delay(0))) <= now;
            // A new round starts only after each failed message has had its turn.
            if is_due && self.failed.keys.is_empty() {
                self.failed.position.get_or_insert(AuditKey(first_ms, [0; 16]));
            }
        } else {
            (self.retry_at, self.failed_retries) = (None, 0);
        }
        [&mut self.unsent, &mut self.failed]
    }

    /// The number of unsent entries in memory.
    pub fn unsent_count(&self) -> usize {
        self.unsent.keys.len()
    }

    /// The time until failed messages are due, unless they already are.
    pub fn retry_delay(&self, now: Tick) -> Option<Duration> {
        self.retry_at.filter(|at| *at > now).map(|at| at.since(now))
    }

    /// The lanes that have work.
    pub fn lanes(&mut self, view: &View, webhook: &Webhook, now: Tick) -> Vec<Pending<String>> {
        let mut oldest = BTreeMap::new();
        for key in &self.unsent.keys {
            oldest.entry(key.stream()).or_insert(*key);
        }
        let mut lanes = Vec::from_iter(oldest.into_iter().map(|(stream, key)| {
            let author = view.nodes.iter().find(|(node, record)| audit_stream(**node, record.incarnation) == stream);
            let progress = view.peer_progress(WebhookProgress::COLLECTION, &block_id(webhook, key));
            Pending { key: lane_of(key), author: author.map(|(node, _)| *node), progress }
        }));
        if self.retry_at.is_some_and(|at| at <= now) {
            if self.failed.keys.is_empty() {
                // The round is over, or only other nodes have the failed entries.
                self.postpone_retries(now);
            } else {
                lanes.push(Pending { key: RETRY_LANE.to_owned(), author: None, progress: self.retried_by_peers });
            }
        }
        lanes
    }

    /// The next entries of the lanes that are due. Retries come last, because one that times out ends the batch.
    pub fn next_batch(&self, due: &[String]) -> Vec<AuditKey> {
        let unsent = self.unsent.keys.iter().filter(|key| due.contains(&lane_of(**key)));
        let failed = self.failed.keys.iter().take_while(|_| due.iter().any(|lane| lane == RETRY_LANE));
        unsent.chain(failed).take(MAX_BATCH_ENTRIES).copied().collect()
    }

    /// Whether an entry still has to be sent. Another node may have delivered it during the batch.
    pub fn is_undelivered(view: &View, webhook: &Webhook, key: AuditKey) -> bool {
        entry_state(view, webhook, key) != EntryState::Done
    }

    /// Whether an entry may share a request with earlier ones. After a rejection it must not, or one unacceptable entry
    /// would block the others permanently.
    pub fn may_combine(&self, key: AuditKey) -> bool {
        !self.was_message_rejected && !self.failed.keys.contains(&key)
    }

    /// Removes an entry that needs no request.
    pub fn skip(&mut self, key: AuditKey) {
        self.unsent.keys.remove(&key);
        self.failed.keys.remove(&key);
    }

    /// Records the result of sending an entry.
    pub fn record_result(&mut self, key: AuditKey, result: &SendResult, now: Now) -> AttemptOutcome {
        let is_retry = self.failed.keys.contains(&key);
        self.skip(key);
        let status = result.as_ref().ok().map(|response| response.status);
        let outcome = match (Verdict::of(result, now.wall), status) {
            (Verdict::Success, _) => AttemptOutcome::Delivered,
            // These describe the URL.
            (Verdict::Rejected(failure), Some(404 | 405 | 410)) => AttemptOutcome::ReceiverFailed(failure),
            // A handler that crashes on one message returns 500.
            (Verdict::Rejected(failure), _)
            | (Verdict::Retry(failure @ Failure { retry_after: None, .. }), Some(500)) => {
                AttemptOutcome::MessageFailed(failure)
            }
            (Verdict::Retry(failure), _) => AttemptOutcome::ReceiverFailed(failure),
        };
        match outcome {
            AttemptOutcome::Delivered if is_retry || self.is_receiver_down => {
                (self.retry_at, self.failed_retries) = (Some(now.tick), 0);
            }
            _ if is_retry && self.retry_delay(now.tick).is_none() => self.postpone_retries(now.tick),
            _ => {}
        }
        self.is_receiver_down = matches!(outcome, AttemptOutcome::ReceiverFailed(_));
        self.was_message_rejected = matches!(outcome, AttemptOutcome::MessageFailed(_));
        outcome
    }

    fn postpone_retries(&mut self, now: Tick) {
        self.failed_retries = self.failed_retries.saturating_add(1);
        self.retry_at = Some(now.after(Backoff::WEBHOOK.delay(self.failed_retries)));
    }
}
