//! Decrypts and summarizes frames for the history, as their receiver would decode them. No frame bytes are retained.

use std::fmt;
use std::sync::Arc;

use symbolon_core::crdt::{Dot, NodeId};
use symbolon_core::crypto::{Crypto, DecapsulationKey, VerifyingKey};
use symbolon_core::envelope::{Envelope, Packet, Purpose};
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::EntryId;
use symbolon_core::wire::message::{self, Body, DeltaPart, Message};
use symbolon_core::wire::record;
use symbolon_engine::history::{MessagePurpose, MessageSummary};

/// The id of an item that is replicated from node to node.
///
/// A check that prints one in its error selects what the failure's explanation follows: the report replaces the ID
/// with a description of the change, and traces the change from node to node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ItemId {
    Op(Dot),
    Entry(EntryId),
    /// One version of a node's record.
    Record(NodeId, u64),
}

impl fmt::Display for ItemId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ItemId::Op(dot) => write!(formatter, "{dot}"),
            ItemId::Entry(id) => write!(formatter, "the expiring entry {id:?}"),
            ItemId::Record(node, version) => write!(formatter, "version {version} of {node}'s record"),
        }
    }
}

/// A summary of a message with the given numbers of cells, entries and node records. Its items are not known yet.
fn summarize(what: &str, purpose: MessagePurpose, [cells, entries, records]: [usize; 3]) -> MessageSummary {
    let parts = [(cells, "cell", "cells"), (entries, "entry", "entries"), (records, "record", "records")].into_iter();
    let parts = parts.filter(|(count, ..)| *count > 0);
    let parts = parts.map(|(count, one, many)| format!(" · {count} {}", if count == 1 { one } else { many }));
    let purpose = if entries > 0 { MessagePurpose::Changes } else { purpose };
    MessageSummary { what: [what.to_owned()].into_iter().chain(parts).collect(), cargo: purpose, items: Vec::new() }
}

/// Decrypts frames between nodes, with the keys of those nodes.
pub struct FrameDecoder {
    envelope: Arc<dyn Envelope>,
    crypto: Crypto,
    keys: Vec<FrameKeys>,
}

/// The key that verifies the signatures of a node, and the key that opens frames for it.
type FrameKeys = (Option<Arc<dyn VerifyingKey>>, Arc<dyn DecapsulationKey>);

impl FrameDecoder {
    /// Creates a decoder for the frames between these nodes, in the given envelope format.
    pub fn new<'a>(
        envelope: Arc<dyn Envelope>,
        crypto: &Crypto,
        nodes: impl IntoIterator<Item = &'a IdentityKeys>,
    ) -> FrameDecoder {
        let keys = nodes.into_iter().map(|keys| {
            let bytes = keys.to_bytes();
            let seed = bytes[32..96].try_into().expect("64 bytes of the identity are the seed of its KEM key");
            (crypto.ecdsa.verifying_key(&keys.gossip_key()), crypto.kem.decapsulation_key(seed))
        });
        FrameDecoder { envelope, crypto: crypto.clone(), keys: keys.collect() }
    }

    /// From now on the node uses the keys of the node `of`.
    pub(super) fn use_keys_of(&mut self, node: usize, of: usize) {
        self.keys[node] = self.keys[of].clone();
    }

    /// The contents of a frame, if its receiver can verify and decrypt it.
    pub(crate) fn open(&self, from: usize, to: usize, frame: &[u8]) -> Option<Packet> {
        let (author, opener) = (self.keys.get(from)?.0.as_ref()?, &self.keys.get(to)?.1);
        self.envelope.read(frame).and_then(|frame| frame.open(&**author, &self.crypto, &**opener)).ok()
    }

    /// A summary of a frame, and the identities of the items in it.
    pub(super) fn decrypt_and_summarize(
        &self,
        from: usize,
        to: usize,
        frame: &[u8],
    ) -> (MessageSummary, Vec<ItemId>) {
        let unreadable = || (summarize("unreadable", MessagePurpose::Question, [0; 3]), Vec::new());
        let Some(packet) = self.open(from, to, frame) else { return unreadable() };
        if packet.purpose == Purpose::WrappingKey {
            return (summarize("wrapping key", MessagePurpose::Keys, [0; 3]), Vec::new());
        }
        if matches!(packet.purpose, Purpose::Claim | Purpose::ClaimAnswer) {
            return (summarize("code claim", MessagePurpose::Question, [0; 3]), Vec::new());
        }
        if matches!(packet.purpose, Purpose::Query | Purpose::QueryAnswer) {
            return (summarize("query", MessagePurpose::Question, [0; 3]), Vec::new());
        }
        match message::decode(&packet.body) {
            Ok(Body::Message(message)) => summarize_message(&message),
            Ok(Body::Refusal(_)) => (summarize("refusal", MessagePurpose::Question, [0; 3]), Vec::new()),
            Err(_) => unreadable(),
        }
    }
}

fn summarize_message(message: &Message) -> (MessageSummary, Vec<ItemId>) {
    let cells = message.part.as_ref().map_or(0, |part| part.cells.len());
    let (arrivals, records) = (message.arrivals.len(), message.records.len());
    let is_request =
        message.want.is_some() || message.resync || !message.buckets.is_empty() || message.epochs.is_some();
    let (what, purpose) = match &message.part {
        // The frame carries the whole state of its sender.
        Some(part) if part.full => ("full", MessagePurpose::Changes),
        Some(_) => ("delta", MessagePurpose::Changes),
        None if is_request || !message.record_versions.is_empty() => ("request", MessagePurpose::Question),
        // A heartbeat reports that its sender is alive, and what the sender holds.
        None => ("heartbeat", if records > 0 { MessagePurpose::Question } else { MessagePurpose::Beat }),
    };
    let summary = summarize(what, purpose, [cells, arrivals, records]);
    let ops = message.part.iter().flat_map(op_dots).map(ItemId::Op);
    let entries = message.arrivals.iter().map(|entry| ItemId::Entry(EntryId::new(entry.kind, entry.id)));
    let records = message.records.iter().filter_map(|(raw, signature)| {
        let record = record::decode(raw, *signature).ok()?;
        Some(ItemId::Record(record.node, record.version))
    });
    (summary, ops.chain(entries).chain(records).collect())
}

fn op_dots(part: &DeltaPart) -> impl Iterator<Item = Dot> + '_ {
    part.cells.iter().flat_map(|(_, cell)| cell.ops()).map(|op| op.dot)
}
