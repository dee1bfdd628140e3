//! Generates almost valid inputs by applying a few deterministic mutations to valid examples.

use symbolon_core::crypto::Random;
use symbolon_core::crypto::soft::SeededRandom;

/// Boundary values that tend to break lengths and counts.
const BOUNDARY_BYTES: [u8; 8] = [0, 1, 0x17, 0x18, 0x7f, 0x80, 0xfb, 0xff];

pub struct Mutator(SeededRandom);

impl Mutator {
    /// Creates a mutator seeded from `name`.
    pub fn new(name: &str) -> Mutator {
        let mut seed = [0; 32];
        seed.iter_mut().zip(name.bytes()).for_each(|(place, letter)| *place = letter);
        Mutator(SeededRandom::new(seed))
    }

    fn random_below(&self, end: usize) -> usize {
        let mut bytes = [0; 8];
        self.0.fill(&mut bytes);
        (u64::from_le_bytes(bytes) % end.max(1) as u64) as usize
    }

    /// One of the inputs with one to four changes.
    pub fn next_input(&mut self, inputs: &[Vec<u8>]) -> Vec<u8> {
        let mut input = inputs[self.random_below(inputs.len())].clone();
        for _ in 0..=self.random_below(4) {
            let at = self.random_below(input.len());
            match self.random_below(7) {
                _ if input.is_empty() => input.push(BOUNDARY_BYTES[self.random_below(BOUNDARY_BYTES.len())]),
                0 => input[at] ^= 1 << self.random_below(8),
                1 => input[at] = BOUNDARY_BYTES[self.random_below(BOUNDARY_BYTES.len())],
                2 => input.truncate(at),
                3 => input.insert(at, BOUNDARY_BYTES[self.random_below(BOUNDARY_BYTES.len())]),
                4 => drop(input.drain(at..(at + 1 + self.random_below(8)).min(input.len()))),
                5 => {
                    let again = input[at..(at + 1 + self.random_below(32)).min(input.len())].to_vec();
                    input.splice(at..at, again);
                }
                _ => {
                    let other = &inputs[self.random_below(inputs.len())];
                    input.truncate(at);
                    input.extend_from_slice(&other[self.random_below(other.len()).min(other.len())..]);
                }
            }
        }
        input
    }
}
