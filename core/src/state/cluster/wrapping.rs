//! The wrapping keys that this node has, each with its subkeys. The keys are never shown, and gossip carries only their ids.

use std::cmp::Ordering;
use std::fmt;
use std::sync::{Arc, OnceLock};

use minicbor::{Decode, Encode};
use sha2::{Digest as _, Sha256};

use crate::crypto::{Secret32, hkdf32};
use crate::fault::Invalid;
use crate::hex;
use crate::state::{Collection, CollectionValue};
use crate::time::Wall;

/// The public name of a wrapping key: the first 16 bytes of SHA-256 over a domain tag and the key.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct WrappingKeyId(pub [u8; 16]);

/// The replicated metadata of a wrapping key: never the key itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct WrappingKeyMeta {
    /// When the key was created or set. It decides which of two keys is newer; if equal, the greater id does.
    #[n(0)]
    pub created: Wall,
}

impl CollectionValue for WrappingKeyMeta {
    const COLLECTION: Collection = Collection(5);
    const NAME: &'static str = "wrapping_keys";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

/// One wrapping key that this node holds.
#[derive(Clone)]
pub struct WrappingKey {
    /// Its public name.
    pub id: WrappingKeyId,
    /// The time when the key was created, from the replicated metadata.
    pub created: Wall,
    /// The key itself.
    pub secret: Secret32,
    session: OnceLock<Secret32>,
}

/// The wrapping keys that this node holds, newest first by (created, id).
#[derive(Clone, Debug, Default)]
pub struct WrappingKeys {
    /// The wrapping keys, newest first. Views share them, so that few copies of a secret lie in memory.
    pub keys: Arc<Vec<WrappingKey>>,
    /// The index in `keys` of the key that encrypts new values: the newest one that all reachable peers have too.
    pub sealing: Option<usize>,
}

impl WrappingKey {
    /// A wrapping key with this id and creation time.
    pub fn new(id: WrappingKeyId, created: Wall, secret: Secret32) -> WrappingKey {
        WrappingKey { id, created, secret, session: OnceLock::new() }
    }

    /// The HKDF subkey that seals session cookies, derived when it is first needed.
    pub fn session(&self) -> &Secret32 {
        self.session.get_or_init(|| hkdf32(&self.secret[..], b"", b"symbolon session cookie v1"))
    }
}

impl WrappingKeyId {
    /// The ID of this key.
    pub(crate) fn of(secret: &Secret32) -> WrappingKeyId {
        let hash = Sha256::new().chain_update(b"symbolon wrapping key v1").chain_update(&secret[..]).finalize();
        WrappingKeyId(std::array::from_fn(|at| hash[at]))
    }

    /// Reads 32 hexadecimal digits.
    pub fn parse(text: &str) -> Option<WrappingKeyId> {
        hex::decode(text).map(WrappingKeyId)
    }
}

/// Compares the bytes as a number, which avoids a function call.
impl Ord for WrappingKeyId {
    fn cmp(&self, other: &WrappingKeyId) -> Ordering {
        u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
    }
}

impl PartialOrd for WrappingKeyId {
    fn partial_cmp(&self, other: &WrappingKeyId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl WrappingKeys {
    /// The key to seal with.
    pub fn sealing(&self) -> Option<&WrappingKey> {
        self.keys.get(self.sealing?)
    }

    /// The key of this id, if it is held.
    pub fn get(&self, id: WrappingKeyId) -> Option<&WrappingKey> {
        self.keys.iter().find(|key| key.id == id)
    }
}

impl fmt::Debug for WrappingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WrappingKey").field("id", &self.id).field("created", &self.created).finish_non_exhaustive()
    }
}

impl fmt::Debug for WrappingKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Display for WrappingKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write_id(&self.0, f)
    }
}
