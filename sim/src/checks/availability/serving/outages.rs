//! Checks the invariant `serving`.
//!
//! A node that serves may stop only while it is *exposed* to a cause, such as a jump of its clock. Lost messages and
//! unreachable peers are no such cause. An *outage* lasts from then, or from a start, until the node serves again. It
//! has a time limit, which is suspended while the manual lets the node wait.

use std::sync::Arc;

use anyhow::{Result, ensure};
use symbolon_core::state::View;

use super::{CLOCK_SETTLING_MS, ClusterSample, DAY_MS, DETECTION_DELAY_MS, HANDLING_MS, SERVING, ServingCheck};
use crate::coverage::NamedCounters;
use crate::observation::Observation;

/// Samples are not evenly spaced, so verdicts and exemptions count units of this much of a node's running time.
const VERDICT_UNIT_MS: u64 = 100;

/// The event that explains why a node may not serve, as `fuzz` prints it.
type Cause = &'static str;

const START: Cause = "process started";

#[derive(Clone, Default)]
pub(super) struct OutageHistory {
    open: Option<Outage>,
    /// The latest sample at which the node was exposed, and the cause.
    exposed: Option<(u64, Cause)>,
    /// A view since the last sample in which the node was not ready.
    unready: Option<Arc<View>>,
    /// The last sample, if the same process ran at that time.
    sampled_ms: Option<u64>,
}

#[derive(Clone, Copy)]
struct Outage {
    /// The latest event that began or prolonged the outage.
    cause: Cause,
    /// When the time limit began.
    since_ms: u64,
}

impl OutageHistory {
    pub(super) fn observe(&mut self, at_ms: u64, observation: &Observation<'_>) {
        match observation {
            Observation::Booted { .. } => self.open = Some(Outage { cause: START, since_ms: at_ms }),
            Observation::Published { after, .. } if !after.readiness.is_ready() => {
                self.unready.get_or_insert_with(|| Arc::clone(after));
            }
            _ => {}
        }
    }

    pub(super) fn record_new_process(&mut self, at_ms: u64) {
        *self = OutageHistory { open: Some(Outage { cause: START, since_ms: at_ms }), ..OutageHistory::default() };
    }
}

impl ClusterSample<'_> {
    /// Checks a running node's readiness since the last sample. `stale` is why the node must not validate, if so.
    pub(super) fn check_serving(
        &self,
        serving: &mut ServingCheck,
        node: usize,
        stale: Option<Cause>,
        tally: &NamedCounters,
    ) -> Result<()> {
        let view = self.views[node].as_ref();
        let exposure = view.map_or(Some(START), |view| stale.or_else(|| self.exposure(serving, node, view)));

        // A cause also covers the time until the next sample.
        let history = &mut serving.nodes[node].outages;
        let previous_ms = history.sampled_ms.replace(self.at_ms).unwrap_or(self.at_ms);
        history.exposed = exposure.map(|cause| (self.at_ms, cause)).or(history.exposed);
        let exposure = history.exposed.filter(|(at_ms, _)| previous_ms <= at_ms + HANDLING_MS);
        let outage = history.open.take().or(exposure.map(|(_, cause)| Outage { cause, since_ms: self.at_ms }));
        let unready = history.unready.take().or_else(|| view.filter(|view| !view.readiness.is_ready()).cloned());

        let units = self.at_ms / VERDICT_UNIT_MS - previous_ms / VERDICT_UNIT_MS;
        let Some(mut outage) = outage else {
            tally.add_verdicts(SERVING.name, units);
            let reasons = unready.as_deref().map(reason_names);
            ensure!(
                reasons.is_none(),
                "stops serving ({}), although no fault explains it",
                reasons.unwrap_or_default()
            );
            return Ok(());
        };

        if !self.is_ready(node) {
            let delay = view.map_or(Some(START), |view| stale.or_else(|| self.reason_to_wait(serving, node, view)));
            match (delay, view) {
                (Some(cause), _) => outage = Outage { cause, since_ms: self.at_ms },
                (None, Some(view)) => {
                    self.check_recovery_time(serving, node, view, outage)?;
                    self.check_catch_up_time(serving, node, view)?;
                }
                (None, None) => {}
            }
            serving.nodes[node].outages.open = Some(outage);
        }

        // While the node must not validate, the verdict is that of `freshness`.
        if stale.is_none() {
            tally.add_exempt(SERVING.name, outage.cause, units);
        }
        Ok(())
    }

    /// Why a node that serves may stop now.
    fn exposure(&self, serving: &ServingCheck, node: usize, view: &View) -> Option<Cause> {
        let history = &serving.nodes[node];
        let since_ms = history.outages.sampled_ms.unwrap_or(self.at_ms);
        let causes = [
            (history.faults.is_paused, "process paused"),
            (self.may_lose_membership(serving, node), "member removed"),
            (self.conditions.periods(node).disk_failed.maybe_active_since(since_ms), "disk failed"),
            (history.commits.may_be_overdue(self.at_ms, view), "commit overdue"),
            (history.clock.may_notice_jump(), "clock jumped"),
            (self.may_be_outvoted(serving, node), "clock disputed"),
            (history.keys.was_lost_since(since_ms), "key withdrawn"),
            (self.may_meet_member(serving, node, view), "member unknown"),
            (self.may_meet_impostor(node), "identity copied"),
            (self.peers(node).any(|peer| self.conditions.attacks.has_forged(node, peer, self.at_ms)), "frame forged"),
        ];
        first_cause(causes)
    }

    /// Whether the node may learn that it is no longer a member, or never was one.
    pub(super) fn may_lose_membership(&self, serving: &ServingCheck, node: usize) -> bool {
        let Some(own) = &serving.nodes[node].gaps.stored else { return false };
        let is_excluded_by =
            |view: &Arc<View>| view.roster.key().is_some() && !view.roster.is_member(own.identity.node);
        if self.may_be_removed(node) {
            return true;
        }
        if !self.plan.is_member(node) {
            return own.roster.key().is_some();
        }

        // An invited node's membership depends on its invitation and on its inviter.
        self.plan.is_newcomer(node)
            && (self.conditions.has_occurred(|faults| faults.removed)
                || self.views.iter().flatten().any(is_excluded_by))
    }

    /// Whether a member that the node does not know may present itself, which is a gap.
    pub(super) fn may_meet_member(&self, serving: &ServingCheck, node: usize, view: &View) -> bool {
        // A peer can also present itself to a node whose backup predates the cluster key.
        let is_unknown = |peer: usize| {
            serving.nodes[peer].gaps.stored.as_ref().is_some_and(|theirs| {
                let id = theirs.identity.node;
                theirs.roster.is_member(id)
                    && id != view.identity.node
                    && !view.pinned.contains_key(&id)
                    && !view.roster.is_removed(id)
            })
        };
        self.peers(node).any(|peer| is_unknown(peer) && self.plan.is_member(peer))
    }

    /// Whether the node may learn that another process has used its identity. Gossip can carry the evidence for one
    /// recovery time after the attack, and again whenever a fault ends or a message is lost.
    pub(super) fn may_meet_impostor(&self, node: usize) -> bool {
        let is_cloned = self.conditions.attacks.is_cloned(node);
        let attacked_ms = self.conditions.periods(node).hostile.ended_ms();
        if !is_cloned && attacked_ms.is_none() {
            return false;
        }

        let since_ms = self.at_ms.saturating_sub(self.plan.recovery_ms());
        let runs_twin = |peer: usize| self.conditions.attacks.is_cloned(peer) && self.views[peer].is_some();
        self.conditions.changed_ms().max(attacked_ms.unwrap_or(0)) >= since_ms
            || self.peers(node).any(|peer| self.disturbance_since(node, peer, since_ms).is_some())
            || (is_cloned && self.peers(node).any(runs_twin))
    }

    /// Why the time limit of an outage does not run now.
    fn reason_to_wait(&self, serving: &ServingCheck, node: usize, view: &View) -> Option<Cause> {
        let history = &serving.nodes[node];
        let is_attacked = |peer: usize| self.conditions.attacks.disrupts(node, peer, self.at_ms);
        let causes = [
            (history.faults.is_paused, "process paused"),
            (self.may_lose_membership(serving, node), "member removed"),
            // Only an operator ends the isolation of a clone.
            (self.conditions.attacks.is_cloned(node), "identity copied"),
            (history.faults.has_failed_disk, "disk failed"),
            (self.conditions.has_disk_fault(node), "disk slow"),
            (self.possibly_reachable_peers(node).any(is_attacked), "link attacked"),
        ];

        first_cause(causes).or_else(|| self.missing_witness(serving, node, view)).or_else(|| {
            self.possibly_reachable_peers(node)
                .find_map(|peer| self.disturbance_since(node, peer, serving.sampled_ms))
        })
    }

    /// Why the manual lets the node wait for its clock to settle, for peers that it cannot reach, or for an operator.
    fn missing_witness(&self, serving: &ServingCheck, node: usize, view: &View) -> Option<Cause> {
        let history = &serving.nodes[node];
        let is_intact = |peer: &usize| !serving.nodes[*peer].may_be_unconfirmed && !serving.was_far_ahead(*peer);
        let agreeing = self.reachable_members(node).filter(|peer| self.clocks_agree(node, *peer));
        let agreeing: Vec<usize> = agreeing.filter(is_intact).collect();
        let has_source = agreeing.iter().any(|peer| self.is_ready(*peer));
        let has_majority = !agreeing.is_empty() && self.is_majority(node, agreeing.len() + 1);

        let opposing = self.possibly_reachable_peers(node).filter(|peer| !self.clocks_agree(node, *peer)).count();
        let may_be_outvoted = opposing > 0 && (!history.clock.is_proven() || self.is_majority(node, opposing));
        let is_settling = history.may_doubt_clock && self.at_ms < history.clock_set_ms + CLOCK_SETTLING_MS;
        // A clock that is more than a day slow looks the same to a node as one that was corrected by more than a day.
        let is_far_behind = history.wall_range_ms.is_some_and(|(_, high_ms)| high_ms > self.walls_ms[node] + DAY_MS);
        let can_repair = history.faults.clock_fault.is_none() && has_majority && has_source;

        let may_be_absent = serving.may_exceed_max_absence(node) && !view.pinned.is_empty();
        let is_joining = self.plan.is_newcomer(node) && history.served_ms.is_none();
        first_cause([
            (may_be_outvoted && !has_majority, "clock disputed"),
            ((is_settling && !has_majority) || (is_far_behind && !can_repair), "clock jumped"),
            (history.may_be_unconfirmed && !has_source, "database lost"),
            (history.unanswered.is_some() && agreeing.len() < view.pinned.len(), "database lost"),
            (may_be_absent && !has_source && !has_majority, "long absence"),
            (is_joining && !has_source, "member joined"),
        ])
    }

    fn check_recovery_time(&self, serving: &ServingCheck, node: usize, view: &View, outage: Outage) -> Result<()> {
        let history = &serving.nodes[node];
        let since_ms = outage.since_ms.max(self.conditions.changed_ms()).max(history.gaps.peer_added_ms);
        let limit_ms = match history.is_restarting_alone {
            true => 2 * self.round_timeout_ms + DETECTION_DELAY_MS,
            false => self.plan.recovery_ms(),
        };

        let within_ms = limit_ms + self.transfer_ms(node, view);
        ensure!(
            self.at_ms <= since_ms + within_ms,
            "must serve within {within_ms} ms, but is not ready ({})",
            reason_names(view)
        );
        Ok(())
    }
}

fn first_cause<const N: usize>(causes: [(bool, Cause); N]) -> Option<Cause> {
    causes.into_iter().find(|(applies, _)| *applies).map(|(_, cause)| cause)
}

fn reason_names(view: &View) -> String {
    Vec::from_iter(view.readiness.reasons.iter().map(|(name, _)| *name)).join(", ")
}
