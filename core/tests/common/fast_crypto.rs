//! The cryptography of the nodes in a test cluster. Real signatures and key encapsulation would take most of a test's
//! time, so they are the simulator's fakes. The envelope tests and the node's tests use the real ones.

use std::sync::Arc;

use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::crypto::{Crypto, Ecdsa, PublicPoint, SigningKey, VerifyingKey};

use super::fake_algorithms::FakeCrypto;

pub fn fast_crypto(seed: u8) -> Crypto {
    let real = soft::crypto(Arc::new(SeededRandom::new([seed; 32])));
    Crypto { ecdsa: Arc::new(FastEcdsa { real: real.ecdsa.clone() }), kem: Arc::new(FakeCrypto), ..real }
}

/// Signs with fake keys, and also verifies with real ones, such as passkeys.
struct FastEcdsa {
    real: Arc<dyn Ecdsa>,
}

impl Ecdsa for FastEcdsa {
    fn signing_key(&self, scalar: &[u8; 32]) -> Option<Arc<dyn SigningKey>> {
        FakeCrypto.signing_key(scalar)
    }

    fn verifying_key(&self, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        FakeCrypto.verifying_key(point).or_else(|| self.real.verifying_key(point))
    }
}
