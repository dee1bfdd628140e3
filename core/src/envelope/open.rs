//! Opens a frame step by step. Nothing is decrypted before the signature is verified.

use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::Packet;
use super::profile::{self, Inner, Outer};
use super::seal::key_wrap;
use crate::config::MAX_FRAME_BYTES;
use crate::crypto::{Crypto, DecapsulationKey, KeyId, VerifyingKey, kem_key_id, subject_key_id};
use crate::fault::Reject;
use crate::wire;

/// A frame with the right structure. None of its content is verified yet.
pub struct Sealed<'a> {
    outer: Outer<'a>,
    inner: Inner<'a>,
}

/// A frame with a valid signature. The signer did not necessarily encrypt the content, since anyone can copy a
/// ciphertext from another frame and sign it. [`Packet::check`] detects that.
pub struct VerifiedFrame<'a>(Inner<'a>);

impl<'a> Sealed<'a> {
    /// Parses a frame. A frame that is too long is refused before anything is allocated; any other needs a few times
    /// its length in memory.
    ///
    /// # Errors
    /// [`Reject::Oversized`] or [`Reject::Malformed`].
    pub fn parse(frame: &'a [u8]) -> Result<Sealed<'a>, Reject> {
        if frame.len() > MAX_FRAME_BYTES {
            return Err(Reject::Oversized);
        }
        let outer = Outer::decode(frame).ok_or(Reject::Malformed)?;
        let inner = Inner::decode(outer.content).ok_or(Reject::Malformed)?;
        Ok(Sealed { outer, inner })
    }

    /// The id of the key that the frame claims to be signed with.
    pub fn signer(&self) -> KeyId {
        self.outer.signer
    }

    /// The id of the KEM key that the frame claims to be encrypted to.
    pub fn recipient(&self) -> KeyId {
        self.inner.recipient
    }

    /// Verifies the signature with the key that is pinned for [`Sealed::signer`].
    ///
    /// # Errors
    /// [`Reject::UnknownSender`] if `key` is not the key that the frame names, [`Reject::BadSignature`] if the
    /// signature is invalid.
    pub fn verify(self, key: &dyn VerifyingKey) -> Result<VerifiedFrame<'a>, Reject> {
        let Outer { signer, digest, signature, content } = self.outer;
        if subject_key_id(&key.public()) != signer {
            return Err(Reject::UnknownSender);
        }
        let digest_holds = <[u8; 32]>::from(Sha256::digest(content)) == digest;
        let signed = digest_holds && key.verify(&profile::signed_bytes(&digest), &signature);
        if signed { Ok(VerifiedFrame(self.inner)) } else { Err(Reject::BadSignature) }
    }
}

impl VerifiedFrame<'_> {
    /// Decrypts the packet.
    ///
    /// # Errors
    /// [`Reject::NotForUs`] if the frame is encrypted to another key or does not decrypt, [`Reject::Malformed`] or
    /// [`Reject::Version`] if the plaintext is not a packet.
    pub fn open(self, crypto: &Crypto, key: &dyn DecapsulationKey) -> Result<Packet, Reject> {
        let VerifiedFrame(inner) = self;
        if kem_key_id(key.public()) != inner.recipient {
            return Err(Reject::NotForUs);
        }
        let shared = key.decapsulate(inner.kem_ciphertext);
        let mut content_key = Zeroizing::new([0; 32]);
        key_wrap(&shared).unwrap_key(&inner.wrapped_key, content_key.as_mut_slice()).map_err(|_| Reject::NotForUs)?;
        let sealed = [inner.ciphertext, &inner.tag].concat();
        let plaintext = crypto.aead.open(&content_key, &inner.nonce, &[], &sealed).ok_or(Reject::NotForUs)?;
        wire::packet::decode(&plaintext)
    }
}
