//! A peer that exists only in a trial, and whose frames the trial composes. It is pinned on a copy of a node's disk.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use symbolon_core::config::Config;
use symbolon_core::crdt::{Cell, Hlc, Op, ReplicaId};
use symbolon_core::envelope::{Cms, Envelope, Packet, Purpose};
use symbolon_core::replica::{IdentityKeys, RecoveredRows, Replica};
use symbolon_core::state::{CellId, EntryId, EntryKind, EntryValue, NodeRecord, Scope, Value, View};
use symbolon_core::testkit::{self, Disk};
use symbolon_core::wire::mark::Mark;
use symbolon_core::wire::message::{self, DeltaPart, Message, WireEntry};

use super::disk_copy::{ReplicaCopy, StoppedNode, read_rows};

const NAME: &str = "scripted";
/// The sequence number of the peer's change. It is above 1, so that a mark can end before it.
pub(super) const SEQ: u64 = 2;
const ENTRY_ID: [u8; 16] = [0x5c; 16];
/// A kind of expiring entry that only a later release knows.
const UNKNOWN_KIND: EntryKind = EntryKind(63);

pub(super) struct ScriptedPeer<'a> {
    node: &'a StoppedNode<'a>,
    keys: IdentityKeys,
    config: Arc<Config>,
    record: Arc<NodeRecord>,
}

/// A frame of a round, before it is encoded and signed.
pub(super) struct FrameDraft {
    /// The packet, without its body.
    pub packet: Packet,
    /// The message, without its part.
    pub message: Message,
    pub part: DeltaPart,
    pub wire_version: u8,
    /// The number of bytes that are cut from the end of the body.
    pub missing_bytes: usize,
}

impl<'a> ScriptedPeer<'a> {
    /// Creates an identity. A replica runs once to sign its record.
    pub(super) fn new(node: &'a StoppedNode<'a>) -> Result<ScriptedPeer<'a>> {
        let keys = IdentityKeys::generate(node.crypto);
        let config = Arc::new(testkit::config(&node.config.cluster, NAME, "https"));
        let rows = RecoveredRows::default();
        let booted = Replica::boot(config.clone(), node.crypto.clone(), keys.clone(), rows, [0; 32], node.now)?;

        let view = ReplicaCopy::new(booted, node.now).view();
        let record = view.nodes.get(&keys.node()).context("a new node has no record")?.clone();
        Ok(ScriptedPeer { node, keys, config, record })
    }

    /// Starts the node from this disk, with this peer pinned and allowed.
    pub(super) fn start_node(&self, mut disk: Disk) -> Result<ReplicaCopy> {
        disk.extend(testkit::disk_with_pins([testkit::peer_info(&self.keys, &self.config)]));
        let mut config = Config::clone(&self.node.config);
        config.allowed_nodes.clear();
        config.directory_hosts = None;

        let StoppedNode { crypto, keys, now, .. } = *self.node;
        let booted = Replica::boot(Arc::new(config), crypto.clone(), keys.clone(), read_rows(&disk), [0; 32], now)?;
        let mut copy = ReplicaCopy::new(booted, now);

        // A node rejects frames that are not newer than its start.
        copy.advance_to(now.tick.after(Duration::from_millis(1)));
        Ok(copy)
    }

    pub(super) fn replica(&self) -> ReplicaId {
        ReplicaId { node: self.keys.node(), incarnation: self.record.incarnation }
    }

    pub(super) fn sign_mark(&self, seq: u64) -> Mark {
        Mark::sign(self.keys.signer(), &self.config.cluster_id(), self.replica(), seq)
    }

    /// The peer's only change, with this sequence number.
    pub(super) fn change(&self, seq: u64) -> (CellId, Cell<Value>) {
        let value = Value::of(&Scope::default()).expect("an empty scope is within the limits");
        let op = Op { dot: self.replica().dot(seq), hlc: Hlc::at(self.node.now.wall), value: Some(value) };
        (CellId::of::<Scope>(NAME), Cell::from_ops(vec![op]).expect("one operation is a valid cell"))
    }

    /// A packet without a body, sent now.
    pub(super) fn packet(&self, copy: &ReplicaCopy, purpose: Purpose) -> Packet {
        Packet {
            purpose,
            cluster: self.config.cluster_id(),
            sender: self.keys.node().0,
            receiver: self.node.keys.node().0,
            incarnation: self.record.incarnation.0,
            sent: copy.now.wall,
            nonce: *self.node.crypto.bytes::<16>(),
            body: Vec::new(),
        }
    }

    /// A request with the first part of the delta that has this number. It carries no data.
    pub(super) fn first_part(&self, copy: &ReplicaCopy, number: u64) -> FrameDraft {
        let view = copy.view();
        let message = Message {
            number,
            your_incarnation: view.identity.incarnation,
            changes: vec![(self.replica(), SEQ)],
            kinds: view.entry_kinds() | UNKNOWN_KIND.bit(),
            ..Message::default()
        };
        FrameDraft {
            packet: self.packet(copy, Purpose::Sync),
            message,
            part: DeltaPart { index: 0, last: false, full: false, floor: vec![], marks: vec![], cells: vec![] },
            wire_version: message::VERSION,
            missing_bytes: 0,
        }
    }

    /// A request with the last part of that delta, and with everything that [`Self::stored_data`] looks for.
    pub(super) fn last_part(&self, copy: &ReplicaCopy, number: u64) -> FrameDraft {
        let expiry = copy.now.wall.max(copy.view().entries.purge_mark()).after(Duration::from_secs(3600));
        let entry = |kind| WireEntry { kind, id: ENTRY_ID, expiry, value: EntryValue::default() };

        let mut draft = self.first_part(copy, number);
        draft.message.records = vec![(self.record.raw.clone(), self.record.signature)];
        draft.message.arrivals = vec![entry(EntryKind::TOKEN), entry(UNKNOWN_KIND)];
        draft.part.index = 1;
        draft.part.last = true;
        draft.part.marks = vec![self.sign_mark(SEQ)];
        draft.part.cells = vec![self.change(SEQ)];
        draft
    }

    /// Each kind of data in the last part, and whether the node has stored it.
    pub(super) fn stored_data(&self, view: &View) -> [(&'static str, bool); 4] {
        [
            ("record", view.nodes.contains_key(&self.keys.node())),
            ("change", view.cells.get(&CellId::of::<Scope>(NAME)).is_some()),
            ("revocation", view.entries.contains(&EntryId::token(ENTRY_ID))),
            ("entry of an unknown kind", view.entries.count(UNKNOWN_KIND.0) > 0),
        ]
    }

    pub(super) fn seal_draft(&self, draft: FrameDraft) -> Result<Vec<u8>> {
        let mut body = message::encode_message(&Message { part: Some(draft.part), ..draft.message });
        // A body is a short CBOR array, whose first element is the version.
        body[1] = draft.wire_version;
        body.truncate(body.len() - draft.missing_bytes);

        let mut packet = draft.packet;
        packet.body = body;
        self.seal(&packet)
    }

    pub(super) fn seal(&self, packet: &Packet) -> Result<Vec<u8>> {
        let frame = Cms.seal(self.node.crypto, self.keys.signer(), self.node.keys.kem_key(), packet);
        frame.ok().context("the frame of a trial cannot be sealed")
    }

    /// Opens a request that the node has sent to this peer.
    pub(super) fn open_request(&self, frame: &[u8]) -> Result<Packet> {
        let crypto = self.node.crypto;
        let sender = crypto.ecdsa.verifying_key(&self.node.keys.gossip_key()).context("the node's key is invalid")?;
        let opened =
            Cms.read(frame).and_then(|frame| frame.open(&*sender, crypto, &*self.keys.shared_decapsulation_key()));
        opened.ok().context("a peer cannot open the node's request")
    }
}
