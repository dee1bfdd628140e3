//! The mutant `give-up-on-peers`: a node's transport stops contacting a peer that has not responded for a minute, and
//! waits for that peer to make contact. That works after a crash, because a restarted node contacts all of its peers.
//! After a long partition, each side waits for the other.

use std::collections::BTreeMap;

use crate::active_mutant::ActiveMutant;

const GIVE_UP_AFTER_MS: u64 = 60_000;

/// Tracks which peers each node has given up on. Without the mutant, there are none.
#[derive(Default)]
pub(super) struct AbandonedPeers {
    is_enabled: bool,
    /// For each node and peer, the time of the first request since their last contact.
    unanswered_since_ms: BTreeMap<(usize, usize), u64>,
}

impl AbandonedPeers {
    pub(super) fn new(mutant: Option<ActiveMutant>) -> AbandonedPeers {
        AbandonedPeers { is_enabled: mutant == Some(ActiveMutant::GiveUpOnPeers), ..AbandonedPeers::default() }
    }

    /// Records a request or a probe, and returns whether the sender's transport discards it.
    pub(super) fn discards_request(&mut self, link: (usize, usize), at_ms: u64) -> bool {
        self.is_enabled && at_ms >= *self.unanswered_since_ms.entry(link).or_insert(at_ms) + GIVE_UP_AFTER_MS
    }

    /// Records a completed exchange between two nodes.
    pub(super) fn record_contact(&mut self, one: usize, other: usize) {
        self.unanswered_since_ms.remove(&(one, other));
        self.unanswered_since_ms.remove(&(other, one));
    }

    /// Records the start of a process, which contacts all peers again.
    pub(super) fn record_start(&mut self, node: usize) {
        self.unanswered_since_ms.retain(|(from, _), _| *from != node);
    }
}
