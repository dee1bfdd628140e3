//! An unencrypted format for messages between simulated nodes, which is faster than the production format, CMS
//! (Cryptographic Message Syntax). A frame contains the packet, both key IDs and a signature over them, and is
//! rejected for the same reasons as in CMS. The receiver has already checked that the frame names the pinned key.
//! Plans that scan frames for secrets use CMS instead.

use std::sync::{Arc, OnceLock};

use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_core::crypto::{
    Crypto, DecapsulationKey, KemPublicKey, KeyId, Signature, SigningKey, VerifyingKey, subject_key_id,
};
use symbolon_core::envelope::{Cms, Envelope, Frame, MAX_BODY_BYTES, Packet, SealError};
use symbolon_core::fault::Reject;
use symbolon_core::wire::packet;

use crate::checks;
use crate::plan::Plan;

const MAGIC: &[u8; 4] = b"plan";
const SIGNATURE_BYTES: usize = 64;
const KEY_ID_BYTES: usize = 20;

pub(super) fn for_plan(plan: &Plan) -> Arc<dyn Envelope> {
    if checks::scans_frames(plan) { Arc::new(Cms) } else { Arc::new(PlaintextEnvelope::default()) }
}

/// The unencrypted format, for the frames of one node.
#[derive(Default)]
struct PlaintextEnvelope {
    /// The id of the node's signing key. It is known once the node has signed.
    signer: OnceLock<KeyId>,
}

/// The parts of an unencrypted frame.
struct ParsedFrame<'a> {
    signer: KeyId,
    recipient: KeyId,
    packet: &'a [u8],
    signed: &'a [u8],
    signature: Signature,
}

impl Envelope for PlaintextEnvelope {
    fn seal(
        &self,
        _: &Crypto,
        signer: &dyn SigningKey,
        recipient: &KemPublicKey,
        packet: &Packet,
    ) -> Result<Vec<u8>, SealError> {
        if packet.body.len() > MAX_BODY_BYTES {
            return Err(SealError::TooLarge);
        }
        let mut frame = std::mem::take(&mut *packet::encode(packet));
        frame.extend_from_slice(self.signer.get_or_init(|| subject_key_id(&signer.public())));
        frame.extend_from_slice(&key_id(recipient));
        frame.extend_from_slice(MAGIC);
        let signature = signer.sign(&frame);
        frame.extend_from_slice(&signature);
        Ok(frame)
    }

    fn read<'a>(&self, frame: &'a [u8]) -> Result<Box<dyn Frame + 'a>, Reject> {
        if frame.len() > MAX_FRAME_BYTES {
            return Err(Reject::Oversized);
        }
        Ok(Box::new(ParsedFrame::parse(frame).ok_or(Reject::Malformed)?))
    }
}

impl<'a> ParsedFrame<'a> {
    fn parse(frame: &'a [u8]) -> Option<ParsedFrame<'a>> {
        let (signed, signature) = frame.split_last_chunk::<SIGNATURE_BYTES>()?;
        let (rest, recipient) = signed.strip_suffix(MAGIC)?.split_last_chunk::<KEY_ID_BYTES>()?;
        let (packet, signer) = rest.split_last_chunk::<KEY_ID_BYTES>()?;
        Some(ParsedFrame { signer: *signer, recipient: *recipient, packet, signed, signature: *signature })
    }
}

impl Frame for ParsedFrame<'_> {
    fn signer(&self) -> KeyId {
        self.signer
    }

    fn open(
        self: Box<Self>,
        pinned: &dyn VerifyingKey,
        _: &Crypto,
        own: &dyn DecapsulationKey,
    ) -> Result<Packet, Reject> {
        if !pinned.verify(self.signed, &self.signature) {
            return Err(Reject::BadSignature);
        }
        if key_id(own.public()) != self.recipient {
            return Err(Reject::NotForUs);
        }
        packet::decode(self.packet)
    }
}

/// The id of a key: its first bytes, which differ between all keys of the fake cryptography.
fn key_id(key: &KemPublicKey) -> KeyId {
    std::array::from_fn(|at| key[at])
}
