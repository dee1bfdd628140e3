//! Exports the gossip counters as metrics. The replica's counters reset at each boot, but the metrics keep counting.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use metrics::{Key, Recorder};
use symbolon_core::fault::Reject;
use symbolon_core::gossip::Stats;
use symbolon_core::time::Wall;

use super::Metrics;
use super::meters::{METADATA, metric_key};

/// The last values read from the counters of one incarnation of the replica.
#[derive(Default)]
pub(super) struct CounterSnapshot {
    started_at: Wall,
    counts: BTreeMap<Key, u64>,
}

impl Metrics {
    /// Adds the increase of the replica's gossip counters since the last reading to the metrics.
    pub(super) fn record_gossip_stats(&self, stats: &Stats) {
        let mut snapshot = self.last_snapshot.lock().unwrap_or_else(PoisonError::into_inner);
        // The replica has restarted, so its counters began again at zero.
        if snapshot.started_at != stats.started_at {
            *snapshot = CounterSnapshot { started_at: stats.started_at, counts: BTreeMap::new() };
        }
        let mut count = |name, labels: &[(&'static str, &str)], value: u64| {
            let key = metric_key(name, labels);
            let before = snapshot.counts.insert(key.clone(), value).unwrap_or_default();
            self.recorder.register_counter(&key, &METADATA).increment(value.saturating_sub(before));
        };
        count("symbolon_gossip_rounds_completed_total", &[], stats.rounds_completed);
        count("symbolon_gossip_rounds_failed_total", &[], stats.rounds_failed);
        count("symbolon_gossip_skips_total", &[], stats.skips);
        count("symbolon_gossip_pushes_total", &[], stats.pushes);
        for reason in Reject::ALL {
            let refused = stats.rejects.get(&reason).copied().unwrap_or_default();
            count("symbolon_gossip_rejects_total", &[("reason", reason.name())], refused);
        }
        count("symbolon_gossip_unproven_total", &[], stats.unproven);
        for (node, peer) in &stats.peers {
            let node = node.to_string();
            let labels = [("peer", node.as_str())];
            count("symbolon_peer_bytes_in_total", &labels, peer.bytes_in);
            count("symbolon_peer_bytes_out_total", &labels, peer.bytes_out);
            count("symbolon_peer_frames_in_total", &labels, peer.frames_in);
            count("symbolon_peer_frames_out_total", &labels, peer.frames_out);
            count("symbolon_peer_skips_total", &labels, peer.skips);
            count("symbolon_peer_rejects_total", &labels, peer.rejects.values().sum());
            self.labeled_gauge("symbolon_peer_lag_ops", &labels).set(peer.lag_ops as f64);
            self.labeled_gauge("symbolon_peer_lag_changes", &labels).set(peer.lag_changes() as f64);
            self.labeled_gauge("symbolon_peer_consecutive_failures", &labels).set(f64::from(peer.failures));
            if let Some(last) = peer.last_exchange {
                self.labeled_gauge("symbolon_peer_last_exchange_seconds", &labels).set(last.0 as f64 / 1e3);
            }
            if let Some(offset_ms) = peer.clock_offset_ms {
                self.labeled_gauge("symbolon_peer_clock_offset_seconds", &labels).set(offset_ms as f64 / 1e3);
            }
        }
    }
}
