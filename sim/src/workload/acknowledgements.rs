//! Follows expiring entries through the simulated network. A node that replies to a gossip request has received the
//! entries in it, so the model applies them there even if the node's merge has dropped them.

use symbolon_core::envelope::Purpose;
use symbolon_core::state::EntryId;
use symbolon_core::time::Wall;
use symbolon_core::wire::message::{self, Body, Message};

use super::Workload;
use crate::environment::conditions::FaultConditions;
use crate::history::FrameDecoder;

/// Marks a membership notice on the wire. An expelled node receives one in reply to a rejected request.
const NOTICE_BASE: u64 = u64::MAX;

/// A request between two nodes, and the receiver's reply.
pub(crate) struct PeerExchange<'a> {
    pub sender: usize,
    pub receiver: usize,
    pub request: &'a [u8],
    pub reply: &'a [u8],
    pub requested_ms: u64,
    pub replied_ms: u64,
}

impl Workload {
    /// Records the entries that a reply acknowledges. `new_decoder` is called at most once in a run.
    pub(crate) fn record_exchange(
        &self,
        exchange: &PeerExchange<'_>,
        faults: &FaultConditions,
        new_decoder: impl FnOnce() -> FrameDecoder,
    ) {
        let PeerExchange { sender, receiver, request, reply, requested_ms, replied_ms } = *exchange;
        let model = &mut *self.model();
        let Some(view) = model.nodes.get(receiver).and_then(|node| node.view.clone()) else { return };

        // A node with a wrong clock rightly ignores some entries, and one that has restarted may have another disk.
        if faults.has_clock_fault_since(0) || faults.started_ms(receiver) >= requested_ms {
            return;
        }

        let decoder = model.decoder.get_or_insert_with(new_decoder);
        let Some(request) = gossip_message(decoder, sender, receiver, request) else { return };
        let mut entries = request.arrivals;
        if entries.is_empty()
            || gossip_message(decoder, receiver, sender, reply).is_none_or(|it| it.base == NOTICE_BASE)
        {
            return;
        }

        let now = Wall(faults.calendar_ms(replied_ms)).max(view.entries.purge_mark());
        let acknowledged = &mut model.nodes[receiver].acknowledged;
        entries.retain(|entry| {
            now < entry.expiry
                && view.entry_kinds() & entry.kind.bit() != 0
                && !acknowledged.has_received(&view, &EntryId::new(entry.kind, entry.id), &entry.value)
        });
        if entries.is_empty() {
            return model.tally.increment("outcome", "acknowledge-entries stored");
        }

        for entry in entries {
            acknowledged.record(EntryId::new(entry.kind, entry.id), entry.value);
        }
        model.tally.increment("outcome", "acknowledge-entries dropped");
        model.update_deliveries(receiver, replied_ms);
    }
}

/// The message in a frame, if the frame is part of an ordinary gossip round.
fn gossip_message(decoder: &FrameDecoder, from: usize, to: usize, frame: &[u8]) -> Option<Box<Message>> {
    let packet =
        decoder.open(from, to, frame).filter(|it| matches!(it.purpose, Purpose::Sync | Purpose::SyncReply))?;
    match message::decode(&packet.body) {
        Ok(Body::Message(message)) if !message.is_membership_only => Some(message),
        _ => None,
    }
}
