//! The cryptography of a simulated node: fast, insecure algorithms, and a deterministic random number generator.

use std::sync::{Arc, Mutex, PoisonError};

use symbolon_core::crypto::{Crypto, Random};

use super::fake_algorithms::FakeCrypto;
pub(crate) use super::fake_algorithms::{fake_public_key, sign_as};
use crate::plan::KeyedRng;

/// The fake cryptography of one node, with this source of random numbers.
pub fn fake_crypto(random: Arc<SeededRandom>) -> Crypto {
    let (ecdsa, kem, aead) = (Arc::new(FakeCrypto), Arc::new(FakeCrypto), Arc::new(FakeCrypto));
    Crypto { random, ecdsa, kem, aead, jws: Arc::new(super::rsa::FakeRsa) }
}

/// A node's deterministic random number generator. It records every 32-byte output, so that a check can detect leaked
/// secrets.
pub struct SeededRandom(Mutex<EntropyState>);

struct EntropyState {
    seed: u64,
    counter: u64,
    secrets: Vec<[u8; 32]>,
}

impl SeededRandom {
    pub fn new(seed: u64) -> SeededRandom {
        SeededRandom(Mutex::new(EntropyState { seed, counter: 0, secrets: Vec::new() }))
    }

    /// Takes the 32-byte values that were generated since the last call.
    pub(crate) fn take_secrets(&self) -> Vec<[u8; 32]> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner).secrets)
    }

    /// Restarts the random sequence, as if a machine's entropy were restored with its disk. Only a mutant does this.
    pub(crate) fn rewind(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).counter = 0;
    }
}

impl Random for SeededRandom {
    fn fill(&self, out: &mut [u8]) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for chunk in out.chunks_mut(8) {
            state.counter += 1;
            let word = KeyedRng::new(state.seed, state.counter).to_u64();
            chunk.copy_from_slice(&word.to_le_bytes()[..chunk.len()]);
        }
        if let Ok(secret) = <[u8; 32]>::try_from(&*out) {
            state.secrets.push(secret);
        }
    }
}
