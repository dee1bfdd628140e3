//! Clock faults and time skips.

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::{ClockShift, Plan, Span};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepClock {
    #[serde(rename = "step-clock")]
    pub by: ClockShift,
    /// The fault also ends when the process starts again.
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Stops the wall clock. After the fault it is right again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FreezeClock {
    #[serde(rename = "freeze-clock")]
    pub yes: TrueFlag,
    /// The fault also ends when the process starts again.
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// An operator confirms the time on a node that distrusts its own clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptClock {
    #[serde(rename = "accept-clock")]
    pub yes: TrueFlag,
}

/// NTP confirms the node's wall clock, without changing it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerifyClock {
    #[serde(rename = "verify-clock")]
    pub yes: TrueFlag,
}

/// Stops all running nodes, advances every wall clock, and starts those nodes again. The time of the run, to which `at`
/// and `for` refer, does not advance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SkipTime {
    #[serde(rename = "skip-time")]
    pub span: Span,
    /// Whether the time passes in hops with some uptime between them, so that no running node is long absent.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub running: bool,
}

impl SkipTime {
    const MAX_HOP_MS: u64 = 6 * 24 * 3_600_000;

    /// The time between two hops. A node without reachable peers serves only after two heartbeats.
    pub(crate) fn uptime_ms(plan: &Plan) -> u64 {
        2 * plan.gossip.heartbeat_ms() + 1_500
    }

    pub(crate) fn hop_count(&self) -> u64 {
        if self.running { self.span.ms().div_ceil(Self::MAX_HOP_MS).max(1) } else { 1 }
    }

    /// The time of the run between the first hop and the last.
    pub fn duration_ms(&self, plan: &Plan) -> u64 {
        (self.hop_count() - 1) * Self::uptime_ms(plan)
    }
}

/// Restarts the node with a wrong wall clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootClock {
    #[serde(rename = "boot-clock")]
    pub time: BootTime,
    /// The fault also ends when the process starts again.
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(expecting = "expected \"1970\" or a shift such as \"-3h\"")]
pub enum BootTime {
    #[serde(rename = "1970")]
    UnixEpoch,
    #[serde(untagged)]
    Shifted(ClockShift),
}
