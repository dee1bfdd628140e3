//! Helpers for the CRDT tests: small keys and values, seeded randomness, and a comparison of live states. It contains
//! no tests.
#![allow(dead_code, missing_docs)]

pub mod campaign;

use std::collections::BTreeMap;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use symbolon_core::crdt::{Delta, Dot, DottedStore, Fingerprint, Hlc, Incarnation, NodeId, ReplicaId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(pub u8);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Value(pub u64);

pub type Store = DottedStore<Key, Value>;
pub type LiveValues = BTreeMap<Key, BTreeMap<Dot, Value>>;

impl Fingerprint for Key {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&[self.0]);
    }
}

impl Fingerprint for Value {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.0.to_be_bytes());
    }
}

pub fn replica(node: u8, incarnation: u64) -> ReplicaId {
    ReplicaId { node: NodeId([node; 16]), incarnation: Incarnation(incarnation) }
}

pub fn live_values(store: &Store) -> LiveValues {
    let cells = store.iter().filter(|(_, cell)| cell.is_live());
    cells.map(|(key, cell)| (*key, cell.siblings().map(|s| (s.dot, *s.value)).collect())).collect()
}

/// Merges everything that `to` lacks and `from` has, as one delta.
pub fn sync(from: &Store, to: &mut Store) {
    to.merge(from.cut_delta(to.vector()).delta()).expect("an honest cut");
}

/// The whole state of a store, as a full sync sends it.
pub fn full_delta(store: &Store) -> Delta<Key, Value> {
    Delta {
        cells: store.iter().map(|(key, cell)| (*key, cell.clone())).collect(),
        vector: store.vector().clone(),
        floor: store.floor().clone(),
        full: true,
    }
}

pub fn hlc(at: u64) -> Hlc {
    Hlc(at << 16)
}

/// The only source of randomness in a test, started from one seed.
pub struct TestRng(ChaCha8Rng);

impl TestRng {
    pub fn new(seed: u64) -> TestRng {
        TestRng(ChaCha8Rng::seed_from_u64(seed))
    }

    pub fn below(&mut self, bound: usize) -> usize {
        (self.0.next_u64() % bound as u64) as usize
    }

    pub fn percent(&mut self) -> usize {
        self.below(100)
    }
}
