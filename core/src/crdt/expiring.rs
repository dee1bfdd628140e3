//! A replicated map whose entries expire instead of being deleted. Concurrent values of an entry are joined.
//!
//! Each replica purges expired entries by its own clock, and sends no deletions. An entry that expires at or before
//! the *purge mark* stays expired, even if the clock later moves backward.

use std::collections::BTreeMap;

use imbl::{OrdMap, OrdSet};

use super::digest::{Digest, Fingerprint, HashSum};
use crate::compact::{CollectTree, CompactSort};
use crate::time::Wall;

/// The width of an epoch, the span by which two replicas compare their entries: ten minutes.
pub const EPOCH_MS: u64 = 600_000;
/// The maximum number of arrivals (added or changed entries) that are logged; older ones are found by comparing
/// epochs.
pub const MAX_ARRIVALS: usize = 65_536;
/// The maximum number of arrivals that one call returns.
pub const MAX_ARRIVALS_AT_ONCE: usize = 1024;
/// The maximum size in bytes of the arrivals that one call returns. The last entry may exceed it.
pub(crate) const MAX_ARRIVAL_BYTES: usize = 128 << 10;

/// The key of an entry, which also defines how its values are joined.
pub trait Entry: Ord + Clone + Fingerprint {
    /// The value that is stored with an entry.
    type Value: Clone + PartialEq + Fingerprint;

    /// The kind of the entry. Digests are compared for each kind separately, because a peer may not know all kinds.
    fn kind(&self) -> u8;

    /// Joins two values of this entry. The join must be commutative, associative and idempotent.
    fn join(&self, one: &Self::Value, other: &Self::Value) -> Self::Value;

    /// The approximate size of the entry in a message, in bytes.
    fn size(&self, value: &Self::Value) -> usize;

    /// Whether peers would refuse the value for its size. It then applies on this replica, but is part of no message
    /// and no digest.
    fn is_withheld(&self, _value: &Self::Value) -> bool {
        false
    }
}

/// All expiries within one [`EPOCH_MS`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub u64);

/// The entries of one kind that expire within one epoch.
pub type Span = (u8, Epoch);

/// A reader's position in a replica's log of arrivals. It is valid only for one incarnation of that replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ArrivalCursor(pub u64);

/// A map from keys to values with an expiry time. Cloning is O(1).
///
/// Callers must limit how far in the future an expiry may be.
#[derive(Clone, Debug)]
pub struct ExpiringMap<T: Entry> {
    entries: OrdMap<T, (Wall, T::Value)>,
    epochs: OrdMap<Span, ExpiryBucket<T>>,
    arrivals: OrdMap<u64, T>,
    /// The entries that peers would refuse.
    withheld: OrdSet<T>,
    next_arrival: u64,
    purge_mark: Wall,
}

/// The entries of one span, and the sum of their hashes.
#[derive(Clone, Debug)]
struct ExpiryBucket<T: Ord> {
    items: OrdSet<(Wall, T)>,
    sum: HashSum,
}

impl<T: Ord> Default for ExpiryBucket<T> {
    fn default() -> Self {
        ExpiryBucket { items: OrdSet::new(), sum: HashSum::default() }
    }
}

/// A key and its value, hashed together.
struct KeyValue<'a, T: Entry>(&'a T, &'a T::Value);

impl<T: Entry> Fingerprint for KeyValue<'_, T> {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        self.0.fingerprint(sink);
        self.1.fingerprint(sink);
    }
}

impl Epoch {
    /// The epoch of an expiry.
    pub fn containing(expiry: Wall) -> Epoch {
        Epoch(expiry.0 / EPOCH_MS)
    }

    /// The first moment of this epoch; saturates.
    pub fn start(self) -> Wall {
        Wall(self.0.saturating_mul(EPOCH_MS))
    }
}

impl<T: Entry> ExpiringMap<T> {
    /// An empty map that has purged up to `mark`: the one that was persisted, or [`Wall`] zero.
    pub fn new(mark: Wall) -> ExpiringMap<T> {
        ExpiringMap {
            entries: OrdMap::new(),
            epochs: OrdMap::new(),
            arrivals: OrdMap::new(),
            withheld: OrdSet::new(),
            next_arrival: 0,
            purge_mark: mark,
        }
    }

    /// Adds an entry, or joins it with the stored one and keeps the later expiry. Returns whether anything changed.
    /// An entry that expires at or before the purge mark is ignored.
    pub fn insert(&mut self, expiry: Wall, key: T, value: T::Value) -> bool {
        if self.is_permanently_expired(expiry) {
            // Otherwise a peer whose clock is behind would restore entries that this replica has purged.
            return false;
        }
        let (expiry, value) = match self.entries.get(&key) {
            Some((known_expiry, known)) => {
                let joined = (expiry.max(*known_expiry), key.join(known, &value));
                if joined == (*known_expiry, known.clone()) {
                    // Logging an unchanged entry as an arrival would make peers send it back and forth.
                    return false;
                }
                self.remove_existing(&key);
                joined
            }
            None => (expiry, value),
        };
        if key.is_withheld(&value) {
            self.withheld.insert(key.clone());
            self.entries.insert(key, (expiry, value));
            return true;
        }

        let bucket = self.epochs.entry((key.kind(), Epoch::containing(expiry))).or_default();
        bucket.sum.add(HashSum::hash_item(&KeyValue(&key, &value), expiry.0));
        bucket.items.insert((expiry, key.clone()));
        self.entries.insert(key.clone(), (expiry, value));
        self.arrivals.insert(self.next_arrival, key);
        self.next_arrival += 1;
        if self.arrivals.len() > MAX_ARRIVALS {
            self.arrivals.remove(&(self.next_arrival - 1 - MAX_ARRIVALS as u64));
        }
        true
    }

    /// Removes an entry locally. The removal is not replicated.
    pub fn remove(&mut self, key: &T) {
        if self.entries.contains_key(key) {
            self.remove_existing(key);
        }
    }

    /// Whether the map contains the entry. Callers that know the expiry must also check
    /// [`is_permanently_expired`](Self::is_permanently_expired).
    pub fn contains(&self, key: &T) -> bool {
        self.entries.contains_key(key)
    }

    /// The entry's value, if present.
    pub fn get(&self, key: &T) -> Option<&T::Value> {
        self.entries.get(key).map(|(_, value)| value)
    }

    /// The entry's expiry time, if present.
    pub fn expiry(&self, key: &T) -> Option<Wall> {
        self.entries.get(key).map(|(expiry, _)| *expiry)
    }

    /// The entries in a range of keys, in key order.
    pub fn range(&self, keys: std::ops::RangeInclusive<T>) -> impl Iterator<Item = (&T, Wall)> + '_ {
        self.entries.range(keys).map(|(key, (expiry, _))| (key, *expiry))
    }

    /// The entries that expire in an epoch after that of `latest`.
    pub(crate) fn expiring_after(&self, latest: Wall) -> Vec<T> {
        let (mut found, mut from) = (Vec::new(), (0, Epoch(0)));
        while let Some(((kind, _), _)) = self.epochs.range(from..).next() {
            let late = self.epochs.range((*kind, Epoch(Epoch::containing(latest).0 + 1))..=(*kind, Epoch(u64::MAX)));
            found.extend(late.flat_map(|(_, bucket)| bucket.items.iter().map(|(_, key)| key.clone())));
            let Some(next) = kind.checked_add(1) else { break };
            from = (next, Epoch(0));
        }
        found
    }

    /// Returns true if the purge mark has reached this expiry, so that the entry is expired regardless of the clock.
    pub fn is_permanently_expired(&self, expiry: Wall) -> bool {
        expiry <= self.purge_mark
    }

    /// The purge mark. It has to survive a restart.
    pub fn purge_mark(&self) -> Wall {
        self.purge_mark
    }

    /// Lowers the purge mark to `to`. Meant for the time after a wrong clock was corrected: peers may then send back entries that
    /// were purged too early.
    pub(crate) fn lower_mark(&mut self, to: Wall) {
        self.purge_mark = self.purge_mark.min(to);
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// The number of entries of one kind.
    pub fn count(&self, kind: u8) -> usize {
        let epochs = self.epochs.range((kind, Epoch(0))..=(kind, Epoch(u64::MAX)));
        epochs.map(|(_, bucket)| bucket.items.len()).sum()
    }

    /// Whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The entries that are [withheld](Entry::is_withheld).
    pub fn withheld(&self) -> impl Iterator<Item = &T> + '_ {
        self.withheld.iter()
    }

    /// The entry's expiry and value, if it is present and not withheld.
    pub fn replicated(&self, key: &T) -> Option<&(Wall, T::Value)> {
        self.entries.get(key).filter(|(_, value)| !key.is_withheld(value))
    }

    /// All entries that replicate, by kind and then by expiry.
    pub fn iter(&self) -> impl Iterator<Item = (Wall, &T, &T::Value)> + '_ {
        self.epochs.values().flat_map(|bucket| self.bucket_items(bucket))
    }

    /// Raises the purge mark to `up_to`, removes the entries that expire at or before it, and returns their keys.
    pub fn purge(&mut self, up_to: Wall) -> Vec<T> {
        self.purge_mark = self.purge_mark.max(up_to);
        let last = self.purge_mark;
        let due =
            self.epochs.iter().filter(|((_, epoch), _)| epoch.start() <= last).flat_map(|(_, bucket)| &bucket.items);
        let mut expired: Vec<T> = due.filter(|(expiry, _)| *expiry <= last).map(|(_, key)| key.clone()).collect();
        expired.extend(self.withheld().filter(|key| self.expiry(key).is_some_and(|expiry| expiry <= last)).cloned());
        expired.iter().for_each(|key| self.remove_existing(key));
        expired
    }

    /// Removes an existing entry from everything except the log of arrivals.
    fn remove_existing(&mut self, key: &T) {
        let (expiry, value) = self.entries.remove(key).expect("callers looked whether it is held");
        if self.withheld.remove(key).is_some() {
            return;
        }

        let span = (key.kind(), Epoch::containing(expiry));
        let bucket = self.epochs.get_mut(&span).expect("every held entry is in the bucket of its expiry");
        bucket.sum.subtract(HashSum::hash_item(&KeyValue(key, &value), expiry.0));
        bucket.items.remove(&(expiry, key.clone()));
        if bucket.items.is_empty() {
            self.epochs.remove(&span);
        }
    }

    /// The entries that were added or changed since the cursor, at most [`MAX_ARRIVALS_AT_ONCE`], and the new cursor. A reader that
    /// fell behind by more than [`MAX_ARRIVALS`] misses some of them here, and finds them by comparing epochs.
    pub fn arrivals_since(&self, cursor: ArrivalCursor) -> (Vec<(Wall, T, T::Value)>, ArrivalCursor) {
        self.arrivals_up_to(cursor, MAX_ARRIVAL_BYTES, None)
    }

    /// Like [`arrivals_since`](Self::arrivals_since), with another limit on bytes, and ending before the entry `end`.
    pub(crate) fn arrivals_up_to(
        &self,
        cursor: ArrivalCursor,
        max_bytes: usize,
        end: Option<&T>,
    ) -> (Vec<(Wall, T, T::Value)>, ArrivalCursor) {
        let mut next =
            ArrivalCursor(cursor.0.max(self.next_arrival.saturating_sub(MAX_ARRIVALS as u64)).min(self.next_arrival));
        let (mut items, mut bytes) = (Vec::new(), 0);
        for (at, key) in self.arrivals.range(next.0..) {
            if items.len() == MAX_ARRIVALS_AT_ONCE || bytes >= max_bytes || end == Some(key) {
                break;
            }
            next = ArrivalCursor(at + 1);
            // The log still lists entries that were removed or purged.
            if let Some((expiry, value)) = self.replicated(key) {
                bytes += key.size(value);
                items.push((*expiry, key.clone(), value.clone()));
            }
        }
        (items, next)
    }

    /// The entry that a reader with this cursor receives next.
    pub(crate) fn next_arrival(&self, cursor: ArrivalCursor) -> Option<&T> {
        self.arrivals.range(cursor.0..).next().map(|(_, key)| key)
    }

    /// The cursor of a reader who has followed all arrivals.
    pub fn arrivals_end(&self) -> ArrivalCursor {
        ArrivalCursor(self.next_arrival)
    }

    /// The digests of all spans that have entries and lie wholly above the purge mark. `known` selects the kinds.
    pub fn epoch_digests(&self, known: impl Fn(u8) -> bool) -> Vec<(Span, Digest)> {
        let above = self.epochs.iter().filter(|((kind, epoch), _)| epoch.start() > self.purge_mark && known(*kind));
        above.map(|(span, bucket)| (*span, bucket.sum.digest())).collect()
    }

    /// The spans in which this map and a peer's differ. It compares only kinds that both know, and only spans that lie wholly above
    /// both purge marks.
    pub fn differing_epochs(
        &self,
        theirs: &[(Span, Digest)],
        their_mark: Wall,
        known: impl Fn(u8) -> bool,
    ) -> Vec<Span> {
        // Replicas purge at different times, so a partly purged span can differ without any entry being missing.
        let mark = self.purge_mark.max(their_mark);
        let ours: BTreeMap<Span, Digest> = self.epoch_digests(&known).into_iter().collect_tree();
        let theirs: BTreeMap<Span, Digest> = theirs.iter().copied().collect_tree();
        let mut spans: Vec<Span> = ours.keys().chain(theirs.keys()).copied().collect();
        spans.compact_sort();
        spans.dedup();
        spans.retain(|span| known(span.0) && span.1.start() > mark && ours.get(span) != theirs.get(span));
        spans
    }

    /// The entries of one span, in the order of their expiry.
    pub fn epoch_items(&self, span: Span) -> impl Iterator<Item = (Wall, &T, &T::Value)> + '_ {
        self.epochs.get(&span).into_iter().flat_map(|bucket| self.bucket_items(bucket))
    }

    fn bucket_items<'a>(
        &'a self,
        bucket: &'a ExpiryBucket<T>,
    ) -> impl Iterator<Item = (Wall, &'a T, &'a T::Value)> + 'a {
        bucket.items.iter().filter_map(|(expiry, key)| Some((*expiry, key, self.get(key)?)))
    }
}
