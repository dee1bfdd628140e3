//! The interface between a replica and the encoding of its frames. Production uses [`Cms`]; a simulation can use a
//! cheaper encoding. Checking a packet's authorization, content and age is left to the caller.

use super::{Packet, SealError, Sealed, seal};
use crate::crypto::{Crypto, DecapsulationKey, KemPublicKey, KeyId, SigningKey, VerifyingKey};
use crate::fault::Reject;

/// An encoding of frames.
pub trait Envelope: Send + Sync {
    /// Encrypts a packet for one recipient and signs it.
    ///
    /// # Errors
    /// See [`SealError`].
    fn seal(
        &self,
        crypto: &Crypto,
        signer: &dyn SigningKey,
        recipient: &KemPublicKey,
        packet: &Packet,
    ) -> Result<Vec<u8>, SealError>;

    /// Parses a frame. None of its content is verified yet.
    ///
    /// # Errors
    /// [`Reject::Oversized`] or [`Reject::Malformed`].
    fn read<'a>(&self, frame: &'a [u8]) -> Result<Box<dyn Frame + 'a>, Reject>;
}

/// A parsed frame.
pub trait Frame {
    /// The id of the key that the frame claims to be signed with.
    fn signer(&self) -> KeyId;

    /// Verifies the signature with the key that is pinned for [`Frame::signer`], and only then decrypts the packet.
    ///
    /// # Errors
    /// [`Reject::UnknownSender`] or [`Reject::BadSignature`] for the signature; [`Reject::NotForUs`],
    /// [`Reject::Malformed`] or [`Reject::Version`] for the content.
    fn open(
        self: Box<Self>,
        pinned: &dyn VerifyingKey,
        crypto: &Crypto,
        own: &dyn DecapsulationKey,
    ) -> Result<Packet, Reject>;
}

/// CMS, the encoding of every frame between real nodes.
#[derive(Clone, Copy, Debug)]
pub struct Cms;

impl Envelope for Cms {
    fn seal(
        &self,
        crypto: &Crypto,
        signer: &dyn SigningKey,
        recipient: &KemPublicKey,
        packet: &Packet,
    ) -> Result<Vec<u8>, SealError> {
        seal(crypto, signer, recipient, packet)
    }

    fn read<'a>(&self, frame: &'a [u8]) -> Result<Box<dyn Frame + 'a>, Reject> {
        Ok(Box::new(Sealed::parse(frame)?))
    }
}

impl Frame for Sealed<'_> {
    fn signer(&self) -> KeyId {
        Sealed::signer(self)
    }

    fn open(
        self: Box<Self>,
        pinned: &dyn VerifyingKey,
        crypto: &Crypto,
        own: &dyn DecapsulationKey,
    ) -> Result<Packet, Reject> {
        self.verify(pinned)?.open(crypto, own)
    }
}
