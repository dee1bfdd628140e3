//! Probes the peers that do not respond, and resumes gossip with those that answer.

use crate::crdt::NodeId;
use crate::gossip::SentSummary;
use crate::replica::{Effect, Endpoint, Replica};
use crate::time::Tick;

impl Replica {
    pub(in crate::replica) fn send_due_probes(&mut self) {
        if !self.speaks() {
            return;
        }

        let sent = self.clock.tick();
        while let Some(node) = self.gossip.take_due_probe(sent) {
            self.out.extend(self.destination(node).map(|to| Effect::Probe { to, sent }));
        }
    }

    pub(in crate::replica) fn on_probe_answered(&mut self, node: NodeId, sent: Tick) {
        let now = self.clock.tick();
        let has_stalled = self.gossip.peers.get_mut(&node).is_some_and(|peer| peer.record_probe_answer(sent, now));
        if has_stalled && self.speaks() {
            self.hedge_round(node);
        }
    }

    /// Sends a second request for the open round with this peer.
    fn hedge_round(&mut self, node: NodeId) {
        let request = if self.presentations.is_asking(node) || self.recovery.is_verifying_members() {
            Some((self.membership_message(None), SentSummary::default()))
        } else {
            self.with_local_state(|replica, local| Some(replica.gossip.peers.get_mut(&node)?.compose_hedge(local)))
        };
        let Some((message, contents)) = request else { return };
        let Some((frame, nonce)) = self.seal_request(node, message) else { return };
        let Some(to) = self.destination(node) else { return };

        let exchange = self.gossip.next_exchange_id();
        if let Some(peer) = self.gossip.peers.get_mut(&node) {
            peer.start_hedge(exchange, contents, nonce, self.journal.durable().clone(), self.clock.tick());
        }
        self.count_sent_frame(node, frame.len());
        self.out.push(Effect::Send { exchange, to, endpoint: Endpoint::Sync, frame });
    }
}
