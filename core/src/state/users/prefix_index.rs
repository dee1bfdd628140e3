//! Finds the keys of users or groups by a prefix of one of their names. The index may return a key that no longer
//! matches, but never omits one that does, so callers check each key against the view.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdSet;

use crate::state::{Alias, CellId, CollectionValue, Group, Namespace, Profile, UserRange, View};

/// Only this many bytes of a name or a prefix are compared.
const MAX_PREFIX_BYTES: usize = 48;
/// The number of keys in one word of a bitmap, and in one range of [`PrefixMatches::ranges_after`].
const BLOCK_KEYS: usize = u32::BITS as usize;
/// An index is rebuilt when the names that were added later exceed an eighth of the others by this many.
const MIN_GROWTH: usize = 1024;

/// Names in sorted order, each with its key. Cloning is O(1).
#[derive(Clone, Default)]
pub(crate) struct PrefixIndex {
    packed: Arc<PackedNames>,
    /// The names that were added after the build, each with its key.
    added: OrdSet<(Arc<[u8]>, Arc<str>)>,
}

/// The names at the time of the build. Each takes its length plus 9 bytes.
#[derive(Default)]
struct PackedNames {
    /// All keys, in order.
    keys: Vec<Arc<str>>,
    /// The names, each after a byte with its length.
    text: Vec<u8>,
    /// The offset of each name in `text` and the position of its key in `keys`, sorted by name.
    entries: Vec<(u32, u32)>,
}

/// The result of a search.
pub(crate) struct PrefixMatches<'a> {
    keys: &'a [Arc<str>],
    /// A bit for each of `keys`, which puts the matches in order without sorting them.
    bitmap: Vec<u32>,
    /// The keys that match by a name that was added after the build.
    added: BTreeSet<&'a Arc<str>>,
}

impl PrefixIndex {
    /// Indexes keys, which must be sorted, with their normalized names.
    fn build(names_by_key: impl Iterator<Item = (Arc<str>, Vec<String>)>) -> PrefixIndex {
        let (mut index, mut packed) = (PrefixIndex::default(), PackedNames::default());
        for (position, (key, names)) in (0..).zip(names_by_key) {
            for name in names.iter().map(String::as_str).map(truncate_name) {
                let Ok(offset) = u32::try_from(packed.text.len()) else {
                    index.added.insert((name.into(), key.clone()));
                    continue;
                };
                packed.entries.push((offset, position));
                packed.text.push(name.len() as u8);
                packed.text.extend_from_slice(name);
            }
            packed.keys.push(key);
        }
        let PackedNames { keys, text, entries } = &mut packed;
        keys.shrink_to_fit();
        text.shrink_to_fit();
        entries.shrink_to_fit();
        entries.sort_unstable_by(|one, other| name_at(text, one.0).cmp(name_at(text, other.0)));
        PrefixIndex { packed: Arc::new(packed), ..index }
    }

    /// Adds normalized names of a key. Its former names stay until the next build.
    pub(crate) fn add_names(&mut self, key: &Arc<str>, names: &[String]) {
        for name in names {
            self.added.insert((truncate_name(name).into(), key.clone()));
        }
    }

    /// Whether a new build would be much smaller and faster.
    pub(crate) fn needs_rebuild(&self) -> bool {
        self.added.len() > self.packed.entries.len() / 8 + MIN_GROWTH
    }

    /// Finds the keys with a name that begins with one of these normalized prefixes.
    pub(crate) fn search(&self, prefixes: &[String]) -> PrefixMatches<'_> {
        let PackedNames { keys, text, entries } = &*self.packed;
        let (mut bitmap, mut added) = (vec![0_u32; keys.len() / BLOCK_KEYS + 1], BTreeSet::new());
        // Without redundant prefixes, no name is visited twice, however long an LDAP filter is.
        let mut prefixes = Vec::from_iter(prefixes.iter().map(String::as_str).map(truncate_name));
        prefixes.sort_unstable();
        prefixes.dedup_by(|longer, shorter| longer.starts_with(shorter));
        for prefix in prefixes {
            let rest = &entries[entries.partition_point(|entry| name_at(text, entry.0) < prefix)..];
            for (_, position) in &rest[..rest.partition_point(|entry| name_at(text, entry.0).starts_with(prefix))] {
                bitmap[*position as usize / BLOCK_KEYS] |= 1 << (position % u32::BITS);
            }
            let first: (Arc<[u8]>, Arc<str>) = (prefix.into(), Arc::default());
            added.extend(
                self.added.range(first..).take_while(|(name, _)| name.starts_with(prefix)).map(|(_, key)| key),
            );
        }
        PrefixMatches { keys, bitmap, added }
    }
}

impl<'a> PrefixMatches<'a> {
    /// The matching keys that sort after `after`, in order and without repetition.
    pub(crate) fn keys_after(self, after: &str) -> impl Iterator<Item = Arc<str>> + Send + use<'a> {
        let PrefixMatches { keys, bitmap, mut added } = self;
        added.retain(|key| ***key > *after);
        let first = keys.partition_point(|key| **key <= *after);
        let blocks = bitmap.into_iter().enumerate().skip(first / BLOCK_KEYS).filter(|(_, bits)| *bits != 0);
        let positions = blocks.flat_map(|(block, bits)| {
            (0..BLOCK_KEYS).filter(move |bit| (bits >> *bit) & 1 == 1).map(move |bit| block * BLOCK_KEYS + bit)
        });
        let mut packed = positions.filter(move |at| *at >= first).map(move |at| &keys[at]).peekable();
        let mut added = added.into_iter().peekable();
        std::iter::from_fn(move || {
            let next = packed.peek().into_iter().chain(added.peek()).min().copied()?;
            packed.next_if_eq(&next);
            added.next_if_eq(&next);
            Some(next.clone())
        })
    }

    /// The blocks of consecutive keys that contain the matches after `after`, except those that `keep` rejects.
    /// Adjacent blocks form one range.
    pub(super) fn ranges_after(mut self, after: &str, keep: impl Fn(&UserRange) -> bool) -> Vec<UserRange> {
        for added in self.added {
            self.bitmap[self.keys.partition_point(|key| key < added) / BLOCK_KEYS] |= 1;
        }
        let first = self.keys.partition_point(|key| **key <= *after) / BLOCK_KEYS;
        let mut ranges: Vec<UserRange> = Vec::new();
        for block in (first..self.bitmap.len()).filter(|block| self.bitmap[*block] != 0) {
            let range = UserRange {
                after: if block == first { after.into() } else { self.keys[block * BLOCK_KEYS - 1].clone() },
                // The last block is never full, so it also covers greater keys that were added later.
                until: self.keys.get((block + 1) * BLOCK_KEYS - 1).cloned(),
            };
            if !keep(&range) {
                continue;
            }
            match ranges.last_mut().filter(|last| last.until.as_ref() == Some(&range.after)) {
                Some(last) => last.until = range.until,
                None => ranges.push(range),
            }
        }
        ranges
    }
}

impl View {
    /// Indexes all users or all groups. `names` returns the normalized names for a key.
    pub(crate) fn build_prefix_index(
        &self,
        namespace: Namespace,
        names: impl Fn(&str) -> Vec<String>,
    ) -> PrefixIndex {
        let collection = if namespace == Namespace::Users { Profile::COLLECTION } else { Group::COLLECTION };
        PrefixIndex::build(self.ids(collection, "").map(|key| (key.clone(), names(key))))
    }
}

/// The user or the group whose names may change with this cell.
pub(crate) fn named_object(cell: &CellId) -> Option<(Namespace, Arc<str>)> {
    match cell.collection {
        Profile::COLLECTION => Some((Namespace::Users, cell.id.clone())),
        Group::COLLECTION => Some((Namespace::Groups, cell.id.clone())),
        Alias::COLLECTION => [Namespace::Users, Namespace::Groups]
            .into_iter()
            .find_map(|namespace| Some((namespace, namespace.split_id(&cell.id)?.0.into()))),
        _ => None,
    }
}

fn truncate_name(name: &str) -> &[u8] {
    &name.as_bytes()[..name.len().min(MAX_PREFIX_BYTES)]
}

fn name_at(text: &[u8], offset: u32) -> &[u8] {
    let offset = offset as usize;
    &text[offset + 1..][..usize::from(text[offset])]
}
