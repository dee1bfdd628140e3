//! The cryptography of plans with `real-cryptography`: real algorithms, which give the same bytes for the same seed.
//! Encapsulation needs random numbers, so it comes from RustCrypto with a seeded source. Signing comes from `signing`.
//! Everything that depends on its inputs alone comes from the provider of production, which is faster.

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
        ecdsa: Arc::new(SeededEcdsa { pure: pure.ecdsa }),
        kem: Arc::new(SeededKem { seeded: seeded.kem, pure: pure.kem }),
        aead: pure.aead,
        jws: Arc::new(FakeRsa),
    }
}

struct SeededEcdsa {
    pure: Arc<dyn Ecdsa>,
}

impl Ecdsa for SeededEcdsa {
    fn signing_key(&self, scalar: &[u8; 32]) -> Option<Arc<dyn SigningKey>> {
        signing::signing_key(scalar)
    }

    fn verifying_key(&self, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        self.pure.verifying_key(point)
    }
}

struct SeededKem {
    seeded: Arc<dyn Kem>,
    pure: Arc<dyn Kem>,
}

impl Kem for SeededKem {
    fn decapsulation_key(&self, seed: &[u8; 64]) -> Arc<dyn DecapsulationKey> {
        self.pure.decapsulation_key(seed)
    }

    fn encapsulate(&self, key: &KemPublicKey, random: &dyn Random) -> Option<([u8; KEM_CIPHERTEXT_BYTES], Secret32)> {
        self.seeded.encapsulate(key, random)
    }
}
