//! Lowers a random subset of the nodes' internal thresholds, so that the code for large transfers, overload and cleanup
//! runs amid the requests and faults of an ordinary plan.

use std::num::{NonZeroU32, NonZeroUsize};

use super::generate::one_of;
use crate::plan::{GossipSettings, KeyedRng, Span, ThresholdSettings};

pub(super) fn lower_thresholds(gossip: &mut GossipSettings, rng: KeyedRng) {
    // A transfer must survive the pause after a failed round.
    let retry_ms = gossip.heartbeat_ms() + 2 * gossip.config().round_timeout.as_millis() as u64;

    gossip.thresholds = ThresholdSettings {
        large_delta_cells: optional_size(rng.at(0), &[2, 4, 8]),
        delta_stall_timeout: optional(rng.at(1), &[retry_ms]).map(Span::from_ms),
        entry_bytes: optional_size(rng.at(2), &[100, 400]),
        peer_requests: rng.at(3).permille(500).then_some(NonZeroU32::MIN),
        incarnations: optional(rng.at(4), &[2]).map(|count| count as usize),
        tombstone_batch: optional_size(rng.at(5), &[8]),
        deletion_marker_ttl: optional(rng.at(6), &[0, 2_000]).map(Span::from_ms),
        cell_bytes: optional_size(rng.at(7), &[100, 400]),
        part_marks: optional_size(rng.at(8), &[2, 4]),
        epoch_digests: optional_size(rng.at(9), &[1, 2]),
        wrapping_keys: optional_size(rng.at(10), &[2]),
        session_apps: optional_size(rng.at(11), &[1]),
    };

    // A large delta differs from others only if it has several parts.
    if let Some(cells) = gossip.thresholds.large_delta_cells {
        gossip.part_cells.get_or_insert(2 * cells.get());
    }
}

/// One of these values, in half of the cases.
fn optional(rng: KeyedRng, values: &[u64]) -> Option<u64> {
    rng.at(0).permille(500).then(|| one_of(rng.at(1), values))
}

fn optional_size(rng: KeyedRng, values: &[u64]) -> Option<NonZeroUsize> {
    NonZeroUsize::new(optional(rng, values)? as usize)
}
