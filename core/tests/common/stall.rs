//! Searches for stalled acknowledgements: a caller waits for its change to replicate while the peers have changes of
//! their own to send.

use std::time::Duration;

use symbolon_core::request::{RequiredAcks, WriteConcern};

use super::cluster::{Cluster, scope};

/// A round that the peer starts may fetch a change before it is pushed; the peer must still acknowledge it. Returns the
/// first offset from a change of the peer, in milliseconds, at which a caller waits more than a few round trips.
pub fn first_stall() -> Option<u64> {
    (0..12).find(|apart_ms| {
        let mut cluster = Cluster::with_nodes(2);
        cluster.run_ms(3_000);
        cluster.begin_request(1, scope("theirs"), None);
        cluster.run_ms(*apart_ms);
        let concern = WriteConcern { holders: RequiredAcks::All, within: Duration::from_secs(5) };
        let call = cluster.begin_request(0, scope("ours"), Some(concern));
        cluster.run_ms(100);
        !cluster.answers.remove(&call).is_some_and(|(_, receipt)| receipt.concern_met)
    })
}
