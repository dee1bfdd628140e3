//! Inputs that are nearly right: examples with a few changes, the same ones in every run.

use symbolon_core::crypto::Random;
use symbolon_core::crypto::soft::SeededRandom;

/// Boundary values that tend to break lengths and counts.
const EDGES: [u8; 8] = [0, 1, 0x17, 0x18, 0x7f, 0x80, 0xfb, 0xff];

pub struct Mutator(SeededRandom);

impl Mutator {
    /// Another name gives other inputs.
    pub fn new(name: &str) -> Mutator {
        let mut seed = [0; 32];
        seed.iter_mut().zip(name.bytes()).for_each(|(place, letter)| *place = letter);
        Mutator(SeededRandom::new(seed))
    }

    fn below(&self, end: usize) -> usize {
        let mut bytes = [0; 8];
        self.0.fill(&mut bytes);
        (u64::from_le_bytes(bytes) % end.max(1) as u64) as usize
    }

    /// One of the inputs with one to four changes.
    pub fn next(&mut self, inputs: &[Vec<u8>]) -> Vec<u8> {
        let mut input = inputs[self.below(inputs.len())].clone();
        for _ in 0..=self.below(4) {
            let at = self.below(input.len());
            match self.below(7) {
                _ if input.is_empty() => input.push(EDGES[self.below(EDGES.len())]),
                0 => input[at] ^= 1 << self.below(8),
                1 => input[at] = EDGES[self.below(EDGES.len())],
                2 => input.truncate(at),
                3 => input.insert(at, EDGES[self.below(EDGES.len())]),
                4 => drop(input.drain(at..(at + 1 + self.below(8)).min(input.len()))),
                5 => {
                    let again = input[at..(at + 1 + self.below(32)).min(input.len())].to_vec();
                    input.splice(at..at, again);
                }
                _ => {
                    let other = &inputs[self.below(inputs.len())];
                    input.truncate(at);
                    input.extend_from_slice(&other[self.below(other.len()).min(other.len())..]);
                }
            }
        }
        input
    }
}
