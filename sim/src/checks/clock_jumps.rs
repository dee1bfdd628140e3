//! Checks that a node reports a clock jump and stops serving when its wall clock steps by more than the allowed
//! drift, in either direction.

use std::collections::BTreeMap;

use symbolon_core::replica::Fact;
use symbolon_core::state::View;
use symbolon_core::time::Wall;

use super::{Check, KindSet, Moment, Observation, Result, ensure};
use crate::plan::StepAction;

#[derive(Default)]
pub(super) struct ClockJumpCheck {
    /// The true time and the wall clock at each node's latest publication, if the node trusted its clock then.
    trusted: BTreeMap<usize, (u64, Wall)>,
}

fn has_unready_reason(view: &View, reason: &str) -> bool {
    view.readiness.reasons.iter().any(|(name, _)| name.starts_with(reason))
}

impl Check for ClockJumpCheck {
    fn watches(&self) -> KindSet {
        KindSet::BOOTED | KindSet::NOTED | KindSet::PUBLISHED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        // Peers may confirm the new time in the same event, so that no published view shows the jump.
        let is_reported = matches!(observation, Observation::Noted(Fact::Readiness { reasons }) if reasons.contains(&"clock_jumped"));
        if is_reported || matches!(observation, Observation::Booted { .. }) {
            self.trusted.remove(&moment.node);
        }
        let Observation::Published { after, wall, .. } = observation else { return Ok(()) };
        let previous = self.trusted.remove(&moment.node);
        if has_unready_reason(after, "clock_jumped") {
            return Ok(());
        }
        if !has_unready_reason(after, "clock_") {
            self.trusted.insert(moment.node, (moment.at_ms, *wall));
        }
        let Some((previous_ms, previous_wall)) = previous else { return Ok(()) };
        // Between two publications a clock may also stand still, or take several steps that are each allowed.
        let margin_ms = 2 * after.config.gossip.max_clock_drift.as_millis() as u64;
        let latest = previous_wall.0 + moment.at_ms.saturating_sub(previous_ms) + margin_ms;
        let is_plausible = (previous_wall.0.saturating_sub(margin_ms)..=latest).contains(&wall.0);
        let may_be_accepted = || moment.plan.steps().any(|step| matches!(step.verb, StepAction::AcceptClock(_)));
        ensure!(
            is_plausible || may_be_accepted(),
            "the wall clock of {} jumped {} by about {} ms, but the node does not report clock_jumped",
            moment.name(),
            if *wall < previous_wall { "back" } else { "forward" },
            wall.0.abs_diff(previous_wall.0 + moment.at_ms.saturating_sub(previous_ms))
        );
        Ok(())
    }
}
