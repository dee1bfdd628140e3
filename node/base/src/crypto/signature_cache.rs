//! Caches the valid signatures that this node recently verified or created. Verification costs as much as all other
//! work for a response, and most tokens are presented to a node more than once. Invalid signatures are never cached.

use std::sync::{Mutex, PoisonError};

use aws_lc_rs::digest::{Context, SHA256};
use symbolon_core::crypto::{PublicPoint, Signature};

/// The number of rows in the cache. Together they hold 16,384 signatures in half a megabyte.
const ROWS: usize = 4096;
const SLOTS_PER_ROW: usize = 4;
/// The longest message whose signature is cached. Longer ones, such as peers' frames, arrive only once.
const MAX_MESSAGE_BYTES: usize = 8192;

/// A table of hashes, each over key, signature and message. A full row evicts its oldest hash.
pub(crate) struct SignatureCache(Box<[Mutex<CacheSet>]>);

/// The cache key of a signature.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SignatureDigest([u8; 32]);

struct CacheSet {
    digests: [SignatureDigest; SLOTS_PER_ROW],
    oldest: usize,
}

impl Default for SignatureCache {
    fn default() -> SignatureCache {
        // Every command creates a cache, and without optimization a constant is much faster than `Default`.
        const EMPTY: CacheSet = CacheSet { digests: [SignatureDigest([0; 32]); SLOTS_PER_ROW], oldest: 0 };
        SignatureCache((0..ROWS).map(|_| Mutex::new(EMPTY)).collect())
    }
}

impl SignatureDigest {
    /// Computes the cache key of a signature: a hash over the public key, the signature and the message.
    pub(crate) fn compute(key: &PublicPoint, message: &[u8], signature: &Signature) -> Option<SignatureDigest> {
        if message.len() > MAX_MESSAGE_BYTES {
            return None;
        }
        let mut hash = Context::new(&SHA256);
        // Key and signature have fixed lengths, so no other three parts give the same bytes.
        [key, signature.as_slice(), message].into_iter().for_each(|part| hash.update(part));
        hash.finish().as_ref().try_into().ok().map(SignatureDigest)
    }
}

impl SignatureCache {
    /// Whether the signature is cached as valid.
    pub(crate) fn contains(&self, digest: SignatureDigest) -> bool {
        self.cache_set(digest).lock().unwrap_or_else(PoisonError::into_inner).digests.contains(&digest)
    }

    /// Caches a valid signature.
    pub(crate) fn insert(&self, digest: SignatureDigest) {
        let mut row = self.cache_set(digest).lock().unwrap_or_else(PoisonError::into_inner);
        let slot = row.oldest;
        row.digests[slot] = digest;
        row.oldest = (slot + 1) % SLOTS_PER_ROW;
    }

    fn cache_set(&self, SignatureDigest(hash): SignatureDigest) -> &Mutex<CacheSet> {
        &self.0[usize::from(u16::from_le_bytes([hash[0], hash[1]])) % ROWS]
    }
}
