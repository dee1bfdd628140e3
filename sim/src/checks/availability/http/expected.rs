//! Determines from the injected faults when a node certainly has a reason not to be ready.

use super::HttpScene;
use crate::checks::availability::serving::DETECTION_DELAY_MS;
use crate::plan::StepAction;

/// A node without reachable peers trusts a clock that has been stable for a minute. This leaves a margin for sampling.
const CLOCK_SETTLING_MS: u64 = 59_000;

impl HttpScene<'_> {
    /// Whether a member has been hostile, or the plan's next step makes one so.
    fn may_be_attacked(&self) -> bool {
        self.conditions.has_occurred(|faults| faults.hostile) || self.next_step.is_some_and(StepAction::is_hostile)
    }

    /// After the heal an operator may confirm clocks, and a hostile member can confirm any clock.
    fn may_confirm_clocks(&self) -> bool {
        self.is_healed
            || self.conditions.has_occurred(|faults| faults.clock_accepted)
            || matches!(self.next_step, Some(StepAction::AcceptClock(_)))
            || self.may_be_attacked()
    }

    /// Records whether the node's wall clock has jumped far away from the clocks of all other nodes.
    pub(super) fn sample_clock(&mut self, node: usize) {
        let at_ms = self.at_ms;
        let drift_ms = self.plan.gossip.config().max_clock_drift.as_millis() as u64;
        let error_ms = self.hosts.now(node, at_ms).wall.0 as i64 - self.conditions.calendar_ms(at_ms) as i64;

        let mut others = (0..self.timelines.len()).filter(|other| *other != node);
        let is_alone = error_ms.unsigned_abs() > 2 * drift_ms
            && !others.any(|other| self.conditions.periods(other).had_wrong_clock())
            && !self.may_confirm_clocks();

        let timeline = &mut self.timelines[node];
        let has_jumped =
            timeline.clock_error_ms.replace(error_ms).is_some_and(|former| former.abs_diff(error_ms) > 2 * drift_ms);
        let may_have_settled =
            at_ms >= CLOCK_SETTLING_MS && timeline.clock_jumped.always_active_since(at_ms - CLOCK_SETTLING_MS);
        let is_unsettled = has_jumped || (timeline.clock_jumped.is_active() && !may_have_settled);
        timeline.clock_jumped.set_active(is_alone && is_unsettled, at_ms);
    }

    /// Records whether a node that no other has ever had as a peer is being refused.
    pub(super) fn sample_admission(&mut self, node: usize) {
        if self.plan.is_member(node) || self.timelines[node].was_pinned {
            return;
        }
        let Some(id) = self.timelines[node].view.as_ref().map(|view| view.identity.node) else { return };
        let mut views = self.timelines.iter().filter_map(|other| other.view.as_ref());
        let is_pinned = views.any(|view| view.pinned.contains_key(&id));

        // A node counts as not joined a heartbeat after its start.
        let from_ms = self.at_ms.saturating_sub(self.plan.gossip.heartbeat_ms() + DETECTION_DELAY_MS);
        let is_refused = !is_pinned
            && !self.may_be_attacked()
            && !self.timelines[node].boot.maybe_active_since(from_ms)
            && self.hosts.is_refused(node);

        let timeline = &mut self.timelines[node];
        timeline.was_pinned = is_pinned;
        timeline.refused.set_active(is_refused, self.at_ms);
    }
}
