//! Faults of a node's clock.

use serde::{Deserialize, Serialize};

use super::{Action, Describe, Yes, lasting};
use crate::plan::{Shift, Span};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepClock {
    #[serde(rename = "step-clock")]
    pub by: Shift,
    /// The fault also ends when the process starts again.
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Stops the wall clock. After the fault it is right again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FreezeClock {
    #[serde(rename = "freeze-clock")]
    pub yes: Yes,
    /// The fault also ends when the process starts again.
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// An operator confirms the time on a node that distrusts its own clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptClock {
    #[serde(rename = "accept-clock")]
    pub yes: Yes,
}

/// The reason why the live world has no faults of clocks.
pub const REAL_CLOCKS: &str = "real processes use this machine's clock; use a simulated mode";

impl Describe for StepClock {
    fn action(&self) -> Action<'_> {
        Action::new(format!("step the clock by {}{}", self.by, lasting(self.lasts))).unreal(Some(REAL_CLOCKS)).acts(
            move |nodes, node| {
                let step = nodes.step_clock(node, self.by.0);
                nodes.after(self.lasts, move |nodes| nodes.right_clock(node, Some(step)));
            },
        )
    }
}

impl Describe for FreezeClock {
    fn action(&self) -> Action<'_> {
        Action::new(format!("freeze the clock{}", lasting(self.lasts))).unreal(Some(REAL_CLOCKS)).acts(
            move |nodes, node| {
                let step = nodes.freeze_clock(node);
                nodes.after(self.lasts, move |nodes| nodes.right_clock(node, Some(step)));
            },
        )
    }
}

impl Describe for AcceptClock {
    fn action(&self) -> Action<'_> {
        Action::new("accept the clock").acts(move |nodes, node| nodes.accept_clock(node))
    }
}
