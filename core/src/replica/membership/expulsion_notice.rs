//! Notifies a node that it was expelled from the cluster. The notice contains the membership statements that removed
//! it. They are signed with the cluster key, so a forged notice cannot make a node stop serving.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::parts::SentRequest;
use crate::config::MAX_ARRIVALS_PER_FRAME;
use crate::crdt::NodeId;
use crate::crypto::KemPublicKey;
use crate::envelope::Purpose;
use crate::replica::{CallId, Destination, Effect, Endpoint, Replica};
use crate::state::{EntryKind, PinnedPeer, StatementKind};
use crate::wire::message::{self, Message, Nonce, WireEntry};

/// A node that was expelled, and is notified once the expulsion is durable here.
pub struct ExpelledPeer {
    pub peer: Arc<PinnedPeer>,
    pub destination: Destination,
}

impl Replica {
    /// Notifies a node that the cluster key expelled it, without waiting for a request. Nodes that lost their
    /// membership only because the member that invited them was expelled are notified when they ask, since another
    /// member may already have vouched for them again. A node that is no member itself notifies nobody.
    pub(in crate::replica) fn notify_expelled(&mut self, ExpelledPeer { peer, destination: to }: ExpelledPeer) {
        if !self.journal.durable().roster.is_removed(to.node) || !self.speaks() {
            return;
        }
        let record = self.journal.durable().nodes.get(&peer.node);
        let kem_key = record.map_or(&peer.kem_key, |record| &record.kem_key).clone();
        if let Some(frame) = self.expulsion_notice(to.node, &kem_key, Purpose::Sync, None) {
            let exchange = self.gossip.next_exchange_id();
            let notice = SentRequest::ExpulsionNotice(ExpelledPeer { peer, destination: to.clone() });
            self.presentations.record_sent(exchange, notice);
            self.out.push(Effect::Send { exchange, to, endpoint: Endpoint::Sync, frame });
        }
    }

    /// Answers a frame of a former member with the reason for its exclusion. Returns false if the sender must be
    /// refused like any unknown sender. That includes a node that was notified a moment ago.
    pub(in crate::replica) fn answer_former_member(&mut self, call: CallId, bytes: &[u8]) -> bool {
        let (now, heartbeat) = (self.clock.tick(), self.journal.durable().config.gossip.heartbeat);
        self.members.expire_notified(heartbeat, now);
        let (view, was_notified) = (self.journal.durable(), |node| self.members.was_notified(node));
        let opened = self.frames.open_from_former_member(bytes, view, was_notified, self.clock.wall());
        let Some((record, packet)) = opened else { return false };
        // A node of another version cannot read the notice. Uninterrupted rejections make it report that it is not ready.
        if message::check_version(&packet.body).is_err() {
            return false;
        }
        let frame = self.expulsion_notice(record.node, &record.kem_key, Purpose::SyncReply, Some(packet.nonce));
        let Some(frame) = frame else { return false };
        self.members.record_notified(record.node, now);
        self.out.push(Effect::Reply { call, outcome: Ok(frame) });
        true
    }

    /// A message that carries only the statements against its receiver, or `None` if there are none by the cluster key.
    fn expulsion_notice(
        &self,
        to: NodeId,
        kem_key: &KemPublicKey,
        purpose: Purpose,
        answers: Option<Nonce>,
    ) -> Option<Vec<u8>> {
        let arrivals = self.expulsion_statements(to);
        if arrivals.is_empty() {
            return None;
        }
        // The message refers to a base that no receiver knows, so it makes no claim about this node's data.
        let message =
            Message { base: u64::MAX, kinds: EntryKind::STATEMENT.bit(), arrivals, answers, ..Message::default() };
        self.seal_frame_for_key(to, kem_key, purpose, message::encode_message(&message)).map(|(frame, _)| frame)
    }

    /// All statements of the cluster key, if they are the reason why `node` is no longer a member. A part of them could make the receiver
    /// believe that other nodes are excluded too.
    fn expulsion_statements(&self, node: NodeId) -> Vec<WireEntry> {
        let (roster, entries) = (&self.journal.durable().roster, &self.journal.durable().entries);
        if !roster.is_member(self.journal.durable().identity.node) || !self.is_expelled(node) {
            return Vec::new();
        }
        // The node may have missed a replacement of the cluster key.
        let evidence = self.journal.durable().replacement_evidence();
        let earlier = evidence.iter().filter(|statement| Some(&statement.author) != roster.key());
        let arrivals = earlier.chain(roster.cluster_key_statements().map(|(_, it)| it)).filter_map(|statement| {
            let (id, value) = statement.entry();
            Some(WireEntry { kind: id.kind, id: id.id, expiry: entries.expiry(&id)?, value })
        });
        arrivals.take(MAX_ARRIVALS_PER_FRAME).collect()
    }

    /// Returns true if the cluster key expelled `node`, or a node through which it became a member.
    fn is_expelled(&self, node: NodeId) -> bool {
        let roster = &self.journal.durable().roster;
        let Some(key) = roster.key().filter(|_| !roster.is_member(node)) else { return false };
        let (mut known, mut next) = (BTreeSet::from([node]), vec![node]);
        while let Some(subject) = next.pop() {
            if roster.is_removed(subject) && !roster.has_left(subject) {
                return true;
            }
            let admissions = roster
                .statements()
                .filter(|statement| statement.word == StatementKind::Admit && statement.subject() == subject);
            next.extend(
                admissions.filter_map(|statement| statement.author(key)).filter(|author| known.insert(*author)),
            );
        }
        false
    }
}
