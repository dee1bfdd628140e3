//! Checks the invariant `one-way`: both ends of a lasting one-way link raise `one_way_link`, and the alarm ends when
//! the link works. A restart, a pause or a partition does not raise it.

use std::collections::BTreeMap;

use super::{ClusterSample, HANDLING_MS, ServingCheck};
use crate::checks::{Evidence, Invariant, Violation};
use crate::coverage::NamedCounters;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "one-way",
    statement: "Both ends of a one-way link raise an alarm until it works; a restart or a partition raises none.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

const ALARM: &str = "one_way_link";

/// The history of each link, by the node that opens rounds and its peer.
#[derive(Default)]
pub(crate) struct OneWayLinks(BTreeMap<(usize, usize), DirectionHistory>);

#[derive(Clone, Copy, Default)]
struct DirectionHistory {
    is_connected: bool,
    /// The outages since the link last had time to recover.
    outages: u32,
    /// Whether a fault in that time may have affected only one direction.
    may_be_one_way: bool,
    /// The first request that the peer blocked, since when the link has had no other fault.
    blocked_ms: Option<u64>,
    /// When the node received a reply from a peer whose own round had succeeded before. No fault has occurred since.
    repaired_ms: Option<u64>,
}

impl DirectionHistory {
    fn is_suspect(self) -> bool {
        self.outages > 0 || self.may_be_one_way
    }
}

impl OneWayLinks {
    /// Starts the time limit for the alarm. A node cannot notice the fault before it sends a request, and its
    /// peer learns of it only from replies.
    pub(crate) fn record_blocked_request(&mut self, link: (usize, usize), delivers_replies: bool, at_ms: u64) {
        let link = self.0.entry(link).or_default();
        link.blocked_ms = delivers_replies.then(|| link.blocked_ms.unwrap_or(at_ms));
    }

    /// Whether a reply of this peer may end an alarm.
    pub(super) fn awaits_reply(&self, node: usize, peer: usize) -> bool {
        self.0.get(&(node, peer)).is_some_and(|link| link.is_suspect() && link.repaired_ms.is_none())
    }

    /// Records that rounds have succeeded in both directions, the node's own last.
    pub(super) fn record_round_trip(&mut self, node: usize, peer: usize, at_ms: u64) {
        self.0.entry((node, peer)).or_default().repaired_ms = Some(at_ms);
    }

    /// Outages in quick succession may happen to let only one node's rounds through.
    fn explains_alarm(&self, node: usize) -> bool {
        self.0.iter().any(|((from, _), link)| *from == node && (link.may_be_one_way || link.outages > 1))
    }
}

/// Whether a round in either direction may have failed at or after this time.
fn was_hindered(serving: &ServingCheck, node: usize, peer: usize, since_ms: u64) -> bool {
    [(node, peer), (peer, node)]
        .iter()
        .any(|(from, to)| serving.nodes[*from].links[*to].hindered.was_active_since(since_ms))
}

impl ClusterSample<'_> {
    pub(super) fn check_one_way_links(
        &self,
        serving: &mut ServingCheck,
        tally: &NamedCounters,
    ) -> Result<(), Violation> {
        let nodes = 0..self.views.len();
        for node in nodes.clone() {
            for peer in nodes.clone().filter(|peer| *peer != node) {
                let link = self.updated_direction(serving, node, peer);
                serving.one_way_links.0.insert((node, peer), link);

                let within_ms = || self.plan.one_way_detection_ms() + 4 * self.plan.round_ms();
                if link.blocked_ms.is_some_and(|since_ms| self.at_ms > since_ms + within_ms()) {
                    tally.add_verdicts(INVARIANT.name, 1);
                    self.require_alarm_at_both_ends(node, peer)?;
                }
            }

            if self.one_way_alarm(node).is_some() && !serving.one_way_links.explains_alarm(node) {
                let problem = format!("raises {ALARM}, although none of its links has recently been one-way");
                return Err(self.violation(&INVARIANT, node, problem));
            }
        }
        Ok(())
    }

    fn one_way_alarm(&self, node: usize) -> Option<&str> {
        let alarms = &self.views[node].as_ref()?.readiness.alarms;
        alarms.iter().find(|(name, _)| *name == ALARM).map(|(_, description)| description.as_str())
    }

    fn require_alarm_at_both_ends(&self, node: usize, peer: usize) -> Result<(), Violation> {
        let link = format!("{} → {}", self.plan.nodes[node], self.plan.nodes[peer]);
        for end in [node, peer] {
            if !self.one_way_alarm(end).is_some_and(|description| description.contains(&link)) {
                return Err(self.violation(&INVARIANT, end, format!("has not raised {ALARM} for {link} in time")));
            }
        }
        Ok(())
    }

    fn updated_direction(&self, serving: &ServingCheck, node: usize, peer: usize) -> DirectionHistory {
        let mut link = serving.one_way_links.0.get(&(node, peer)).copied().unwrap_or_default();

        let is_connected = self.conditions.can_communicate(node, peer);
        link.outages += u32::from(link.is_connected && !is_connected);
        link.is_connected = is_connected;

        link.repaired_ms = link.repaired_ms.filter(|at_ms| !was_hindered(serving, node, peer, *at_ms));
        let is_repaired = link.repaired_ms.take_if(|at_ms| self.at_ms > *at_ms + HANDLING_MS).is_some();
        if link.is_suspect() && (is_repaired || self.has_recovered(serving, node, peer)) {
            link.outages = 0;
            link.may_be_one_way = false;
        }
        link.may_be_one_way |=
            self.is_blocked(node, peer) != self.is_blocked(peer, node) || self.is_unreliable(serving, node, peer);

        link.blocked_ms = link.blocked_ms.filter(|since_ms| {
            *since_ms >= self.conditions.changed_ms() && self.is_certainly_one_way(serving, node, peer)
        });
        link
    }

    fn is_blocked(&self, from: usize, to: usize) -> bool {
        self.conditions.faults(from).blocked.contains(&to)
    }

    /// With a smaller fanout, a node chooses peers at random, so no time limit applies.
    fn contacts_every_peer(&self) -> bool {
        self.plan.gossip.config().fanout >= self.views.len() - 1
    }

    fn has_recovered(&self, serving: &ServingCheck, node: usize, peer: usize) -> bool {
        let since_ms = self.at_ms.saturating_sub(self.plan.recovery_ms());
        self.contacts_every_peer() && !was_hindered(serving, node, peer, since_ms)
    }

    /// Whether some rounds between two nodes may time out while others succeed.
    fn is_unreliable(&self, serving: &ServingCheck, node: usize, peer: usize) -> bool {
        let is_impaired = |end: usize| {
            self.conditions.has_disk_fault(end)
                || self.conditions.hosts[end].has_silent_address
                || !self.conditions.faults(end).reconnectable.is_empty()
        };
        serving.nodes[node].links[peer].disturbed.is_active()
            || self.plan.round_ms() >= self.round_timeout_ms
            || is_impaired(node)
            || is_impaired(peer)
            || self.conditions.messages.stalls(node, peer, self.at_ms)
            || self.conditions.attacks.affects(node, peer, self.at_ms)
    }

    /// Whether the peer blocks the node's requests, while its own rounds with the node succeed.
    fn is_certainly_one_way(&self, serving: &ServingCheck, node: usize, peer: usize) -> bool {
        let is_working =
            |end: usize| self.conditions.can_communicate(end, end) && self.is_ready(end) && !self.may_be_removed(end);
        self.conditions.hosts[peer].blocks_inbound
            && !self.is_blocked(peer, node)
            && is_working(node)
            && is_working(peer)
            && self.contacts_every_peer()
            && self.are_peers(node, peer)
            && self.accepts_rounds(serving, peer, node)
            && !self.is_unreliable(serving, node, peer)
    }
}
