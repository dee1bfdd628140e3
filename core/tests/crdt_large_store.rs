//! Tests of stores that are too large to index every op.

use symbolon_core::crdt::{DeltaFault, DottedStore, StoreLoader, VersionVector};
use symbolon_core::state::{CellId, Collection, Value};

use crate::crdt_common::{hlc, replica};

/// More than the 32 ops that are always indexed.
const WRITES: u64 = 137;

/// Sorts in another order than the numbers do.
fn key(number: u64) -> CellId {
    CellId::new(Collection(200), number.to_string())
}

fn store_with_writes(count: u64) -> DottedStore<CellId, Value> {
    let mut store = DottedStore::new();
    for seq in 1..=count {
        store.write(replica(0, 1), key(seq), Value::from_bytes(&[1]), hlc(seq));
    }
    store
}

#[test]
fn peer_gets_exactly_its_missing_cells_whether_or_not_their_ops_are_indexed() {
    let mut written = store_with_writes(WRITES);
    written.remove(replica(0, 1), &key(1), hlc(WRITES + 1));
    let rows = written.cut_delta(&VersionVector::new()).delta();
    let loaded = StoreLoader::from_iter(rows.cells).finish(rows.vector, rows.floor).unwrap();
    for store in [written, loaded] {
        store.assert_invariants();
        // The last evicted op is number 105.
        for seen in [1, 104, 105, 106, WRITES] {
            let mut missing = Vec::from_iter((seen + 1..=WRITES).chain([1]).map(key));
            missing.sort();
            assert_eq!(store.uncovered_keys(&VersionVector::from_iter([(replica(0, 1), seen)])), missing);
        }
    }
}

#[test]
fn loader_rejects_a_repeated_key_or_dot() {
    let rows = store_with_writes(70).cut_delta(&VersionVector::new()).delta();
    for (extra_key, fault) in [(key(1), DeltaFault::RepeatedKey), (key(71), DeltaFault::RepeatedDot)] {
        let mut loader = StoreLoader::from_iter(rows.cells.clone());
        loader.add_cell(extra_key, rows.cells[0].1.clone());
        assert_eq!(loader.finish(rows.vector.clone(), rows.floor.clone()).err(), Some(fault));
    }
}
