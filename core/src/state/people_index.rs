//! An index for searches among people. It tells which parts of the list of users may contain a match; the search then reads those parts. So
//! it may select too many parts, but never too few, and outdated names in it do no harm.
//!
//! The index is not stored, and replicas do not need it. Its owner updates it with each new view, as long as somebody searches.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::name::form;
use super::search::{from_words, names};
use super::{Alias, CellId, Member, Membership, Namespace, PeopleSlice, Profile, Value, View};
use crate::crdt::{Cell, VersionVector};

/// People of one block.
const PEOPLE: usize = 32;
/// The lengths at which beginnings of words are indexed.
const LENGTHS: [usize; 14] = [1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 14, 16, 20, 24];

/// The search index of people. It takes some 40 bytes for each person with a name and an e-mail address, and less for
/// others.
pub struct PeopleIndex {
    /// The changes that it knows.
    seen: VersionVector,
    /// The blocks of the index, in the order of the sorted list of users.
    blocks: Vec<Block>,
    /// How many people are in each group.
    sizes: Arc<Sizes>,
    /// True if a membership may have been removed and its empty cell dropped. Then all groups have to be counted again.
    may_be_fewer: bool,
}

/// How many people are in groups, by their names.
type Sizes = BTreeMap<Arc<str>, usize>;

/// Neighbours in the list.
struct Block {
    /// The last login name in this block; `None` if the block reaches the end of the list.
    until: Option<Arc<str>>,
    /// Hashes of the beginnings of the names of the people in this block, and of their groups, sorted.
    marks: Vec<ShortHash>,
    /// How many people of this block are in each group.
    sizes: Box<[(Arc<str>, usize)]>,
    /// The number of changes since the block was read.
    news: usize,
}

/// A part of a hash.
type ShortHash = u16;

impl PeopleIndex {
    /// The index of everybody in a view.
    pub fn of(view: &View) -> PeopleIndex {
        let blocks = read(view, &PeopleSlice::after(""));
        let mut sizes = Sizes::new();
        blocks.iter().for_each(|block| count_in(&mut sizes, block));
        PeopleIndex { seen: view.cells.vector().clone(), blocks, sizes: Arc::new(sizes), may_be_fewer: false }
    }

    /// Updates the index to a newer view. The cost depends on the number of changes.
    pub fn keep_up(&mut self, view: &View) {
        let now = view.cells.vector();
        if self.seen.covers(now) {
            return;
        }
        // A disk was lost since.
        if !now.covers(&self.seen) {
            *self = PeopleIndex::of(view);
            return;
        }
        self.may_be_fewer |= !self.seen.covers(view.cells.floor());
        for changed in view.cells.uncovered(&self.seen) {
            self.note(view, &changed);
        }
        self.seen = now.clone();
    }

    fn note(&mut self, view: &View, changed: &CellId) {
        let Some(cell) = view.cells.get(changed) else { return };
        let (mut marks, membership) = (Vec::new(), Membership::parse(&changed.id));
        let user = match (changed.collection, membership) {
            (Profile::COLLECTION, _) => {
                mark_names(&changed.id, cell, &mut marks);
                &*changed.id
            }
            (Membership::COLLECTION, Some((user, group))) => {
                marks.push(mark_of_group(group));
                user
            }
            (Alias::COLLECTION, _) => {
                let Some((user, alias)) = Namespace::Users.parse(&changed.id) else { return };
                mark_name(alias, &mut marks);
                user
            }
            _ => return,
        };
        let at = self.blocks.partition_point(|block| block.until.as_ref().is_some_and(|until| **until < *user));
        let block = &mut self.blocks[at];
        for mark in marks {
            if let Err(place) = block.marks.binary_search(&mark) {
                block.marks.insert(place, mark);
            }
        }
        block.news += 1;
        if block.news > PEOPLE {
            let new = read(view, &self.part(at));
            let sizes = Arc::make_mut(&mut self.sizes);
            count_out(sizes, &self.blocks[at]);
            new.iter().for_each(|block| count_in(sizes, block));
            self.blocks.splice(at..=at, new);
        } else if changed.collection == Membership::COLLECTION {
            self.count(view, at);
        }
    }

    fn part(&self, at: usize) -> PeopleSlice {
        let before = at.checked_sub(1).and_then(|before| self.blocks[before].until.clone());
        PeopleSlice { after: before.unwrap_or_default(), until: self.blocks[at].until.clone() }
    }

    /// Counts the members of each group in one block again.
    fn count(&mut self, view: &View, at: usize) {
        let new = view.sizes_in(&self.part(at)).into_iter().collect();
        let sizes = Arc::make_mut(&mut self.sizes);
        count_out(sizes, &self.blocks[at]);
        self.blocks[at].sizes = new;
        count_in(sizes, &self.blocks[at]);
    }

    /// The parts of the list after a login name that may contain people with this name in this group. An empty text matches everybody.
    pub fn worth_reading(&self, typed: &str, group: &str, after: &str) -> Vec<PeopleSlice> {
        let called = marks_of(form(typed).as_bytes()).last();
        let wanted = [called, Some(group).filter(|group| !group.is_empty()).map(mark_of_group)];
        let first = self.blocks.partition_point(|block| block.until.as_ref().is_some_and(|until| **until <= *after));
        let (mut parts, mut last): (Vec<PeopleSlice>, Arc<str>) = (Vec::new(), after.into());
        for block in &self.blocks[first..] {
            if wanted.iter().flatten().all(|mark| block.marks.binary_search(mark).is_ok()) {
                match parts.last_mut().filter(|part| part.until.as_ref() == Some(&last)) {
                    Some(part) => part.until = block.until.clone(),
                    None => parts.push(PeopleSlice { after: last, until: block.until.clone() }),
                }
            }
            last = block.until.clone().unwrap_or_default();
        }
        parts
    }

    /// How many people are in each group, as [`View::group_sizes`] counts them.
    pub fn group_sizes(&mut self, view: &View) -> Arc<Sizes> {
        // A view that is older than the index would bring back removed memberships.
        if self.may_be_fewer && self.seen == *view.cells.vector() {
            (0..self.blocks.len()).for_each(|at| self.count(view, at));
            self.may_be_fewer = false;
        }
        self.sizes.clone()
    }
}

fn count_in(sizes: &mut Sizes, block: &Block) {
    for (group, size) in &block.sizes {
        *sizes.entry(group.clone()).or_default() += size;
    }
}

fn count_out(sizes: &mut Sizes, block: &Block) {
    for (group, size) in &block.sizes {
        let all = sizes.entry(group.clone()).or_default();
        *all -= size;
        if *all == 0 {
            sizes.remove(group);
        }
    }
}

/// Builds the index blocks for a part of the list of users.
fn read(view: &View, part: &PeopleSlice) -> Vec<Block> {
    let mut people = view.profiles(part).peekable();
    let (mut blocks, mut after) = (Vec::new(), part.after.clone());
    loop {
        let (mut marks, mut last) = (Vec::new(), None);
        for (user, cell) in people.by_ref().take(PEOPLE) {
            mark_names(user, cell, &mut marks);
            last = Some(user);
        }
        let next = last.filter(|_| people.peek().is_some()).cloned();
        let until = next.clone().or_else(|| part.until.clone());
        let slice = PeopleSlice { after, until: until.clone() };
        view.user_aliases(&slice).for_each(|(_, alias)| mark_name(alias, &mut marks));
        let sizes: Box<[_]> = view.sizes_in(&slice).into_iter().collect();
        marks.extend(sizes.iter().map(|(group, _)| mark_of_group(group)));
        marks.sort_unstable();
        marks.dedup();
        marks.shrink_to_fit();
        blocks.push(Block { until, marks, sizes, news: 0 });
        match next {
            Some(next) => after = next,
            None => return blocks,
        }
    }
}

fn mark_names(user: &str, cell: &Cell<Value>, marks: &mut Vec<ShortHash>) {
    names(user, cell).for_each(|name| mark_name(name, marks));
}

fn mark_name(name: &str, marks: &mut Vec<ShortHash>) {
    let folded = if name.is_ascii() { name.to_ascii_lowercase() } else { form(name) };
    from_words(&folded).for_each(|rest| marks.extend(marks_of(rest.as_bytes())));
}

/// The hashes of the beginnings of a text, from the shortest to the longest.
fn marks_of(text: &[u8]) -> impl Iterator<Item = ShortHash> {
    let beginnings = text.iter().take(LENGTHS[LENGTHS.len() - 1]).scan(BASIS, |hash, byte| {
        *hash = mixed(*hash, *byte);
        Some(*hash)
    });
    beginnings.enumerate().filter(|(at, _)| LENGTHS.contains(&(at + 1))).map(|(_, hash)| short(hash))
}

fn mark_of_group(group: &str) -> ShortHash {
    // A zero byte in front distinguishes groups from names, which never contain one.
    short(group.bytes().fold(mixed(BASIS, 0), mixed))
}

/// The beginning of an FNV-1a hash.
const BASIS: u32 = 0x811c_9dc5;

fn mixed(hash: u32, byte: u8) -> u32 {
    (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
}

fn short(hash: u32) -> ShortHash {
    (hash ^ (hash >> 16)) as ShortHash
}
