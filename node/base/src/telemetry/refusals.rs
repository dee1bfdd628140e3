//! Rate-limits log messages about rejected frames, whose senders could otherwise fill the disk.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use tokio::time::Instant;
use tracing::{debug, warn};

/// For each sender and reason, the first refusal is logged at once. The others follow in one line after this time.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Refusals that were logged lately, by sender and reason.
#[derive(Default)]
pub(super) struct RejectionLogLimiter(Mutex<BTreeMap<(Option<NodeId>, Reject), LogWindow>>);

struct LogWindow {
    at: Instant,
    left_out: u64,
}

impl RejectionLogLimiter {
    /// Logs a refused frame, or counts it if there was a line for the same sender and reason lately.
    pub(super) fn log_rejection(&self, from: Option<NodeId>, reason: Reject) {
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(logged) = logged.get_mut(&(from, reason)) {
            logged.left_out += 1;
            return;
        }
        logged.insert((from, reason), LogWindow { at: Instant::now(), left_out: 0 });
        match from {
            // Anyone can send unauthenticated frames. The metrics show how many there are.
            None => debug!(%reason, "unauthenticated frame rejected"),
            Some(from) => warn!(%from, %reason, "frame rejected"),
        }
    }

    /// Logs how many lines were left out. Must be called every few seconds.
    pub(super) fn flush_suppressed(&self, now: Instant) {
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        logged.retain(|(from, reason), logged| {
            if now.saturating_duration_since(logged.at) < LOG_INTERVAL {
                return true;
            }
            let LogWindow { left_out, .. } = std::mem::replace(logged, LogWindow { at: now, left_out: 0 });
            match from {
                // Removing an idle window lets the next rejection be logged immediately.
                _ if left_out == 0 => return false,
                None => debug!(%reason, left_out, "more unauthenticated frames rejected (not logged individually)"),
                Some(from) => warn!(%from, %reason, left_out, "more frames rejected (not logged individually)"),
            }
            true
        });
    }
}
