//! The trace of a run: a hash over all that happened. It reveals nothing else.

use std::hash::{Hash as _, Hasher};

use symbolon_core::replica::Fact;

use crate::worlds::Step;

/// The number of bytes at the end of a frame that are hashed. They are part of its signature, which depends on all
/// other bytes.
const FRAME_TAIL: usize = 64;

/// The hash of a run, and its steps if they are recorded.
pub(super) struct Trace {
    hasher: Folded,
    steps: Option<Vec<Step>>,
}

impl Trace {
    /// Creates an empty trace. If `steps` is true, it also keeps a description of each step beside the hash.
    pub(super) fn new(steps: bool) -> Trace {
        Trace { hasher: Folded::default(), steps: steps.then(Vec::new) }
    }

    pub(super) fn fact(&mut self, at_ms: u64, node: usize, fact: &Fact) {
        (at_ms, node as u64, fact).hash(&mut self.hasher);
        if self.steps.is_some() {
            self.step(at_ms, node, format!("{fact:?}"));
        }
    }

    pub(super) fn frame(&mut self, at_ms: u64, node: usize, frame: &[u8]) {
        let tail = &frame[frame.len().saturating_sub(FRAME_TAIL)..];
        (at_ms, node as u64, tail).hash(&mut self.hasher);
        if self.steps.is_some() {
            let name = &blake3::hash(tail).to_hex()[..8];
            self.step(at_ms, node, format!("sends frame {name} of {} bytes", frame.len()));
        }
    }

    fn step(&mut self, at_ms: u64, node: usize, what: String) {
        let hash = self.hasher.so_far();
        let what = format!("{:>4}.{:03} n{} {what}", at_ms / 1000, at_ms % 1000, node + 1);
        self.steps.get_or_insert_default().push(Step { what, hash });
    }

    pub(super) fn so_far(&mut self) -> [u8; 32] {
        self.hasher.so_far()
    }

    pub(super) fn finish(mut self) -> ([u8; 32], Vec<Step>) {
        (self.hasher.so_far(), self.steps.unwrap_or_default())
    }
}

/// Hashes values with BLAKE3, a block at a time: their fields and variants, and not their text.
#[derive(Default)]
struct Folded {
    hasher: blake3::Hasher,
    block: Vec<u8>,
}

/// The number of bytes that are collected before they are hashed.
const BLOCK_BYTES: usize = 16 * 1024;

impl Folded {
    fn so_far(&mut self) -> [u8; 32] {
        self.hasher.update(&self.block);
        self.block.clear();
        *self.hasher.finalize().as_bytes()
    }
}

impl Hasher for Folded {
    fn write(&mut self, bytes: &[u8]) {
        if self.block.len() + bytes.len() > BLOCK_BYTES {
            self.hasher.update(&self.block);
            self.block.clear();
        }
        self.block.extend_from_slice(bytes);
    }

    /// Always returns 0, because a `u64` is too short for the hash. Use [`Folded::so_far`] instead.
    fn finish(&self) -> u64 {
        0
    }
}
