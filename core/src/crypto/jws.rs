//! The JWS (RFC 7515) algorithms and keys with which this cluster signs. Everything that nodes verify themselves uses
//! ES256. The other algorithms are for ID tokens, signed userinfo and logout tokens, because some clients do not
//! support ES256.
//!
//! Each key is bound to one algorithm, and never verifies a token that names another.

use std::fmt;
use std::sync::Arc;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use zeroize::Zeroizing;

use super::{Crypto, ForeignKey, PublicPoint, Signature, SigningKey, VerifyingKey};

/// The allowed length of an RSA modulus: 2048 to 4096 bits.
const RSA_MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=512;

/// The length of an ML-DSA-44 public key.
const ML_DSA_44_KEY_BYTES: usize = 1312;

/// A JWS signature algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum JwsAlgorithm {
    /// ECDSA with P-256 and SHA-256 (RFC 7518, section 3.4). Each node has such a key.
    Es256,
    /// RSASSA-PKCS1-v1_5 with SHA-256 (RFC 7518, section 3.3).
    Rs256,
    /// Ed25519 (RFC 8037, section 3.1).
    EdDsa,
    /// ML-DSA-44 (RFC 9964), a post-quantum signature algorithm.
    MlDsa44,
}

/// The public half of a signing key.
#[derive(Clone, PartialEq, Eq)]
pub enum JwsPublicKey {
    /// An uncompressed point of P-256.
    Es256(PublicPoint),
    /// The modulus of an RSA key, big-endian, without leading zeros. The exponent is always 65537.
    Rs256(Arc<[u8]>),
    /// An encoded point of Ed25519 (RFC 8032).
    EdDsa([u8; 32]),
    /// An encoded key of ML-DSA-44 (FIPS 204).
    MlDsa44(Arc<[u8]>),
}

/// The private half of a signing key, parsed.
#[derive(Clone)]
pub enum JwsPrivateKey {
    /// An ES256 key, which also signs access tokens and sealed values.
    Es256(Arc<dyn SigningKey>),
    /// A key for another algorithm, used only for tokens that clients verify.
    Further(Arc<dyn JwsSigning>),
}

/// The public half of a signing key, parsed.
#[derive(Clone)]
pub enum JwsVerifier {
    /// The verifier for an ES256 key.
    Es256(Arc<dyn VerifyingKey>),
    /// The verifier for a key of an algorithm other than ES256.
    Further(Arc<dyn JwsVerifying>),
}

/// Generates and parses keys for algorithms other than ES256. An implementation need not support all of them.
pub trait JwsKeys: Send + Sync {
    /// Generates a private key in the encoding that [`JwsKeys::signing_key`] reads. This never blocks: slow
    /// generation runs in the background, and the result is `None` until the key is ready, so the caller must retry.
    fn generate(&self, algorithm: JwsAlgorithm, random: &dyn super::Random) -> Option<Zeroizing<Vec<u8>>>;
    /// Parses a private key, or returns `None` if it is not valid for this algorithm.
    fn signing_key(&self, algorithm: JwsAlgorithm, private: &[u8]) -> Option<Arc<dyn JwsSigning>>;
    /// Parses a public key, or returns `None` if it is invalid.
    fn verifying_key(&self, public: &JwsPublicKey) -> Option<Arc<dyn JwsVerifying>>;
    /// Verifies a third party's signature with an algorithm other than ES256.
    fn is_signed_by(&self, key: &ForeignKey, message: &[u8], signature: &[u8]) -> bool;
    /// Verifies a third party's HS256 signature in constant time.
    fn verify_hs256(&self, secret: &[u8], message: &[u8], signature: &[u8]) -> bool {
        Hmac::<Sha256>::new_from_slice(secret)
            .is_ok_and(|mac| mac.chain_update(message).verify_slice(signature).is_ok())
    }
}

/// A parsed private key for an algorithm other than ES256.
pub trait JwsSigning: Send + Sync {
    /// Signs a message. With RSA this takes most of a millisecond.
    fn sign(&self, message: &[u8]) -> Vec<u8>;
    /// The public key.
    fn public(&self) -> JwsPublicKey;
}

/// A parsed public key for an algorithm other than ES256.
pub trait JwsVerifying: Send + Sync {
    /// Returns true if `signature` is valid for `message`.
    fn verify(&self, message: &[u8], signature: &[u8]) -> bool;
}

/// A [`JwsKeys`] implementation that supports no additional algorithm.
pub struct Es256Only;

impl JwsAlgorithm {
    /// All supported algorithms, starting with ES256.
    pub const ALL: [JwsAlgorithm; 4] =
        [JwsAlgorithm::Es256, JwsAlgorithm::Rs256, JwsAlgorithm::EdDsa, JwsAlgorithm::MlDsa44];

    /// The algorithms other than ES256. A node has keys for them only if they are configured.
    pub const OPTIONAL: [JwsAlgorithm; 3] = [JwsAlgorithm::Rs256, JwsAlgorithm::EdDsa, JwsAlgorithm::MlDsa44];

    /// The algorithm's registered name: the value of `alg`.
    pub fn name(self) -> &'static str {
        match self {
            JwsAlgorithm::Es256 => "ES256",
            JwsAlgorithm::Rs256 => "RS256",
            JwsAlgorithm::EdDsa => "EdDSA",
            JwsAlgorithm::MlDsa44 => "ML-DSA-44",
        }
    }

    /// The algorithm of this name.
    pub fn parse(name: &str) -> Option<JwsAlgorithm> {
        JwsAlgorithm::ALL.into_iter().find(|algorithm| algorithm.name() == name)
    }

    /// Returns true if signing is slow enough that concurrent signatures must be limited.
    pub fn is_slow(self) -> bool {
        match self {
            JwsAlgorithm::Rs256 => true,
            JwsAlgorithm::Es256 | JwsAlgorithm::EdDsa | JwsAlgorithm::MlDsa44 => false,
        }
    }
}

impl JwsPublicKey {
    /// The algorithm that the key is for.
    pub fn algorithm(&self) -> JwsAlgorithm {
        match self {
            JwsPublicKey::Es256(_) => JwsAlgorithm::Es256,
            JwsPublicKey::Rs256(_) => JwsAlgorithm::Rs256,
            JwsPublicKey::EdDsa(_) => JwsAlgorithm::EdDsa,
            JwsPublicKey::MlDsa44(_) => JwsAlgorithm::MlDsa44,
        }
    }

    /// The bytes of the key.
    pub fn bytes(&self) -> &[u8] {
        match self {
            JwsPublicKey::Es256(point) => point,
            JwsPublicKey::Rs256(modulus) => modulus,
            JwsPublicKey::EdDsa(point) => point,
            JwsPublicKey::MlDsa44(key) => key,
        }
    }

    /// Parses a raw public key. Returns `None` if its length is wrong, or if an RSA modulus has a leading zero.
    pub fn from_bytes(algorithm: JwsAlgorithm, bytes: &[u8]) -> Option<JwsPublicKey> {
        match algorithm {
            JwsAlgorithm::Es256 => bytes.try_into().ok().map(JwsPublicKey::Es256),
            JwsAlgorithm::Rs256 => {
                let is_modulus = RSA_MODULUS_BYTES.contains(&bytes.len()) && bytes[0] != 0;
                is_modulus.then(|| JwsPublicKey::Rs256(bytes.into()))
            }
            JwsAlgorithm::EdDsa => bytes.try_into().ok().map(JwsPublicKey::EdDsa),
            JwsAlgorithm::MlDsa44 => {
                (bytes.len() == ML_DSA_44_KEY_BYTES).then(|| JwsPublicKey::MlDsa44(bytes.into()))
            }
        }
    }
}

impl JwsPrivateKey {
    /// Signs a message.
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        match self {
            JwsPrivateKey::Es256(key) => key.sign(message).to_vec(),
            JwsPrivateKey::Further(key) => key.sign(message),
        }
    }

    /// The public half.
    pub fn public(&self) -> JwsPublicKey {
        match self {
            JwsPrivateKey::Es256(key) => JwsPublicKey::Es256(key.public()),
            JwsPrivateKey::Further(key) => key.public(),
        }
    }
}

impl JwsVerifier {
    /// Returns true if `signature` is valid for `message`.
    pub fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        match self {
            JwsVerifier::Es256(key) => {
                Signature::try_from(signature).is_ok_and(|signature| key.verify(message, &signature))
            }
            JwsVerifier::Further(key) => key.verify(message, signature),
        }
    }
}

impl JwsKeys for Es256Only {
    fn generate(&self, _: JwsAlgorithm, _: &dyn super::Random) -> Option<Zeroizing<Vec<u8>>> {
        None
    }

    fn signing_key(&self, _: JwsAlgorithm, _: &[u8]) -> Option<Arc<dyn JwsSigning>> {
        None
    }

    fn verifying_key(&self, _: &JwsPublicKey) -> Option<Arc<dyn JwsVerifying>> {
        None
    }

    fn is_signed_by(&self, _: &ForeignKey, _: &[u8], _: &[u8]) -> bool {
        false
    }
}

impl Crypto {
    /// Generates a signing key, and returns it with its serialized form. Returns `None` while generation is in
    /// progress, or if the algorithm is unsupported.
    pub fn generate_jws_key(&self, algorithm: JwsAlgorithm) -> Option<(Zeroizing<Vec<u8>>, JwsPrivateKey)> {
        match algorithm {
            JwsAlgorithm::Es256 => {
                let (scalar, key) = self.generate_signing_key();
                Some((Zeroizing::new(scalar.to_vec()), JwsPrivateKey::Es256(key)))
            }
            JwsAlgorithm::Rs256 | JwsAlgorithm::EdDsa | JwsAlgorithm::MlDsa44 => {
                let private = self.jws.generate(algorithm, &*self.random)?;
                let key = self.jws.signing_key(algorithm, &private).expect("a fresh key is valid");
                Some((private, JwsPrivateKey::Further(key)))
            }
        }
    }

    /// Parses a serialized signing key, or returns `None` if it is not valid for this algorithm.
    pub(crate) fn jws_key(&self, algorithm: JwsAlgorithm, private: &[u8]) -> Option<JwsPrivateKey> {
        match algorithm {
            JwsAlgorithm::Es256 => self.ecdsa.signing_key(private.try_into().ok()?).map(JwsPrivateKey::Es256),
            JwsAlgorithm::Rs256 | JwsAlgorithm::EdDsa | JwsAlgorithm::MlDsa44 => {
                self.jws.signing_key(algorithm, private).map(JwsPrivateKey::Further)
            }
        }
    }

    /// The verifier for this public key, or `None` if the key is invalid or this node does not support its algorithm.
    pub fn jws_verifier(&self, public: &JwsPublicKey) -> Option<JwsVerifier> {
        match public {
            JwsPublicKey::Es256(point) => self.ecdsa.verifying_key(point).map(JwsVerifier::Es256),
            JwsPublicKey::Rs256(_) | JwsPublicKey::EdDsa(_) | JwsPublicKey::MlDsa44(_) => {
                self.jws.verifying_key(public).map(JwsVerifier::Further)
            }
        }
    }
}

impl fmt::Debug for JwsPublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = data_encoding::HEXLOWER.encode(self.bytes());
        write!(f, "{}({digits:.16}…)", self.algorithm().name())
    }
}
