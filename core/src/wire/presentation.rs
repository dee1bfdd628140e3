//! The request with which a member presents itself to a node that does not know it: the member's signed record, which
//! contains the key that verifies the frame, and a frame with membership statements.

use std::sync::Arc;

use super::message::RawRecord;
use crate::crypto::Signature;

/// No frame begins like this, because a frame is a DER sequence.
const PREFIX: &[u8] = b"symbolon/presentation/v1\0";

/// Encodes the prefix, the record's signature, the record's length in four big-endian bytes, the record and the frame.
pub(crate) fn encode(raw: &[u8], signature: &Signature, frame: &[u8]) -> Vec<u8> {
    [PREFIX, signature, &(raw.len() as u32).to_be_bytes(), raw, frame].concat()
}

/// Returns true if a request claims to be a presentation.
pub fn is_presentation(bytes: &[u8]) -> bool {
    bytes.starts_with(PREFIX)
}

/// Returns the record and the frame, or `None` if the bytes are not a complete presentation.
pub(crate) fn decode(bytes: &[u8]) -> Option<(RawRecord, &[u8])> {
    let (signature, rest) = bytes.strip_prefix(PREFIX)?.split_first_chunk()?;
    let (length, rest) = rest.split_first_chunk()?;
    let (raw, frame) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    Some(((Arc::from(raw), *signature), frame))
}
