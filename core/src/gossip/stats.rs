//! Gossip statistics: one snapshot for the `stats` endpoint, metrics and operators.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::crdt::{Digest, NodeId};
use crate::fault::Reject;
use crate::time::Wall;

/// Counters since boot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// The time when this incarnation started.
    pub started_at: Wall,
    /// Rounds that succeeded.
    pub rounds_completed: u64,
    /// The end of the last successful round.
    pub last_round_at: Option<Wall>,
    /// Rounds that failed.
    pub rounds_failed: u64,
    /// Rounds that were skipped because the peer had the same data.
    pub skips: u64,
    /// Rounds opened at once to push a local or merged change.
    pub pushes: u64,
    /// Writes that the disk refused.
    pub persist_errors: u64,
    /// Requested wrapping keys that no peer delivered.
    pub wrapping_key_pull_errors: u64,
    /// The number of divergence alarms: equal version vectors with different digests.
    pub divergences: u64,
    /// Changes in this node's name that are older than this process, and that peers sent back. Either this node's database had lost
    /// them, or somebody else made them.
    pub restored_ops: u64,
    /// How often a peer sent something that somebody else had signed with this node's key since this process began.
    pub impersonations: u64,
    /// Peers with a current divergence alarm.
    pub alarms: BTreeSet<NodeId>,
    /// The greatest sequence number that this incarnation wrote.
    pub generation: u64,
    /// The root digest of the live cells, hexadecimal.
    pub digest: String,
    /// One digest of all that this node holds: cells, records and expiring entries.
    pub state: Digest,
    /// Refused frames by reason, including the unproven ones.
    pub rejects: BTreeMap<Reject, u64>,
    /// Refused frames without a valid signature of a pinned peer. They count for no peer, because anyone can send them.
    pub unproven: u64,
    /// Counters by peer.
    pub peers: BTreeMap<NodeId, PeerStats>,
}

/// Counters for one peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerStats {
    /// The peer's name, once its record is known.
    pub name: Option<Arc<str>>,
    /// The address to connect to.
    pub address: Arc<str>,
    /// The time of the last frame from this peer.
    pub last_exchange: Option<Wall>,
    /// Received cells that changed something here.
    pub cells_in: u64,
    /// Cells sent.
    pub cells_out: u64,
    /// Frame bytes received.
    pub bytes_in: u64,
    /// Frame bytes sent.
    pub bytes_out: u64,
    /// Frames received.
    pub frames_in: u64,
    /// Frames sent.
    pub frames_out: u64,
    /// Rounds that were skipped because the peer had the same data.
    pub skips: u64,
    /// Consecutive failed rounds up to now.
    pub failures: u32,
    /// Refused frames by reason. The peer has signed each of them.
    pub rejects: BTreeMap<Reject, u64>,
    /// The peer's clock minus ours at its last frame, in milliseconds.
    pub clock_offset_ms: Option<i64>,
    /// The duration of the last round trip. Half of it bounds the error of `clock_offset_ms`.
    pub round_trip: Option<Duration>,
    /// The number of our ops that the peer has not acknowledged.
    pub lag_ops: u64,
    /// The number of changes to expiring entries, such as token revocations, that the peer has not acknowledged.
    pub lag_entries: u64,
    /// The number of buckets, of 256, that differ while there is a divergence alarm. `None` until the peer has sent
    /// its own.
    pub diverging_buckets: Option<usize>,
    /// The digest of all that the peer held at its last message, as in [`Stats::state`]. The two are equal when neither side has
    /// anything left to send.
    pub state: Option<Digest>,
    /// Rounds that failed since the last message from the peer.
    pub failures_unheard: u32,
    /// True if the peer has another wire version, so that nothing replicates between it and this node.
    pub has_other_version: bool,
}

impl PeerStats {
    /// The number of changes that the peer has not acknowledged: ops and expiring entries together.
    pub fn lag_changes(&self) -> u64 {
        self.lag_ops.saturating_add(self.lag_entries)
    }
}

/// One digest of all that a node holds.
pub(crate) fn joint(cells: Digest, records: Digest, expiring: Digest) -> Digest {
    Digest::of(&[cells.0, records.0, expiring.0].concat())
}
