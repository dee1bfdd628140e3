//! Compresses bulk transfers between members with DEFLATE (RFC 1951).
//!
//! Encryption does not hide a frame's length, and the compressed length shows whether text that an attacker chose also
//! occurs elsewhere in the input. Credentials must therefore never be compressed.

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;

use crate::codec::WireFault;
use crate::config::MAX_FRAME_BYTES;
use crate::state::{Collection, CollectionValue, Group, ImportMarker, Membership, Profile, Sub, SubjectOwner};

/// A low level, because the replica handles no other event while it compresses a part.
const LEVEL: u8 = 3;

/// The collections that grow with the number of users and contain no credentials.
pub(super) const COMPRESSED_COLLECTIONS: [Collection; 6] = [
    Profile::COLLECTION,
    Sub::COLLECTION,
    Membership::COLLECTION,
    Group::COLLECTION,
    SubjectOwner::COLLECTION,
    ImportMarker::COLLECTION,
];

/// Compresses data that contains no credentials.
pub fn compress(bytes: &[u8]) -> Vec<u8> {
    compress_to_vec(bytes, LEVEL)
}

/// Reverses [`compress`].
///
/// # Errors
/// The data is malformed, or expands beyond [`MAX_FRAME_BYTES`].
pub fn decompress(bytes: &[u8]) -> Result<Vec<u8>, WireFault> {
    decompress_to_vec_with_limit(bytes, MAX_FRAME_BYTES)
        .map_err(|_| WireFault("compressed data is malformed or too long"))
}
