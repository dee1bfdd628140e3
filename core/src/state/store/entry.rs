//! Expiring entries: replicated facts about credentials, such as the revocation of a token. An entry is kept until
//! the credential has expired by every clock within `max_clock_drift`. It is identified by a kind and 16 bytes, and
//! may have a value.

use std::fmt;
use std::sync::Arc;

use crate::crdt::{Entry, Fingerprint};
use crate::hex;
use crate::state::apps::app_sessions;
use crate::state::cluster::roster;
use crate::state::credentials::grant;
use crate::state::credentials::rotation;
use crate::state::credentials::session_clients;
use crate::state::credentials::session_list;
use crate::state::credentials::user_code;

/// The most values that are kept for an entry of an unknown kind. Those that expire last stay.
pub(crate) const MAX_UNKNOWN_VALUES: usize = 8;
/// The maximum size of an entry's value. The join of two values within this limit must also be within it.
pub const MAX_ENTRY_BYTES: usize = 32 << 10;

/// A kind of entry, by its number on the wire and on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryKind(pub u8);

impl EntryKind {
    /// An access token that was revoked, by its `jti`.
    pub const TOKEN: EntryKind = EntryKind(1);
    /// A session that ended, by its id.
    pub const SESSION: EntryKind = EntryKind(2);
    /// A bulk revocation of store version 2. It is only loaded in order to be
    /// [converted](crate::state::ConvertedCutoffs).
    pub const CUTOFF: EntryKind = EntryKind(3);
    /// The redemption of a grant's code.
    pub const REDEMPTION: EntryKind = EntryKind(4);
    /// The request of a device and the user's answer (RFC 8628). The id is a hash of the user code.
    pub const USER_CODE: EntryKind = EntryKind(5);
    /// The last refresh token of a grant that was used, for clients whose refresh tokens are rotated.
    pub const ROTATION: EntryKind = EntryKind(6);
    /// The clients that a user signed in to in a session, by the id of the session.
    pub const SESSION_CLIENTS: EntryKind = EntryKind(7);
    /// A pushed authorization request that gave a code, by its id.
    pub const PUSHED: EntryKind = EntryKind(8);
    /// A code of an authenticator app, or the answer of a passkey, that was used. The id is a hash of the code or
    /// answer.
    pub const USED_FACTOR: EntryKind = EntryKind(9);
    /// A signed statement about a member of the cluster. The id is a hash of it.
    pub const STATEMENT: EntryKind = EntryKind(10);
    /// An invitation to join the cluster, by a hash of its public key.
    pub const INVITATION: EntryKind = EntryKind(11);
    /// A user's sessions and connected apps, for display. The ID is the subject identifier.
    pub const LISTED: EntryKind = EntryKind(12);
    /// The public half of a retired signing key, which still verifies ID token hints. The id is a hash of its kid.
    pub const RETIRED_KEY: EntryKind = EntryKind(15);
    /// The sessions that a user may have in an app with back-channel logout. The ID consists of hashes of both.
    pub const APP_SESSIONS: EntryKind = EntryKind(16);
    /// The delivery of a logout token to an app that its session's full entry does not list. The ID is a hash of both.
    pub const DELIVERED_LOGOUT: EntryKind = EntryKind(17);
    /// A form that has been applied, by a hash of its ID and its input.
    pub const SUBMISSION: EntryKind = EntryKind(20);
    /// A [notice](crate::state::RevocationNotice) of a revocation. The ID consists of hashes of its mark and its replica.
    pub const REVOCATION_NOTICE: EntryKind = EntryKind(21);
    /// All kinds that this build knows.
    pub const ALL: &[EntryKind] = &[
        EntryKind::TOKEN,
        EntryKind::SESSION,
        EntryKind::REDEMPTION,
        EntryKind::USER_CODE,
        EntryKind::ROTATION,
        EntryKind::SESSION_CLIENTS,
        EntryKind::PUSHED,
        EntryKind::USED_FACTOR,
        EntryKind::STATEMENT,
        EntryKind::INVITATION,
        EntryKind::LISTED,
        EntryKind::RETIRED_KEY,
        EntryKind::APP_SESSIONS,
        EntryKind::DELIVERED_LOGOUT,
        EntryKind::SUBMISSION,
        EntryKind::REVOCATION_NOTICE,
    ];
}

/// The key of an expiring entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId {
    /// Its kind.
    pub kind: EntryKind,
    /// The entry's ID within its kind.
    pub id: [u8; 16],
    /// Distinguishes several values of one entry whose kind this build does not know and therefore cannot join. 0 for known kinds.
    slot: u64,
}

/// The value of an entry; most have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryValue(Option<Arc<[u8]>>);

impl EntryKind {
    /// The kinds that this build reads, a bit each.
    pub(crate) fn known_kinds_mask() -> u64 {
        EntryKind::ALL.iter().fold(0, |kinds, kind| kinds | kind.bit())
    }

    /// Returns true if entries of this kind may be lost. No caller waits for their replication, and the audit log
    /// omits them.
    pub fn is_best_effort(self) -> bool {
        self == EntryKind::LISTED
    }

    /// The bit of this kind in a set of kinds; 0 for numbers that no set can hold.
    pub fn bit(self) -> u64 {
        1_u64.checked_shl(u32::from(self.0)).unwrap_or(0)
    }
}

impl EntryId {
    /// An entry of a known kind.
    pub const fn new(kind: EntryKind, id: [u8; 16]) -> EntryId {
        EntryId { kind, id, slot: 0 }
    }

    /// The access token of this `jti`.
    pub const fn token(jti: [u8; 16]) -> EntryId {
        EntryId::new(EntryKind::TOKEN, jti)
    }

    /// The session of this id.
    pub const fn session(sid: [u8; 16]) -> EntryId {
        EntryId::new(EntryKind::SESSION, sid)
    }

    /// The pushed request of this id.
    pub const fn pushed(id: [u8; 16]) -> EntryId {
        EntryId::new(EntryKind::PUSHED, id)
    }

    /// The id under which a received value is stored. If the kind is not `known`, each value gets its own id.
    pub fn for_received(kind: EntryKind, id: [u8; 16], value: &EntryValue, known: bool) -> EntryId {
        // Slot 0 is reserved for known kinds.
        let slot = || u64::from_be_bytes(std::array::from_fn(|at| blake3::hash(value.bytes()).as_bytes()[at])).max(1);
        EntryId { kind, id, slot: if known { 0 } else { slot() } }
    }

    /// The number that distinguishes several values of an entry of an unknown kind; 0 for known kinds.
    pub(crate) fn value_slot(self) -> u64 {
        self.slot
    }

    /// The range of ids under which the values of this entry are stored.
    pub(crate) fn value_id_range(self) -> std::ops::RangeInclusive<EntryId> {
        EntryId { slot: 0, ..self }..=EntryId { slot: u64::MAX, ..self }
    }
}

/// Such as `token/00112233445566778899aabbccddeeff`.
impl fmt::Debug for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            EntryKind::TOKEN => f.write_str("token/")?,
            EntryKind::SESSION => f.write_str("session/")?,
            EntryKind::REDEMPTION => f.write_str("redemption/")?,
            EntryKind::USER_CODE => f.write_str("user code/")?,
            EntryKind::ROTATION => f.write_str("rotation/")?,
            EntryKind::SESSION_CLIENTS => f.write_str("clients/")?,
            EntryKind::PUSHED => f.write_str("pushed/")?,
            EntryKind::USED_FACTOR => f.write_str("used factor/")?,
            EntryKind::STATEMENT => f.write_str("statement/")?,
            EntryKind::INVITATION => f.write_str("invitation/")?,
            EntryKind::LISTED => f.write_str("listed/")?,
            EntryKind::RETIRED_KEY => f.write_str("retired/")?,
            EntryKind::APP_SESSIONS => f.write_str("app sessions/")?,
            EntryKind::DELIVERED_LOGOUT => f.write_str("delivered logout/")?,
            EntryKind::SUBMISSION => f.write_str("submission/")?,
            EntryKind::REVOCATION_NOTICE => f.write_str("notice/")?,
            EntryKind(kind) => write!(f, "kind {kind}/")?,
        }
        hex::write_id(&self.id, f)
    }
}

impl EntryValue {
    /// A value of these bytes.
    pub fn new(bytes: &[u8]) -> EntryValue {
        EntryValue((!bytes.is_empty()).then(|| bytes.into()))
    }

    /// The bytes; none if there is no value.
    pub fn bytes(&self) -> &[u8] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Whether peers accept a value of this size.
    pub(crate) fn is_within_limit(&self) -> bool {
        self.bytes().len() <= MAX_ENTRY_BYTES
    }
}

impl Entry for EntryId {
    type Value = EntryValue;

    fn kind(&self) -> u8 {
        self.kind.0
    }

    fn join(&self, one: &EntryValue, other: &EntryValue) -> EntryValue {
        match self.kind {
            // A withheld value gives way to one that replicates, or the digests would differ until it expires.
            _ if one.is_within_limit() != other.is_within_limit() => {
                if one.is_within_limit() { one } else { other }.clone()
            }
            EntryKind::REDEMPTION => grant::merge_redemptions(one, other),
            EntryKind::USER_CODE => user_code::merge_entries(one, other),
            EntryKind::ROTATION => rotation::merge_entries(one, other),
            EntryKind::SESSION_CLIENTS => session_clients::merge_entries(one, other),
            EntryKind::APP_SESSIONS => app_sessions::merge_entries(one, other),
            EntryKind::LISTED => session_list::merge_entries(one, other),
            EntryKind::STATEMENT => roster::merge_entries(self.id, one, other),
            // The other kinds have no values, or the same value on every node. If a newer build gave them another one, the
            // greater value wins, so that all nodes keep the same.
            _ => if one.bytes() >= other.bytes() { one } else { other }.clone(),
        }
    }

    fn size(&self, value: &EntryValue) -> usize {
        32 + value.bytes().len()
    }

    fn is_withheld(&self, value: &EntryValue) -> bool {
        !value.is_within_limit()
    }
}

impl Fingerprint for EntryId {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&[self.kind.0]);
        sink(&self.id);
    }
}

impl Fingerprint for EntryValue {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(self.bytes());
    }
}
