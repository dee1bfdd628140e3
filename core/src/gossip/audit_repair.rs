//! Anti-entropy for the audit log. Schedules comparisons of this node's stored entries with a peer's, to find those
//! that the peer lacks, and determines when entries expire.
//!
//! Repair delivers what gossip did not: entries from before a restart, from a third node, or for a new or restored
//! database. A node compares all entries after either node has started, and once a day. Once per heartbeat, it compares
//! from the oldest entry that it has added since, so an idle cluster sends nothing. It compares digests of ranges,
//! because version vectors could not describe the holes that a restore or a different retention leaves.
//!
//! Once an hour, a ready node deletes the entries that are more than a day past their retention by its *expiry clock*.
//! That clock starts at the oldest entry, and follows the purge mark by at most four hours per hour of running time. A
//! system clock that is years fast therefore cannot erase the log at once, but deletion is late on a new node or after
//! a long shutdown.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::config::MAX_CLOCK_CORRECTION;
use crate::crdt::{Digest, Incarnation, NodeId};
use crate::mutants::{Mutant, trigger};
use crate::state::{Activity, View};
use crate::time::{Tick, Wall};
use crate::wire::audit_copy::AuditKey;

/// The maximum number of keys in a range.
pub const MAX_KEYS_PER_RANGE: usize = 256;
/// The maximum number of ranges in a query.
pub const MAX_RANGES: usize = 64;
/// The interval between full comparisons, which restore entries that a peer deleted under a wrong clock or a shorter
/// retention.
const FULL_COMPARISON_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Consecutive entries of one node's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    /// The key that precedes the range.
    pub after: AuditKey,
    /// The last key in the range.
    pub last: AuditKey,
    digest: [u8; 16],
}

impl KeyRange {
    /// The range of these keys, which follow `after`. `None` if there are none.
    pub fn new(after: AuditKey, keys: &[AuditKey]) -> Option<KeyRange> {
        let digest = Digest::of(&Vec::from_iter(keys.iter().flat_map(|key| key.1))).0;
        Some(KeyRange { after, last: *keys.last()?, digest })
    }
}

/// Entries from before this time have expired. The purge mark advances only with a confirmed clock.
pub fn expired_before(view: &View) -> Wall {
    view.entries.purge_mark().before(view.audit_retention() + MAX_CLOCK_CORRECTION)
}

/// The running time between two deletions of expired entries.
pub const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);

/// Advances a node's expiry clock after [`EXPIRY_INTERVAL`]. It follows the purge mark at a limited speed, because a
/// single node, or peers with the same wrong time, confirm any clock. It never passes `now`, so correcting a fast
/// system clock corrects it too.
pub fn advance_expiry_clock(clock: Wall, mark: Wall, now: Wall) -> Wall {
    mark.clamp(clock, clock.after(4 * EXPIRY_INTERVAL)).min(now)
}

/// A node with this expiry clock deletes the entries from before the returned time.
pub fn deletable_before(view: &View, clock: Wall) -> Wall {
    expired_before(view).min(clock.before(view.audit_retention() + MAX_CLOCK_CORRECTION))
}

/// The state of the repair of one peer.
#[derive(Debug, Default)]
pub struct AuditRepair {
    /// The peer may lack entries after this key.
    pub position: Option<AuditKey>,
    /// The last local row that `position` accounts for. `None` at the start of a full comparison.
    pub last_row: Option<i64>,
    incarnations: Option<(Incarnation, Incarnation)>,
    next_attempt_at: Tick,
    next_full_comparison_at: Tick,
    failures: u32,
}

impl AuditRepair {
    /// Whether to look for added rows, and to compare from `position`.
    pub fn poll_comparison_due(&mut self, view: &View, peer: NodeId, now: Tick) -> bool {
        if !view.may(Activity::Validate) || !view.nodes.contains_key(&peer) {
            return false;
        }
        // A new incarnation may run on another database.
        let incarnations = view.nodes.get(&peer).map(|record| (view.identity.incarnation, record.incarnation));
        if trigger(Mutant::LostAuditLogNotRepaired, incarnations != self.incarnations)
            || now >= self.next_full_comparison_at
        {
            let position = Some(AuditKey(expired_before(view).0 as i64, [0; 16]));
            *self = AuditRepair {
                position,
                incarnations,
                next_full_comparison_at: now.after(FULL_COMPARISON_INTERVAL),
                ..AuditRepair::default()
            };
        }
        now >= self.next_attempt_at
    }

    /// Records the last row, and the earliest time among the replicated entries that were added since `last_row`.
    pub fn record_added_rows(&mut self, (last_row, earliest_ms): (i64, Option<i64>)) {
        self.position = earliest_ms.map(|at_ms| AuditKey(at_ms, [0; 16])).into_iter().chain(self.position).min();
        self.last_row = Some(last_row);
    }

    /// Schedules the next attempt. An unfinished comparison is retried sooner.
    pub fn end_attempt(&mut self, view: &View, now: Tick) {
        let heartbeat = view.config.gossip.heartbeat;
        self.failures = if self.position.is_some() { (self.failures + 1).min(16) } else { 0 };
        let backoff = Duration::from_millis(250 << self.failures).min(heartbeat);
        self.next_attempt_at = now.after(if self.failures > 0 { backoff } else { heartbeat });
    }
}
