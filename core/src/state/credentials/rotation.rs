//! Refresh token rotation (RFC 9700, section 4.14.2): a public client receives a new single-use refresh token with
//! each refresh. An entry per grant records the token used last. Presenting an older one indicates that the token was
//! copied.

use super::grant::GrantId;
use crate::state::{EntryId, EntryKind, EntryValue, View};
use crate::time::Wall;

/// Length of the random value that distinguishes two tokens with the same index.
pub const TAG_BYTES: usize = 8;

/// The tag that stands for two different tokens with the same index, which means that two parties use the grant.
const FORK_TAG: [u8; TAG_BYTES] = [0xff; TAG_BYTES];

/// The last token of a grant that was used, as far as is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefreshRotation {
    /// The token's position in the grant's sequence of refresh tokens.
    pub index: u32,
    /// Its tag.
    pub tag: [u8; TAG_BYTES],
    /// When it was used first.
    pub when: Wall,
}

impl RefreshRotation {
    /// The entry of a grant.
    pub fn entry_id(grant: GrantId) -> EntryId {
        EntryId::new(EntryKind::ROTATION, grant.0)
    }

    /// The value of the entry.
    pub fn write(&self) -> EntryValue {
        EntryValue::new(&[&self.index.to_be_bytes()[..], &self.tag, &self.when.0.to_be_bytes()].concat())
    }

    fn decode(value: &EntryValue) -> Option<RefreshRotation> {
        let (index, rest) = value.bytes().split_first_chunk()?;
        let (tag, when) = rest.split_first_chunk()?;
        let when = Wall(u64::from_be_bytes(when.try_into().ok()?));
        Some(RefreshRotation { index: u32::from_be_bytes(*index), tag: *tag, when })
    }
}

/// Joins two values. The greater index wins. With equal indexes, the first use counts, and two different tokens are a fork.
pub(in crate::state) fn merge_entries(one: &EntryValue, other: &EntryValue) -> EntryValue {
    let (Some(ours), Some(theirs)) = (RefreshRotation::decode(one), RefreshRotation::decode(other)) else {
        // Values that cannot be decoded still need a deterministic winner, so that nodes converge.
        return if one.bytes() >= other.bytes() { one } else { other }.clone();
    };
    if ours.index != theirs.index {
        return if ours.index > theirs.index { one } else { other }.clone();
    }
    let tag = if ours.tag == theirs.tag { ours.tag } else { FORK_TAG };
    RefreshRotation { tag, when: ours.when.min(theirs.when), ..ours }.write()
}

impl View {
    /// The last refresh token of a grant that was used, as far as this node knows.
    pub fn rotation(&self, grant: GrantId) -> Option<RefreshRotation> {
        RefreshRotation::decode(self.entries.get(&RefreshRotation::entry_id(grant))?)
    }

    /// Whether two holders used the refresh tokens of a grant.
    pub(super) fn has_refresh_token_fork(&self, grant: GrantId) -> bool {
        self.rotation(grant).is_some_and(|last| last.tag == FORK_TAG)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn join_result_is_independent_of_order() {
        let rotation = |index, tag, when| RefreshRotation { index, tag: [tag; TAG_BYTES], when: Wall(when) }.write();
        let all = [
            rotation(1, 1, 5),
            rotation(1, 1, 3),
            rotation(1, 2, 4),
            rotation(2, 3, 9),
            rotation(2, 4, 1),
            EntryValue::default(),
        ];
        for a in &all {
            assert_eq!(merge_entries(a, a), *a);
            for b in &all {
                assert_eq!(merge_entries(a, b), merge_entries(b, a));
                for c in &all {
                    assert_eq!(merge_entries(&merge_entries(a, b), c), merge_entries(a, &merge_entries(b, c)));
                }
            }
        }
        assert_eq!(RefreshRotation::decode(&merge_entries(&all[0], &all[1])).map(|last| last.when), Some(Wall(3)));
        assert_eq!(RefreshRotation::decode(&merge_entries(&all[0], &all[2])).map(|last| last.tag), Some(FORK_TAG));
    }
}
