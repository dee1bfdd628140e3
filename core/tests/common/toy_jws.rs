//! Fake keys of realistic size, made of hashes, for tests of the key life cycle. The public key is enough to sign.
#![allow(dead_code, reason = "each test uses a part of it")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use symbolon_core::crypto::{ForeignKey, JwsAlgorithm, JwsKeys, JwsPublicKey, JwsSigning, JwsVerifying, Random};
use zeroize::Zeroizing;

/// Makes toy keys. An RSA key is ready at the second call for it.
#[derive(Default)]
pub struct ToyJws {
    calls: AtomicU32,
    /// While this is set, no RSA key is ready.
    pub is_held: AtomicBool,
}

struct FakeKey(JwsPublicKey);

impl JwsKeys for ToyJws {
    fn is_signed_by(&self, _: &ForeignKey, _: &[u8], _: &[u8]) -> bool {
        false
    }

    fn generate(&self, algorithm: JwsAlgorithm, random: &dyn Random) -> Option<Zeroizing<Vec<u8>>> {
        let is_early = || self.calls.fetch_add(1, Ordering::Relaxed).is_multiple_of(2);
        if algorithm == JwsAlgorithm::Rs256 && (self.is_held.load(Ordering::Relaxed) || is_early()) {
            return None;
        }
        let mut private = Zeroizing::new(vec![0; 40]);
        random.fill(&mut private);
        Some(private)
    }

    fn signing_key(&self, algorithm: JwsAlgorithm, private: &[u8]) -> Option<Arc<dyn JwsSigning>> {
        let bytes = match algorithm {
            JwsAlgorithm::Rs256 => 256,
            JwsAlgorithm::MlDsa44 => 1312,
            JwsAlgorithm::Es256 | JwsAlgorithm::EdDsa => 32,
        };
        let mut public = vec![0; bytes];
        blake3::Hasher::new().update(private).finalize_xof().fill(&mut public);
        public[0] |= 0x80;
        Some(Arc::new(FakeKey(JwsPublicKey::from_bytes(algorithm, &public)?)))
    }

    fn verifying_key(&self, public: &JwsPublicKey) -> Option<Arc<dyn JwsVerifying>> {
        Some(Arc::new(FakeKey(public.clone())))
    }
}

impl JwsSigning for FakeKey {
    fn sign(&self, message: &[u8]) -> Vec<u8> {
        let mut signature = vec![0; self.0.bytes().len().max(64)];
        blake3::Hasher::new().update(self.0.bytes()).update(message).finalize_xof().fill(&mut signature);
        signature
    }

    fn public(&self) -> JwsPublicKey {
        self.0.clone()
    }
}

impl JwsVerifying for FakeKey {
    fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        self.sign(message) == signature
    }
}
