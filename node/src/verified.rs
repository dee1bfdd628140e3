//! Signatures that are known to be good: those that this node verified lately, and those that it made itself. To verify one again costs as
//! much as everything else in an answer together, and most tokens come back to a node more than once. It never remembers what was refused.

use std::sync::{Mutex, PoisonError};

use aws_lc_rs::digest::{Context, SHA256};
use symbolon_core::crypto::{PublicPoint, Signature};

/// Places for signatures: 16,384, in half a megabyte.
const ROWS: usize = 4096;
const PLACES: usize = 4;
/// Longer messages are not remembered: frames of peers come once.
const LONGEST_BYTES: usize = 8192;

/// A table of hashes, each over key, signature and message. The oldest of a row gives way.
pub(crate) struct Verified(Box<[Mutex<CacheSet>]>);

/// The name of a signature in the table.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Name([u8; 32]);

#[derive(Default)]
struct CacheSet {
    names: [Name; PLACES],
    oldest: usize,
}

impl Default for Verified {
    fn default() -> Verified {
        Verified((0..ROWS).map(|_| Mutex::default()).collect())
    }
}

impl Name {
    /// The name under which the signature of this message is remembered. Only key, signature and message together have it.
    pub(crate) fn of(key: &PublicPoint, message: &[u8], signature: &Signature) -> Option<Name> {
        if message.len() > LONGEST_BYTES {
            return None;
        }
        let mut hash = Context::new(&SHA256);
        // Key and signature have fixed lengths, so no other three parts give the same bytes.
        [key, signature.as_slice(), message].into_iter().for_each(|part| hash.update(part));
        hash.finish().as_ref().try_into().ok().map(Name)
    }
}

impl Verified {
    /// Whether this signature is known to be good.
    pub(crate) fn has(&self, name: Name) -> bool {
        self.row(name).lock().unwrap_or_else(PoisonError::into_inner).names.contains(&name)
    }

    /// Remembers a good signature.
    pub(crate) fn add(&self, name: Name) {
        let mut row = self.row(name).lock().unwrap_or_else(PoisonError::into_inner);
        let place = row.oldest;
        row.names[place] = name;
        row.oldest = (place + 1) % PLACES;
    }

    fn row(&self, Name(hash): Name) -> &Mutex<CacheSet> {
        &self.0[usize::from(u16::from_le_bytes([hash[0], hash[1]])) % ROWS]
    }
}
