//! Decides whether this node may serve, and says why not. While its clock is in doubt, the node accepts no writes, issues no tokens,
//! reports the reason and waits for its peers to confirm the clock. So a node with a wrong clock harms only itself.

use super::parts::{Doubts, MAX_ENTRY_AHEAD, is_confirmed};
use super::{Fact, Replica};
use crate::ask::Revocation;
use crate::crdt::Epoch;
use crate::crypto::JwsAlgorithm;
use crate::gossip::Peer;
use crate::mutants::{self, Mutant};
use crate::state::Readiness;
use crate::time::{Now, Wall};

/// The description of the `unconfirmed` reason and alarm, with the remedy.
const UNCONFIRMED: &str = "this node's database was lost, damaged or restored and may lack revocations: start a peer with an intact database, \
                           restore a backup with `symbolon restore`, or accept the current data with `symbolon node accept-database`";

/// All possible obstacles to serving. Each field is true if that obstacle exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Against {
    store: bool,
    starting: bool,
    clock: Doubts,
    signing_key: bool,
    wrapping_key: bool,
    behind_peers: bool,
    unconfirmed: bool,
    out: bool,
    shut_out: bool,
    other_secret: bool,
    unjoined: bool,
    impersonated: bool,
    doubled: bool,
    /// The number of peers that lack a capability that is in use.
    outdated: usize,
}

impl Against {
    /// The name and a description of each existing obstacle. `failure` is the reason why the store failed.
    fn reasons(self, failure: &str) -> Vec<(&'static str, String)> {
        let beyond = |what: &str| format!("{what}, by more than max_clock_drift");
        let all = [
            (self.store, "store", format!("the database no longer accepts writes: {failure}")),
            (self.starting, "starting", "this node is starting, and its first database write is in progress".into()),
            (self.unconfirmed, "unconfirmed", UNCONFIRMED.into()),
            (self.clock.jumped, "clock_jumped", beyond("the system clock jumped relative to the monotonic clock")),
            (
                self.clock.outvoted,
                "clock_outvoted",
                beyond("this node's clock differs from the clocks of a majority of its peers"),
            ),
            (
                self.clock.behind,
                "clock_behind",
                beyond("the system clock is behind the timestamps of this node's own changes"),
            ),
            (
                self.signing_key,
                "no_signing_key",
                "one of this node's signing keys is not active yet: it is being generated or replicated to peers"
                    .into(),
            ),
            (self.wrapping_key, "no_wrapping_key", "this node has no wrapping key yet".into()),
            (
                self.behind_peers,
                "catching_up",
                "this node has not yet received the changes made while it was offline".into(),
            ),
            (
                self.out,
                "not_a_member",
                "this node has left its cluster or was expelled: create a new node with `symbolon init`".into(),
            ),
        ];
        all.into_iter().filter(|(holds, _, _)| *holds).map(|(_, name, words)| (name, words)).collect()
    }

    /// Problems that need a person at once, even if the node continues to serve. `nodes` names the outdated peers.
    fn alarms(self, nodes: &str) -> Vec<(&'static str, String)> {
        let copied = "another process is signing with a copy of this node's identity: expel this node with `symbolon \
             node expel --compromised`";
        let doubled =
            "two members joined with the same invitation: if you recognize only one of them, expel the other";
        let outdated = format!(
            "these nodes are refused because their version lacks a feature that the cluster uses: {nodes}. Upgrade or \
             expel them"
        );
        let all = [
            (self.impersonated, "impersonated", copied),
            (self.doubled, "invitation_used_twice", doubled),
            (self.outdated > 0, "outdated_node", outdated.as_str()),
            (self.unconfirmed, "unconfirmed", UNCONFIRMED),
        ];
        all.into_iter().filter(|(holds, _, _)| *holds).map(|(_, name, words)| (name, words.to_owned())).collect()
    }

    /// The reason why this node does not take part in its cluster.
    fn apart(self) -> Option<(&'static str, String)> {
        let refused =
            "every reachable peer rejects this node: pin it on those peers and add it to their gossip.allowed_nodes";
        let unjoined = "peers are reachable, but this node has not synchronized with any of them";
        let secret = "this node's link secret does not match that of any reachable peer (mac_mismatch), or one side \
             has no secret: link.secret_file must have the same contents on all nodes";
        match (self.shut_out, self.unjoined) {
            (true, _) if self.other_secret => Some(("link_secret", secret.into())),
            (true, _) => Some(("not_admitted", refused.into())),
            (false, true) => Some(("not_joined", unjoined.into())),
            (false, false) => None,
        }
    }
}

impl Replica {
    /// Sets the time for the current event.
    pub(super) fn pass_time(&mut self, now: Now) {
        let was_doubtful = self.clock.is_doubtful();
        if self.clock.pass(now, self.journal.head().config.gossip.max_clock_drift) {
            self.gossip.doubt_clock();
        }
        if !self.clock.is_doubtful() {
            self.journal.note_reading(now);
        }
        if was_doubtful != self.clock.is_doubtful() {
            self.judge_readiness();
        }
    }

    /// Decides whether this node may serve. The result is published at once, because it is not part of the stored
    /// state.
    pub(super) fn judge_readiness(&mut self) {
        self.judge_clock();
        let against = self.obstacles();
        if !self.upkeep.note_obstacles(against) {
            return; // The obstacles to serving are unchanged, and so are their descriptions.
        }
        let reasons = against.reasons(self.journal.failure().map_or("", |reason| &**reason));
        let outdated: Vec<&str> = self.journal.head().outdated_peers().map(|record| &*record.name).collect();
        let readiness = Readiness { reasons, apart: against.apart(), alarms: against.alarms(&outdated.join(", ")) };
        let Some(former) = self.journal.set_readiness(&readiness, self.clock.now()) else { return };
        if former.reasons != readiness.reasons {
            let names = readiness.reasons.iter().map(|(name, _)| *name).collect();
            self.note(Fact::Readiness { reasons: names });
        }
        if former.apart != readiness.apart {
            self.note(Fact::Apart { reason: readiness.apart.map(|(name, _)| name) });
        }
    }

    fn obstacles(&self) -> Against {
        Against {
            store: self.journal.has_failed(),
            starting: self.journal.number() == 0,
            clock: self.clock.doubts(),
            signing_key: self.lacks_signing_key(),
            wrapping_key: self.journal.durable().wrapping.sealing().is_none(),
            behind_peers: !self.journal.head().is_caught_up && !self.is_recovering(),
            unconfirmed: self.is_recovering(),
            out: self.is_out() && !mutants::on(Mutant::OutStaysReady),
            shut_out: self.is_shut_out(),
            other_secret: self.has_other_secret(),
            unjoined: self.is_unjoined() && !self.clock.is_doubtful(), // A wrong clock is the cause, and is named.
            impersonated: self.gossip.stats.impersonations > 0,
            doubled: self.journal.head().roster.doubled().is_some(),
            outdated: self.journal.head().outdated_peers().count(),
        }
    }

    /// Returns true if this node is no longer a member: it left, was expelled, or was invited only by nodes that are not members
    /// themselves.
    fn is_out(&self) -> bool {
        let (own, roster) = (self.keys.node(), &self.journal.head().roster);
        roster.is_out(own) || (roster.key().is_some() && !roster.is_member(own))
    }

    /// Returns true if the node must not start to serve, because an algorithm lacks an active key. Clients cache the key set, so it must be
    /// complete when they first read it. When the node serves already, a newly configured algorithm does not stop it.
    fn lacks_signing_key(&self) -> bool {
        let view = self.journal.durable();
        let lacks =
            |algorithm: &JwsAlgorithm| view.config.waits_for_key(*algorithm) && view.jws_signer(*algorithm).is_none();
        view.signer.is_none() || (!self.signing.has_signed() && JwsAlgorithm::FURTHER.iter().any(lacks))
    }

    /// Handles the operator's confirmation that the clock is right. If the clock was far ahead before, entries may have been purged too
    /// early, and everything issued now would count as expired. So the purge mark goes back, and everything that was issued until now is
    /// revoked.
    pub(super) fn accept_clock(&mut self) {
        self.clock.accept();
        self.continue_after_stamps();
        self.gossip.peers.values_mut().for_each(|peer| peer.refuse_clock(false));
        if !self.journal.has_failed() && self.journal.head().entries.mark() > self.clock.wall() {
            self.journal.lower_purge_mark(self.clock.wall());
            self.revoke(Revocation::Everything, self.clock.wall());
        }
        self.judge_readiness();
    }

    /// Repairs the state after this node's clock, or most clocks, ran ahead. Peers send back what was purged too early. Entries that a
    /// wrong clock made to last too long are dropped.
    fn mend_after_clock_error(&mut self) {
        let latest = self.journal.head().latest_stamp();
        if self.gossip.peers.is_empty() {
            return; // No peer could send purged entries back: the operator has to vouch for the clock.
        }
        if self.journal.head().entries.mark() > latest {
            self.journal.lower_purge_mark(self.clock.wall());
            self.journal.fall_behind(); // Until this node is in sync with a peer, a revoked token might pass.
            self.gossip.peers.values_mut().for_each(Peer::forget_agreement);
        }
        self.journal.forget_entries_beyond(latest.after(MAX_ENTRY_AHEAD));
    }

    /// Sets the hybrid clock to the greatest timestamp that a right clock can have made. Later ones come from this node's clock before it
    /// was corrected, or from somebody who signs in this node's name.
    fn continue_after_stamps(&mut self) {
        self.journal.note_reading(self.clock.now());
        let until = self.journal.head().latest_stamp();
        let stamps = self.journal.head().cells.iter().flat_map(|(_, cell)| cell.ops()).map(|op| op.hlc);
        let latest = stamps.filter(|stamp| stamp.wall() <= until).max();
        self.clock.go_on_after(latest.unwrap_or_default());
    }

    fn judge_clock(&mut self) {
        let was_doubtful = self.clock.is_doubtful();
        self.clock.judge(&self.gossip, self.journal.head().config.gossip.max_clock_drift);
        let is_ahead = self.clock.last().wall() > self.journal.head().latest_stamp();
        if !self.clock.is_doubtful() && (was_doubtful || is_ahead) {
            self.continue_after_stamps();
        }
        self.correct_boot_time();
    }

    /// Recomputes the boot time if the clock was ahead at boot, because frames sent before that time are rejected. Peers must
    /// confirm the clock first: one that is behind would admit replays of frames from before the boot. An error within
    /// `max_clock_drift` passes by itself.
    fn correct_boot_time(&mut self) {
        let booted = self.clock.wall().before(self.clock.tick().since(self.clock.woke()));
        let head = self.journal.head();
        if booted.after(head.config.gossip.max_clock_drift) >= head.booted || mutants::on(Mutant::BootTimeUncorrected)
        {
            return;
        }
        if !self.clock.is_doubtful() && !self.gossip.peers.is_empty() && is_confirmed(&self.gossip) {
            self.journal.correct_boot_time(booted, self.clock.now());
        }
    }

    /// Purges the expiring entries that have expired by every clock within `max_clock_drift`, in whole epochs, so that all nodes purge the
    /// same ones. A clock that is far ahead would purge entries that are still needed, so a majority of peers must have confirmed it first.
    pub(super) fn purge(&mut self) {
        if !is_confirmed(&self.gossip) {
            return;
        }
        self.mend_after_clock_error();
        self.sweep_credentials();
        let slack = self.journal.head().config.gossip.max_clock_drift * 2;
        let over = self.clock.wall().before(slack);
        self.journal.purge_entries(Wall(Epoch::of(over).start().0.saturating_sub(1)));
    }
}
