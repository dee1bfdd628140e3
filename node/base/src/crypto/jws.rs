//! Generates signing keys with aws-lc for clients that do not support ES256. An RSA key takes up to a second, so it
//! is generated on a separate thread while the caller polls for it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{
    ED25519, Ed25519KeyPair, KeyPair, ML_DSA_44, ML_DSA_44_SIGNING, ParsedPublicKey, PqdsaKeyPair,
    RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, RsaKeyPair, RsaPublicKeyComponents,
};
use symbolon_core::crypto::{ForeignKey, JwsAlgorithm, JwsKeys, JwsPublicKey, JwsSigning, JwsVerifying, Random};
use zeroize::Zeroizing;

use crate::crypto::foreign_jwt;

/// The public exponent of all RSA keys that nodes use, 65537.
const EXPONENT: [u8; 3] = [1, 0, 1];
/// [`EXPONENT`] in DER encoding.
const EXPONENT_DER: [u8; 5] = [2, 3, 1, 0, 1];
const SEED_BYTES: usize = 32;

/// Provides RSA-2048, Ed25519 and ML-DSA-44 keys.
#[derive(Default)]
pub(crate) struct AwsJws {
    next: Arc<Mutex<NextRsaKey>>,
}

/// The state of the RSA key that is generated in the background.
#[derive(Default)]
enum NextRsaKey {
    /// No key has been requested.
    #[default]
    None,
    /// A background thread is generating the key.
    Generating,
    /// The generated key in PKCS #8, waiting to be fetched.
    Ready(Zeroizing<Vec<u8>>),
}

struct RsaSigner {
    pair: RsaKeyPair,
    random: SystemRandom,
}

struct Ed25519Signer(Ed25519KeyPair);

struct MlDsaSigner(PqdsaKeyPair);

struct JwsVerifier(ParsedPublicKey);

impl JwsKeys for AwsJws {
    fn generate(&self, algorithm: JwsAlgorithm, random: &dyn Random) -> Option<Zeroizing<Vec<u8>>> {
        match algorithm {
            JwsAlgorithm::Es256 => None,
            JwsAlgorithm::Rs256 => self.next_rsa_key(),
            JwsAlgorithm::EdDsa | JwsAlgorithm::MlDsa44 => {
                let mut seed = Zeroizing::new(vec![0; SEED_BYTES]);
                random.fill(&mut seed);
                Some(seed)
            }
        }
    }

    fn signing_key(&self, algorithm: JwsAlgorithm, private: &[u8]) -> Option<Arc<dyn JwsSigning>> {
        match algorithm {
            JwsAlgorithm::Es256 => None,
            JwsAlgorithm::Rs256 => {
                let pair = RsaKeyPair::from_pkcs8(private).ok()?;
                // Only the modulus is published, so verifiers assume this exponent.
                if !pair.public_key().as_ref().ends_with(&EXPONENT_DER) {
                    return None;
                }
                Some(Arc::new(RsaSigner { pair, random: SystemRandom::new() }))
            }
            JwsAlgorithm::EdDsa => Some(Arc::new(Ed25519Signer(Ed25519KeyPair::from_seed_unchecked(private).ok()?))),
            JwsAlgorithm::MlDsa44 => {
                let pair = PqdsaKeyPair::from_seed(&ML_DSA_44_SIGNING, private).ok()?;
                Some(Arc::new(MlDsaSigner(pair)))
            }
        }
    }

    fn verifying_key(&self, public: &JwsPublicKey) -> Option<Arc<dyn JwsVerifying>> {
        let key = match public {
            JwsPublicKey::Es256(_) => return None,
            JwsPublicKey::Rs256(modulus) => {
                let components = RsaPublicKeyComponents { n: &modulus[..], e: &EXPONENT[..] };
                components.to_parsed_public_key(&RSA_PKCS1_2048_8192_SHA256)
            }
            JwsPublicKey::EdDsa(point) => ParsedPublicKey::new(&ED25519, point),
            JwsPublicKey::MlDsa44(key) => ParsedPublicKey::new(&ML_DSA_44, key),
        };
        Some(Arc::new(JwsVerifier(key.ok()?)))
    }

    fn is_signed_by(&self, key: &ForeignKey, message: &[u8], signature: &[u8]) -> bool {
        foreign_jwt::verify(key, message, signature)
    }

    fn verify_hs256(&self, secret: &[u8], message: &[u8], signature: &[u8]) -> bool {
        foreign_jwt::verify_hs256(secret, message, signature)
    }
}

impl AwsJws {
    /// Returns the RSA key that was generated since the last call. If there is none, starts generating one.
    fn next_rsa_key(&self) -> Option<Zeroizing<Vec<u8>>> {
        let mut next = lock_next_key(&self.next);
        match std::mem::take(&mut *next) {
            NextRsaKey::Ready(key) => return Some(key),
            NextRsaKey::Generating => *next = NextRsaKey::Generating,
            NextRsaKey::None => {
                let shared = self.next.clone();
                let thread = std::thread::Builder::new().name("rsa-key".to_owned()).spawn(move || {
                    let generated = new_rsa_key();
                    *lock_next_key(&shared) = generated.map_or(NextRsaKey::None, NextRsaKey::Ready);
                });
                match thread {
                    Ok(_) => *next = NextRsaKey::Generating,
                    Err(problem) => {
                        tracing::warn!(%problem, "cannot start a thread to generate an RSA key; will retry")
                    }
                }
            }
        }
        None
    }
}

fn lock_next_key(next: &Mutex<NextRsaKey>) -> MutexGuard<'_, NextRsaKey> {
    next.lock().unwrap_or_else(PoisonError::into_inner)
}

fn new_rsa_key() -> Option<Zeroizing<Vec<u8>>> {
    let pair = RsaKeyPair::generate(KeySize::Rsa2048).ok()?;
    Some(Zeroizing::new(pair.as_der().ok()?.as_ref().to_vec()))
}

impl JwsSigning for RsaSigner {
    fn sign(&self, message: &[u8]) -> Vec<u8> {
        let mut signature = vec![0; self.pair.public_modulus_len()];
        let signed = self.pair.sign(&RSA_PKCS1_SHA256, &self.random, message, &mut signature);
        signed.expect("a checked key signs any message");
        signature
    }

    fn public(&self) -> JwsPublicKey {
        // The key as DER (RFC 8017, appendix A.1.1) ends with the modulus and the exponent.
        let key = self.pair.public_key().as_ref();
        let end = key.len() - EXPONENT_DER.len();
        JwsPublicKey::Rs256(key[end - self.pair.public_modulus_len()..end].into())
    }
}

impl JwsSigning for MlDsaSigner {
    fn sign(&self, message: &[u8]) -> Vec<u8> {
        let mut signature = vec![0; self.0.algorithm().signature_len()];
        let length = self.0.sign(message, &mut signature).expect("there is room for a signature");
        signature.truncate(length);
        signature
    }

    fn public(&self) -> JwsPublicKey {
        JwsPublicKey::MlDsa44(self.0.public_key().as_ref().into())
    }
}

impl JwsSigning for Ed25519Signer {
    fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.0.sign(message).as_ref().to_vec()
    }

    fn public(&self) -> JwsPublicKey {
        JwsPublicKey::EdDsa(self.0.public_key().as_ref().try_into().expect("a point of Ed25519 has 32 bytes"))
    }
}

impl JwsVerifying for JwsVerifier {
    fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        self.0.verify_sig(message, signature).is_ok()
    }
}
