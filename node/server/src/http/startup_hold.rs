//! Delays client requests while a starting node becomes ready. A proxy retries a refused connection on another node,
//! but passes a 503 on to the client, so a node that restarts between two health checks would otherwise fail requests.
//!
//! A waiting request occupies its connection and its body is not read yet, so the connection limits bound the wait.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use symbolon_base::ports::Clock;
use symbolon_base::runtime::handle::Handle;
use symbolon_base::telemetry::RouteGroup;
use symbolon_core::state::{Activity, View};
use tokio::time::Instant;

/// No request waits beyond this time after the node's start.
const HOLD_PERIOD: Duration = Duration::from_secs(2);

/// The period after a node's start during which client requests wait for readiness.
pub(super) struct StartupHold {
    deadline: Instant,
    /// Set once a request has found the node ready or the deadline passed, so that later requests skip the wait.
    is_over: AtomicBool,
}

impl StartupHold {
    pub(super) fn starting_now() -> StartupHold {
        StartupHold { deadline: Instant::now() + HOLD_PERIOD, is_over: AtomicBool::new(false) }
    }

    /// Whether a request must call [`StartupHold::wait`]. Probes must report the actual state, and the node needs its
    /// peers' requests to become ready.
    pub(super) fn applies_to(&self, route: RouteGroup) -> bool {
        !self.is_over.load(Ordering::Relaxed)
            && !matches!(route, RouteGroup::Ops | RouteGroup::Sync | RouteGroup::Gossip)
    }

    /// Waits until the node is ready or the period has ended.
    pub(super) async fn wait(&self, handle: &Handle, clock: &dyn Clock) {
        let is_ready = |view: &View| view.may(Activity::Issue(clock.now()));
        if Instant::now() < self.deadline {
            tokio::time::timeout_at(self.deadline, handle.wait_for_view(is_ready)).await.ok();
        }
        self.is_over.store(true, Ordering::Relaxed);
    }
}
