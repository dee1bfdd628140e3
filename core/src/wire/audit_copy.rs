//! The keys of replicated audit entries, and the form in which other nodes store them. Copies keep the author's bytes,
//! so that the fields of a later release survive.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::audit::MAX_ENTRY_BYTES;
use crate::crdt::{Digest, Incarnation, NodeId};

/// Identifies and orders a replicated entry: its time in Unix milliseconds, and its ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AuditKey(pub i64, pub [u8; 16]);

#[derive(Deserialize)]
struct AuditEntryHeader<'a> {
    entry_id: &'a str,
    origin: Option<&'a str>,
    node: Option<IgnoredAny>,
    written_ms: Option<IgnoredAny>,
}

impl AuditKey {
    /// The greatest key.
    pub const MAX: AuditKey = AuditKey(i64::MAX, [u8::MAX; 16]);

    /// The key of an encoded entry, or `None` if the entry is not replicated.
    pub fn from_encoded(at_ms: i64, encoded: &[u8]) -> Option<AuditKey> {
        let id = serde_json::from_slice::<AuditEntryHeader<'_>>(encoded).ok()?.entry_id;
        Some(AuditKey(at_ms, u128::from_str_radix(id, 16).ok()?.to_be_bytes()))
    }

    /// The key of a new entry. Its ID consists of the stream, the number and a checksum. The checksum includes the
    /// time, which distinguishes copies of one virtual machine.
    pub fn numbered(at_ms: i64, stream: u64, number: u32) -> AuditKey {
        let mut key = AuditKey(at_ms, ((u128::from(stream) << 64) | (u128::from(number) << 32)).to_be_bytes());
        let checksum = Digest::of(&key.to_bytes()).0;
        key.1[12..].copy_from_slice(&checksum[..4]);
        key
    }

    /// Whether [`AuditKey::numbered`] made this key. Otherwise its stream and number are meaningless.
    pub(crate) fn is_numbered(self) -> bool {
        self == AuditKey::numbered(self.0, self.stream(), self.number())
    }

    pub(crate) fn stream(self) -> u64 {
        (u128::from_be_bytes(self.1) >> 64) as u64
    }

    pub(crate) fn number(self) -> u32 {
        (u128::from_be_bytes(self.1) >> 32) as u32
    }

    /// The key of the entry's row.
    pub fn to_bytes(self) -> Vec<u8> {
        [&self.0.to_be_bytes()[..], &self.1].concat()
    }
}

/// Identifies the entries that one incarnation of a node writes, which it numbers consecutively.
pub(crate) fn audit_stream(node: NodeId, incarnation: Incarnation) -> u64 {
    u128::from_be_bytes(Digest::of(&[&node.0[..], &incarnation.0.to_be_bytes()].concat()).0) as u64
}

/// Converts an entry from a peer to the form in which `own` stores it. Returns `None` if it is invalid.
pub fn stored_form(at_ms: i64, encoded: &[u8], own: NodeId) -> Option<(AuditKey, Vec<u8>)> {
    let header = serde_json::from_slice::<AuditEntryHeader<'_>>(encoded).ok()?;
    let (key, origin) = (AuditKey::from_encoded(at_ms, encoded)?, header.origin?);
    // Searches recognize a peer's change by these fields.
    let (node, is_copy) = (format!(r#","node":"{origin}"}}"#), header.node.is_some());
    // The entry for a restore already has `written_ms`: the time of the backup.
    let is_dated = if is_copy { encoded.ends_with(node.as_bytes()) } else { header.written_ms.is_some() };
    let suffix = if is_dated { node } else { format!(r#","node":"{origin}","written_ms":{at_ms}}}"#) };
    let fields = encoded.strip_suffix(if is_copy { suffix.as_bytes() } else { b"}" })?;
    let end = if origin == own.to_string() { "}" } else { &suffix };
    (at_ms >= 0 && fields.len() < MAX_ENTRY_BYTES).then(|| (key, [fields, end.as_bytes()].concat()))
}
