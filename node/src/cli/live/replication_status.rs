//! Determines for `symbolon status` whether a peer is in sync with the queried node.

use symbolon_api::statistics::Statistics;
use symbolon_api::status::PeerStatus;

/// The state of replication between the queried node and one peer.
pub(super) struct ReplicationStatus {
    /// The number of changes, including revocations, that the peer is not known to have.
    pub lag: u64,
    /// Whether either node lacks changes of the other.
    pub is_behind: bool,
    /// Whether the queried node's latest round with the peer failed.
    pub is_failing: bool,
}

impl ReplicationStatus {
    /// Combines the queried node's counters with the statistics of both nodes, if both responded.
    ///
    /// The digests take precedence: the peer may have received changes from a third node, or made changes of its own
    /// since its last message.
    pub(super) fn new(peer: &PeerStatus, statistics: Option<(&Statistics, &Statistics)>) -> ReplicationStatus {
        let is_equal = statistics.map(|(ours, theirs)| ours.state_digest == theirs.state_digest);
        let lag = if is_equal == Some(true) { 0 } else { peer.lag_changes };

        let is_behind = lag > 0 || is_equal == Some(false);
        let is_failing = peer.counters.get("failures").is_some_and(|count| count != 0);
        ReplicationStatus { lag, is_behind, is_failing }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    fn statistics(state_digest: &str) -> Statistics {
        let statistics = json!({
            "node_id": "01", "crdt_generation": 1, "counts": {}, "peers": { "configured": 1, "discovered": 1 },
            "kem_enrolled": true, "gossip_signing_enrolled": true, "digest": "a", "state_digest": state_digest,
        });
        from_value(statistics).expect("valid statistics")
    }

    #[test]
    fn equal_digests_clear_the_lag() {
        let ours = statistics("x");
        for (case, lag_ops, lag_changes, theirs, expected) in [
            ("synced through a third node", 2, 9, Some(statistics("x")), (0, false)),
            ("lacks revocations", 0, 7, Some(statistics("y")), (7, true)),
            ("has revocations of its own", 0, 0, Some(statistics("y")), (0, true)),
            ("no response", 2, 2, None, (2, true)),
        ] {
            let counters = serde_json::Map::new();
            let peer = PeerStatus {
                last_exchange: None,
                clock_offset_ms: None,
                lag_ops,
                lag_changes,
                version_mismatch: false,
                counters,
            };
            let status = ReplicationStatus::new(&peer, theirs.as_ref().map(|theirs| (&ours, theirs)));
            assert_eq!((status.lag, status.is_behind), expected, "{case}");
        }
    }
}
