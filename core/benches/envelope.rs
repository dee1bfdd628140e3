//! Benchmarks of encrypting, decrypting and parsing a 1 KB packet between two nodes, using RustCrypto.

use std::hint::black_box;

use criterion::{Criterion, criterion_group, criterion_main};

#[path = "../tests/common/envelope.rs"]
mod common;

use common::node;
use symbolon_core::envelope::Sealed;

fn bench_envelope(c: &mut Criterion) {
    let (alice, bob) = (node(1), node(2));
    let packet = alice.packet_to(&bob, &[0x5a; 1024]);
    let frame = alice.seal_to(&bob, &packet);
    c.bench_function("envelope/seal 1 KB, soft", |b| b.iter(|| alice.seal_to(&bob, black_box(&packet))));
    c.bench_function("envelope/open 1 KB, soft", |b| b.iter(|| bob.read(&[&alice], black_box(&frame))));
    c.bench_function("envelope/parse 1 KB", |b| b.iter(|| Sealed::parse(black_box(&frame)).is_ok()));
}

criterion_group!(benches, bench_envelope);
criterion_main!(benches);
