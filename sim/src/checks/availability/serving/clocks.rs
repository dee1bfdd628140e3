//! Derives from the readings of a node's clock, and from the replies that it received, whether the node may doubt that
//! clock, and when it must.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};

use super::{CLOCK_SETTLING_MS, ClusterSample, DETECTION_DELAY_MS, HANDLING_MS, MINUTE_MS, ServingCheck};
use crate::environment::conditions::ActivePeriod;

/// After a larger error, no delayed frame confirms the clock, and an idle node's last write does not hide the error.
const OBVIOUS_ERROR_MS: u64 = 30 * MINUTE_MS;

/// The wall clock of one process.
#[derive(Clone, Default)]
pub(super) struct ClockHistory {
    /// The time of the last sample, and the reading.
    reading: Option<(u64, u64)>,
    /// The sum of the recent steps. A node reads its clock only at events, so it can see several of them as one jump.
    recent_steps_ms: u64,
    /// The start, the latest step, or the end of a pause, whichever is last.
    steady_since_ms: u64,
    /// The node may notice a jump now.
    jump: ActivePeriod,
    /// When the latest reply arrived with which each peer may have voted against the clock.
    disputes: BTreeMap<usize, u64>,
    /// Some vote may be in force.
    dispute: ActivePeriod,
    /// The peers that have replied with the same time since the start or the last jump.
    confirming: BTreeSet<usize>,
    /// A majority has confirmed the clock, or it has settled undisputed, so that it loses no tie.
    is_proven: bool,
    /// The time of a jump or a start that the node cannot have missed, and after which it must await a confirmation.
    unconfirmed_since_ms: Option<u64>,
}

impl ClockHistory {
    /// The clock of a process that starts. `served_ms` is a correct reading from a time at which its database served.
    pub(super) fn at_start(at_ms: u64, wall_ms: u64, served_ms: Option<u64>) -> ClockHistory {
        let is_behind = served_ms.is_some_and(|served_ms| served_ms > wall_ms + OBVIOUS_ERROR_MS);
        ClockHistory {
            steady_since_ms: at_ms,
            unconfirmed_since_ms: is_behind.then_some(at_ms),
            ..ClockHistory::default()
        }
    }

    pub(super) fn may_notice_jump(&self) -> bool {
        self.jump.is_active()
    }

    pub(super) fn may_have_jumped(&self) -> bool {
        self.jump.has_occurred()
    }

    pub(super) fn may_have_votes_since(&self, since_ms: u64) -> bool {
        self.dispute.was_active_since(since_ms)
    }

    pub(super) fn is_proven(&self) -> bool {
        self.is_proven
    }

    /// Whether the node has had time to notice the latest step of its clock.
    pub(super) fn is_steady(&self, at_ms: u64) -> bool {
        at_ms > self.steady_since_ms + DETECTION_DELAY_MS
    }

    pub(super) fn may_have_stepped_after(&self, at_ms: u64) -> bool {
        self.steady_since_ms > at_ms
    }

    /// Whether a reply of this peer can change the record.
    pub(super) fn awaits_reply(&self, peer: usize) -> bool {
        self.disputes.contains_key(&peer) || !(self.is_proven || self.confirming.contains(&peer))
    }

    pub(super) fn record_possible_vote(&mut self, at_ms: u64, peer: usize) {
        self.disputes.insert(peer, at_ms);
        self.dispute.set_active(true, at_ms);
        self.confirming.remove(&peer);
    }

    /// Records a reply with an acceptable time, which the node certainly handles.
    pub(super) fn record_agreement(&mut self, peer: usize, requested_ms: u64) {
        self.disputes.remove(&peer);
        if requested_ms > self.steady_since_ms {
            self.confirming.insert(peer);
        }
    }

    /// A process boots a new replica after a failed write, which knows nothing of earlier jumps and confirmations.
    pub(super) fn record_boot(&mut self, at_ms: u64) {
        self.steady_since_ms = self.steady_since_ms.max(at_ms);
        self.is_proven = false;
        self.confirming.clear();
        if self.jump.has_occurred() {
            self.unconfirmed_since_ms = None;
        }
    }

    pub(super) fn record_operator_acceptance(&mut self) {
        self.unconfirmed_since_ms = None;
    }

    fn record_reading(&mut self, at_ms: u64, wall_ms: u64, drift_ms: u64) {
        let (previous_ms, previous_wall_ms) = self.reading.replace((at_ms, wall_ms)).unwrap_or((at_ms, wall_ms));
        let elapsed_ms = at_ms - previous_ms;
        let step_ms = wall_ms.abs_diff(previous_wall_ms + elapsed_ms);

        // A smaller difference comes from the clock's rate.
        if step_ms > 1 + elapsed_ms / 100 {
            self.unconfirmed_since_ms = (step_ms > OBVIOUS_ERROR_MS && self.is_steady(at_ms)).then_some(at_ms);
            self.recent_steps_ms += step_ms;
            self.steady_since_ms = at_ms;
            if self.recent_steps_ms > drift_ms / 2 {
                self.is_proven = false;
                self.confirming.clear();
            }
        } else if self.is_steady(at_ms) {
            self.recent_steps_ms = 0;
        }
        self.jump.set_active(self.recent_steps_ms > drift_ms / 2, at_ms);
    }
}

impl ClusterSample<'_> {
    pub(super) fn record_clock(&self, clock: &mut ClockHistory, node: usize, was_paused: bool) {
        // A paused node handles its replies, and reads its clock, only when it resumes.
        if was_paused || self.conditions.faults(node).is_paused {
            clock.steady_since_ms = self.at_ms;
            clock.disputes.values_mut().for_each(|at_ms| *at_ms = self.at_ms);
        }
        clock.record_reading(self.at_ms, self.walls_ms[node], self.drift_ms());

        // Manual: "Votes of members that stop responding expire after about 75 seconds", with the default timers.
        let lifetime_ms = self.plan.recovery_ms();
        clock.disputes.retain(|_, at_ms| self.at_ms <= *at_ms + lifetime_ms);
        clock.dispute.set_active(!clock.disputes.is_empty(), self.at_ms);

        let settling_since_ms = self.at_ms.saturating_sub(CLOCK_SETTLING_MS + DETECTION_DELAY_MS);
        let has_settled = clock.steady_since_ms < settling_since_ms
            && !clock.dispute.was_active_since(settling_since_ms)
            && self.is_ready(node);
        let has_majority = !clock.confirming.is_empty() && self.is_majority(node, clock.confirming.len() + 1);
        clock.is_proven |= has_settled || has_majority;
    }

    /// Whether the replies that the node has received may outvote its clock.
    pub(super) fn may_be_outvoted(&self, serving: &ServingCheck, node: usize) -> bool {
        let clock = &serving.nodes[node].clock;
        let votes = clock.disputes.len();
        votes > 0 && (!clock.is_proven || self.is_majority(node, votes))
    }

    /// Checks that a node whose clock has jumped, or is behind its last write, awaits a majority or the settling time.
    pub(super) fn check_unconfirmed_clock(&self, serving: &ServingCheck, node: usize) -> Result<()> {
        let history = &serving.nodes[node];
        let Some(since_ms) = history.clock.unconfirmed_since_ms else { return Ok(()) };
        let is_settling = self.at_ms + HANDLING_MS < since_ms + CLOCK_SETTLING_MS;
        if !is_settling || !history.clock.is_steady(self.at_ms) || !self.is_ready(node) {
            return Ok(());
        }

        // A frame that was sent shortly before the jump is still accepted after it.
        let sent_ms = since_ms.saturating_sub(self.drift_ms());
        let may_confirm = |peer: &usize| {
            let may_have_same_time = self.walls_ms[node].abs_diff(self.walls_ms[*peer]) < 2 * self.drift_ms()
                || self.conditions.periods(*peer).clock_fault.was_active_since(sent_ms);
            (may_have_same_time && history.links[*peer].inbound.was_active_since(sent_ms))
                || self.conditions.attacks.may_forge(node, *peer, since_ms)
        };
        let confirming = self.peers(node).filter(may_confirm).count();
        ensure!(
            confirming > 0 && self.is_majority(node, confirming + 1),
            "serves {} ms after its clock changed, although no majority can have confirmed the time",
            self.at_ms - since_ms
        );
        Ok(())
    }
}
