//! Verifies a list of members that came from a backup. It may name nodes that were expelled since, so the restored
//! node exchanges only membership statements until every remaining peer has sent its own.

use super::roster::statement_id_range;
use crate::config::MAX_ARRIVALS_PER_FRAME;
use crate::crdt::NodeId;
use crate::envelope::Purpose;
use crate::fault::Reject;
use crate::replica::{CallId, Effect, Replica};
use crate::state::EntryKind;
use crate::wire::message::{Message, Nonce, WireEntry};

fn is_statement(kind: u8) -> bool {
    kind == EntryKind::STATEMENT.0
}

impl Replica {
    /// A message with this node's membership statements. Its digests show whether a truncated list omits any.
    pub(in crate::replica) fn membership_message(&self, answers: Option<Nonce>) -> Message {
        let view = self.journal.durable();
        let entries = &view.entries;
        // This node's departure must follow its changes, which only an ordinary round carries.
        let departure = view.own_departure();
        let ids = entries.range(statement_id_range()).filter(|(id, _)| Some(**id) != departure);
        let arrivals = ids.filter_map(|(id, _)| {
            let (expiry, value) = entries.replicated(id)?.clone();
            Some(WireEntry { kind: id.kind, id: id.id, expiry, value })
        });
        Message {
            // No receiver knows this base, so the message states nothing about this node's cells.
            base: u64::MAX,
            kinds: EntryKind::STATEMENT.bit(),
            arrivals: arrivals.take(MAX_ARRIVALS_PER_FRAME).collect(),
            epochs: Some(entries.epoch_digests(is_statement)),
            purge_mark: entries.purge_mark(),
            is_membership_only: true,
            answers,
            ..Message::default()
        }
    }

    /// Handles a request while either side verifies its members. An ordinary round is refused, so that its sender does
    /// not count its changes as replicated.
    pub(in crate::replica) fn reply_with_membership(
        &mut self,
        call: CallId,
        from: NodeId,
        nonce: Nonce,
        message: Message,
    ) {
        let reply = message.is_membership_only.then(|| self.membership_message(Some(nonce)));
        let frame = reply.and_then(|reply| self.encrypt_message(from, Purpose::SyncReply, &reply));
        self.out.push(Effect::Reply { call, outcome: frame.map(|(frame, _)| frame).ok_or(Reject::Unavailable) });
        let is_refused = !message.is_membership_only;
        self.update_sender_address(from, &message);
        self.merge_membership(from, message);
        // The peer is running, and random selection may take many rounds to reach it.
        if is_refused && self.peers_pending_verification().any(|peer| peer == from) {
            let now = self.clock.tick();
            self.gossip.peers.entry(from).and_modify(|peer| peer.schedule_urgent_round(false, now));
        }
    }

    /// Follows a peer that has moved since the backup. Its record is not stored, because it may have been expelled.
    fn update_sender_address(&mut self, from: NodeId, message: &Message) {
        let records = self.verify_records(&message.records).unwrap_or_default();
        let newest = records.iter().filter(|record| record.node == from).max_by_key(|record| record.version);
        let Some(record) = newest.filter(|record| !record.address.is_empty()) else { return };

        let is_newer = self.journal.head().nodes.get(&from).is_none_or(|known| known.version < record.version);
        if is_newer && self.gossip.peers.contains_key(&from) {
            self.gossip.add_peer(from, &record.address, self.clock.tick());
        }
    }

    /// Merges the membership statements of a message, and ignores the rest.
    pub(in crate::replica) fn merge_membership(&mut self, from: NodeId, mut message: Message) {
        // A message with the maximum number of statements may have been truncated.
        let is_whole_list = message.is_membership_only && message.arrivals.len() < MAX_ARRIVALS_PER_FRAME;
        message.arrivals.retain(|arrival| is_statement(arrival.kind.0));
        self.merge_entries(from, message.arrivals);
        if self.journal.take_roster_changed() {
            self.refresh_roster();
        }
        let entries = &self.journal.head().entries;
        let is_equal =
            |epochs: Vec<_>| entries.differing_epochs(&epochs, message.purge_mark, is_statement).is_empty();
        if is_whole_list || message.epochs.is_some_and(is_equal) {
            self.recovery.record_statements_from(from);
        }
        if let Some(peer) = self.gossip.peers.get_mut(&from).filter(|_| self.recovery.is_verifying_members()) {
            peer.record_contact(self.clock.tick());
            self.upkeep.schedule(self.clock.tick());
        }
    }

    /// The peers whose membership statements this node waits for.
    pub(in crate::replica) fn peers_pending_verification(&self) -> impl Iterator<Item = NodeId> {
        let peers = &self.gossip.peers;
        peers
            .keys()
            .copied()
            .filter(|peer| self.recovery.awaits_statements_of(*peer, |node| peers.contains_key(node)))
    }

    /// Starts ordinary rounds once all statements have arrived, and the expulsions among them are durable.
    pub(in crate::replica) fn finish_verifying_members(&mut self) {
        let is_durable = || self.journal.durable().pinned.keys().eq(self.journal.head().pinned.keys());
        if self.recovery.is_verifying_members() && self.peers_pending_verification().next().is_none() && is_durable()
        {
            self.recovery.end_member_check();
            self.journal.mark_meta_dirty();
            self.gossip.peers.values_mut().for_each(|peer| peer.urgent = true);
        }
    }
}
