//! The sizes and times at which replication and cleanup change their behavior.

use std::time::Duration;

use super::{
    MAX_FRAMES_OF_PEER, MAX_INCARNATIONS, MAX_PART_BYTES, MAX_SESSION_CLIENTS, MAX_WRAPPING_KEYS, OPEN_INCARNATIONS,
};

/// Thresholds that have no option in a node's configuration file. Members need not agree on them, unless a
/// field says so. Simulations lower them to reach the same code with little data and time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Thresholds {
    /// A delta with more cells than this is large: both sides avoid transferring it twice. For a smaller one, a
    /// duplicate costs less than the wait for a message that may be lost.
    pub large_delta_cells: usize,
    /// Both sides give up a delta that has made no progress for this long, so that a peer that vanished does not keep
    /// memory in use.
    pub delta_stall_timeout: Duration,
    /// A limit on the bytes of new expiring entries in one message, in addition to the send window. At least 1.
    pub entry_bytes: usize,
    /// The most requests of one peer that wait for the disk. Further ones are rejected as `busy`. At least 1.
    pub peer_requests: u32,
    /// A node with more incarnations than this closes the older ones. At least 2.
    pub incarnations: usize,
    /// The most tombstones that one round of maintenance drops, because requests wait for its write. At least 1.
    pub tombstone_batch: usize,
    /// A deletion marker stays at least this long, for a member that has just joined through another node.
    pub deletion_marker_ttl: Duration,
    /// A cell with more bytes than this is sent in several parts, so that no number of siblings exceeds a frame.
    pub cell_bytes: usize,
    /// The most signed marks in one part of a delta. At least 1.
    pub part_marks: usize,
    /// The most digests of epochs in one message. At least 1.
    pub epoch_digests: usize,
    /// The number of wrapping keys at which a rotation is refused, and the most that a node's record names. From 1 to
    /// [`MAX_WRAPPING_KEYS`], and the same on all members.
    pub wrapping_keys: usize,
    /// The number of apps at which a session's entry is full. From 1 to [`MAX_SESSION_CLIENTS`], and the same on all
    /// members.
    pub session_apps: usize,
}

impl Thresholds {
    /// The values that every real node uses.
    pub const DEFAULT: Thresholds = Thresholds {
        large_delta_cells: 256,
        delta_stall_timeout: Duration::from_secs(120),
        entry_bytes: usize::MAX,
        peer_requests: MAX_FRAMES_OF_PEER,
        incarnations: MAX_INCARNATIONS,
        tombstone_batch: 2000,
        deletion_marker_ttl: Duration::from_secs(3600),
        cell_bytes: MAX_PART_BYTES / 2,
        part_marks: 1024,
        epoch_digests: 8192,
        wrapping_keys: MAX_WRAPPING_KEYS,
        session_apps: MAX_SESSION_CLIENTS,
    };

    /// The number of incarnations that stay open when a node closes its older ones.
    pub(crate) fn open_incarnations(&self) -> usize {
        self.incarnations * OPEN_INCARNATIONS / MAX_INCARNATIONS
    }

    /// How long a large delta may wait for another peer's, so that a slow or malicious peer cannot block the others.
    /// The pause ends before the delta would count as stalled.
    pub(crate) fn max_delta_pause(&self) -> Duration {
        self.delta_stall_timeout / 2
    }
}
