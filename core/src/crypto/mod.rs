//! Cryptography as a struct of trait objects. Randomness is one of them, so this crate draws none by itself.
//!
//! The module `soft` implements the traits with RustCrypto and is deterministic: the same seed gives the same bytes.
//! Production nodes bring their own implementation. Hashes (SHA-256, HKDF, BLAKE3) are called directly, without a
//! trait.

use std::fmt;
use std::sync::Arc;

use zeroize::Zeroizing;

mod foreign;
mod jws;
pub mod keys;
pub mod soft;

pub use foreign::{ForeignKey, RsaPublicKey};
pub use jws::{Es256Only, JwsAlgorithm, JwsKeys, JwsPrivateKey, JwsPublicKey, JwsSigning, JwsVerifier, JwsVerifying};
pub use keys::{
    KeyId, hkdf32, is_low_s, kem_key_id, ml_kem_from_spki_der, node_id, normalize_s, p256_from_spki_der,
    signature_from_der, signature_to_der, spki_der_ml_kem, spki_der_p256, subject_key_id,
};

/// An ECDSA P-256 signature, r ‖ s, big-endian, s in the lower half of the order.
pub type Signature = [u8; 64];
/// A P-256 public key as an uncompressed SEC1 point.
pub type PublicPoint = [u8; 65];
/// An ML-KEM-768 encapsulation key (FIPS 203).
pub type KemPublicKey = [u8; KEM_PUBLIC_KEY_BYTES];
/// Length of an ML-KEM-768 encapsulation key.
pub const KEM_PUBLIC_KEY_BYTES: usize = 1184;
/// Length of an ML-KEM-768 ciphertext.
pub const KEM_CIPHERTEXT_BYTES: usize = 1088;
/// A 256-bit secret, wiped when dropped.
pub type Secret32 = Zeroizing<[u8; 32]>;

/// All randomness and all cryptography with keys that the replica needs.
#[derive(Clone)]
pub struct Crypto {
    /// The source of secrets, nonces and random ids.
    pub random: Arc<dyn Random>,
    /// ECDSA P-256 with SHA-256.
    pub ecdsa: Arc<dyn Ecdsa>,
    /// ML-KEM-768.
    pub kem: Arc<dyn Kem>,
    /// AES-256-GCM with 12-byte nonces and 16-byte tags.
    pub aead: Arc<dyn Aead>,
    /// Signing keys of algorithms that only clients need.
    pub jws: Arc<dyn JwsKeys>,
}

/// A source of secret bytes.
pub trait Random: Send + Sync {
    /// Fills all of `out`. It cannot fail.
    fn fill(&self, out: &mut [u8]);
}

/// Parses P-256 keys.
pub trait Ecdsa: Send + Sync {
    /// The signing key with this scalar (32 bytes, big-endian), or `None` if the scalar is zero or not below the
    /// order.
    fn signing_key(&self, scalar: &[u8; 32]) -> Option<Arc<dyn SigningKey>>;
    /// The verifying key at this point, or `None` if the point is not on the curve.
    fn verifying_key(&self, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>>;
    /// Verifies a third party's ES256 signature, which need not be in low-S form.
    fn verify_es256(&self, point: &PublicPoint, message: &[u8], signature: &[u8]) -> bool {
        let signature = Signature::try_from(signature).ok().and_then(|signature| normalize_s(&signature));
        self.verifying_key(point).zip(signature).is_some_and(|(key, signature)| key.verify(message, &signature))
    }
}

/// A parsed P-256 private key.
pub trait SigningKey: Send + Sync {
    /// Signs the SHA-256 hash of `message`. The signature is in low-S form.
    fn sign(&self, message: &[u8]) -> Signature;
    /// The public key.
    fn public(&self) -> PublicPoint;
}

/// A parsed P-256 public key.
pub trait VerifyingKey: Send + Sync {
    /// Returns true if `signature` is valid for the SHA-256 hash of `message`. High-S signatures are invalid.
    fn verify(&self, message: &[u8], signature: &Signature) -> bool;
    /// The public key as a point.
    fn public(&self) -> PublicPoint;
}

/// ML-KEM-768 key generation and encapsulation.
pub trait Kem: Send + Sync {
    /// The decapsulation key that FIPS 203 derives from the seed d ‖ z (section 7.1; the "seed" form of RFC 9935).
    fn decapsulation_key(&self, seed: &[u8; 64]) -> Arc<dyn DecapsulationKey>;
    /// Creates a shared secret and its ciphertext for `key`, or returns `None` if it is not a valid encapsulation
    /// key.
    fn encapsulate(&self, key: &KemPublicKey, random: &dyn Random) -> Option<([u8; KEM_CIPHERTEXT_BYTES], Secret32)>;
}

/// A parsed ML-KEM-768 private key.
pub trait DecapsulationKey: Send + Sync {
    /// The shared secret in a ciphertext. A ciphertext for another key gives an unrelated secret (implicit
    /// rejection).
    fn decapsulate(&self, ciphertext: &[u8; KEM_CIPHERTEXT_BYTES]) -> Secret32;
    /// The public key.
    fn public(&self) -> &KemPublicKey;
}

/// AES-256-GCM.
pub trait Aead: Send + Sync {
    /// Encrypts and returns ciphertext ‖ tag.
    fn seal(&self, key: &[u8; 32], nonce: &[u8; 12], aad: &[u8], plaintext: &[u8]) -> Vec<u8>;
    /// Decrypts, or returns `None` if any input was altered.
    fn open(&self, key: &[u8; 32], nonce: &[u8; 12], aad: &[u8], sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>>;
}

impl Crypto {
    /// Draws `N` secret random bytes.
    pub fn bytes<const N: usize>(&self) -> Zeroizing<[u8; N]> {
        let mut out = Zeroizing::new([0; N]);
        self.random.fill(out.as_mut_slice());
        out
    }

    /// Generates a P-256 key and returns it with its scalar.
    pub fn generate_signing_key(&self) -> (Secret32, Arc<dyn SigningKey>) {
        loop {
            let scalar = self.bytes::<32>();
            if let Some(key) = self.ecdsa.signing_key(&scalar) {
                return (scalar, key);
            }
        }
    }
}

impl fmt::Debug for Crypto {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Crypto")
    }
}
