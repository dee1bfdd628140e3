//! The encoding of the rows in the store. Their values carry a version, and rows from disk are checked as strictly as input
//! from a peer.

use std::time::Duration;

use minicbor::Decoder;

use super::cell::{ReplicaTable, read_cell, read_replica, read_seq, write_cell, write_replica};
use super::record;
use crate::codec::{
    EncodeResult, VecEncoder, WireFault, decode_with, encode_into, encode_with, expect_array_len, read_byte_array,
    read_fields, read_list, read_text,
};
use crate::config::MAX_ADDRESS_BYTES;
use crate::crdt::{Cell, Digest, Hlc, Incarnation, NodeId, ReplicaId};
use crate::crypto::Signature;
use crate::state::{CellId, Collection, EntryId, EntryKind, EntryValue, KeyWait, NodeRecord, PinnedPeer, Value};
use crate::time::Wall;

/// The version of the rows' encoding, which store versions 2 and 3 share. Rows of version 1 are
/// [upgraded](super::upgrade), and a store with any other version is rejected.
pub const VERSION: u32 = 2;

/// The first byte of the keys of statements.
const STATEMENT_PREFIX: u8 = b's';

/// The single row of the meta table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetaRow {
    /// The incarnation of the last boot.
    pub incarnation: Incarnation,
    /// The greatest hybrid timestamp that was issued or observed.
    pub clock: Hlc,
    /// The join of the contexts of dropped cells.
    pub floor: Vec<(ReplicaId, u64)>,
    /// The digest of the live cells and the version vector, updated with each batch of writes.
    pub digest: Digest,
    /// The purge mark: entries that expire at or before it have expired permanently.
    pub purge_mark: Wall,
    /// The time of the backup from which the store was restored. The first boot after that removes it.
    pub put_back: Option<Wall>,
    /// When the node last ran with a trusted clock. It does not advance while the node waits after a long absence.
    pub active_at: Option<Wall>,
    /// The rows of entries that expire after this time are kept, even below the purge mark. `None` if none are.
    pub deleted_until: Option<Wall>,
    /// True if the pinned peers come from a backup, and may include nodes that were expelled since.
    pub has_restored_members: bool,
    /// The sequence number of the last write in its process; 0 if an older build made it.
    pub write_sequence: u64,
    /// True from the detection of another process with this node's identity until the operator clears the conflict.
    pub is_cloned: bool,
    /// The last change of each author that unreachable peers have announced, and that this node lacks.
    pub announced: Vec<(ReplicaId, u64)>,
    /// The waits of this node's upcoming signing keys, by key ID.
    pub key_waits: Vec<(String, KeyWait)>,
}

/// The key of the meta row.
pub const META_KEY: &[u8] = b"meta";

/// The key of a cell's row.
pub fn cell_key(key: &CellId) -> Vec<u8> {
    [&[key.collection.0], key.id.as_bytes()].concat()
}

/// Reads [`cell_key`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_cell_key(bytes: &[u8]) -> Result<CellId, WireFault> {
    let (collection, id) = bytes.split_first().ok_or(WireFault("a cell key is empty"))?;
    let id = std::str::from_utf8(id).map_err(|_| WireFault("a cell ID is not valid UTF-8"))?;
    Ok(CellId::new(Collection(*collection), id))
}

/// Encodes a cell as the value of its row.
pub fn encode_cell(cell: &Cell<Value>) -> Vec<u8> {
    let mut replicas = ReplicaTable::default();
    replicas.add_authors(cell);
    encode_into(Vec::with_capacity(max_row_size(cell)), |e| {
        e.array(3)?.u32(VERSION)?;
        replicas.write(e)?;
        write_cell(e, cell, &mut replicas)
    })
}

/// An upper bound for the length of a cell's row.
fn max_row_size(cell: &Cell<Value>) -> usize {
    let values = cell.siblings().map(|sibling| sibling.value.raw().len() + 8);
    16 + 64 * cell.ops().len() + values.sum::<usize>()
}

/// Reads [`encode_cell`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_cell_row(bytes: &[u8]) -> Result<Cell<Value>, WireFault> {
    decode_versioned(bytes, 3, |d| {
        let table = ReplicaTable::read(d)?;
        read_cell(d, &table)
    })
}

/// Encodes the row of a secret cell, given the encrypted output of [`encode_cell`].
pub(crate) fn encode_encrypted_cell(ciphertext: &[u8]) -> Vec<u8> {
    encode_with(|e| e.array(2)?.u32(VERSION)?.bytes(ciphertext)?.ok())
}

/// Reads [`encode_encrypted_cell`]; `None` if the row is not encrypted.
pub(crate) fn read_encrypted_cell(bytes: &[u8]) -> Option<&[u8]> {
    decode_versioned(bytes, 2, |d| Ok(d.bytes()?)).ok()
}

/// The key of a mark.
pub fn mark_key(replica: ReplicaId) -> Vec<u8> {
    encode_with(|e| write_replica(e, replica))
}

/// Reads [`mark_key`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_mark_key(bytes: &[u8]) -> Result<ReplicaId, WireFault> {
    decode_with(bytes, read_replica)
}

/// The value of a mark: the entry of the version vector, and the signed mark that covers it. This node's own entries have no
/// signed mark here, because theirs are signed when they are sent.
pub fn encode_mark(seq: u64, signed: Option<(u64, Signature)>) -> Vec<u8> {
    encode_with(|e| {
        let (signed_seq, signature) = signed.unwrap_or((0, [0; 64]));
        e.array(4)?.u32(VERSION)?.u64(seq)?.u64(signed_seq)?.bytes(&signature)?.ok()
    })
}

/// Reads [`encode_mark`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_mark(bytes: &[u8]) -> Result<(u64, Option<(u64, Signature)>), WireFault> {
    decode_versioned(bytes, 4, |d| {
        let seq = read_seq(d)?;
        let (signed_seq, signature) = (d.u64()?, read_byte_array(d)?);
        Ok((seq, (signed_seq > 0).then_some((signed_seq, signature))))
    })
}

/// The key of a node's current record.
pub fn record_key(node: NodeId) -> Vec<u8> {
    node.0.to_vec()
}

/// The key of the last record of a former incarnation.
pub(crate) fn previous_record_key(node: NodeId, incarnation: Incarnation) -> Vec<u8> {
    [&node.0[..], &incarnation.0.to_be_bytes()].concat()
}

/// Encodes a node record as the value of its row.
pub fn encode_record(record: &NodeRecord) -> Vec<u8> {
    let capacity = record.raw.len() + record.signature.len() + 16;
    encode_into(Vec::with_capacity(capacity), |e| {
        e.array(3)?.u32(VERSION)?.bytes(&record.raw)?.bytes(&record.signature)?.ok()
    })
}

/// Reads [`encode_record`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_record(bytes: &[u8]) -> Result<NodeRecord, WireFault> {
    decode_versioned(bytes, 3, |d| {
        let raw = d.bytes()?.into();
        record::decode(&raw, read_byte_array(d)?)
    })
}

/// The key of an expiring entry. If this build does not know the kind, each value of the entry has a row of its own.
pub fn entry_key(id: EntryId) -> Vec<u8> {
    [&[id.kind.0], &id.id[..], &id.value_slot().to_be_bytes()].concat()
}

/// Encodes an expiring entry as the value of its row.
pub fn encode_entry(expiry: Wall, value: &EntryValue) -> Vec<u8> {
    encode_with(|e| e.array(3)?.u32(VERSION)?.u64(expiry.0)?.bytes(value.bytes())?.ok())
}

/// Reads a row of expiring entries: kind, id, expiry and value.
///
/// # Errors
/// If the bytes are malformed.
pub fn read_entry(key: &[u8], value: &[u8]) -> Result<(EntryKind, [u8; 16], Wall, EntryValue), WireFault> {
    let fault = WireFault("the key of an expiring entry must be 25 bytes long");
    let (kind, rest) = key.split_first().ok_or(fault)?;
    let (id, slot) = rest.split_first_chunk::<16>().ok_or(fault)?;
    if slot.len() != 8 {
        return Err(fault);
    }
    let kind = EntryKind(*kind);
    decode_versioned(value, 3, |d| Ok((kind, *id, Wall(d.u64()?), EntryValue::new(d.bytes()?))))
}

/// The key of a membership statement. Statements are stored with the pinned peers, which survive the loss of the
/// database.
pub fn statement_key(id: [u8; 16]) -> Vec<u8> {
    [&[STATEMENT_PREFIX], &id[..]].concat()
}

/// Returns true if this is the key of a statement, and not of a pinned peer.
pub fn is_statement_key(key: &[u8]) -> bool {
    key.len() == 17 && key[0] == STATEMENT_PREFIX
}

/// The value of a statement.
pub fn encode_statement(bytes: &[u8]) -> Vec<u8> {
    encode_with(|e| e.array(2)?.u32(VERSION)?.bytes(bytes)?.ok())
}

/// Reads [`encode_statement`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_statement(bytes: &[u8]) -> Result<Vec<u8>, WireFault> {
    decode_versioned(bytes, 2, |d| Ok(d.bytes()?.to_vec()))
}

/// The value of a row of pinned peers; its key is the node id.
pub fn encode_pinned(peer: &PinnedPeer) -> Vec<u8> {
    let PinnedPeer { node, gossip_key, kem_key, address, .. } = peer;
    encode_with(|e| {
        e.array(5)?.u32(VERSION)?.bytes(&node.0)?.bytes(gossip_key)?.bytes(&kem_key[..])?.str(address)?.ok()
    })
}

/// Reads [`encode_pinned`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_pinned(bytes: &[u8]) -> Result<PinnedPeer, WireFault> {
    decode_versioned(bytes, 5, |d| {
        let (node, gossip_key, kem_key) =
            (NodeId(read_byte_array(d)?), read_byte_array(d)?, Box::new(read_byte_array(d)?));
        Ok(PinnedPeer::new(node, gossip_key, kem_key, read_text(d, MAX_ADDRESS_BYTES)?))
    })
}

/// The meta row.
pub fn encode_meta(meta: &MetaRow) -> Vec<u8> {
    let MetaRow { incarnation, clock, floor, digest, purge_mark, .. } = meta;
    let times = [(5, meta.put_back), (6, meta.active_at), (7, meta.deleted_until)];
    let times = || times.into_iter().filter_map(|(key, time)| Some((key, time?)));
    let flags = [(9, meta.has_restored_members), (11, meta.is_cloned)];
    let flags = || flags.into_iter().filter(|(_, is_set)| *is_set);
    let sequence = Some(meta.write_sequence).filter(|sequence| *sequence > 0);
    let announced = Some(&meta.announced).filter(|announced| !announced.is_empty());
    let key_waits = Some(&meta.key_waits).filter(|waits| !waits.is_empty());
    let optional = times().count()
        + sequence.iter().count()
        + flags().count()
        + announced.iter().count()
        + key_waits.iter().count();
    encode_with(|e| {
        e.array(2)?.u32(VERSION)?.map(5 + optional as u64)?;
        e.u8(0)?.u64(incarnation.0)?;
        e.u8(1)?.u64(clock.0)?;
        write_vector(e.u8(2)?, floor)?;
        e.u8(3)?.bytes(&digest.0)?;
        e.u8(4)?.u64(purge_mark.0)?;
        times().try_for_each(|(key, time)| e.u8(key)?.u64(time.0)?.ok())?;
        sequence.into_iter().try_for_each(|sequence| e.u8(10)?.u64(sequence)?.ok())?;
        flags().try_for_each(|(key, is_set)| e.u8(key)?.bool(is_set)?.ok())?;
        announced.into_iter().try_for_each(|announced| write_vector(e.u8(12)?, announced))?;
        key_waits.into_iter().try_for_each(|waits| write_key_waits(e.u8(13)?, waits))
    })
}

fn write_key_waits(e: &mut VecEncoder<'_>, waits: &[(String, KeyWait)]) -> EncodeResult {
    e.array(waits.len() as u64)?;
    for (kid, wait) in waits {
        e.array(5)?.str(kid)?.bool(wait.is_scheduled)?;
        e.u64(wait.uptime.as_millis() as u64)?.u64(wait.downtime.as_millis() as u64)?;
        e.u64(wait.updated_at.map_or(0, |at| at.0))?;
    }
    Ok(())
}

fn read_key_wait(d: &mut Decoder<'_>) -> Result<(String, KeyWait), WireFault> {
    expect_array_len(d, 5)?;
    let kid = d.str()?.to_owned();
    let wait = KeyWait {
        is_scheduled: d.bool()?,
        uptime: Duration::from_millis(d.u64()?),
        downtime: Duration::from_millis(d.u64()?),
        updated_at: Some(Wall(d.u64()?)).filter(|at| at.0 > 0),
    };
    Ok((kid, wait))
}

fn write_vector(e: &mut VecEncoder<'_>, entries: &[(ReplicaId, u64)]) -> EncodeResult {
    e.array(entries.len() as u64)?;
    for (replica, seq) in entries {
        e.array(2)?;
        write_replica(e, *replica)?;
        e.u64(*seq)?;
    }
    Ok(())
}

/// Reads [`encode_meta`].
///
/// # Errors
/// If the bytes are malformed.
pub fn read_meta(bytes: &[u8]) -> Result<MetaRow, WireFault> {
    decode_versioned(bytes, 2, |d| {
        let mut meta = MetaRow::default();
        read_fields(d, |key, d| {
            match key {
                0 => meta.incarnation = Incarnation(d.u64()?),
                1 => meta.clock = Hlc(d.u64()?),
                2 => meta.floor = read_list(d, usize::MAX, read_floor_entry)?,
                3 => meta.digest = Digest(read_byte_array(d)?),
                4 => meta.purge_mark = Wall(d.u64()?),
                5 => meta.put_back = Some(Wall(d.u64()?)),
                6 => meta.active_at = Some(Wall(d.u64()?)),
                7 => meta.deleted_until = Some(Wall(d.u64()?)),
                9 => meta.has_restored_members = d.bool()?,
                10 => meta.write_sequence = d.u64()?,
                11 => meta.is_cloned = d.bool()?,
                12 => meta.announced = read_list(d, usize::MAX, read_floor_entry)?,
                13 => meta.key_waits = read_list(d, usize::MAX, read_key_wait)?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(meta)
    })
}

/// The version of any row. It distinguishes a store of a newer build from a damaged one.
pub fn row_version(bytes: &[u8]) -> Option<u32> {
    let mut d = Decoder::new(bytes);
    d.array().ok()??;
    d.u32().ok()
}

/// The row key of a private ES256 key.
pub fn token_secret_key(kid: &str) -> Vec<u8> {
    [b"token/", kid.as_bytes()].concat()
}

/// The row key of a private key of any algorithm except ES256. Older builds do not read such rows.
pub fn jws_secret_key(kid: &str) -> Vec<u8> {
    [b"jws/", kid.as_bytes()].concat()
}

/// The row key of a wrapping key.
pub fn wrapping_secret_key(id: &[u8; 16]) -> Vec<u8> {
    [&b"ring/"[..], id].concat()
}

fn read_floor_entry(d: &mut Decoder<'_>) -> Result<(ReplicaId, u64), WireFault> {
    expect_array_len(d, 2)?;
    Ok((read_replica(d)?, read_seq(d)?))
}

fn decode_versioned<'b, T>(
    bytes: &'b [u8],
    len: usize,
    read: impl FnOnce(&mut Decoder<'b>) -> Result<T, WireFault>,
) -> Result<T, WireFault> {
    decode_with(bytes, |d| {
        expect_array_len(d, len)?;
        match d.u32()? {
            VERSION => read(d),
            _ => Err(WireFault("unsupported row version")),
        }
    })
}
