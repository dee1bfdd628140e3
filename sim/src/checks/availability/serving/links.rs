//! Records when the injected faults may have affected the rounds between two nodes.

use symbolon_core::admission;

use super::{ClusterSample, HANDLING_MS, ServingCheck, reports};
use crate::environment::conditions::{ActivePeriod, MessageFault};
use crate::plan::FaultProfile;

/// The conditions of a node's link to one peer.
#[derive(Clone, Copy)]
pub(super) struct LinkHistory {
    /// A message from the peer may arrive.
    pub inbound: ActivePeriod,
    /// A round may fail.
    pub hindered: ActivePeriod,
    /// All rounds may fail. On a link that is merely slow, some succeed.
    pub interrupted: ActivePeriod,
    /// A round may fail before its timeout, without a response from the peer.
    pub disconnected: ActivePeriod,
    /// The peer may reject a request as `busy` or `replayed`.
    pub busy: ActivePeriod,
    /// The network has delayed, lost or corrupted a message within the last round timeout, or a host's link is slow.
    pub disturbed: ActivePeriod,
    /// The clocks differ by so much that a reply may be a vote.
    pub different_clock: ActivePeriod,
}

impl Default for LinkHistory {
    /// Before the first sample, any of the conditions may have been true.
    fn default() -> LinkHistory {
        let mut start = ActivePeriod::default();
        start.record_instant(0);
        LinkHistory {
            inbound: start,
            hindered: start,
            interrupted: start,
            disconnected: start,
            busy: start,
            disturbed: ActivePeriod::default(),
            different_clock: ActivePeriod::default(),
        }
    }
}

impl ServingCheck {
    /// Whether the node's allowlist admits the peer.
    fn allows(&self, node: usize, peer: usize) -> bool {
        let (Some(ours), Some(theirs)) = (&self.nodes[node].gaps.stored, &self.nodes[peer].gaps.stored) else {
            return false;
        };
        admission::is_allowed(&ours.config, theirs.identity.node, &theirs.config.name, &theirs.config.address)
    }
}

impl ClusterSample<'_> {
    /// Updates the history of every link, including those of nodes that are down.
    pub(super) fn record_links(&self, serving: &mut ServingCheck) {
        let count = self.views.len();
        for node in 0..count {
            let mut links = std::mem::take(&mut serving.nodes[node].links);
            links.resize(count, LinkHistory::default());
            for (peer, link) in links.iter_mut().enumerate().filter(|(peer, _)| *peer != node) {
                self.record_link(serving, node, peer, link);
                if link.hindered.is_active() {
                    serving.log.connected_ms.remove(&(node, peer));
                }
            }
            serving.nodes[node].links = links;
        }
    }

    fn record_link(&self, serving: &ServingCheck, node: usize, peer: usize, link: &mut LinkHistory) {
        let ends = [node, peer];
        let is_connectable = self.is_connectable(node, peer);
        let is_stalled =
            ends.iter().any(|end| self.conditions.faults(*end).is_paused || self.conditions.has_disk_fault(*end));
        let is_stalled = is_stalled || self.conditions.messages.stalls(node, peer, self.at_ms);
        let is_refused = !is_connectable || is_stalled || !self.accepts_rounds(serving, node, peer);

        // A fault may have begun and ended since the last sample.
        let has_fault = |faults: &[MessageFault]| {
            self.conditions.message_faults.find(node, peer, faults, serving.sampled_ms).is_some()
        };
        let is_disturbed = self.disturbance_since(node, peer, serving.sampled_ms).is_some();
        let is_too_slow = ends.iter().any(|end| self.is_too_slow(*end));
        link.disturbed.set_active(is_disturbed, self.at_ms);
        link.hindered.set_active(is_refused || is_disturbed, self.at_ms);
        link.interrupted.set_active(is_refused || is_too_slow || has_fault(&MessageFault::FAILING), self.at_ms);
        link.disconnected.set_active(!is_connectable || has_fault(&MessageFault::DISCONNECTING), self.at_ms);

        link.different_clock.set_active(!self.clocks_agree(node, peer), self.at_ms);

        let is_inbound_open = self.may_reach(node, peer) && !self.conditions.faults(peer).blocked.contains(&node);
        // A peer also responds with `busy` to a member that presents itself.
        let is_unknown = self.views[peer].as_ref().is_some_and(|view| !serving.is_pinned(view, node));
        let may_be_busy = has_fault(&[MessageFault::Duplicated])
            || self.conditions.faults(peer).has_slow_disk
            || self.conditions.faults(peer).has_stalled_disk
            || is_unknown;
        link.inbound.set_active(is_inbound_open && !self.conditions.faults(peer).is_paused, self.at_ms);
        // The rejection is a response, which the peer can send without knowing the node's address.
        link.busy.set_active(self.may_reach(node, peer) && may_be_busy, self.at_ms);
    }

    /// What the network has done to the messages between two nodes at or after this time, if anything.
    pub(super) fn disturbance_since(&self, node: usize, peer: usize, since_ms: u64) -> Option<&'static str> {
        if [node, peer].iter().any(|end| self.conditions.hosts[*end].kib_per_s.is_some()) {
            return Some("link slow");
        }
        self.conditions
            .message_faults
            .find(node, peer, &MessageFault::DISTURBING, since_ms)
            .map(MessageFault::exemption)
    }

    /// Manual: "A link that carries less than 40 KiB per round timeout can act as a partition." Latency and commits
    /// use up a part of that timeout.
    fn is_too_slow(&self, node: usize) -> bool {
        let is_ideal = FaultProfile::default().latency == self.plan.faults.latency
            && FaultProfile::default().commit == self.plan.faults.commit;
        let available_ms = self.round_timeout_ms.saturating_sub(if is_ideal { 0 } else { self.plan.round_ms() });
        self.conditions.hosts[node].kib_per_s.is_some_and(|rate| rate.get().saturating_mul(available_ms) < 40 * 1000)
    }

    /// Whether the node's requests certainly reach a running peer, and its responses the node, apart from random loss.
    pub(super) fn is_connectable(&self, node: usize, peer: usize) -> bool {
        let is_open = [(node, peer), (peer, node)].into_iter().all(|(from, to)| {
            let faults = self.conditions.faults(from);
            !faults.blocked.contains(&to)
                && !faults.has_failing_disk
                && !faults.has_failed_disk
                && !self.may_be_removed(from)
                && !self.conditions.hosts[from].has_silent_address
        });
        is_open
            && self.conditions.faults(peer).process.is_some()
            && self.views[peer].as_ref().is_some_and(|view| !reports(view, "starting"))
            && !self.conditions.attacks.affects(node, peer, self.at_ms)
    }

    /// Whether a peer certainly answers the node's rounds if they arrive.
    pub(super) fn accepts_rounds(&self, serving: &ServingCheck, node: usize, peer: usize) -> bool {
        let (Some((booted_ms, _)), Some(view)) = (&serving.nodes[peer].gaps.booted, &self.views[peer]) else {
            return false;
        };

        // A peer rejects frames that seem to be from before its start.
        let is_settled = self.at_ms > booted_ms + self.walls_ms[node].abs_diff(self.walls_ms[peer]) + HANDLING_MS;
        // Manual: a node that verifies a restored list of members "rejects all other requests".
        let may_verify_members = serving.is_on_new_machine(peer) && !self.is_ready(peer);
        is_settled
            && !may_verify_members
            && !serving.nodes[peer].gaps.may_be_superseded()
            && serving.is_pinned(view, node)
            && serving.allows(peer, node)
            && serving.allows(node, peer)
            && !serving.nodes[node].may_doubt_clock
            && !serving.nodes[peer].may_doubt_clock
            && self.clocks_agree(node, peer)
            && self.plan.round_ms() < self.round_timeout_ms
    }
}
