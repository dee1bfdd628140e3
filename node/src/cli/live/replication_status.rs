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
    /// Whether the comparison omits revocations, because one of the nodes runs an older release.
    pub is_partial: bool,
}

impl ReplicationStatus {
    /// Combines the queried node's counters with the statistics of both nodes, if both responded.
    ///
    /// The digests take precedence: the peer may have received changes from a third node, or made changes of its own
    /// since its last message.
    pub(super) fn new(peer: &PeerStatus, statistics: Option<(&Statistics, &Statistics)>) -> ReplicationStatus {
        let unacknowledged = peer.lag_changes.unwrap_or(peer.lag_ops);
        let comparison = statistics.map(|(ours, theirs)| ours.has_same_state(theirs));
        let lag = match comparison {
            Some(Some(true)) => 0,
            // Only the collections are known to be equal, so the expiring entries still count.
            Some(None) => unacknowledged.saturating_sub(peer.lag_ops),
            Some(Some(false)) | None => unacknowledged,
        };

        let is_behind = lag > 0 || comparison == Some(Some(false));

        // An older node keeps its count after the peer's own rounds have brought both in sync.
        let is_count_current = peer.lag_changes.is_some() || is_behind;
        let is_failing = is_count_current && peer.counters.get("failures").is_some_and(|count| count != 0);

        ReplicationStatus { lag, is_behind, is_failing, is_partial: comparison == Some(None) }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    fn statistics(digest: &str, state_digest: Option<&str>) -> Statistics {
        let statistics = json!({
            "node_id": "01", "crdt_generation": 1, "counts": {}, "peers": { "configured": 1, "discovered": 1 },
            "kem_enrolled": true, "gossip_signing_enrolled": true, "digest": digest, "state_digest": state_digest,
        });
        from_value(statistics).expect("valid statistics")
    }

    #[test]
    fn digests_clear_only_the_lag_that_they_cover() {
        let ours = statistics("a", Some("x"));
        for (case, lag_ops, lag_changes, theirs, expected) in [
            ("synced through a third node", 2, Some(9), Some(statistics("a", Some("x"))), (0, false)),
            ("lacks revocations", 0, Some(7), Some(statistics("a", Some("y"))), (7, true)),
            ("has revocations of its own", 0, Some(0), Some(statistics("a", Some("y"))), (0, true)),
            ("older peer with equal collections", 2, Some(9), Some(statistics("a", None)), (7, true)),
            ("older peer in sync", 0, Some(0), Some(statistics("a", None)), (0, false)),
            ("older peer with other collections", 0, Some(0), Some(statistics("b", None)), (0, true)),
            ("older queried node, and no response", 2, None, None, (2, true)),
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

    #[test]
    fn older_node_in_sync_is_reported_as_partly_compared_instead_of_failing() {
        for (lag_changes, state_digest, expected) in
            [(None, None, (false, true)), (Some(0), Some("x"), (true, false))]
        {
            let counters = from_value(json!({ "failures": 1 })).expect("an object");
            let peer = PeerStatus {
                last_exchange: None,
                clock_offset_ms: None,
                lag_ops: 0,
                lag_changes,
                version_mismatch: false,
                counters,
            };
            let both = statistics("a", state_digest);
            let status = ReplicationStatus::new(&peer, Some((&both, &both)));
            assert_eq!((status.is_failing, status.is_partial), expected);
        }
    }
}
