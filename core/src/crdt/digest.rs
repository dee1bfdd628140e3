//! Digests: short hashes that are equal for equal states. They detect accidental divergence and prove nothing against
//! an attacker.
//!
//! A digest is a sum of hashes, so each change updates it without a scan, and the order of changes does not matter.
//! Someone who can choose many values could forge such a sum. But anyone who may write values can write wrong ones
//! directly.

use std::fmt;
use std::sync::Arc;

use super::cell::Sibling;
use crate::hex;
use crate::mutants::mutate;

/// The number of buckets in a store's digest.
pub const BUCKETS: usize = 256;

/// Feeds a key or a value to a hash. Different items must produce different bytes, also if an item consists of
/// several fields.
pub trait Fingerprint {
    /// Passes the bytes to `sink`, in any number of pieces.
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8]));
}

/// The digest of a set of live items. Equal sets have equal digests; two different sets have the same one with a
/// probability of 2^-128.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub [u8; 16]);

impl Digest {
    /// The digest of an item with a single byte encoding: the first half of its BLAKE3 hash.
    pub fn of(bytes: &[u8]) -> Digest {
        let mut digest = [0; 16];
        digest.copy_from_slice(&blake3::hash(bytes).as_bytes()[..16]);
        Digest(digest)
    }
}

/// An intermediate digest, which items can be added to and subtracted from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct HashSum(u128);

/// One sum for each bucket, chosen by the hash of the key, and the sum of all buckets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BucketSums {
    sums: Arc<[HashSum; BUCKETS]>,
    root: HashSum,
}

/// The hash of one key, computed once for all of its siblings.
#[derive(Clone, Copy)]
pub(super) struct KeyHash([u8; 32]);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write_id(&self.0, f)
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Digest({self})")
    }
}

impl HashSum {
    pub(super) fn add(&mut self, other: HashSum) {
        self.0 = self.0.wrapping_add(other.0);
    }

    pub(super) fn subtract(&mut self, other: HashSum) {
        self.0 = self.0.wrapping_sub(other.0);
    }

    pub(super) fn digest(self) -> Digest {
        Digest(self.0.to_be_bytes())
    }

    /// The hash of an item and a number.
    pub(super) fn hash_item(item: &impl Fingerprint, number: u64) -> HashSum {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&number.to_be_bytes());
        item.fingerprint(&mut |bytes| {
            hasher.update(bytes);
        });
        HashSum::from_hash(&hasher)
    }

    fn from_hash(hasher: &blake3::Hasher) -> HashSum {
        let mut bytes = [0; 16];
        hasher.finalize_xof().fill(&mut bytes);
        HashSum(u128::from_be_bytes(bytes))
    }
}

/// The length of the data hashed before a sibling's value: the hash of the key, the node id and three numbers.
const SIBLING_HEADER_BYTES: usize = 32 + 16 + 3 * 8;

impl KeyHash {
    pub(super) fn new(key: &impl Fingerprint) -> KeyHash {
        let mut hasher = blake3::Hasher::new();
        key.fingerprint(&mut |bytes| {
            hasher.update(bytes);
        });
        KeyHash(*hasher.finalize().as_bytes())
    }

    /// The hash of one live sibling of this key. All fields before the value have a fixed width, so that no two
    /// siblings feed the same bytes.
    pub(super) fn hash_sibling<V: Fingerprint>(&self, sibling: Sibling<&V>) -> HashSum {
        let Sibling { dot, hlc, value } = sibling;
        let mut head = [0; SIBLING_HEADER_BYTES];
        head[..32].copy_from_slice(&self.0);
        head[32..48].copy_from_slice(&dot.replica.node.0);
        for (index, number) in [dot.replica.incarnation.0, dot.seq, hlc.0].into_iter().enumerate() {
            head[48 + 8 * index..][..8].copy_from_slice(&number.to_be_bytes());
        }
        let mut hasher = blake3::Hasher::new();
        mutate!(DigestOfKeysAlone, { return HashSum::from_hash(hasher.update(&self.0)) });
        hasher.update(&head);
        value.fingerprint(&mut |bytes| {
            hasher.update(bytes);
        });
        HashSum::from_hash(&hasher)
    }
}

impl BucketSums {
    pub(super) fn add(&mut self, key: &KeyHash, sibling: HashSum) {
        self.bucket_mut(key).add(sibling);
        self.root.add(sibling);
    }

    pub(super) fn subtract(&mut self, key: &KeyHash, sibling: HashSum) {
        self.bucket_mut(key).subtract(sibling);
        self.root.subtract(sibling);
    }

    fn bucket_mut(&mut self, key: &KeyHash) -> &mut HashSum {
        &mut Arc::make_mut(&mut self.sums)[usize::from(key.0[0])]
    }

    pub(super) fn digests(&self) -> [Digest; BUCKETS] {
        self.sums.map(HashSum::digest)
    }

    pub(super) fn root(&self) -> Digest {
        self.root.digest()
    }
}

impl Default for BucketSums {
    fn default() -> Self {
        BucketSums { sums: Arc::new([HashSum::default(); BUCKETS]), root: HashSum::default() }
    }
}
