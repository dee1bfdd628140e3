//! Carries the probes with which a node tests whether a peer is reachable. Cuts, losses and delays apply to them.

use symbolon_core::replica::{Destination, Event};
use symbolon_core::time::Tick;

use super::event_loop::{CoreWorld, WorldEvent};
use crate::modes::message_faults::sample_probe_ms;

/// A probe whose answer is on its way.
pub(super) struct ProbeInFlight {
    from: usize,
    to: usize,
    /// The incarnation of the sender.
    incarnation: u64,
    sent: Tick,
}

impl CoreWorld<'_> {
    pub(super) fn send_probe(&mut self, from: usize, to: &Destination, sent: Tick) {
        let Some(to) = self.resolve_destination(to).filter(|to| self.can_connect(from, *to)) else {
            return;
        };

        if self.abandoned.discards_request((from, to), self.at_ms) {
            return;
        }

        let run = &self.run;
        let Some(duration_ms) = sample_probe_ms(&run.plan.faults, run.healed, (from, to), self.at_ms, run.chance)
        else {
            return;
        };

        let probe = ProbeInFlight { from, to, incarnation: self.nodes[from].incarnation, sent };
        self.schedule(self.at_ms + duration_ms, WorldEvent::ProbeAnswer(probe));
    }

    pub(super) fn deliver_probe_answer(&mut self, probe: ProbeInFlight) {
        let ProbeInFlight { from, to, incarnation, sent } = probe;
        if self.nodes[from].incarnation == incarnation && self.can_connect(from, to) {
            let peer = self.nodes[to].keys.node();
            self.handle_event(from, Event::ProbeAnswered { peer, sent });
        }
    }

    /// Returns true if the target is running, and the network carries packets in both directions.
    fn can_connect(&self, from: usize, to: usize) -> bool {
        let target = &self.nodes[to];
        let is_blocked =
            [(from, to), (to, from)].into_iter().any(|link| self.cut.has_fault(link) || self.clogged.has_fault(link));
        target.replica.is_some()
            && !target.paused.is_paused()
            && !is_blocked
            && !self.run.conditions.hosts[to].blocks_inbound
    }
}
