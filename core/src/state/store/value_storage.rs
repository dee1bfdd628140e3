//! Stores the bytes of values, with room for their decoded forms.
//!
//! Most values are smaller than the bookkeeping for an allocation of their own, and most are never decoded. So values
//! that arrive in bulk share blocks. A block is freed with its last value: a live value retains at most one block.

use std::any::Any;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The most bytes in a block.
const MAX_BLOCK_BYTES: usize = 2048;
/// The most values in a block. Decoding one of them allocates a cache slot for each.
const MAX_BLOCK_VALUES: usize = 64;
/// Longer values are not packed, because they would gain little.
const MAX_PACKED_VALUE_BYTES: usize = MAX_BLOCK_BYTES / 4;

/// The decoded value, once it was read; `None` if this build cannot decode it.
pub(super) type DecodeCache = OnceLock<Option<Box<dyn Any + Send + Sync>>>;

/// The location of one value. Clones share the bytes and the decoded form.
#[derive(Clone)]
pub(super) enum ValueStorage {
    Separate(Arc<(Box<[u8]>, DecodeCache)>),
    Packed { block: Arc<ValueBlock>, range: Range<u16>, index: u8 },
}

/// The concatenated bytes of several values.
pub(super) struct ValueBlock {
    bytes: Box<[u8]>,
    value_count: usize,
    caches: OnceLock<Box<[DecodeCache]>>,
}

impl ValueStorage {
    pub(in crate::state) fn new(bytes: &[u8]) -> ValueStorage {
        ValueStorage::Separate(Arc::new((bytes.into(), OnceLock::new())))
    }

    pub(in crate::state) fn bytes(&self) -> &[u8] {
        match self {
            ValueStorage::Separate(value) => &value.0,
            ValueStorage::Packed { block, range, .. } => {
                &block.bytes[usize::from(range.start)..usize::from(range.end)]
            }
        }
    }

    pub(super) fn cache(&self) -> &DecodeCache {
        match self {
            ValueStorage::Separate(value) => &value.1,
            ValueStorage::Packed { block, index, .. } => {
                let caches = block.caches.get_or_init(|| (0..block.value_count).map(|_| OnceLock::new()).collect());
                &caches[usize::from(*index)]
            }
        }
    }
}

/// Moves the short values into shared blocks, in order.
pub(super) fn pack_into_blocks<'a>(values: impl Iterator<Item = &'a mut ValueStorage>) {
    let (mut members, mut bytes) = (Vec::new(), Vec::<u8>::new());
    for value in values.filter(|value| value.bytes().len() <= MAX_PACKED_VALUE_BYTES) {
        if members.len() == MAX_BLOCK_VALUES || bytes.len() + value.bytes().len() > MAX_BLOCK_BYTES {
            move_into_block(&mut members, &bytes);
            members.clear();
            bytes.clear();
        }
        // A user's memberships are adjacent and usually equal, so they can share their bytes.
        if !bytes.ends_with(value.bytes()) {
            bytes.extend_from_slice(value.bytes());
        }
        let range = (bytes.len() - value.bytes().len()) as u16..bytes.len() as u16;
        members.push((value, range));
    }
    if members.len() > 1 {
        move_into_block(&mut members, &bytes);
    }
}

/// Points each member to its range in a new block of these bytes.
fn move_into_block(members: &mut [(&mut ValueStorage, Range<u16>)], bytes: &[u8]) {
    let block = Arc::new(ValueBlock { bytes: bytes.into(), value_count: members.len(), caches: OnceLock::new() });
    for (index, (member, range)) in (0..).zip(members) {
        **member = ValueStorage::Packed { block: block.clone(), range: range.clone(), index };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_equal_values_share_bytes_but_not_caches() {
        let originals = ["same", "same", "me", "other"].map(str::as_bytes);
        let mut values = originals.map(ValueStorage::new);
        pack_into_blocks(values.iter_mut());
        assert_eq!(values.each_ref().map(ValueStorage::bytes), originals);
        assert!(std::ptr::eq(values[0].bytes(), values[1].bytes()));
        assert!(values.iter().all(|value| value.cache().set(None).is_ok()));
    }

    #[test]
    fn packed_values_keep_their_own_bytes_and_caches() {
        // The short values reach the limit on values, and the others the limit on bytes.
        let lengths = [0, 1].repeat(200).into_iter().chain(0..600).chain([70_000, 1, 1]);
        let originals = Vec::from_iter(lengths.enumerate().map(|(number, len)| vec![number as u8; len]));
        let mut values = Vec::from_iter(originals.iter().map(|bytes| ValueStorage::new(bytes)));
        pack_into_blocks(values.iter_mut());
        for (value, original) in values.iter().zip(&originals) {
            assert_eq!(value.bytes(), original);
            assert_eq!(matches!(value, ValueStorage::Packed { .. }), original.len() <= MAX_PACKED_VALUE_BYTES);
            assert!(value.cache().set(None).is_ok(), "two values share a cache slot");
        }
    }
}
