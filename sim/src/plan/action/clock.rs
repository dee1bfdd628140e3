//! Clock faults and time skips.

use serde::{Deserialize, Serialize};

use super::{Action, ActionDefinition, TrueFlag, for_suffix};
use crate::modes::Nodes;
use crate::modes::runner::{conditions, recovery};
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

/// The reason why live mode does not support clock faults.
pub const REAL_CLOCKS: &str = "real processes use this machine's clock; use a simulated mode";

impl ActionDefinition for StepClock {
    fn action(&self) -> Action<'_> {
        Action::new(format!("step the clock by {}{}", self.by, for_suffix(self.lasts)))
            .simulated_only(Some(REAL_CLOCKS))
            .with_effect(move |nodes, node| {
                let step = nodes.step_clock(node, self.by.0);
                nodes.after(self.lasts, move |nodes| nodes.right_clock(node, Some(step)));
            })
    }
}

impl ActionDefinition for FreezeClock {
    fn action(&self) -> Action<'_> {
        Action::new(format!("freeze the clock{}", for_suffix(self.lasts)))
            .simulated_only(Some(REAL_CLOCKS))
            .with_effect(move |nodes, node| {
                let step = nodes.freeze_clock(node);
                nodes.after(self.lasts, move |nodes| nodes.right_clock(node, Some(step)));
            })
    }
}

impl ActionDefinition for AcceptClock {
    fn action(&self) -> Action<'_> {
        Action::new("accept the clock").with_effect(recovery::accept_clock)
    }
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
    fn uptime_ms(plan: &Plan) -> u64 {
        2 * plan.gossip.heartbeat_ms() + 1_500
    }

    fn hops(&self) -> u64 {
        if self.running { self.span.ms().div_ceil(Self::MAX_HOP_MS).max(1) } else { 1 }
    }

    /// The time of the run between the first hop and the last.
    pub fn duration_ms(&self, plan: &Plan) -> u64 {
        (self.hops() - 1) * Self::uptime_ms(plan)
    }
}

impl ActionDefinition for SkipTime {
    fn action(&self) -> Action<'_> {
        let title = format!("skip {} with the nodes {}", self.span, if self.running { "running" } else { "stopped" });
        Action::new(title).simulated_only(Some(REAL_CLOCKS)).once().with_effect(move |nodes, _| {
            let hop = |nodes: &mut dyn Nodes, span_ms| {
                nodes.stage().into_iter().for_each(|stage| conditions::skip_time(stage, span_ms));
            };
            let hop_ms = self.span.ms() / self.hops();
            hop(nodes, hop_ms + self.span.ms() % self.hops());
            for number in 1..self.hops() {
                nodes.after(Some(Span::of_ms(number * Self::uptime_ms(nodes.plan()))), move |nodes| {
                    hop(nodes, hop_ms)
                });
            }
        })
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

impl ActionDefinition for BootClock {
    fn action(&self) -> Action<'_> {
        let time = match self.time {
            BootTime::UnixEpoch => "in 1970".into(),
            BootTime::Shifted(by) => format!("off by {by}"),
        };
        let title = format!("restart with the clock {time}{}", for_suffix(self.lasts));
        Action::new(title).simulated_only(Some(REAL_CLOCKS)).with_effect(move |nodes, node| {
            let Some(stage) = nodes.stage() else { return };
            let error_ms = match self.time {
                // The operating system takes some seconds to start the node.
                BootTime::UnixEpoch => 10_000 - stage.run().conditions.calendar_ms(stage.at_ms()) as i64,
                BootTime::Shifted(by) => by.0,
            };
            stage.kill(node);
            conditions::set_host(stage, node, |host| host.boot_error_ms = Some(error_ms));
            stage.start(node);
            if let fault @ Some(_) = stage.faults(node).clock_fault {
                nodes.after(self.lasts, move |nodes| nodes.right_clock(node, fault));
            }
        })
    }
}
