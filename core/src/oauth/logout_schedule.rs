//! Decides when a node retries the back-channel logout of sessions whose apps have not all been notified.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::mutants::mutate;
use crate::state::View;
use crate::time::Tick;

/// A node waits this long for each other node with a lower id, so that they do not all notify the same apps.
const NODE_STAGGER_MS: u64 = 30_000;
/// The delay before a failed logout notification is retried. It doubles with each further failure.
const INITIAL_BACKOFF_MS: u64 = 30_000;
const MAX_BACKOFF_DOUBLINGS: u32 = 7;
/// The maximum number of sessions whose apps are notified in one pass.
const MAX_SESSIONS_PER_SCAN: usize = 256;

/// Ended sessions whose apps have not all been notified. Each node keeps its own schedule in memory.
#[derive(Default)]
pub struct LogoutSchedule(BTreeMap<[u8; 16], LogoutRetry>);

/// The next attempt to notify the apps of one session.
struct LogoutRetry {
    due: Tick,
    failures: u32,
}

impl LogoutSchedule {
    /// How often a node calls [`LogoutSchedule::scan`].
    pub const SCAN_INTERVAL: Duration = Duration::from_secs(10);

    /// Updates the schedule from the state, and returns the sessions whose apps this node should notify now.
    pub fn scan(&mut self, view: &View, now: Tick) -> Vec<[u8; 16]> {
        let rank = view.pinned.keys().filter(|peer| **peer < view.identity.node).count() as u64;
        self.set_pending_sessions(&view.pending_logouts(), Tick(now.0 + NODE_STAGGER_MS * rank));
        self.due_sessions(now)
    }

    /// Records that the attempt that began at `now` did not reach all apps of this session.
    pub fn record_failure(&mut self, sid: [u8; 16], now: Tick) {
        if let Some(session) = self.0.get_mut(&sid) {
            let pause_ms = INITIAL_BACKOFF_MS << session.failures.min(MAX_BACKOFF_DOUBLINGS);
            *session = LogoutRetry { due: Tick(now.0 + pause_ms), failures: session.failures + 1 };
        }
    }

    /// Sets the sessions whose apps still need a logout token. New sessions are tried from `first` on.
    fn set_pending_sessions(&mut self, pending: &[[u8; 16]], first: Tick) {
        self.0.retain(|sid, _| pending.contains(sid));
        mutate!(LogoutRetryPostponed, {
            self.0.values_mut().for_each(|session| session.due = session.due.after(Self::SCAN_INTERVAL));
        });
        for sid in pending {
            // An existing entry keeps its time, or every scan would postpone it again.
            self.0.entry(*sid).or_insert(LogoutRetry { due: first, failures: 0 });
        }
    }

    /// The sessions that are due for an attempt. Those that have waited longest come first, so an app that is down for
    /// days delays no other one.
    fn due_sessions(&self, now: Tick) -> Vec<[u8; 16]> {
        let mut due: Vec<_> = self.0.iter().map(|(sid, session)| (session.due, *sid)).collect();
        due.retain(|(due, _)| *due <= now);
        due.sort_unstable();
        due.into_iter().map(|(_, sid)| sid).take(MAX_SESSIONS_PER_SCAN).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreachable_apps_do_not_starve_other_sessions() {
        let sid = |number: usize| (number as u128).to_be_bytes();
        let pending: Vec<_> = (0..2 * MAX_SESSIONS_PER_SCAN + 1).map(sid).collect();
        let (mut schedule, mut tried) = (LogoutSchedule::default(), BTreeMap::<_, usize>::new());
        for now in [Tick(0), Tick(10_000), Tick(20_000)] {
            schedule.set_pending_sessions(&pending, now);
            for sid in schedule.due_sessions(now) {
                schedule.record_failure(sid, now);
                *tried.entry(sid).or_default() += 1;
            }
        }
        assert!(tried.len() == pending.len() && tried.values().all(|times| *times == 1), "each had one turn");
    }
}
