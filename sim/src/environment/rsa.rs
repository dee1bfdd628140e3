//! Fake RSA keys for SAML certificates. Real ones take too long to generate, and do not follow a seed.

use std::sync::Arc;

use symbolon_core::crypto::{ForeignKey, JwsAlgorithm, JwsKeys, JwsPublicKey, JwsSigning, JwsVerifying, Random};
use zeroize::Zeroizing;

const MODULUS_BYTES: usize = 256;

/// Accepts any bytes as an RSA private key. It generates keys and signs with RS256, but verifies no signatures.
pub(crate) struct FakeRsa;

struct FakeKey([u8; MODULUS_BYTES]);

fn expand_hash(parts: &[&[u8]]) -> [u8; MODULUS_BYTES] {
    let mut bytes = [0; MODULUS_BYTES];
    blake3::Hasher::new().update(&parts.concat()).finalize_xof().fill(&mut bytes);
    bytes[0] |= 0x80;
    bytes
}

impl JwsKeys for FakeRsa {
    fn generate(&self, algorithm: JwsAlgorithm, random: &dyn Random) -> Option<Zeroizing<Vec<u8>>> {
        let mut private = (algorithm == JwsAlgorithm::Rs256).then(|| vec![0; 40])?;
        random.fill(&mut private);
        Some(private.into())
    }

    fn signing_key(&self, algorithm: JwsAlgorithm, private: &[u8]) -> Option<Arc<dyn JwsSigning>> {
        (algorithm == JwsAlgorithm::Rs256).then(|| Arc::new(FakeKey(expand_hash(&[private]))) as _)
    }

    fn verifying_key(&self, _: &JwsPublicKey) -> Option<Arc<dyn JwsVerifying>> {
        None
    }

    fn is_signed_by(&self, _: &ForeignKey, _: &[u8], _: &[u8]) -> bool {
        false
    }
}

impl JwsSigning for FakeKey {
    fn sign(&self, message: &[u8]) -> Vec<u8> {
        expand_hash(&[&self.0, message]).to_vec()
    }

    fn public(&self) -> JwsPublicKey {
        JwsPublicKey::Rs256(self.0.into())
    }
}
