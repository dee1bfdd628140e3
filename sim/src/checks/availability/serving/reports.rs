//! Checks the reasons and alarms that a node reports: each needs a cause, and some causes require one.

use anyhow::{Result, ensure};
use symbolon_core::state::View;

use super::{ClusterSample, DETECTION_DELAY_MS, ServingCheck, reports};
use crate::environment::conditions::FaultPeriods;

/// The conditions that are both a reason and an alarm.
const ALARMING_REASONS: [&str; 4] = ["unconfirmed", "long_absence", "cloned", "store_stalled"];

pub(super) fn raises(view: &View, alarm: &str) -> bool {
    view.readiness.alarms.iter().any(|(name, _)| *name == alarm)
}

impl ClusterSample<'_> {
    pub(super) fn check_reports(&self, serving: &ServingCheck, node: usize, view: &View) -> Result<()> {
        // A paused node, or one whose disk has failed, does not update its reports.
        let faults = self.conditions.faults(node);
        if faults.is_paused || faults.has_failed_disk {
            return Ok(());
        }

        for (name, _) in view.readiness.reasons.iter().chain(&view.readiness.alarms) {
            ensure!(self.has_cause(serving, node, view, name), "reports `{name}`, although no fault explains it");
        }
        for name in ALARMING_REASONS {
            ensure!(!reports(view, name) || raises(view, name), "reports `{name}`, but does not raise that alarm");
        }

        // An isolated clone omits its other reasons.
        ensure!(
            !self.has_lost_vote(serving, node, view) || reports(view, "clock_outvoted") || reports(view, "cloned"),
            "does not report `clock_outvoted`, although a majority of the members have replied with another time"
        );
        ensure!(
            !self.is_vote_tied(serving, node, view) || raises(view, "clock_disagreement"),
            "serves without the alarm `clock_disagreement`, although half of the members reject its clock"
        );
        Ok(())
    }

    /// Whether an event explains a reason or an alarm. Those that every outage may have are limited by its length.
    fn has_cause(&self, serving: &ServingCheck, node: usize, view: &View, name: &str) -> bool {
        let history = &serving.nodes[node];
        let periods = self.conditions.periods(node);
        let is_attacked = self.conditions.attacks.is_cloned(node) || self.conditions.has_occurred(|it| it.hostile);
        match name {
            "clock_jumped" => history.clock.may_have_jumped(),
            "clock_outvoted" | "clock_disagreement" => {
                history.clock.may_have_votes_since(self.at_ms.saturating_sub(DETECTION_DELAY_MS))
                    || !history.clock.is_steady(self.at_ms)
            }
            // A wrong time stays in the data that it has dated.
            "clock_behind" => is_attacked || self.conditions.on_any_node(FaultPeriods::had_wrong_clock),
            "unconfirmed" => is_attacked || history.may_be_unconfirmed || history.may_doubt_clock,
            "long_absence" => is_attacked || serving.may_exceed_max_absence(node) || history.may_doubt_clock,
            "not_a_member" => is_attacked || self.may_lose_membership(serving, node),
            "cloned" => is_attacked,
            // A lost database's fast clock may have dated its changes after the start of this process.
            "impersonated" => is_attacked || (periods.data_loss.has_occurred() && periods.had_wrong_clock()),
            "changes_missing" => is_attacked || self.may_have_missed_rounds(serving, node, view),
            _ => true,
        }
    }

    /// Whether the node may not have completed a round with every peer since their link last failed.
    fn may_have_missed_rounds(&self, serving: &ServingCheck, node: usize, view: &View) -> bool {
        let since_ms = self.at_ms.saturating_sub(self.plan.recovery_ms() + self.transfer_ms(node, view));
        let is_connected = |peer: usize| {
            serving.log.connected_ms.get(&(node, peer)).is_some_and(|connected_ms| *connected_ms < since_ms)
        };
        serving.peers_of(node, view).filter(|peer| is_connected(*peer)).count() < view.pinned.len()
    }

    /// Whether the node serves, and has had time to learn that at least half of the members agree on another time.
    fn is_vote_tied(&self, serving: &ServingCheck, node: usize, view: &View) -> bool {
        view.readiness.is_ready() && self.settled_opposition(serving, node, view) * 2 > view.pinned.len()
    }
}
