//! Checks the two guarantees for a node that returns from a gap:
//!
//! * When it validates again, it has every change that any peer had stored at its return, provided that the peer
//!   stayed reachable and its transfer progressed.
//! * A peer that is dead, broken or behind a one-way link delays it by about one round timeout, unless that peer has
//!   announced changes or is busy.
//!
//! Reachability follows from the injected faults and the delivered replies, never from what a node records about its
//! peers.

use anyhow::{Result, bail, ensure};
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_engine::report::describe::seconds;

use super::gaps::{ClosedGap, Gap, GapCause};
use super::missing::{may_lack_data, missing_entry, missing_op, missing_record};
use super::reports::raises;
use super::{ClusterSample, DETECTION_DELAY_MS, FRESHNESS, HANDLING_MS, ServingCheck, reports};
use crate::coverage::NamedCounters;
use crate::history::ItemId;

/// A node that is catching up retries its peers and checks their deadlines this many times per round timeout.
const RETRIES_PER_TIMEOUT: u64 = 5;
/// Two nodes may need this many rounds to compare and exchange their vectors, entries and records.
const COMPARISON_ROUNDS: u64 = 4;

impl ClusterSample<'_> {
    /// Checks the gaps that a node has closed since the last sample.
    pub(super) fn check_catch_up(
        &self,
        serving: &mut ServingCheck,
        node: usize,
        tally: &NamedCounters,
    ) -> Result<()> {
        let closed = std::mem::take(&mut serving.nodes[node].gaps.closed);
        closed.iter().try_for_each(|closed| self.check_closed_gap(serving, node, closed, tally))
    }

    fn check_closed_gap(
        &self,
        serving: &ServingCheck,
        node: usize,
        closed: &ClosedGap,
        tally: &NamedCounters,
    ) -> Result<()> {
        let ClosedGap { gap, view, wall, .. } = closed;
        // A compromised member can claim that the node has all its changes.
        let may_be_misled =
            serving.peers_of(node, view).any(|peer| self.conditions.attacks.may_forge(node, peer, gap.at_ms));
        if may_be_misled {
            tally.add_exempt(FRESHNESS.name, "frame forged", 1);
            return Ok(());
        }

        let mut was_behind = false;
        let mut has_lost_source = false;
        for peer in serving.peers_of(node, view) {
            let (Some(before), Some(theirs)) = (&gap.stored[node], &gap.stored[peer]) else { continue };
            if !self.stayed_reachable(serving, node, peer, closed) {
                self.check_abandoned_transfer(serving, node, peer, closed)?;
                has_lost_source = has_lost_source || missing_op(before, theirs).is_some();
                continue;
            }

            // A peer whose clock was far ahead may have deleted the entries that had expired by that clock.
            let far_ahead = serving.nodes[peer].far_ahead_reading.filter(|(at_ms, _)| *at_ms >= gap.at_ms);
            let expired = far_ahead.map_or(*wall, |(_, wall_ms)| Wall(wall_ms).max(*wall));
            if let Some(change) = Self::missing_change(view, theirs, expired) {
                bail!(
                    "validates credentials without {change}, which its reachable peer {} had stored when {} {}, at {}",
                    self.plan.nodes[peer],
                    self.plan.nodes[node],
                    gap.cause.description(),
                    seconds(gap.at_ms),
                );
            }
            was_behind = was_behind || Self::missing_change(before, theirs, *wall).is_some();
        }

        let label = if was_behind { "required" } else { "optional" };
        tally.increment("outcome", &format!("{} {label}", gap.cause.counter()));
        tally.add_verdicts(FRESHNESS.name, u64::from(was_behind));
        tally.add_exempt(FRESHNESS.name, "link interrupted", u64::from(has_lost_source && !was_behind));
        Ok(())
    }

    /// Manual: "If the node gives up on announced changes, it raises `changes_missing`."
    fn check_abandoned_transfer(
        &self,
        serving: &ServingCheck,
        node: usize,
        peer: usize,
        closed: &ClosedGap,
    ) -> Result<()> {
        let ClosedGap { gap, view, .. } = closed;

        // After another kind of gap, a part may belong to an older delta. A restart of either node's incarnation
        // discards what was announced.
        let has_part = gap.transfers.get(&peer).is_some_and(|transfer| transfer.last_part.is_some());
        let is_same_incarnation = |end: usize| {
            let views = gap.stored[end].as_ref().zip(serving.nodes[end].gaps.stored.as_ref());
            views.is_some_and(|(then, now)| then.identity.incarnation == now.identity.incarnation)
        };
        if gap.cause != GapCause::Start || !has_part || !is_same_incarnation(node) || !is_same_incarnation(peer) {
            return Ok(());
        }

        let missing = gap.stored[peer].as_ref().and_then(|theirs| missing_op(view, theirs));
        if let Some(change) = missing.filter(|_| !raises(view, "changes_missing")) {
            let peer = &self.plan.nodes[peer];
            bail!(
                "validates credentials without {change}, which {peer} has announced, and raises no `changes_missing`"
            );
        }
        Ok(())
    }

    fn missing_change(ours: &View, theirs: &View, wall: Wall) -> Option<ItemId> {
        missing_op(ours, theirs)
            .or_else(|| missing_entry(ours, theirs, wall))
            .or_else(|| missing_record(ours, theirs))
    }

    /// Whether the network gave the node no reason to give up on this peer before it validated.
    fn stayed_reachable(&self, serving: &ServingCheck, node: usize, peer: usize, closed: &ClosedGap) -> bool {
        let gap = &closed.gap;
        let history = &serving.nodes[node];
        let link = &history.links[peer];

        // Peers reject the first incarnation of a replaced database if they know a later one.
        let is_undisturbed = !link.interrupted.was_active_since(gap.at_ms) && !history.may_be_unconfirmed;
        // A peer that accepts connections has a round timeout in which to respond.
        let may_still_respond = !link.disconnected.was_active_since(gap.at_ms)
            && closed.at_ms + HANDLING_MS < gap.at_ms + self.round_timeout_ms;
        let was_known = gap.cause == GapCause::UnknownMember
            || gap.stored[node].as_ref().is_some_and(|before| serving.is_pinned(before, peer));

        let is_progressing = gap.transfers.get(&peer).is_some_and(|transfer| {
            closed.at_ms + HANDLING_MS < transfer.stalls_at_ms
                || !link.interrupted.was_active_since(transfer.requested_ms)
        });
        is_progressing || (was_known && (is_undisturbed || may_still_respond))
    }

    /// Checks that a node which must serve does not wait long for peers from which it has nothing to expect.
    pub(super) fn check_catch_up_time(&self, serving: &ServingCheck, node: usize, view: &View) -> Result<()> {
        let history = &serving.nodes[node];
        let Some(gap) = history.gaps.open.as_ref().filter(|_| reports(view, "catching_up")) else { return Ok(()) };
        let needs_witness = view.is_recovering() || serving.may_exceed_max_absence(node);
        let awaits_clock = view.readiness.reasons.iter().any(|(reason, _)| reason.starts_with("clock_"));
        if needs_witness || awaits_clock {
            return Ok(());
        }

        // The node may ask its peers again once it trusts a clock that was set back.
        let began_ms = gap.at_ms.max(history.gaps.clock_behind_ms);
        let mut since_ms = began_ms.max(self.conditions.changed_ms()).max(history.gaps.peer_added_ms);
        for peer in serving.peers_of(node, view) {
            let hindered = history.links[peer].hindered;
            if !hindered.is_active() {
                since_ms = since_ms.max(hindered.ended_ms().unwrap_or(0));
            } else if self.may_extend_wait(serving, node, peer, gap) {
                return Ok(());
            }
        }

        // A round that was open at the gap has to end first.
        let timeouts = if gap.cause == GapCause::Start && began_ms == gap.at_ms { 1 } else { 2 };
        let within_ms = timeouts * self.round_timeout_ms
            + self.round_timeout_ms / RETRIES_PER_TIMEOUT
            + COMPARISON_ROUNDS * self.plan.round_ms()
            + self.transfer_ms(node, view)
            + DETECTION_DELAY_MS;
        ensure!(
            self.at_ms <= since_ms + within_ms,
            "must catch up within {within_ms} ms, because no unreachable peer has announced changes, but has been \
             waiting since it {}, at {}",
            gap.cause.description(),
            seconds(gap.at_ms),
        );
        Ok(())
    }

    /// Whether a peer may have replied, announced changes or reported that it is busy, which allows two heartbeats.
    fn may_extend_wait(&self, serving: &ServingCheck, node: usize, peer: usize, gap: &Gap) -> bool {
        let link = &serving.nodes[node].links[peer];
        let views = serving.nodes[node].gaps.stored.as_ref().zip(serving.nodes[peer].gaps.stored.as_ref());
        let may_have_announced = link.inbound.was_active_since(gap.at_ms.saturating_sub(self.plan.round_ms()))
            && (gap.stored[peer].is_none() || views.is_some_and(|(ours, theirs)| may_lack_data(ours, theirs)));

        may_have_announced
            || serving.nodes[node].replies.may_have_replied_since(peer, gap.first_ms)
            || link.busy.was_active_since(gap.at_ms)
            // A corrupted exchange counts as a rejection, however late it ends.
            || (link.disturbed.was_active_since(gap.at_ms) && link.inbound.was_active_since(gap.at_ms))
            || self.conditions.attacks.may_forge(node, peer, gap.at_ms)
    }
}
