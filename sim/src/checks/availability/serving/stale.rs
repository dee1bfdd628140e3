//! Determines from the injected faults and the delivered replies when a node must know that it is missing changes.

use symbolon_core::state::View;

use super::{ClusterSample, ServingCheck};

/// Why a node must not validate credentials.
#[derive(Clone, Copy)]
pub(super) enum Staleness {
    Removed,
    FailedDisk,
    LongAbsence,
    UnverifiedMembers,
    Outvoted,
}

impl Staleness {
    /// A clause whose subject is the node.
    pub(super) fn description(self) -> &'static str {
        match self {
            Staleness::Removed => "it has left or was expelled",
            Staleness::FailedDisk => "its disk has failed",
            Staleness::LongAbsence => "it was off for more than seven days, and too few members have returned",
            Staleness::UnverifiedMembers => "it was restored on a new machine, and a member has not responded",
            Staleness::Outvoted => "a majority of the members agree on another time",
        }
    }

    /// The reason under which `serving` counts the node's exempt time.
    pub(super) fn exemption(self) -> &'static str {
        match self {
            Staleness::Removed => "member removed",
            Staleness::FailedDisk => "disk failed",
            Staleness::LongAbsence => "long absence",
            Staleness::UnverifiedMembers => "database lost",
            Staleness::Outvoted => "clock disputed",
        }
    }
}

impl ClusterSample<'_> {
    /// Why the node certainly knows that it is missing changes, if it does.
    pub(super) fn staleness(&self, serving: &ServingCheck, node: usize, view: &View) -> Option<Staleness> {
        let history = &serving.nodes[node];
        if history.faults.is_paused || self.may_meet_impostor(node) && self.conditions.attacks.is_cloned(node) {
            return None;
        }

        let has_failed_disk = history.faults.has_failed_disk && self.at_ms > self.conditions.changed_ms();
        // Manual: "A machine without a real-time clock notices the absence only when its clock is corrected."
        let knows_date =
            !history.may_doubt_clock || (history.faults.clock_fault.is_none() && history.clock.is_steady(self.at_ms));
        let awaits_member = history.unanswered.iter().flatten().any(|peer| !self.may_be_removed(*peer));
        let is_outvoted = self.is_majority(node, self.settled_opposition(serving, node, view))
            || self.has_lost_vote(serving, node, view);

        let causes = [
            (view.roster.is_removed(view.identity.node), Staleness::Removed),
            (has_failed_disk && !view.pinned.is_empty(), Staleness::FailedDisk),
            (history.is_absent && knows_date, Staleness::LongAbsence),
            (awaits_member, Staleness::UnverifiedMembers),
            (is_outvoted, Staleness::Outvoted),
        ];
        causes.into_iter().find(|(applies, _)| *applies).map(|(_, cause)| cause)
    }

    /// The number of serving members that agree on a time far from the node's, and that it has had time to ask.
    pub(super) fn settled_opposition(&self, serving: &ServingCheck, node: usize, view: &View) -> usize {
        let limit_ms = 2 * self.drift_ms();
        let is_opposed = |peer: &usize| self.walls_ms[node].abs_diff(self.walls_ms[*peer]) > limit_ms;
        if !self.peers(node).any(|peer| is_opposed(&peer)) {
            return 0;
        }

        // With a smaller fanout, a node chooses peers at random, so no time limit applies to a vote.
        let since_ms = self.at_ms.saturating_sub(self.plan.recovery_ms());
        if self.plan.gossip.config().fanout < view.pinned.len() || self.conditions.changed_ms() >= since_ms {
            return 0;
        }

        let was_asked = |peer: &usize| {
            [node, *peer].iter().all(|end| serving.nodes[*end].gaps.peer_added_ms < since_ms)
                && self.disturbance_since(node, *peer, since_ms).is_none()
        };
        let voters: Vec<usize> = self.reachable_members(node).filter(is_opposed).filter(was_asked).collect();
        let is_unanimous = voters.iter().all(|peer| self.clocks_agree(voters[0], *peer) && self.is_ready(*peer));
        if is_unanimous { voters.len() } else { 0 }
    }
}
