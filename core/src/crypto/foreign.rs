//! Third-party public keys, used to verify the signatures of clients and other issuers.

use super::{Crypto, PublicPoint};

/// A third party's public key, bound to one algorithm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForeignKey {
    /// ECDSA with P-256 and SHA-256.
    Es256(PublicPoint),
    /// RSASSA-PKCS1-v1_5 with SHA-256.
    Rs256(RsaPublicKey),
    /// RSASSA-PSS with SHA-256.
    Ps256(RsaPublicKey),
    /// Ed25519.
    EdDsa([u8; 32]),
}

/// An RSA public key. Both numbers are big-endian, without leading zeros.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RsaPublicKey {
    /// The modulus.
    pub modulus: Vec<u8>,
    /// The exponent.
    pub exponent: Vec<u8>,
}

impl Crypto {
    /// Verifies a third party's signature. Unlike this cluster's own ECDSA signatures, it need not be in low-S form.
    pub fn is_signed_by(&self, key: &ForeignKey, message: &[u8], signature: &[u8]) -> bool {
        match key {
            ForeignKey::Es256(point) => self.ecdsa.verify_es256(point, message, signature),
            _ => self.jws.is_signed_by(key, message, signature),
        }
    }
}
