//! The core's crypto traits, implemented with aws-lc. Randomness always comes from the operating system, never from
//! the caller.

use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::kem::{self, ML_KEM_768};
use aws_lc_rs::rand::{SecureRandom, SystemRandom};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, ParsedPublicKey};
use symbolon_core::crypto::{
    Aead, Crypto, DecapsulationKey, Ecdsa, ForeignKey, KEM_CIPHERTEXT_BYTES, Kem, KemPublicKey, PublicPoint, Random,
    Secret32, Signature, SigningKey, VerifyingKey, is_low_s, normalize_s, soft,
};
use zeroize::Zeroizing;

use crate::crypto::foreign_jwt;
use crate::crypto::jws::AwsJws;
use crate::crypto::signature_cache::{SignatureCache, SignatureDigest};

/// The cryptography of a production node.
pub fn production() -> Crypto {
    let random = Arc::new(AwsRandom(SystemRandom::new()));
    let (ecdsa, kem, aead) = (Arc::new(AwsEcdsa::default()), Arc::new(AwsKem), Arc::new(AwsAead));
    Crypto { random, ecdsa, kem, aead, jws: Arc::new(AwsJws::default()) }
}

struct AwsRandom(SystemRandom);

impl Random for AwsRandom {
    fn fill(&self, out: &mut [u8]) {
        self.0.fill(out).expect("aws-lc aborts rather than run without entropy");
    }
}

#[derive(Default)]
struct AwsEcdsa {
    signature_cache: Arc<SignatureCache>,
}
struct AwsSigningKey {
    pair: EcdsaKeyPair,
    point: PublicPoint,
    random: SystemRandom,
    signature_cache: Arc<SignatureCache>,
}
struct AwsVerifyingKey {
    key: ParsedPublicKey,
    point: PublicPoint,
    signature_cache: Arc<SignatureCache>,
}

impl Ecdsa for AwsEcdsa {
    fn signing_key(&self, scalar: &[u8; 32]) -> Option<Arc<dyn SigningKey>> {
        let point = soft::public_point(scalar)?;
        let pair =
            EcdsaKeyPair::from_private_key_and_public_key(&ECDSA_P256_SHA256_FIXED_SIGNING, scalar, &point).ok()?;
        let (random, verified) = (SystemRandom::new(), self.signature_cache.clone());
        Some(Arc::new(AwsSigningKey { pair, point, random, signature_cache: verified }))
    }

    fn verifying_key(&self, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        let key = ParsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point).ok().filter(|_| is_uncompressed(point))?;
        Some(Arc::new(AwsVerifyingKey { key, point: *point, signature_cache: self.signature_cache.clone() }))
    }

    fn verify_es256(&self, point: &PublicPoint, message: &[u8], signature: &[u8]) -> bool {
        is_uncompressed(point) && foreign_jwt::verify(&ForeignKey::Es256(*point), message, signature)
    }
}

/// aws-lc also parses the hybrid form of a point, which would give one key a second encoding.
fn is_uncompressed(point: &PublicPoint) -> bool {
    point[0] == 0x04
}

impl SigningKey for AwsSigningKey {
    fn sign(&self, message: &[u8]) -> Signature {
        let signature = self.pair.sign(&self.random, message).expect("a checked key signs any message");
        let signature = signature.as_ref().try_into().expect("the fixed format of P-256 has 64 bytes");
        let signature = normalize_s(&signature).expect("a fresh signature is well-formed");
        // The node's own signatures are remembered as valid, since most tokens that it signs come back to it.
        if let Some(cache_key) = SignatureDigest::compute(&self.point, message, &signature) {
            self.signature_cache.insert(cache_key);
        }
        signature
    }

    fn public(&self) -> PublicPoint {
        self.point
    }
}

impl VerifyingKey for AwsVerifyingKey {
    fn verify(&self, message: &[u8], signature: &Signature) -> bool {
        let cache_key = SignatureDigest::compute(&self.point, message, signature);
        if cache_key.is_some_and(|cache_key| self.signature_cache.contains(cache_key)) {
            return true;
        }
        // ECDSA signatures are malleable. Accepting only the low-S form leaves one valid encoding of each.
        let is_valid = is_low_s(signature) && self.key.verify_sig(message, signature).is_ok();
        if let Some(cache_key) = cache_key.filter(|_| is_valid) {
            self.signature_cache.insert(cache_key);
        }
        is_valid
    }

    fn public(&self) -> PublicPoint {
        self.point
    }
}

struct AwsKem;
struct AwsDecapsulationKey {
    key: kem::DecapsulationKey,
    public: KemPublicKey,
}

impl Kem for AwsKem {
    fn decapsulation_key(&self, seed: &[u8; 64]) -> Arc<dyn DecapsulationKey> {
        let (expanded, public) = soft::expand_kem_seed(seed);
        let key = kem::DecapsulationKey::new(&ML_KEM_768, expanded.as_slice()).expect("2400 bytes are a key");
        Arc::new(AwsDecapsulationKey { key, public })
    }

    fn encapsulate(
        &self,
        key: &KemPublicKey,
        _random: &dyn Random,
    ) -> Option<([u8; KEM_CIPHERTEXT_BYTES], Secret32)> {
        let (ciphertext, secret) = kem::EncapsulationKey::new(&ML_KEM_768, key).ok()?.encapsulate().ok()?;
        Some((ciphertext.as_ref().try_into().ok()?, secret32(&secret)))
    }
}

impl DecapsulationKey for AwsDecapsulationKey {
    fn decapsulate(&self, ciphertext: &[u8; KEM_CIPHERTEXT_BYTES]) -> Secret32 {
        let secret = self
            .key
            .decapsulate(ciphertext.as_slice().into())
            .expect("a key grown from a seed decapsulates any ciphertext of the right length (implicit rejection)");
        secret32(&secret)
    }

    fn public(&self) -> &KemPublicKey {
        &self.public
    }
}

fn secret32(secret: &kem::SharedSecret) -> Secret32 {
    Zeroizing::new(secret.as_ref().try_into().expect("a shared secret of ML-KEM has 32 bytes"))
}

struct AwsAead;

impl Aead for AwsAead {
    fn seal(&self, key: &[u8; 32], nonce: &[u8; 12], aad: &[u8], plaintext: &[u8]) -> Vec<u8> {
        let mut buffer = Vec::with_capacity(plaintext.len() + AES_256_GCM.tag_len());
        buffer.extend_from_slice(plaintext);
        aes_256_gcm(key)
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(*nonce), Aad::from(aad), &mut buffer)
            .expect("AES-GCM takes up to 64 GiB");
        buffer
    }

    fn open(&self, key: &[u8; 32], nonce: &[u8; 12], aad: &[u8], ciphertext: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let mut buffer = Zeroizing::new(ciphertext.to_vec());
        let length = aes_256_gcm(key)
            .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(aad), &mut buffer)
            .ok()?
            .len();
        buffer.truncate(length);
        Some(buffer)
    }
}

fn aes_256_gcm(key: &[u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("32 bytes are a key of AES-256"))
}
