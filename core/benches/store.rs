//! Benchmarks of `DottedStore`, the CRDT map that contains the replicated state. They measure the time to collect 100
//! changes for a peer, the time to write while a snapshot exists, and the memory for each entry.

use std::hint::black_box;

use criterion::{BatchSize, BenchmarkId, Criterion, criterion_group, criterion_main};
use symbolon_core::crdt::{Delta, DottedStore, Fingerprint, Hlc, Incarnation, NodeId, ReplicaId, VersionVector};

const SIZES: [u64; 3] = [10_000, 100_000, 1_000_000];
const CHANGED_CELLS: u64 = 100;

/// A 24-byte ID. The IDs of consecutive numbers are scattered across the store, as random IDs are.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CellId([u8; 24]);

#[derive(Clone)]
struct Value([u8; 16]);

type Store = DottedStore<CellId, Value>;

impl Fingerprint for CellId {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.0);
    }
}

impl Fingerprint for Value {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.0);
    }
}

fn cell_id(number: u64) -> CellId {
    let mut bytes = [0; 24];
    bytes[..8].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    bytes[16..].copy_from_slice(&number.to_be_bytes());
    CellId(bytes)
}

fn replica(node: u8) -> ReplicaId {
    ReplicaId { node: NodeId([node; 16]), incarnation: Incarnation(1) }
}

fn populated_store(entries: u64) -> Store {
    let mut store = Store::new();
    for number in 0..entries {
        store.write(replica((number % 3) as u8), cell_id(number), Value([7; 16]), Hlc(number));
    }
    store
}

fn with_changes(store: &Store, entries: u64) -> Store {
    let mut ahead = store.clone();
    for number in 0..CHANGED_CELLS {
        ahead.write(replica(0), cell_id(number * (entries / CHANGED_CELLS)), Value([8; 16]), Hlc(entries + number));
    }
    ahead
}

fn collect_delta(store: &Store, peer: &VersionVector) -> Delta<CellId, Value> {
    let mut cut = store.cut_delta(peer);
    let mut cells = Vec::new();
    while let Some(part) = cut.next_part(64, |_, _| 100, 65_536) {
        cells.extend(part.cells);
    }
    Delta { cells, vector: cut.vector().clone(), floor: cut.floor().clone(), full: cut.is_full() }
}

fn bench_deltas(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("delta of 100 cells");
    for entries in SIZES {
        let before = resident_kib();
        let behind = populated_store(entries);
        let grown = resident_kib().saturating_sub(before);
        println!("{entries} entries of 24 + 16 bytes: {} bytes each", grown * 1024 / entries);
        let ahead = with_changes(&behind, entries);
        group.bench_function(BenchmarkId::new("cut and parts", entries), |bencher| {
            bencher.iter(|| black_box(collect_delta(&ahead, behind.vector())));
        });
        let delta = collect_delta(&ahead, behind.vector());
        assert_eq!(delta.cells.len() as u64, CHANGED_CELLS);
        group.bench_function(BenchmarkId::new("merge", entries), |bencher| {
            let fresh = || (behind.clone(), delta.clone());
            bencher.iter_batched(
                fresh,
                |(mut store, delta)| {
                    store.merge(delta).expect("an honest delta");
                    store
                },
                BatchSize::SmallInput,
            );
        });
        drop((behind, ahead));
    }
    group.finish();
}

fn bench_writes(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("write and take a view");
    for entries in SIZES {
        let mut store = populated_store(entries);
        let mut view = store.clone();
        let mut number = 0;
        group.bench_function(BenchmarkId::from_parameter(entries), |bencher| {
            bencher.iter(|| {
                number += 1;
                store.write(replica(1), cell_id(number % entries), Value([9; 16]), Hlc(entries + number));
                view = store.clone();
            });
        });
        black_box(&view);
    }
    group.finish();
}

/// The resident memory of this process. A counting allocator would be more exact, but needs unsafe code.
fn resident_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("Linux");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).expect("a resident set");
    line.trim().trim_end_matches(" kB").parse().expect("a number")
}

criterion_group! {
    name = benches;
    config = Criterion::default().sample_size(20);
    targets = bench_deltas, bench_writes
}
criterion_main!(benches);
