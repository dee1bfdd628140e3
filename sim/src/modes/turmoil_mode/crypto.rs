//! Deterministic cryptography for plans with `real-cryptography`: real algorithms that produce the same bytes for the
//! same seed. Key encapsulation uses RustCrypto with a seeded random source, and signatures come from `signing`.
//! Operations without randomness use the faster production provider.

use std::sync::Arc;

use symbolon_core::crypto::{
    Crypto, DecapsulationKey, Ecdsa, KEM_CIPHERTEXT_BYTES, Kem, KemPublicKey, PublicPoint, Random, Secret32,
    SigningKey, VerifyingKey, soft,
};

use super::signing;
use crate::environment::rsa::FakeRsa;

/// The cryptography of a node that draws its random numbers from this source.
pub fn seeded_crypto(random: Arc<dyn Random>) -> Crypto {
    let (seeded, pure) = (soft::crypto(random.clone()), symbolon_server::crypto::provider::production());
    Crypto {
        random,
        ecdsa: Arc::new(SeededEcdsa { production: pure.ecdsa }),
        kem: Arc::new(SeededKem { seeded: seeded.kem, production: pure.kem }),
        aead: pure.aead,
        jws: Arc::new(FakeRsa),
    }
}

struct SeededEcdsa {
    production: Arc<dyn Ecdsa>,
}

impl Ecdsa for SeededEcdsa {
    fn signing_key(&self, scalar: &[u8; 32]) -> Option<Arc<dyn SigningKey>> {
        signing::signing_key(scalar)
    }

    fn verifying_key(&self, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        self.production.verifying_key(point)
    }
}

struct SeededKem {
    seeded: Arc<dyn Kem>,
    production: Arc<dyn Kem>,
}

impl Kem for SeededKem {
    fn decapsulation_key(&self, seed: &[u8; 64]) -> Arc<dyn DecapsulationKey> {
        self.production.decapsulation_key(seed)
    }

    fn encapsulate(&self, key: &KemPublicKey, random: &dyn Random) -> Option<([u8; KEM_CIPHERTEXT_BYTES], Secret32)> {
        self.seeded.encapsulate(key, random)
    }
}
