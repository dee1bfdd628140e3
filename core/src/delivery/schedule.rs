//! Decides when a node attempts a delivery. Every node sees the same pending work, and waits for the nodes that rank
//! before it. No node owns the work, so none has to be declared dead.
//!
//! | | Back-channel logout | SCIM | Webhooks |
//! |---|---|---|---|
//! | Unit of work | A session, or a user's sessions in an app | An app | One node's audit entries |
//! | First sender | The node that ended the session | The first reachable member | The author |
//! | Wait per rank | 30 s | 10 s | 10 s |
//! | Ranked members | All | Reachable ones with the feature | Reachable ones with the feature |
//! | The wait restarts with | Nothing | A peer's activity record | A peer's progress record |
//!
//! The schedule makes duplicates rare, but is not a lock. Two nodes can send at once during a partition, when a
//! receiver recovers, or when a response takes longer than the wait. Each node backs off separately, until the
//! destination responds or its settings change.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::compact::CompactSort;
use crate::crdt::NodeId;
use crate::time::Tick;

/// For SCIM and webhooks, a node waits this long without progress for each member that ranks before it.
pub const TAKEOVER_DELAY: Duration = Duration::from_secs(10);
/// The maximum number of keys that are attempted in one pass.
const MAX_DUE_KEYS: usize = 256;

/// An exponential backoff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The delay after the first failure. It doubles with each further one.
    pub initial: Duration,
    /// The longest delay.
    pub max: Duration,
}

impl Backoff {
    /// For SCIM. The maximum is short, because a deactivation may be waiting.
    pub const PROVISIONING: Backoff = Backoff { initial: Duration::from_secs(1), max: Duration::from_secs(60) };
    /// For webhooks.
    pub const WEBHOOK: Backoff = Backoff { initial: Duration::from_secs(1), max: Duration::from_secs(300) };
    /// For back-channel logout, which retries each session separately.
    pub(crate) const LOGOUT: Backoff =
        Backoff { initial: Duration::from_secs(30), max: Duration::from_secs(64 * 60) };

    /// The delay after a failure that follows this many others.
    pub fn delay(self, earlier_failures: u32) -> Duration {
        self.initial.saturating_mul(2_u32.saturating_pow(earlier_failures)).min(self.max)
    }
}

/// The consecutive failures of a destination or an item. The default has none.
#[derive(Clone, Copy, Debug, Default)]
pub struct RetryState {
    /// The earliest time for the next attempt.
    pub not_before: Tick,
    failures: u32,
}

impl RetryState {
    /// Postpones the next attempt.
    pub fn record_failure(&mut self, backoff: Backoff, now: Tick) {
        self.not_before = now.after(backoff.delay(self.failures));
        self.failures = self.failures.saturating_add(1);
    }
}

/// Work that no node has completed, according to the replicated state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending<K> {
    /// Identifies the work.
    pub key: K,
    /// The node that ranks first, if it is not the one with the lowest ID.
    pub author: Option<NodeId>,
    /// A value that changes when another node makes progress, or 0 if that is unknown.
    pub progress: u64,
}

/// The number of `peers` that rank before the node `own`: the author comes first, and the others follow by ID.
pub fn sender_rank(own: NodeId, peers: &[NodeId], author: Option<NodeId>) -> u32 {
    let order = |node: NodeId| (Some(node) != author, node);
    peers.iter().filter(|peer| order(**peer) < order(own)).count() as u32
}

/// One node's schedule of pending work. It is kept in memory, and rebuilt from the state after a restart.
#[derive(Debug, Default)]
pub struct DeliverySchedule<K>(BTreeMap<K, ScheduleEntry>);

#[derive(Debug, Default)]
struct ScheduleEntry {
    /// When this node first saw the work, or last saw another node's progress.
    waiting_since: Tick,
    takeover_delay: Duration,
    progress: u64,
    retry: RetryState,
}

impl ScheduleEntry {
    fn due_at(&self) -> Tick {
        self.waiting_since.after(self.takeover_delay).max(self.retry.not_before)
    }
}

impl<K: Ord + Clone> DeliverySchedule<K> {
    /// Replaces the pending work. `takeover_delay` returns how long this node leaves an author's work to others.
    pub fn update(
        &mut self,
        pending: Vec<Pending<K>>,
        takeover_delay: &dyn Fn(Option<NodeId>) -> Duration,
        now: Tick,
    ) {
        let mut previous = std::mem::take(&mut self.0);
        for Pending { key, author, progress } in pending {
            // An existing entry keeps its time, or every update would postpone it again.
            let mut entry =
                previous.remove(&key).unwrap_or(ScheduleEntry { waiting_since: now, ..Default::default() });
            if progress != 0 && progress != entry.progress {
                (entry.progress, entry.waiting_since) = (progress, now);
            }
            entry.takeover_delay = takeover_delay(author);
            self.0.insert(key, entry);
        }
    }

    /// The keys to attempt now. Those that have waited longest come first, so failing work starves no other.
    pub fn due(&self, now: Tick) -> Vec<K> {
        let mut due: Vec<_> =
            self.0.iter().map(|(key, it)| (it.due_at(), key)).filter(|(at, _)| *at <= now).collect();
        due.compact_sort();
        due.into_iter().take(MAX_DUE_KEYS).map(|(_, key)| key.clone()).collect()
    }

    /// The time at which the next key that is still waiting becomes due.
    pub fn next_due(&self, now: Tick) -> Option<Tick> {
        self.0.values().map(ScheduleEntry::due_at).filter(|at| *at > now).min()
    }

    /// Postpones one key after a failed attempt.
    pub fn record_failure(&mut self, key: &K, backoff: Backoff, now: Tick) {
        if let Some(entry) = self.0.get_mut(key) {
            entry.retry.record_failure(backoff, now);
        }
    }

    /// Postpones all keys, for a mutant.
    #[cfg_attr(not(feature = "mutants"), allow(dead_code))]
    pub(crate) fn postpone(&mut self, delay: Duration) {
        self.0.values_mut().for_each(|entry| entry.retry.not_before = entry.due_at().after(delay));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failing_keys_do_not_starve_others() {
        let keys = 0..2 * MAX_DUE_KEYS + 1;
        let (mut schedule, mut tried) = (DeliverySchedule::default(), Vec::new());
        for now in [Tick(0), Tick(40_000), Tick(80_000)] {
            let pending = keys.clone().map(|key| Pending { key, author: None, progress: 0 });
            schedule.update(pending.collect(), &|_| Duration::ZERO, now);
            for key in schedule.due(now) {
                schedule.record_failure(&key, Backoff::LOGOUT, now);
                tried.push(key);
            }
        }
        assert_eq!(tried.len(), 3 * MAX_DUE_KEYS);
        assert_eq!(tried[..keys.end], Vec::from_iter(keys));
    }

    #[test]
    fn takeover_waits_for_reachable_members_while_they_make_progress() {
        let [first, own, author] = [1, 2, 3].map(|byte| NodeId([byte; 16]));
        let mut schedule = DeliverySchedule::default();
        let mut next_due = |peers: &[NodeId], progress, now_ms| {
            let pending = vec![Pending { key: 0, author: Some(author), progress }];
            schedule.update(pending, &|author| TAKEOVER_DELAY * sender_rank(own, peers, author), Tick(now_ms));
            schedule.next_due(Tick(now_ms)).map(|at| at.0)
        };
        assert_eq!(next_due(&[first, author], 0, 0), Some(20_000));
        assert_eq!(next_due(&[first, author], 7, 5000), Some(25_000));
        assert_eq!(next_due(&[first], 7, 6000), Some(15_000));
        assert_eq!(next_due(&[first], 0, 15_000), None);
        assert_eq!(sender_rank(author, &[first, own], Some(author)), 0);
    }

    #[test]
    fn backoff_doubles_up_to_its_maximum() {
        assert_eq!([0, 1, 7, u32::MAX].map(|count| Backoff::LOGOUT.delay(count).as_secs()), [30, 60, 3840, 3840]);
    }
}
