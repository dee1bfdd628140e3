//! Limits the log lines about a failing store. The replica retries its boot every second, and the log may be on the
//! same full disk.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tracing::{error, info};

/// The same problem is logged again after this time.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// What was last logged about a store that fails.
#[derive(Default)]
pub(super) struct StoreOutage(Mutex<OutageState>);

#[derive(Default)]
struct OutageState {
    /// Whether no replica runs.
    is_down: bool,
    last_logged: Option<LoggedFailure>,
}

struct LoggedFailure {
    problem: String,
    at: Instant,
    suppressed: u64,
}

impl StoreOutage {
    /// Reports that the store failed, or cannot be reopened.
    pub(super) fn report_failure(&self, problem: &str) {
        let (mut state, now) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        let same = state.last_logged.as_mut().filter(|logged| logged.problem == problem);
        let left_out = match same {
            Some(logged) if now.saturating_duration_since(logged.at) < LOG_INTERVAL => {
                logged.suppressed += 1;
                return;
            }
            logged => logged.map_or(0, |logged| logged.suppressed),
        };
        state.last_logged = Some(LoggedFailure { problem: problem.to_owned(), at: now, suppressed: 0 });
        match left_out {
            0 => error!(problem, "the store failed; changes are rejected until it recovers"),
            _ => error!(problem, attempts = left_out, "the store is still failing"),
        }
    }

    /// Notes whether the replica is down.
    pub(super) fn set_down(&self, is_down: bool) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(&mut state.is_down, is_down) && !is_down {
            state.last_logged = None;
            info!("the store has recovered");
        }
    }

    /// Whether the replica is down. Each attempt to start it then reports the same reasons why the node is not ready, which need no further lines.
    pub(super) fn is_down(&self) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).is_down
    }
}
