//! Keys of others: of clients that sign their assertions and requests, and of other issuers. This server only verifies
//! signatures with these keys.

use super::{Crypto, PublicPoint, Signature, normalize_s};

/// A public key of somebody else, for one algorithm.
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

/// A public key of RSA. Both numbers are big-endian, without leading zeros.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RsaPublicKey {
    /// The modulus.
    pub modulus: Vec<u8>,
    /// The exponent.
    pub exponent: Vec<u8>,
}

impl Crypto {
    /// Whether a message was signed with this key. ECDSA signatures of others need not be in the low-S form, which this cluster's own signatures
    /// have.
    pub fn is_signed_by(&self, key: &ForeignKey, message: &[u8], signature: &[u8]) -> bool {
        let ForeignKey::Es256(point) = key else { return self.jws.is_signed_by(key, message, signature) };
        let signature = Signature::try_from(signature).ok().and_then(|signature| normalize_s(&signature));
        let key = self.ecdsa.verifying_key(point);
        key.zip(signature).is_some_and(|(key, signature)| key.verify(message, &signature))
    }
}
