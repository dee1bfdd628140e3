//! Encodes gossip messages, the bodies of packets between peers. A round's request and reply have the same format.

use std::ops::Range;
use std::sync::Arc;

use minicbor::Decoder;
use minicbor::data::Type;

use super::cell::{ReplicaTable, read_cell, read_key, read_replica_index, read_seq, write_cell, write_key};
use super::compression::{COMPRESSED_COLLECTIONS, compress, decompress};
pub use super::link_status::LinkStatus;
use super::mark::{Mark, read_mark, write_mark};
use crate::codec::{
    EncodeResult, VecEncoder, WireFault, decode_with, encode_into, encode_with, expect_array_len, read_array_len,
    read_byte_array, read_fields, read_list,
};
use crate::config::{
    MAX_ARRIVALS_PER_FRAME, MAX_FORMER_INCARNATIONS, MAX_OUT, MAX_PART_CELLS, MAX_PEERS, MAX_RECORDS_PER_FRAME,
    MAX_WRAPPING_KEYS,
};
use crate::crdt::{BUCKETS, Cell, Digest, Epoch, Incarnation, NodeId, ReplicaId, Span};
use crate::crypto::{Secret32, Signature};
use crate::fault::Reject;
use crate::state::{CellId, EntryKind, EntryValue, MAX_ENTRY_BYTES, TimedAuditEntry, Value, WrappingKeyId};
use crate::time::Wall;

/// The wire version: the one that this build writes, and the only one that it reads. Raise it for any change that a
/// member of the previous release would ignore unsafely. Claims and queries have versions of their own.
pub const VERSION: u8 = 3;
/// The maximum number of entries in a version vector, for current and previous incarnations.
const MAX_VECTOR_ENTRIES: usize = 65_536;
/// The most (node, version) pairs in a list of records, including those of former incarnations. A node stores
/// its own records, and those of its peers and of removed nodes.
pub(crate) const MAX_RECORD_VERSIONS: usize = (1 + MAX_PEERS + MAX_OUT) * (1 + MAX_FORMER_INCARNATIONS);
/// The maximum number of epoch digests in a message.
const MAX_EPOCHS: usize = 65_536;

/// A part with fewer compressible cells is sent as it is.
const MIN_COMPRESSED_CELLS: usize = 16;

/// The most audit entries in one message.
pub(crate) const MAX_AUDIT_ENTRIES: usize = 512;

/// The request or reply of a gossip round. It describes one view of its sender. An empty message carries no
/// information.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The number of the sender's version vector. It increases with the vector, and restarts with each incarnation.
    pub number: u64,
    /// The number of the earlier vector to which `changes` are relative; 0 for the empty vector.
    pub base: u64,
    /// The incarnation of the receiver that the sender last received a message from. If it is not the current one, the
    /// receiver ignores all references to its own numbers.
    pub your_incarnation: Incarnation,
    /// The number of the receiver's latest vector that the sender knows exactly; 0 for none.
    pub heard: u64,
    /// True if the sender does not know the base of the receiver's last message. The receiver must send its whole vector.
    pub resync: bool,
    /// Entries of the sender's vector that differ from the base.
    pub changes: Vec<(ReplicaId, u64)>,
    /// The root digest of the sender's live cells.
    pub digest: Digest,
    /// The digests by bucket. Sent while the root digests differ although the vectors are equal.
    pub buckets: Vec<Digest>,
    /// A part of the delta that the receiver lacks.
    pub part: Option<DeltaPart>,
    /// The next part that the sender expects of the receiver's delta: the number of the delta, and the index of the part.
    pub want: Option<(u64, u32)>,
    /// Node records that the receiver may lack: their bytes and signatures.
    pub records: Vec<RawRecord>,
    /// The digest of the (node, version) pairs of all records that the sender has.
    pub record_digest: Digest,
    /// The (node, version) pairs of the sender's records, including those of former incarnations. Sent while the
    /// digests differ.
    pub record_versions: Vec<(NodeId, u64)>,
    /// The version of the receiver's own record that the sender stores.
    pub your_record: u64,
    /// Expiring entries that the receiver may lack.
    pub arrivals: Vec<WireEntry>,
    /// The kinds of expiring entries that the sender supports, as a bit mask.
    pub kinds: u64,
    /// The digest of all entries of the kinds in `kinds` above the sender's purge mark.
    pub expiring: Digest,
    /// The sender's purge mark.
    pub purge_mark: Wall,
    /// The digests of the expiring entries by epoch. Sent when the digest of all entries differs.
    pub epochs: Option<Vec<(Span, Digest)>>,
    /// The spans that `epochs` covers, unless it covers all.
    pub epoch_range: Option<Range<Span>>,
    /// In a reply: the nonce of the request. It ties the reply to this request.
    pub answers: Option<Nonce>,
    /// True if further expiring entries did not fit into this message.
    pub has_more_arrivals: bool,
    /// True if the sender's data confirms nothing: it waits after a long absence, or the receiver is unconfirmed and the
    /// sender is catching up.
    pub is_absent: bool,
    /// True if the message only lists the sender's membership statements.
    pub is_membership_only: bool,
    /// The sender's unacknowledged audit entries, each with its sequence number.
    pub audit_entries: Vec<(u64, TimedAuditEntry)>,
    /// The number of the receiver's last audit entry that the sender has stored, or 0.
    pub audit_stored: u64,
    /// True if the receiver should pause its large delta, because the sender is receiving one from another peer.
    pub wants_pause: bool,
    /// In a reply: the status of the sender's own rounds with the receiver.
    pub link_status: LinkStatus,
}

/// An expiring entry in a gossip message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireEntry {
    /// The entry's kind, which the receiver may not know.
    pub kind: EntryKind,
    /// The entry's ID within its kind.
    pub id: [u8; 16],
    /// The time after which the entry is no longer needed.
    pub expiry: Wall,
    /// Its value.
    pub value: EntryValue,
}

/// The nonce of a packet.
pub type Nonce = [u8; 16];
/// A record as its author signed it.
pub type RawRecord = (Arc<[u8]>, Signature);

/// One part of a delta, which is merged atomically once its last part has arrived. The enclosing message has the
/// version vector of the view from which the delta was taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeltaPart {
    /// The position of this part in the delta, from 0.
    pub index: u32,
    /// Whether it ends the delta.
    pub last: bool,
    /// True if the delta is a full sync, with every cell that the sender has.
    pub full: bool,
    /// In the first part of a full sync: the sender's GC floor.
    pub floor: Vec<(ReplicaId, u64)>,
    /// In the first parts: the signed marks of the vector entries that the receiver may not know.
    pub marks: Vec<Mark>,
    /// The cells. A large cell is divided among consecutive parts that have no other cell.
    pub cells: Vec<(CellId, Cell<Value>)>,
}

impl DeltaPart {
    /// A part that every receiver ignores as out of order. A message without any part would abandon the delta.
    pub(crate) fn placeholder() -> DeltaPart {
        DeltaPart {
            index: u32::MAX,
            last: false,
            full: false,
            floor: Vec::new(),
            marks: Vec::new(),
            cells: Vec::new(),
        }
    }
}

/// The body of a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// The request or reply of a gossip round.
    Message(Box<Message>),
    /// The receiver's frame was authentic, but is rejected for this reason.
    Refusal(FrameRefusal),
}

/// The reason for refusing a frame. It is signed, so that a third party cannot forge a refusal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FrameRefusal {
    /// [`Reject::ClockDrift`], [`Reject::Stale`] or [`Reject::Superseded`].
    pub reason: Reject,
    /// The nonce of the frame that is refused.
    pub answers: Nonce,
    /// For [`Reject::Superseded`], the proof: a record of a later incarnation, signed with the receiver's own key.
    pub record: Option<RawRecord>,
    /// Without a record: true if the sender's clock has just booted or jumped. It is encoded as an empty record.
    pub is_clock_unproven: bool,
}

/// Encodes the body of a packet.
pub fn encode(body: &Body) -> Vec<u8> {
    match body {
        Body::Message(message) => encode_message(message),
        Body::Refusal(refusal) => encode_with(|e| {
            e.array(5)?.u8(VERSION)?.u8(1)?.u8(refusal_code(refusal.reason))?.bytes(&refusal.answers)?;
            match &refusal.record {
                Some(record) => write_record(e, record),
                None if refusal.is_clock_unproven => write_record(e, &([].into(), [0; 64])),
                None => e.null()?.ok(),
            }
        }),
    }
}

/// Encodes a message as the body of a packet.
pub fn encode_message(message: &Message) -> Vec<u8> {
    encode_message_with(message, false)
}

/// Like [`encode_message`], but compresses a delta part with many cells.
pub fn encode_compressed_message(message: &Message) -> Vec<u8> {
    let cells = message.part.iter().flat_map(|part| &part.cells);
    encode_message_with(message, cells.filter(|(key, _)| is_compressible(key)).count() >= MIN_COMPRESSED_CELLS)
}

fn is_compressible(key: &CellId) -> bool {
    COMPRESSED_COLLECTIONS.contains(&key.collection)
}

fn encode_message_with(message: &Message, compresses_part: bool) -> Vec<u8> {
    // The table precedes the fields that refer to it, so it must be complete first.
    let mut replicas = replica_table(message);
    let capacity = estimated_size(message) + 32 + 32 * replicas.len();
    let table_len = replicas.len();
    let out = encode_into(Vec::with_capacity(capacity), |e| {
        e.array(4)?.u8(VERSION)?.u8(0)?;
        replicas.write(e)?;
        write_message(e, message, compresses_part, &mut replicas)
    });
    assert_eq!(replicas.len(), table_len, "every replica id was in the table before it was written");
    out
}

/// Decodes the body of a packet.
///
/// # Errors
/// [`Reject::Version`] for a version that this build does not read, else [`Reject::Malformed`].
pub fn decode(bytes: &[u8]) -> Result<Body, Reject> {
    check_version(bytes)?;
    decode_with(bytes, read_body).map_err(|_| Reject::Malformed)
}

/// Encodes a request for wrapping keys: their ids, at most [`MAX_WRAPPING_KEYS`]. The requester must check that each key of the
/// answer has a requested id.
pub fn encode_wrapping_key_request(ids: &[WrappingKeyId]) -> Vec<u8> {
    encode_with(|e| {
        e.array(2)?.u8(VERSION)?.array(ids.len() as u64)?;
        ids.iter().try_for_each(|id| e.bytes(&id.0)?.ok())
    })
}

/// Reads [`encode_wrapping_key_request`].
///
/// # Errors
/// As [`decode`].
pub fn decode_wrapping_key_request(bytes: &[u8]) -> Result<Vec<WrappingKeyId>, Reject> {
    decode_versioned(bytes, |d| read_list(d, MAX_WRAPPING_KEYS, |d| Ok(WrappingKeyId(read_byte_array(d)?))))
}

/// Encodes the answer to [`encode_wrapping_key_request`]: the requested keys that this node has.
pub fn encode_wrapping_key_response(secrets: &[&Secret32]) -> Vec<u8> {
    encode_with(|e| {
        e.array(2)?.u8(VERSION)?.array(secrets.len() as u64)?;
        secrets.iter().try_for_each(|secret| e.bytes(&secret[..])?.ok())
    })
}

/// Reads [`encode_wrapping_key_response`].
///
/// # Errors
/// As [`decode`].
pub fn decode_wrapping_key_response(bytes: &[u8]) -> Result<Vec<Secret32>, Reject> {
    decode_versioned(bytes, |d| read_list(d, MAX_WRAPPING_KEYS, |d| Ok(Secret32::new(read_byte_array(d)?))))
}

fn decode_versioned<T>(
    bytes: &[u8],
    read: impl FnOnce(&mut Decoder<'_>) -> Result<T, WireFault>,
) -> Result<T, Reject> {
    check_version(bytes)?;
    let read = |d: &mut Decoder<'_>| {
        expect_array_len(d, 2)?;
        d.u8()?;
        read(d)
    };
    decode_with(bytes, read).map_err(|_| Reject::Malformed)
}

/// Checks the version of a body. Every body is an array whose first item is its version.
pub(crate) fn check_version(bytes: &[u8]) -> Result<(), Reject> {
    let mut head = Decoder::new(bytes);
    match (head.array(), head.u8()) {
        (Ok(Some(_)), Ok(VERSION)) => Ok(()),
        (Ok(Some(_)), Ok(_)) => Err(Reject::Version),
        _ => Err(Reject::Malformed),
    }
}

/// The replica ids of a message, in the order in which the message refers to them.
fn replica_table(message: &Message) -> ReplicaTable {
    let mut replicas = ReplicaTable::with_capacity(message.changes.len() + 2);
    let mut intern = |replica: ReplicaId| {
        replicas.intern(replica);
    };
    message.changes.iter().for_each(|(replica, _)| intern(*replica));
    if let Some(part) = &message.part {
        part.floor.iter().for_each(|(replica, _)| intern(*replica));
        part.marks.iter().for_each(|mark| intern(mark.replica));
        part.cells.iter().flat_map(|(_, cell)| cell.context()).for_each(|dot| intern(dot.replica));
    }
    replicas
}

/// The approximate encoded size of a message, to allocate its buffer at once.
fn estimated_size(message: &Message) -> usize {
    let Message { changes, buckets, part, records, record_versions, arrivals, epochs, .. } = message;
    let records: usize = records.iter().map(|(raw, signature)| raw.len() + signature.len() + 8).sum();
    let part = part.as_ref().map_or(0, |part| 128 + 96 * part.marks.len() + 256 * part.cells.len());
    let epochs = epochs.as_ref().map_or(0, Vec::len);
    160 + 12 * changes.len()
        + 17 * buckets.len()
        + part
        + records
        + 32 * (record_versions.len() + arrivals.len() + epochs)
}

fn write_message(
    e: &mut VecEncoder<'_>,
    message: &Message,
    compresses_part: bool,
    replicas: &mut ReplicaTable,
) -> EncodeResult {
    let Message {
        number,
        base,
        your_incarnation,
        heard,
        resync,
        changes,
        digest,
        buckets,
        part,
        want,
        records,
        record_digest,
        record_versions,
        your_record,
        arrivals,
        kinds,
        expiring,
        purge_mark,
        epochs,
        epoch_range,
        answers,
        has_more_arrivals,
        is_absent,
        is_membership_only,
        audit_entries,
        audit_stored,
        wants_pause,
        link_status,
    } = message;
    let optional = [
        *resync,
        !changes.is_empty(),
        !buckets.is_empty(),
        part.is_some(),
        want.is_some(),
        !records.is_empty(),
        !record_versions.is_empty(),
        !arrivals.is_empty(),
        epochs.is_some(),
        epoch_range.is_some(),
        answers.is_some(),
        *has_more_arrivals,
        *is_absent,
        *is_membership_only,
        !audit_entries.is_empty(),
        *audit_stored > 0,
        *wants_pause,
        *link_status != LinkStatus::Normal,
    ];
    e.map(10 + optional.iter().filter(|present| **present).count() as u64)?;
    e.u8(0)?.u64(*number)?;
    e.u8(1)?.u64(*base)?;
    e.u8(2)?.u64(*heard)?;
    e.u8(3)?.bytes(&digest.0)?;
    e.u8(4)?.bytes(&record_digest.0)?;
    e.u8(5)?.u64(*your_record)?;
    e.u8(6)?.bytes(&expiring.0)?;
    e.u8(7)?.u64(purge_mark.0)?;
    e.u8(8)?.u64(your_incarnation.0)?;
    e.u8(19)?.u64(*kinds)?;
    write_optional(e, message, compresses_part, replicas)
}

/// Writes the optional fields. A field without a value is left out.
fn write_optional(
    e: &mut VecEncoder<'_>,
    message: &Message,
    compresses_part: bool,
    replicas: &mut ReplicaTable,
) -> EncodeResult {
    let Message { resync, changes, buckets, part, want, records, record_versions, arrivals, answers, .. } = message;
    if *resync {
        e.u8(9)?.bool(true)?;
    }
    if !changes.is_empty() {
        e.u8(10)?;
        write_vector(e, changes, replicas)?;
    }
    if !buckets.is_empty() {
        e.u8(11)?.array(buckets.len() as u64)?;
        buckets.iter().try_for_each(|digest| e.bytes(&digest.0)?.ok())?;
    }
    match part {
        Some(part) if compresses_part => write_compressed_part(e, part, replicas)?,
        Some(part) => write_part(e.u8(12)?, part, replicas)?,
        None => {}
    }
    if let Some((delta, next)) = want {
        e.u8(13)?.array(2)?.u64(*delta)?.u32(*next)?;
    }
    if !records.is_empty() {
        e.u8(14)?.array(records.len() as u64)?;
        records.iter().try_for_each(|record| write_record(e, record))?;
    }
    if !record_versions.is_empty() {
        e.u8(15)?.array(record_versions.len() as u64)?;
        record_versions.iter().try_for_each(|(node, version)| e.array(2)?.bytes(&node.0)?.u64(*version)?.ok())?;
    }
    if !arrivals.is_empty() {
        e.u8(16)?.array(arrivals.len() as u64)?;
        arrivals.iter().try_for_each(|arrival| write_expiring_entry(e, arrival))?;
    }
    write_epochs(e, message)?;
    if let Some(nonce) = answers {
        e.u8(18)?.bytes(nonce)?;
    }
    let flags = [
        (20, message.has_more_arrivals),
        (21, message.is_absent),
        (22, message.is_membership_only),
        (25, message.wants_pause),
    ];
    flags.into_iter().filter(|(_, is_set)| *is_set).try_for_each(|(key, _)| e.u8(key)?.bool(true)?.ok())?;
    if !message.audit_entries.is_empty() {
        e.u8(23)?.array(message.audit_entries.len() as u64)?;
        for (number, (at, entry)) in &message.audit_entries {
            e.array(3)?.u64(*number)?.u64(at.0)?.bytes(entry)?;
        }
    }
    if message.audit_stored > 0 {
        e.u8(24)?.u64(message.audit_stored)?;
    }
    if message.link_status != LinkStatus::Normal {
        e.u8(27)?.u8(message.link_status as u8)?;
    }
    Ok(())
}

fn write_record(e: &mut VecEncoder<'_>, (raw, signature): &RawRecord) -> EncodeResult {
    e.array(2)?.bytes(raw)?.bytes(signature)?.ok()
}

fn refusal_code(reason: Reject) -> u8 {
    match reason {
        Reject::Superseded => 1,
        Reject::Stale => 2,
        _ => 0,
    }
}

fn write_epochs(e: &mut VecEncoder<'_>, message: &Message) -> EncodeResult {
    if let Some(epochs) = &message.epochs {
        e.u8(17)?.array(epochs.len() as u64)?;
        for ((kind, epoch), digest) in epochs {
            e.array(3)?.u8(*kind)?.u64(epoch.0)?.bytes(&digest.0)?;
        }
    }
    if let Some(Range { start, end }) = &message.epoch_range {
        e.u8(28)?.array(4)?.u8(start.0)?.u64(start.1.0)?.u8(end.0)?.u64(end.1.0)?;
    }
    Ok(())
}

fn write_part(e: &mut VecEncoder<'_>, part: &DeltaPart, replicas: &mut ReplicaTable) -> EncodeResult {
    let DeltaPart { index, last, full, floor, marks, cells } = part;
    e.array(6)?.u32(*index)?.bool(*last)?.bool(*full)?;
    write_vector(e, floor, replicas)?;
    e.array(marks.len() as u64)?;
    marks.iter().try_for_each(|mark| write_mark(e, mark, replicas))?;
    write_cells(e, cells, replicas)
}

/// Writes key 26: the part without its compressible cells, and then those cells in compressed form.
fn write_compressed_part(e: &mut VecEncoder<'_>, part: &DeltaPart, replicas: &mut ReplicaTable) -> EncodeResult {
    let mut plain = part.clone();
    let compressible = Vec::from_iter(plain.cells.extract_if(.., |(key, _)| is_compressible(key)));
    write_part(e.u8(26)?.array(2)?, &plain, replicas)?;
    e.bytes(&compress(&encode_with(|e| write_cells(e, &compressible, replicas))))?.ok()
}

fn write_cells(e: &mut VecEncoder<'_>, cells: &[(CellId, Cell<Value>)], replicas: &mut ReplicaTable) -> EncodeResult {
    e.array(cells.len() as u64)?;
    for (key, cell) in cells {
        e.array(3)?;
        write_key(e, key)?;
        write_cell(e, cell, replicas)?;
    }
    Ok(())
}

fn write_vector(e: &mut VecEncoder<'_>, entries: &[(ReplicaId, u64)], replicas: &mut ReplicaTable) -> EncodeResult {
    e.array(entries.len() as u64)?;
    entries.iter().try_for_each(|(replica, seq)| e.array(2)?.u32(replicas.intern(*replica))?.u64(*seq)?.ok())
}

fn write_expiring_entry(e: &mut VecEncoder<'_>, WireEntry { kind, id, expiry, value }: &WireEntry) -> EncodeResult {
    let value = value.bytes();
    e.array(3 + u64::from(!value.is_empty()))?.u8(kind.0)?.bytes(id)?.u64(expiry.0)?;
    if value.is_empty() { Ok(()) } else { e.bytes(value)?.ok() }
}

fn read_body(d: &mut Decoder<'_>) -> Result<Body, WireFault> {
    let len = read_array_len(d, 5)?;
    // `decode` has already checked the version.
    d.u8()?;
    match (d.u8()?, len) {
        (0, 4) => {
            let table = ReplicaTable::read(d)?;
            Ok(Body::Message(Box::new(read_message(d, &table)?)))
        }
        (1, 5) => {
            let reason = match d.u8()? {
                0 => Reject::ClockDrift,
                1 => Reject::Superseded,
                2 => Reject::Stale,
                _ => return Err(WireFault("unknown rejection reason")),
            };
            let answers = read_byte_array(d)?;
            let record = if d.datatype()? == Type::Null { d.null().map(|()| None)? } else { Some(read_record(d)?) };
            let is_clock_unproven = record.as_ref().is_some_and(|(raw, _)| raw.is_empty());
            let record = record.filter(|_| !is_clock_unproven);
            Ok(Body::Refusal(FrameRefusal { reason, answers, record, is_clock_unproven }))
        }
        _ => Err(WireFault("unknown message kind")),
    }
}

fn read_message(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<Message, WireFault> {
    let mut message = Message::default();
    let mut seen = 0_u32;
    read_fields(d, |key, d| {
        // Repeating this key would multiply the limit on decompression.
        if key == 26 && seen & (1 << 26) != 0 {
            return Err(WireFault("a message has more than one compressed part"));
        }
        seen |= 1_u32.checked_shl(key).unwrap_or(0);
        match key {
            0 => message.number = d.u64()?,
            1 => message.base = d.u64()?,
            2 => message.heard = d.u64()?,
            3 => message.digest = Digest(read_byte_array(d)?),
            4 => message.record_digest = Digest(read_byte_array(d)?),
            5 => message.your_record = d.u64()?,
            6 => message.expiring = Digest(read_byte_array(d)?),
            7 => message.purge_mark = Wall(d.u64()?),
            8 => message.your_incarnation = Incarnation(d.u64()?),
            9 => message.resync = d.bool()?,
            10 => message.changes = read_vector(d, table)?,
            11 => message.buckets = read_list(d, BUCKETS, |d| Ok(Digest(read_byte_array(d)?)))?,
            12 => message.part = Some(read_part(d, table)?),
            13 => {
                expect_array_len(d, 2)?;
                message.want = Some((d.u64()?, d.u32()?));
            }
            14 => message.records = read_list(d, MAX_RECORDS_PER_FRAME, read_record)?,
            15 => message.record_versions = read_list(d, MAX_RECORD_VERSIONS, read_version)?,
            16 => message.arrivals = read_list(d, MAX_ARRIVALS_PER_FRAME, read_expiring_entry)?,
            17 => message.epochs = Some(read_list(d, MAX_EPOCHS, read_epoch)?),
            18 => message.answers = Some(read_byte_array(d)?),
            19 => message.kinds = d.u64()?,
            20 => message.has_more_arrivals = d.bool()?,
            21 => message.is_absent = d.bool()?,
            22 => message.is_membership_only = d.bool()?,
            23 => message.audit_entries = read_list(d, MAX_AUDIT_ENTRIES, read_audit_entry)?,
            24 => message.audit_stored = d.u64()?,
            25 => message.wants_pause = d.bool()?,
            26 => message.part = Some(read_compressed_part(d, table)?),
            27 => message.link_status = LinkStatus::from_code(d.u8()?),
            28 => {
                expect_array_len(d, 4)?;
                message.epoch_range = Some((d.u8()?, Epoch(d.u64()?))..(d.u8()?, Epoch(d.u64()?)));
            }
            // Unknown keys are skipped, so that newer builds can add fields.
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    // The mask selects the required keys: 0 to 8, and 19.
    if seen & 0x801ff == 0x801ff { Ok(message) } else { Err(WireFault("a message is missing a required field")) }
}

fn read_audit_entry(d: &mut Decoder<'_>) -> Result<(u64, TimedAuditEntry), WireFault> {
    expect_array_len(d, 3)?;
    Ok((d.u64()?, (Wall(d.u64()?), d.bytes()?.into())))
}

fn read_part(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<DeltaPart, WireFault> {
    expect_array_len(d, 6)?;
    let (index, last, full) = (d.u32()?, d.bool()?, d.bool()?);
    let floor = read_vector(d, table)?;
    let marks = read_list(d, MAX_VECTOR_ENTRIES, |d| read_mark(d, table))?;
    Ok(DeltaPart { index, last, full, floor, marks, cells: read_cells(d, table, MAX_PART_CELLS)? })
}

fn read_compressed_part(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<DeltaPart, WireFault> {
    expect_array_len(d, 2)?;
    let mut part = read_part(d, table)?;
    let (encoded, max_cells) = (decompress(d.bytes()?)?, MAX_PART_CELLS - part.cells.len());
    part.cells.extend(decode_with(&encoded, |d| read_cells(d, table, max_cells))?);
    // Restores the order of the cut, in which a delta is cheapest to validate.
    part.cells.sort_by_key(|(key, _)| key.collection);
    Ok(part)
}

fn read_cells(d: &mut Decoder<'_>, table: &[ReplicaId], max: usize) -> Result<Vec<(CellId, Cell<Value>)>, WireFault> {
    read_list(d, max, |d| {
        if read_array_len(d, 3)? != 3 {
            return Err(WireFault("a cell must have three elements"));
        }
        let key = read_key(d)?;
        let cell = read_cell(d, table)?;
        Ok((key, cell))
    })
}

fn read_vector(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<Vec<(ReplicaId, u64)>, WireFault> {
    read_list(d, MAX_VECTOR_ENTRIES, |d| {
        expect_array_len(d, 2)?;
        Ok((read_replica_index(d, table)?, read_seq(d)?))
    })
}

fn read_record(d: &mut Decoder<'_>) -> Result<RawRecord, WireFault> {
    expect_array_len(d, 2)?;
    Ok((d.bytes()?.into(), read_byte_array(d)?))
}

fn read_version(d: &mut Decoder<'_>) -> Result<(NodeId, u64), WireFault> {
    expect_array_len(d, 2)?;
    Ok((NodeId(read_byte_array(d)?), d.u64()?))
}

fn read_expiring_entry(d: &mut Decoder<'_>) -> Result<WireEntry, WireFault> {
    let len = read_array_len(d, 4)?;
    if len < 3 {
        return Err(WireFault("an expiring entry must have three or four elements"));
    }
    let (kind, id, expiry) = (EntryKind(d.u8()?), read_byte_array(d)?, Wall(d.u64()?));
    let value = if len == 4 { d.bytes()? } else { &[] };
    if value.len() > MAX_ENTRY_BYTES {
        return Err(WireFault("the value of an expiring entry is too long"));
    }
    Ok(WireEntry { kind, id, expiry, value: EntryValue::new(value) })
}

fn read_epoch(d: &mut Decoder<'_>) -> Result<(Span, Digest), WireFault> {
    expect_array_len(d, 3)?;
    Ok(((d.u8()?, Epoch(d.u64()?)), Digest(read_byte_array(d)?)))
}
