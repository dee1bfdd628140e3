//! Hashes a run's log events and frames, so that runs can be compared for determinism.

use std::hash::{Hash as _, Hasher};

use symbolon_core::replica::Fact;

use crate::modes::TraceStep;

/// The number of bytes at the end of a frame that are hashed. They are part of its signature, which depends on all
/// other bytes.
const FRAME_TAIL_BYTES: usize = 64;

/// The hash of a run, and its steps if they are recorded.
pub(super) struct RunTrace {
    hasher: BufferedHasher,
    steps: Option<Vec<TraceStep>>,
}

impl RunTrace {
    /// Creates an empty trace. If `steps` is true, it also keeps a description of each step beside the hash.
    pub(super) fn new(steps: bool) -> RunTrace {
        RunTrace { hasher: BufferedHasher::default(), steps: steps.then(Vec::new) }
    }

    pub(super) fn record_fact(&mut self, at_ms: u64, node: usize, fact: &Fact) {
        (at_ms, node as u64, fact).hash(&mut self.hasher);
        if self.steps.is_some() {
            self.record_step(at_ms, node, format!("{fact:?}"));
        }
    }

    pub(super) fn record_frame(&mut self, at_ms: u64, node: usize, frame: &[u8]) {
        let tail = &frame[frame.len().saturating_sub(FRAME_TAIL_BYTES)..];
        (at_ms, node as u64, tail).hash(&mut self.hasher);
        if self.steps.is_some() {
            let name = &blake3::hash(tail).to_hex()[..8];
            self.record_step(at_ms, node, format!("sends frame {name} of {} bytes", frame.len()));
        }
    }

    fn record_step(&mut self, at_ms: u64, node: usize, what: String) {
        let hash = self.hasher.current_hash();
        let what = format!("{:>4}.{:03} n{} {what}", at_ms / 1000, at_ms % 1000, node + 1);
        self.steps.get_or_insert_default().push(TraceStep { what, hash });
    }

    pub(super) fn current_hash(&mut self) -> [u8; 32] {
        self.hasher.current_hash()
    }

    pub(super) fn finish(mut self) -> ([u8; 32], Vec<TraceStep>) {
        (self.hasher.current_hash(), self.steps.unwrap_or_default())
    }
}

/// Hashes values with BLAKE3, a block at a time: their fields and variants, and not their text.
#[derive(Default)]
struct BufferedHasher {
    hasher: blake3::Hasher,
    block: Vec<u8>,
}

/// The number of bytes that are collected before they are hashed.
const BLOCK_BYTES: usize = 16 * 1024;

impl BufferedHasher {
    fn current_hash(&mut self) -> [u8; 32] {
        self.hasher.update(&self.block);
        self.block.clear();
        *self.hasher.finalize().as_bytes()
    }
}

impl Hasher for BufferedHasher {
    fn write(&mut self, bytes: &[u8]) {
        if self.block.len() + bytes.len() > BLOCK_BYTES {
            self.hasher.update(&self.block);
            self.block.clear();
        }
        self.block.extend_from_slice(bytes);
    }

    /// Always returns 0, because a `u64` is too short for the hash. Use [`BufferedHasher::current_hash`] instead.
    fn finish(&self) -> u64 {
        0
    }
}
