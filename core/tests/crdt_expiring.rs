//! Tests of expiring sets: union in any order, clocks that step forward and back around the purge mark, and the
//! comparison by epoch that finds what the fast path lost.

use symbolon_core::crdt::{
    ArrivalCursor, EPOCH_MS, Entry, Epoch, ExpiringMap, Fingerprint, MAX_ARRIVALS, MAX_ARRIVALS_AT_ONCE, Span,
};
use symbolon_core::time::Wall;

use crate::crdt_common::TestRng;

type Set = ExpiringMap<Item>;

/// An item of one of two kinds. Of two values the greater one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Item(u64);

impl Entry for Item {
    type Value = Level;

    fn kind(&self) -> u8 {
        (self.0 % 2) as u8
    }

    fn join(&self, one: &Level, other: &Level) -> Level {
        *one.max(other)
    }

    fn size(&self, _: &Level) -> usize {
        9
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Level(u8);

impl Fingerprint for Item {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.0.to_be_bytes());
    }
}

impl Fingerprint for Level {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&[self.0]);
    }
}

type StoredItem = (Wall, Item, Level);

fn any_kind(_: u8) -> bool {
    true
}

fn items(set: &Set) -> Vec<StoredItem> {
    set.iter().map(|(expiry, item, level)| (expiry, *item, *level)).collect()
}

/// Merges entries; whether any of them changed anything.
fn merge(set: &mut Set, items: Vec<StoredItem>) -> bool {
    items.into_iter().fold(false, |changed, (expiry, item, level)| set.insert(expiry, item, level) | changed)
}

fn union(a: &Set, b: &Set) -> Set {
    let mut both = a.clone();
    merge(&mut both, items(b));
    both
}

fn random_set(rng: &mut TestRng) -> Set {
    let mut set = Set::new(Wall(0));
    for _ in 0..20 {
        let expiry = Wall(1 + rng.below(5 * EPOCH_MS as usize) as u64);
        set.insert(expiry, Item(rng.below(12) as u64), Level(rng.below(4) as u8));
    }
    set
}

#[test]
fn union_is_commutative_associative_and_idempotent() {
    let mut rng = TestRng::new(7);
    for _ in 0..200 {
        let (a, b, c) = (random_set(&mut rng), random_set(&mut rng), random_set(&mut rng));
        assert_eq!(items(&union(&a, &b)), items(&union(&b, &a)));
        assert_eq!(items(&union(&union(&a, &b), &c)), items(&union(&a, &union(&b, &c))));
        let mut both = union(&a, &b);
        assert!(!merge(&mut both, items(&b)));
        assert_eq!(both.epoch_digests(any_kind), union(&b, &a).epoch_digests(any_kind));
        assert_eq!(items(&a) == items(&b), a.epoch_digests(any_kind) == b.epoch_digests(any_kind));
    }
}

#[test]
fn merge_keeps_later_expiry_and_joined_value() {
    let mut set = Set::new(Wall(0));
    assert!(set.insert(Wall(50), Item(1), Level(1)));
    assert!(!set.insert(Wall(40), Item(1), Level(1)));
    assert!(!set.insert(Wall(50), Item(1), Level(0)));
    assert!(set.insert(Wall(60), Item(1), Level(0)));
    assert!(set.insert(Wall(10), Item(1), Level(3)));
    assert_eq!(items(&set), [(Wall(60), Item(1), Level(3))]);
    assert_eq!((set.get(&Item(1)), set.expiry(&Item(1))), (Some(&Level(3)), Some(Wall(60))));
}

#[test]
fn a_clock_that_steps_forward_and_back_revives_nothing() {
    let mut set = Set::new(Wall(0));
    set.insert(Wall(100), Item(1), Level(0));
    set.insert(Wall(200), Item(2), Level(0));
    assert_eq!(set.purge(Wall(150)), [Item(1)], "the clock stepped forward");
    assert!(set.purge(Wall(50)).is_empty(), "and back");
    assert_eq!(set.purge_mark(), Wall(150));
    assert!(set.is_permanently_expired(Wall(100)) && set.is_permanently_expired(Wall(150)));
    assert!(!set.is_permanently_expired(Wall(151)));
    assert!(!set.insert(Wall(150), Item(3), Level(0)), "an item that expires at the mark has expired");
    assert!(!set.contains(&Item(3)));
    assert!(set.insert(Wall(151), Item(1), Level(0)), "an item with a later expiry is accepted");

    let reborn = Set::new(set.purge_mark());
    assert!(reborn.is_permanently_expired(Wall(100)), "the mark survives a restart");
}

#[test]
fn kinds_that_one_side_does_not_know_are_not_compared() {
    let (mut one, mut other) = (Set::new(Wall(0)), Set::new(Wall(0)));
    one.insert(Wall(EPOCH_MS), Item(1), Level(0));
    one.insert(Wall(EPOCH_MS), Item(2), Level(0));
    other.insert(Wall(EPOCH_MS), Item(2), Level(0));
    let even = |kind: u8| kind == 0;
    assert_eq!(one.differing_epochs(&other.epoch_digests(any_kind), Wall(0), any_kind), [(1, Epoch(1))]);
    assert_eq!(one.differing_epochs(&other.epoch_digests(even), Wall(0), even), [] as [Span; 0]);
}

#[test]
fn item_is_kept_until_expiry_despite_clock_changes() {
    let mut rng = TestRng::new(3);
    for _ in 0..200 {
        let mut sets = [Set::new(Wall(0)), Set::new(Wall(0))];
        let mut told: Vec<(usize, Wall, Item)> = Vec::new();
        for _ in 0..60 {
            let who = rng.below(2);
            let now = Wall(rng.below(300) as u64);
            match rng.below(4) {
                0 | 1 => {
                    let (expiry, item) = (Wall(1 + rng.below(300) as u64), Item(rng.below(8) as u64));
                    sets[who].insert(expiry, item, Level(0));
                    told.push((who, expiry, item));
                }
                2 => {
                    sets[who].purge(now);
                }
                _ => {
                    let sent = items(&sets[1 - who]);
                    told.extend(sent.iter().map(|(expiry, item, _)| (who, *expiry, *item)));
                    merge(&mut sets[who], sent);
                }
            }
            for (who, expiry, item) in &told {
                assert!(sets[*who].contains(item) || sets[*who].is_permanently_expired(*expiry));
            }
        }
    }
}

#[test]
fn arrivals_are_followed_in_bounded_steps() {
    let mut set = Set::new(Wall(0));
    let total = MAX_ARRIVALS as u64 + 10;
    for at in 0..total {
        set.insert(Wall(1000 + at), Item(at), Level(0));
    }
    let mut cursor = ArrivalCursor::default();
    let mut followed = Vec::new();
    loop {
        let (items, next) = set.arrivals_since(cursor);
        assert!(items.len() <= MAX_ARRIVALS_AT_ONCE);
        if next == cursor {
            break;
        }
        followed.extend(items);
        cursor = next;
    }
    assert_eq!(followed.len(), MAX_ARRIVALS, "the oldest arrivals are dropped");
    assert_eq!(cursor, set.arrivals_end());
    set.insert(Wall(5), Item(total), Level(0));
    set.insert(Wall(5000), Item(total + 1), Level(0));
    set.purge(Wall(5));
    assert_eq!(set.arrivals_since(cursor).0, [(Wall(5000), Item(total + 1), Level(0))], "purged items are not sent");
    assert!(set.arrivals_since(ArrivalCursor(u64::MAX)).0.is_empty());
}

#[test]
fn comparing_epochs_finds_items_that_the_fast_path_lost() {
    let mut rng = TestRng::new(11);
    for _ in 0..100 {
        let (mut a, mut b) = (random_set(&mut rng), random_set(&mut rng));
        a.purge(Wall(rng.below(2 * EPOCH_MS as usize) as u64));
        let mark = a.purge_mark().max(b.purge_mark());
        // The second pass covers items that moved to a later epoch in the first one.
        for _ in 0..2 {
            for span in a.differing_epochs(&b.epoch_digests(any_kind), b.purge_mark(), any_kind) {
                assert!(span.1.start() > mark);
                let (ours, theirs): (Vec<_>, Vec<_>) = (items_in_span(&a, span), items_in_span(&b, span));
                merge(&mut a, theirs);
                merge(&mut b, ours);
            }
        }
        assert!(a.differing_epochs(&b.epoch_digests(any_kind), b.purge_mark(), any_kind).is_empty());
        let above = |set: &Set| {
            items(set).into_iter().filter(|(e, _, _)| Epoch::containing(*e).start() > mark).collect::<Vec<_>>()
        };
        assert_eq!(above(&a), above(&b));
    }
}

fn items_in_span(set: &Set, span: Span) -> Vec<StoredItem> {
    set.epoch_items(span).map(|(expiry, item, level)| (expiry, *item, *level)).collect()
}
