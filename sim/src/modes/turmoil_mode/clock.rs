//! Time in turmoil mode. True time is the simulation's time, and each node's clocks deviate from it as the plan
//! specifies.

use std::cell::Cell;
use std::sync::Arc;

use symbolon_core::time::Now;
use symbolon_server::runtime::ports::Clock;

use super::host_state::HostState;
use crate::environment::EPOCH_MS;

thread_local! {
    /// The time that the run on this thread has skipped while no node was running. Turmoil's clock does not count it.
    pub(super) static SKIPPED_MS: Cell<u64> = const { Cell::new(0) };
    /// The true Unix time minus the time of the run. `skip-time` steps advance it.
    pub(super) static CALENDAR_START_MS: Cell<u64> = const { Cell::new(EPOCH_MS) };
}

/// The true Unix time in milliseconds. Only code on a simulated host can ask for it.
pub(super) fn calendar_ms() -> u64 {
    CALENDAR_START_MS.get() + true_ms()
}

/// The true time since the beginning of the run. Only code on a simulated host can ask for it.
pub(super) fn true_ms() -> u64 {
    let elapsed = turmoil::sim_elapsed().expect("only code on hosts asks for the time");
    elapsed.as_millis() as u64 + SKIPPED_MS.get()
}

pub(super) struct SkewedClock(pub Arc<HostState>);

impl Clock for SkewedClock {
    fn now(&self) -> Now {
        self.0.suspension.since().unwrap_or_else(|| self.0.clock().now(true_ms()))
    }

    fn micros(&self) -> u64 {
        1000 * true_ms()
    }
}
