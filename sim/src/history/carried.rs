//! Describes the content of a frame in a few words, as its receiver would decode it. No bytes of the frame are kept.

use std::ops::RangeInclusive;
use std::sync::Arc;

use symbolon_core::crdt::{Dot, NodeId};
use symbolon_core::crypto::{Crypto, DecapsulationKey, VerifyingKey};
use symbolon_core::envelope::{Envelope, Purpose};
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::{EntryId, EntryKind, EntryValue, Names};
use symbolon_core::wire::message::{self, Body, Message, Part};
use symbolon_core::wire::record;
use symbolon_engine::history::{Cargo, Carried};

/// The id of an item that is replicated from node to node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Spreading {
    Op(Dot),
    /// An expiring entry. A cutoff counts as one item for each dot in its value.
    Entry(EntryId, Option<Dot>),
    /// One version of a node's record.
    Record(NodeId, u64),
}

impl Spreading {
    /// This item and those that it includes: a cutoff supersedes the earlier ones of the same replica.
    pub(super) fn covered(self) -> RangeInclusive<Spreading> {
        match self {
            Spreading::Entry(id, Some(dot)) => Spreading::Entry(id, Some(Dot { seq: 0, ..dot }))..=self,
            _ => self..=self,
        }
    }
}

/// A summary of a message with the given numbers of cells, entries and node records. Its items are not known yet.
fn carried(what: &str, cargo: Cargo, [cells, entries, records]: [usize; 3]) -> Carried {
    let parts = [(cells, "cell", "cells"), (entries, "entry", "entries"), (records, "record", "records")].into_iter();
    let parts = parts.filter(|(count, ..)| *count > 0);
    let parts = parts.map(|(count, one, many)| format!(" · {count} {}", if count == 1 { one } else { many }));
    let cargo = if entries > 0 { Cargo::Changes } else { cargo };
    Carried { what: [what.to_owned()].into_iter().chain(parts).collect(), cargo, items: Vec::new() }
}

/// Decrypts frames between nodes, with the keys of those nodes.
pub struct Opener {
    form: Arc<dyn Envelope>,
    crypto: Crypto,
    keys: Vec<FrameKeys>,
}

/// The key that verifies the signatures of a node, and the key that opens frames for it.
type FrameKeys = (Option<Arc<dyn VerifyingKey>>, Arc<dyn DecapsulationKey>);

impl Opener {
    /// Creates an opener for the frames of these nodes. `form` is the envelope format of the frames.
    pub fn new<'a>(
        form: Arc<dyn Envelope>,
        crypto: &Crypto,
        nodes: impl IntoIterator<Item = &'a IdentityKeys>,
    ) -> Opener {
        let keys = nodes.into_iter().map(|keys| {
            let bytes = keys.to_bytes();
            let seed = bytes[32..96].try_into().expect("64 bytes of the identity are the seed of its KEM key");
            (crypto.ecdsa.verifying_key(&keys.gossip_key()), crypto.kem.decapsulation_key(seed))
        });
        Opener { form, crypto: crypto.clone(), keys: keys.collect() }
    }

    /// From now on the node uses the keys of the node `of`.
    pub(super) fn impersonates(&mut self, node: usize, of: usize) {
        self.keys[node] = self.keys[of].clone();
    }

    /// A summary of a frame, and the identities of the items in it.
    pub(super) fn open(&self, from: usize, to: usize, frame: &[u8]) -> (Carried, Vec<Spreading>) {
        let unreadable = || (carried("unreadable", Cargo::Question, [0; 3]), Vec::new());
        let (Some((Some(author), _)), Some((_, opener))) = (self.keys.get(from), self.keys.get(to)) else {
            return unreadable();
        };
        let Ok(packet) = self.form.read(frame).and_then(|frame| frame.open(&**author, &self.crypto, &**opener))
        else {
            return unreadable();
        };
        if packet.purpose == Purpose::WrappingKey {
            return (carried("wrapping key", Cargo::Keys, [0; 3]), Vec::new());
        }
        if matches!(packet.purpose, Purpose::Claim | Purpose::ClaimAnswer) {
            return (carried("code claim", Cargo::Question, [0; 3]), Vec::new());
        }
        if matches!(packet.purpose, Purpose::Query | Purpose::QueryAnswer) {
            return (carried("query", Cargo::Question, [0; 3]), Vec::new());
        }
        match message::decode(&packet.body) {
            Ok(Body::Message(message)) => read(&message),
            Ok(Body::Refusal(_)) => (carried("refusal", Cargo::Question, [0; 3]), Vec::new()),
            Err(_) => unreadable(),
        }
    }
}

fn read(message: &Message) -> (Carried, Vec<Spreading>) {
    let cells = message.part.as_ref().map_or(0, |part| part.cells.len());
    let (arrivals, records) = (message.arrivals.len(), message.records.len());
    let asks = message.want.is_some() || message.resync || !message.buckets.is_empty() || message.epochs.is_some();
    let (what, cargo) = match &message.part {
        // The frame carries the whole state of its sender.
        Some(part) if part.full => ("full", Cargo::Changes),
        Some(_) => ("delta", Cargo::Changes),
        None if asks || !message.record_versions.is_empty() => ("request", Cargo::Question),
        // A heartbeat reports that its sender is alive, and what the sender holds.
        None => ("heartbeat", if records > 0 { Cargo::Question } else { Cargo::Beat }),
    };
    let carried = carried(what, cargo, [cells, arrivals, records]);
    let ops = message.part.iter().flat_map(ops).map(Spreading::Op);
    let entries = message.arrivals.iter().flat_map(|entry| entries(EntryId::new(entry.kind, entry.id), &entry.value));
    let records = message.records.iter().filter_map(|(raw, signature)| {
        let record = record::decode(raw, *signature).ok()?;
        Some(Spreading::Record(record.node, record.version))
    });
    (carried, ops.chain(entries).chain(records).collect())
}

fn ops(part: &Part) -> impl Iterator<Item = Dot> + '_ {
    part.cells.iter().flat_map(|(_, cell)| cell.ops()).map(|op| op.dot)
}

/// The items in an expiring entry. Each dot in a cutoff is an item of its own, since another node may have written it.
pub(super) fn entries(id: EntryId, value: &EntryValue) -> Vec<Spreading> {
    match id.kind {
        EntryKind::CUTOFF => {
            let names = Names::read(value).unwrap_or_default();
            names.0.iter().map(|(replica, seq)| Spreading::Entry(id, Some(Dot { replica, seq }))).collect()
        }
        _ => vec![Spreading::Entry(id, None)],
    }
}
