//! An index for user searches. It selects the ranges of the user list that may contain a match, and the search then
//! scans them. It may have false positives but no false negatives, so outdated names in it are harmless.
//!
//! The index is not stored, and replicas do not need it. Its owner updates it with each new view while it is in use.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::name::normalize_name;
use super::search::{searchable_names, word_suffixes};
use super::{Alias, CellId, CollectionValue, Membership, Namespace, Profile, UserRange, Value, View};
use crate::crdt::{Cell, VersionVector};

/// The number of users in a newly built block.
const BLOCK_USERS: usize = 32;
/// The lengths of the word prefixes that are indexed.
const PREFIX_LENGTHS: [usize; 14] = [1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 14, 16, 20, 24];

/// The user search index. It needs about 40 bytes for each user with a name and an email address, and less for
/// others.
pub struct UserIndex {
    /// The changes that the index includes.
    vector: VersionVector,
    /// The blocks of the index, in the order of the sorted list of users.
    blocks: Vec<UserBlock>,
    /// The number of members of each group.
    sizes: Arc<GroupSizes>,
    /// True if a membership may have been removed and its empty cell dropped. Then all groups have to be counted again.
    needs_recount: bool,
}

/// Member counts by group name.
type GroupSizes = BTreeMap<Arc<str>, usize>;

/// A run of consecutive users in the sorted list.
struct UserBlock {
    /// The last login name in this block; `None` if the block reaches the end of the list.
    until: Option<Arc<str>>,
    /// The sorted hashes of these users' name prefixes and groups.
    hashes: Vec<ShortHash>,
    /// How many of these users are in each group.
    sizes: Box<[(Arc<str>, usize)]>,
    /// The number of changes since the block was read.
    changes: usize,
}

/// A part of a hash.
type ShortHash = u16;

impl UserIndex {
    /// Indexes all users in a view.
    pub fn from_view(view: &View) -> UserIndex {
        let blocks = build_blocks(view, &UserRange::after(""));
        let mut sizes = GroupSizes::new();
        blocks.iter().for_each(|block| add_sizes(&mut sizes, block));
        UserIndex { vector: view.cells.vector().clone(), blocks, sizes: Arc::new(sizes), needs_recount: false }
    }

    /// Updates the index to a newer view. The cost depends on the number of changes.
    pub fn update(&mut self, view: &View) {
        let now = view.cells.vector();
        if self.vector.covers(now) {
            return;
        }
        // The view lacks changes that the index includes, which means that a database was lost.
        if !now.covers(&self.vector) {
            *self = UserIndex::from_view(view);
            return;
        }
        self.needs_recount |= !self.vector.covers(view.cells.floor());
        for changed in view.cells.uncovered_keys(&self.vector) {
            self.index_change(view, &changed);
        }
        self.vector = now.clone();
    }

    fn index_change(&mut self, view: &View, changed: &CellId) {
        let Some(cell) = view.cells.get(changed) else { return };
        let (mut hashes, membership) = (Vec::new(), Membership::parse(&changed.id));
        let user = match (changed.collection, membership) {
            (Profile::COLLECTION, _) => {
                hash_names(&changed.id, cell, &mut hashes);
                &*changed.id
            }
            (Membership::COLLECTION, Some((user, group))) => {
                hashes.push(group_hash(group));
                user
            }
            (Alias::COLLECTION, _) => {
                let Some((user, alias)) = Namespace::Users.parse(&changed.id) else { return };
                hash_name(alias, &mut hashes);
                user
            }
            _ => return,
        };
        let at = self.blocks.partition_point(|block| block.until.as_ref().is_some_and(|until| **until < *user));
        let block = &mut self.blocks[at];
        for hash in hashes {
            if let Err(index) = block.hashes.binary_search(&hash) {
                block.hashes.insert(index, hash);
            }
        }
        block.changes += 1;
        // Updates only add hashes. Rebuilding drops the outdated ones, and splits a block that has grown.
        if block.changes > BLOCK_USERS {
            let new = build_blocks(view, &self.block_range(at));
            let sizes = Arc::make_mut(&mut self.sizes);
            subtract_sizes(sizes, &self.blocks[at]);
            new.iter().for_each(|block| add_sizes(sizes, block));
            self.blocks.splice(at..=at, new);
        } else if changed.collection == Membership::COLLECTION {
            self.recount_block(view, at);
        }
    }

    fn block_range(&self, at: usize) -> UserRange {
        let before = at.checked_sub(1).and_then(|before| self.blocks[before].until.clone());
        UserRange { after: before.unwrap_or_default(), until: self.blocks[at].until.clone() }
    }

    /// Counts the members of each group in one block again.
    fn recount_block(&mut self, view: &View, at: usize) {
        let new = view.group_sizes_in_range(&self.block_range(at)).into_iter().collect();
        let sizes = Arc::make_mut(&mut self.sizes);
        subtract_sizes(sizes, &self.blocks[at]);
        self.blocks[at].sizes = new;
        add_sizes(sizes, &self.blocks[at]);
    }

    /// Returns the ranges after the login name `after` that may contain users with this name in this group. An empty
    /// string matches all users.
    pub fn candidate_ranges(&self, typed: &str, group: &str, after: &str) -> Vec<UserRange> {
        let name_hash = prefix_hashes(normalize_name(typed).as_bytes()).last();
        let wanted = [name_hash, Some(group).filter(|group| !group.is_empty()).map(group_hash)];
        let first = self.blocks.partition_point(|block| block.until.as_ref().is_some_and(|until| **until <= *after));
        let (mut parts, mut last): (Vec<UserRange>, Arc<str>) = (Vec::new(), after.into());
        for block in &self.blocks[first..] {
            if wanted.iter().flatten().all(|hash| block.hashes.binary_search(hash).is_ok()) {
                match parts.last_mut().filter(|part| part.until.as_ref() == Some(&last)) {
                    Some(part) => part.until = block.until.clone(),
                    None => parts.push(UserRange { after: last, until: block.until.clone() }),
                }
            }
            last = block.until.clone().unwrap_or_default();
        }
        parts
    }

    /// The number of members of each group, as [`View::group_sizes`] counts them.
    pub fn group_sizes(&mut self, view: &View) -> Arc<GroupSizes> {
        // A view that is older than the index would bring back removed memberships.
        if self.needs_recount && self.vector == *view.cells.vector() {
            (0..self.blocks.len()).for_each(|at| self.recount_block(view, at));
            self.needs_recount = false;
        }
        self.sizes.clone()
    }
}

fn add_sizes(sizes: &mut GroupSizes, block: &UserBlock) {
    for (group, size) in &block.sizes {
        *sizes.entry(group.clone()).or_default() += size;
    }
}

fn subtract_sizes(sizes: &mut GroupSizes, block: &UserBlock) {
    for (group, size) in &block.sizes {
        let all = sizes.entry(group.clone()).or_default();
        *all -= size;
        if *all == 0 {
            sizes.remove(group);
        }
    }
}

/// Builds the index blocks for a part of the list of users.
fn build_blocks(view: &View, part: &UserRange) -> Vec<UserBlock> {
    let mut users = view.profile_cells(part).peekable();
    let (mut blocks, mut after) = (Vec::new(), part.after.clone());
    loop {
        let (mut hashes, mut last) = (Vec::new(), None);
        for (user, cell) in users.by_ref().take(BLOCK_USERS) {
            hash_names(user, cell, &mut hashes);
            last = Some(user);
        }
        let next = last.filter(|_| users.peek().is_some()).cloned();
        let until = next.clone().or_else(|| part.until.clone());
        let slice = UserRange { after, until: until.clone() };
        view.user_aliases(&slice).for_each(|(_, alias)| hash_name(alias, &mut hashes));
        let sizes: Box<[_]> = view.group_sizes_in_range(&slice).into_iter().collect();
        hashes.extend(sizes.iter().map(|(group, _)| group_hash(group)));
        hashes.sort_unstable();
        hashes.dedup();
        hashes.shrink_to_fit();
        blocks.push(UserBlock { until, hashes, sizes, changes: 0 });
        match next {
            Some(next) => after = next,
            None => return blocks,
        }
    }
}

fn hash_names(user: &str, cell: &Cell<Value>, hashes: &mut Vec<ShortHash>) {
    searchable_names(user, cell).for_each(|name| hash_name(name, hashes));
}

fn hash_name(name: &str, hashes: &mut Vec<ShortHash>) {
    let folded = if name.is_ascii() { name.to_ascii_lowercase() } else { normalize_name(name) };
    word_suffixes(&folded).for_each(|rest| hashes.extend(prefix_hashes(rest.as_bytes())));
}

/// The hashes of a text's prefixes, shortest first.
fn prefix_hashes(text: &[u8]) -> impl Iterator<Item = ShortHash> {
    let prefixes = text.iter().take(PREFIX_LENGTHS[PREFIX_LENGTHS.len() - 1]).scan(FNV_OFFSET_BASIS, |hash, byte| {
        *hash = fnv_step(*hash, *byte);
        Some(*hash)
    });
    prefixes.enumerate().filter(|(at, _)| PREFIX_LENGTHS.contains(&(at + 1))).map(|(_, hash)| fold_hash(hash))
}

fn group_hash(group: &str) -> ShortHash {
    // A zero byte in front distinguishes groups from names, which never contain one.
    fold_hash(group.bytes().fold(fnv_step(FNV_OFFSET_BASIS, 0), fnv_step))
}

/// The initial value of an FNV-1a hash.
const FNV_OFFSET_BASIS: u32 = 0x811c_9dc5;

fn fnv_step(hash: u32, byte: u8) -> u32 {
    (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
}

fn fold_hash(hash: u32) -> ShortHash {
    (hash ^ (hash >> 16)) as ShortHash
}
