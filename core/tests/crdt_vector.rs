//! Compares version vectors with a naive map from authors to sequence numbers.

use std::collections::BTreeMap;

use symbolon_core::crdt::{MAX_SEQ, ReplicaId, VersionVector};

use crate::crdt_common::{TestRng, replica};

/// The naive model: the sequence number of each author, where an absent author counts as 0.
type NaiveVector = BTreeMap<ReplicaId, u64>;

fn marks(vector: &VersionVector) -> NaiveVector {
    vector.iter().collect()
}

/// Random entries in no order, with repeated authors and zeros. They use only a few authors, so that most vectors
/// overlap.
fn random_entries(rng: &mut TestRng) -> Vec<(ReplicaId, u64)> {
    let count = rng.below(9);
    (0..count).map(|_| (replica(rng.below(5) as u8, 1 + rng.below(2) as u64), rng.below(6) as u64)).collect()
}

fn merge_max(marks: &mut NaiveVector, entries: &[(ReplicaId, u64)]) {
    for (author, seq) in entries.iter().filter(|(_, seq)| *seq > 0) {
        let mark = marks.entry(*author).or_default();
        *mark = (*mark).max(*seq);
    }
}

fn mark(marks: &NaiveVector, author: &ReplicaId) -> u64 {
    marks.get(author).copied().unwrap_or_default()
}

#[test]
fn vector_supports_join_covers_and_changes_since() {
    let (a, b) = (replica(1, 1), replica(2, 1));
    let mut vector: VersionVector = [(a, 2), (b, 5), (a, 1)].into_iter().collect();
    assert_eq!((vector.get(a), vector.len()), (2, 2));
    vector.raise(replica(3, 1), 0);
    assert_eq!(vector.len(), 2, "a sequence number of 0 adds no entry");
    let base: VersionVector = [(a, 2), (b, 3)].into_iter().collect();
    assert_eq!(vector.changes_since(&base), [(b, 5)]);
    assert!(vector.covers(&base) && !base.covers(&vector));
    let mut joined = base.clone();
    joined.extend(vector.changes_since(&base));
    assert_eq!(joined, vector);
    assert!(vector.knows(b.dot(5)) && !vector.knows(b.dot(6)));
}

#[test]
fn a_vector_behaves_like_a_map_of_sequence_numbers() {
    let mut rng = TestRng::new(11);
    let (mut covered, mut apart) = (0, 0);
    for _ in 0..20_000 {
        let (ours, theirs) = (random_entries(&mut rng), random_entries(&mut rng));
        let (mut one, mut other) = (NaiveVector::new(), NaiveVector::new());
        merge_max(&mut one, &ours);
        merge_max(&mut other, &theirs);
        let left: VersionVector = ours.iter().copied().collect();
        let mut right: VersionVector = theirs.iter().copied().collect();
        assert_eq!((marks(&left), marks(&right)), (one.clone(), other.clone()), "{ours:?} {theirs:?}");
        assert_eq!((left.len(), left.is_empty()), (one.len(), one.is_empty()));

        let covers = other.iter().all(|(author, seq)| mark(&one, author) >= *seq);
        assert_eq!(left.covers(&right), covers, "{one:?} {other:?}");
        *(if covers { &mut covered } else { &mut apart }) += 1;
        let beyond =
            one.iter().filter(|(author, seq)| mark(&other, author) < **seq).map(|(author, seq)| (*author, *seq));
        assert_eq!(left.changes_since(&right), beyond.collect::<Vec<_>>(), "{one:?} {other:?}");

        let (mut joined, mut met, mut extended, before) = (left.clone(), left.clone(), left.clone(), left.clone());
        joined.join(&right);
        met.meet(&right);
        extended.extend(theirs.iter().copied());
        let mut union = one.clone();
        merge_max(&mut union, &theirs);
        let both = one.iter().map(|(author, seq)| (*author, (*seq).min(mark(&other, author))));
        assert_eq!((marks(&joined), marks(&extended)), (union.clone(), union), "{one:?} {other:?}");
        assert_eq!(marks(&met), both.filter(|(_, seq)| *seq > 0).collect::<NaiveVector>(), "{one:?} {other:?}");

        for (author, seq) in &ours {
            right.raise(*author, *seq);
        }
        assert_eq!(right, joined, "raising one by one gives the same as a join");
        assert_eq!(left, before, "a clone that shares the entries does not change");
    }
    assert!(covered > 1_000 && apart > 1_000, "{covered} and {apart}");
}

/// The sequence number that these entries give a replica, by a full scan. A closed incarnation closes all earlier ones
/// of its node.
fn expected_seq(entries: &[(ReplicaId, u64)], replica: ReplicaId) -> u64 {
    let closes =
        |(other, seq): &&(ReplicaId, u64)| *seq == MAX_SEQ && other.node == replica.node && *other >= replica;
    let own = entries.iter().filter(|(other, _)| *other == replica).map(|(_, seq)| *seq).max();
    if entries.iter().any(|entry| closes(&entry)) { MAX_SEQ } else { own.unwrap_or(0) }
}

#[test]
fn a_closed_incarnation_stands_for_all_earlier_ones() {
    let all: Vec<ReplicaId> = (0..3).flat_map(|node| (1..=5).map(move |life| replica(node, life))).collect();
    let mut rng = TestRng::new(12);
    let mut entries = || {
        let entry = |rng: &mut TestRng| {
            let seq = if rng.below(5) == 0 { MAX_SEQ } else { 1 + rng.below(4) as u64 };
            (all[rng.below(all.len())], seq)
        };
        (0..rng.below(8)).map(|_| entry(&mut rng)).collect::<Vec<_>>()
    };
    for _ in 0..20_000 {
        let (ours, theirs) = (entries(), entries());
        let left: VersionVector = ours.iter().copied().collect();
        let right: VersionVector = theirs.iter().copied().collect();
        let seqs_of = |vector: &VersionVector| all.iter().map(|replica| vector.get(*replica)).collect::<Vec<_>>();
        let naive = |entries: &[_]| all.iter().map(|replica| expected_seq(entries, *replica)).collect::<Vec<_>>();
        assert_eq!(seqs_of(&left), naive(&ours), "{ours:?}");
        let covers = naive(&ours).iter().zip(naive(&theirs)).all(|(ours, theirs)| *ours >= theirs);
        assert_eq!(left.covers(&right), covers, "{ours:?} {theirs:?}");
        assert_eq!(left.changes_since(&right).is_empty(), right.covers(&left));

        let union = [&ours[..], &theirs[..]].concat();
        let whole: VersionVector = union.iter().copied().collect();
        let (mut joined, mut raised, mut told) = (left.clone(), left.clone(), right.clone());
        joined.join(&right);
        theirs.iter().for_each(|(replica, seq)| raised.raise(*replica, *seq));
        told.extend(left.changes_since(&right));
        assert_eq!(seqs_of(&joined), naive(&union), "{ours:?} {theirs:?}");
        assert_eq!((&joined, &joined, &joined), (&whole, &raised, &told), "whatever the way, the vector is the same");
        let (mut met, least) = (left.clone(), naive(&ours).into_iter().zip(naive(&theirs)).map(|(a, b)| a.min(b)));
        met.meet(&right);
        assert!(seqs_of(&met).into_iter().zip(least).all(|(met, least)| met <= least), "only what both cover");
    }
}
