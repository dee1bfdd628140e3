//! Checks a node whose commit does not complete. The simulated disk shows for how long a write has waited.
//!
//! * The node is unready and accepts no changes if the commit is overdue, and reports `store_stalled` only then.
//! * It stops validating soon after a reachable peer has stored a change that it lacks.
//! * It keeps validating while no peer has had any such data.
//! * It does not keep adding writes.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use symbolon_core::config::GossipConfig;
use symbolon_core::state::{Activity, View, WriteKind};
use symbolon_core::time::Wall;

use super::missing::{may_lack_data, missing_entry, missing_op};
use super::{ClusterSample, FRESHNESS, HANDLING_MS, SERVING, ServingCheck, reports};
use crate::checks::Violation;
use crate::coverage::NamedCounters;
use crate::environment::conditions::MessageFault;
use crate::observation::Observation;

/// Only rare events, such as a reload or a corrected clock, add a write during a stall.
const MAX_WRITES_WHILE_OVERDUE: u64 = 8;

/// The writes of one process that are not durable.
#[derive(Clone, Default)]
pub(super) struct CommitHistory {
    pending: u64,
    /// When the disk last completed a write, or received one while it was idle.
    progress_ms: u64,
    /// The latest sample at which the process was paused, or had just resumed.
    paused_ms: u64,
    was_paused: bool,
    /// The number of pending writes when the commit became overdue.
    pending_when_overdue: Option<u64>,
    /// Since when each reachable peer has had a change that the node lacks.
    ahead_since_ms: BTreeMap<usize, u64>,
    /// Since the disk's last progress, the node has had a reason to doubt its data.
    may_be_behind: bool,
    /// The longest wait of a write that has completed since the last sample.
    longest_wait_ms: u64,
}

impl CommitHistory {
    pub(super) fn observe(&mut self, at_ms: u64, observation: &Observation<'_>) {
        let pending = match observation {
            Observation::Wrote(_) if self.pending > 0 => return self.pending += 1,
            Observation::Wrote(_) => 1,
            Observation::Durable(_) => self.pending.saturating_sub(1),
            Observation::Booted { .. } | Observation::Ended => 0,
            Observation::Published { after, .. } => return self.may_be_behind |= !after.is_caught_up,
            _ => return,
        };
        *self = CommitHistory {
            pending,
            progress_ms: at_ms,
            was_paused: self.was_paused,
            longest_wait_ms: self.longest_wait_ms.max(self.waited_ms(at_ms)),
            ..CommitHistory::default()
        };
    }

    fn waited_ms(&self, at_ms: u64) -> u64 {
        if self.pending > 0 { at_ms.saturating_sub(self.progress_ms) } else { 0 }
    }

    /// Whether a commit may have been overdue since the last sample.
    pub(super) fn may_be_overdue(&self, at_ms: u64, view: &View) -> bool {
        let timeout_ms = view.config.gossip.commit_timeout.as_millis() as u64;
        self.longest_wait_ms.max(self.waited_ms(at_ms)) + HANDLING_MS >= timeout_ms
    }

    pub(super) fn end_sample(&mut self) {
        self.longest_wait_ms = 0;
    }

    /// A node discards replies while a commit is overdue.
    pub(super) fn handles_replies(&self, at_ms: u64, gossip: &GossipConfig) -> bool {
        self.waited_ms(at_ms) + HANDLING_MS < gossip.commit_timeout.as_millis() as u64
    }
}

impl ClusterSample<'_> {
    pub(super) fn check_stalled_disk(
        &self,
        serving: &mut ServingCheck,
        node: usize,
        view: &View,
        tally: &NamedCounters,
    ) -> Result<(), Violation> {
        let faults = self.conditions.faults(node);
        let commits = &mut serving.nodes[node].commits;
        if std::mem::replace(&mut commits.was_paused, faults.is_paused) || faults.is_paused {
            commits.paused_ms = self.at_ms;
        }

        let running_ms = self.at_ms.saturating_sub(commits.progress_ms.max(commits.paused_ms));
        if running_ms <= HANDLING_MS || faults.has_failed_disk {
            return Ok(());
        }

        let timeout_ms = view.config.gossip.commit_timeout.as_millis() as u64;
        let waited_ms = commits.waited_ms(self.at_ms);
        if reports(view, "store_stalled") && waited_ms + HANDLING_MS < timeout_ms {
            let problem = format!("reports `store_stalled`, although no write has waited for {timeout_ms} ms");
            return Err(self.violation(&SERVING, node, problem));
        }
        if waited_ms == 0 {
            return Ok(());
        }

        self.record_doubts(serving, node, view);
        // A node checks its commit ten times per timeout.
        if running_ms <= timeout_ms + timeout_ms / 10 + HANDLING_MS {
            serving.nodes[node].commits.ahead_since_ms.clear();
            return Ok(());
        }

        tally.add_verdicts(FRESHNESS.name, 1);
        if reports(view, "store_behind") && !serving.nodes[node].commits.may_be_behind {
            return Err(self.violation(
                &SERVING,
                node,
                "reports `store_behind`, although no peer has had newer data",
            ));
        }
        check_overdue_node(&mut serving.nodes[node].commits, view, waited_ms)
            .and_then(|()| self.check_announcements(serving, node, view))
            .map_err(|error| self.violation(&FRESHNESS, node, error))
    }

    /// Records whether any node may have announced data that this one lacks.
    fn record_doubts(&self, serving: &mut ServingCheck, node: usize, view: &View) {
        if serving.nodes[node].commits.may_be_behind {
            return;
        }

        // A false announcement stands until the peer's next message.
        let announced_ms = serving.nodes[node].commits.progress_ms.saturating_sub(self.plan.recovery_ms());
        let may_be_ahead = |peer: usize| {
            let theirs = serving.nodes[peer].gaps.stored.as_ref();
            self.conditions.attacks.may_forge(node, peer, announced_ms)
                || theirs.is_some_and(|theirs| may_lack_data(view, theirs) || has_later_expiry(view, theirs))
        };
        // Manual: a node also doubts its data if a peer announces "more revocations than one message carries".
        let may_have_backlog = self.plan.gossip.thresholds.entry_bytes.is_some();
        // A peer may have lost what it announced.
        let may_have_lost_data = self.conditions.has_occurred(|faults| faults.data_loss);

        let may_be_behind =
            !view.is_caught_up || may_have_backlog || may_have_lost_data || (0..self.views.len()).any(may_be_ahead);
        serving.nodes[node].commits.may_be_behind = may_be_behind;
    }

    fn check_announcements(&self, serving: &mut ServingCheck, node: usize, view: &View) -> Result<()> {
        let earlier = std::mem::take(&mut serving.nodes[node].commits.ahead_since_ms);
        if !view.may(Activity::Validate) {
            return Ok(());
        }

        // An open round may have to time out. The next one starts after an interval, at a check of the commit.
        let gossip = &view.config.gossip;
        let limit_ms = (gossip.round_timeout * 2 + gossip.interval + gossip.commit_timeout / 5).as_millis() as u64;
        for peer in Vec::from_iter(serving.peers_of(node, view)) {
            let Some(theirs) = self.views[peer].as_ref().filter(|_| self.answers_polls(serving, node, peer)) else {
                continue;
            };
            let lacks_entry = missing_entry(view, theirs, Wall(self.walls_ms[node])).is_some();
            if !lacks_entry && missing_op(view, theirs).is_none() {
                continue;
            }

            let since_ms = earlier.get(&peer).copied().unwrap_or(self.at_ms);
            if self.at_ms > since_ms + limit_ms {
                let peer = &self.plan.nodes[peer];
                bail!(
                    "validates credentials on a stalled disk, although {peer} has had newer data for {limit_ms} ms"
                );
            }
            serving.nodes[node].commits.ahead_since_ms.insert(peer, since_ms);
        }
        Ok(())
    }

    fn answers_polls(&self, serving: &ServingCheck, node: usize, peer: usize) -> bool {
        // The peer rejects a request as `replayed` if its duplicate arrives first.
        let duplicate =
            self.conditions.message_faults.find(node, peer, &[MessageFault::Duplicated], serving.sampled_ms);
        self.conditions.can_communicate(peer, peer)
            && duplicate.is_none()
            && !serving.nodes[node].links[peer].disturbed.is_active()
            && self.is_connectable(node, peer)
            && self.accepts_rounds(serving, node, peer)
    }
}

fn has_later_expiry(ours: &View, theirs: &View) -> bool {
    theirs.entries.iter().any(|(expiry, id, _)| ours.entries.expiry(id) < Some(expiry))
}

fn check_overdue_node(commits: &mut CommitHistory, view: &View, waited_ms: u64) -> Result<()> {
    ensure!(
        reports(view, "store_stalled") && !view.may(Activity::Write(WriteKind::Recovery)),
        "accepts changes or does not report `store_stalled`, although a commit has been blocked for {waited_ms} ms"
    );

    let added = commits.pending - *commits.pending_when_overdue.get_or_insert(commits.pending);
    ensure!(added <= MAX_WRITES_WHILE_OVERDUE, "has queued {added} writes behind an overdue commit");
    Ok(())
}
