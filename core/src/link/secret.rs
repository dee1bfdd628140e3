//! The shared secret of the replica link, and the message authentication codes made with it. The secret never leaves this
//! module.

use std::fmt;

use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use super::frame::{self, HandshakeFrame, HandshakeStatus, MAC_BYTES, Mac};
use crate::mutants::mutate;

/// The minimum length of a secret. A shorter one might be guessed.
pub const MIN_SECRET_BYTES: usize = 32;

const KDF_CONTEXT: &str = "symbolon 2026 secret of the replica link";
const SECRET_ID_LABEL: &[u8] = b"symbolon link name of a key";

/// A secret that all members share. Only the key that is derived from it is kept, and wiped when dropped.
#[derive(Clone)]
pub struct Secret(Zeroizing<[u8; 32]>);

/// Whether peers have to prove the secret.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SecretMode {
    /// The secret is neither proved nor checked.
    #[default]
    Off,
    /// This node proves the secret. It accepts peers that prove none, but refuses a link if the peer proves another secret.
    Permissive,
    /// This node proves the secret, and refuses every peer that does not.
    Required,
}

/// The accepted link secrets. The previous one remains valid, so that a cluster can rotate its secret without
/// downtime.
#[derive(Clone, Debug, Default)]
pub struct Secrets {
    mode: SecretMode,
    current: Option<Secret>,
    previous: Option<Secret>,
}

/// An invalid link secret configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSecret {
    /// The secret is shorter than [`MIN_SECRET_BYTES`].
    #[error("the link secret is shorter than {MIN_SECRET_BYTES} bytes: generate one with `symbolon node secret`")]
    Short,
    /// A current secret is required, but none is configured.
    #[error("this link mode requires a secret, but none is configured: generate one with `symbolon node secret`")]
    Missing,
    /// The previous secret equals the current one.
    #[error("the previous link secret is the same as the current one: remove it once all nodes have the new secret")]
    Same,
}

/// The kinds of messages. The MAC covers the kind, so a frame cannot be reflected to its sender.
#[derive(Clone, Copy)]
pub(super) enum MacMessageKind {
    Hello,
    HelloReply,
    Request,
    Response,
}

/// Identifies the secret that a peer proved, if any. This decides whether a link may stay open when the secrets change.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct SecretProof(Option<[u8; 16]>);

impl Secret {
    /// Derives the key from the text of a secret.
    ///
    /// # Errors
    /// [`InvalidSecret::Short`].
    pub fn new(text: &[u8]) -> Result<Secret, InvalidSecret> {
        match text.len() < MIN_SECRET_BYTES {
            true => Err(InvalidSecret::Short),
            false => Ok(Secret(Zeroizing::new(blake3::derive_key(KDF_CONTEXT, text)))),
        }
    }

    /// Computes the MAC of a payload. All preceding inputs have a fixed length, so the encoding is unambiguous.
    pub(super) fn mac(&self, direction: MacMessageKind, exporter: &[u8; 32], payload: &[u8]) -> Mac {
        let tag: &[u8; 8] = match direction {
            MacMessageKind::Hello => b"hello\0\0\0",
            MacMessageKind::HelloReply => b"answer\0\0",
            MacMessageKind::Request => b"request\0",
            MacMessageKind::Response => b"response",
        };
        *blake3::Hasher::new_keyed(&self.0).update(tag).update(exporter).update(payload).finalize().as_bytes()
    }

    /// Puts a MAC into the frame.
    pub(super) fn sign(
        &self,
        direction: MacMessageKind,
        exporter: &[u8; 32],
        frame: HandshakeFrame,
    ) -> HandshakeFrame {
        let (payload, _) = frame::split_mac(&frame);
        frame::with_mac(frame, &self.mac(direction, exporter, payload))
    }

    fn equals(&self, other: &Secret) -> bool {
        self.0.ct_eq(&*other.0).into()
    }

    fn proof(&self) -> SecretProof {
        let hash = blake3::keyed_hash(&self.0, SECRET_ID_LABEL);
        SecretProof(Some(std::array::from_fn(|i| hash.as_bytes()[i])))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

impl SecretProof {
    /// The proof of a peer that used this secret, or none.
    pub(super) fn from_secret(secret: Option<&Secret>) -> SecretProof {
        secret.map_or(SecretProof(None), Secret::proof)
    }

    /// Whether a secret was proved at all.
    pub fn is_by_secret(self) -> bool {
        self.0.is_some()
    }
}

impl fmt::Debug for SecretProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_by_secret() { "by secret" } else { "by identity alone" })
    }
}

impl Secrets {
    /// The secrets for a mode. A previous secret needs a current one beside it.
    ///
    /// # Errors
    /// [`InvalidSecret::Missing`] or [`InvalidSecret::Same`].
    pub fn new(
        mode: SecretMode,
        current: Option<Secret>,
        previous: Option<Secret>,
    ) -> Result<Secrets, InvalidSecret> {
        match (&current, &previous) {
            (Some(current), Some(previous)) if current.equals(previous) => Err(InvalidSecret::Same),
            (None, Some(_)) => Err(InvalidSecret::Missing),
            (None, None) if mode != SecretMode::Off => Err(InvalidSecret::Missing),
            _ => Ok(Secrets { mode, current, previous }),
        }
    }

    /// Returns true if a link that was opened with this proof would still be accepted.
    pub fn still_accepts(&self, proof: SecretProof) -> bool {
        match (self.mode, proof.0) {
            (SecretMode::Off, _) | (SecretMode::Permissive, None) => true,

            (SecretMode::Required, None) => false,
            (SecretMode::Permissive | SecretMode::Required, Some(_)) => {
                self.accepted_secrets().any(|secret| secret.proof() == proof)
            }
        }
    }

    /// Puts a MAC into the frame, made with the current secret. Changes nothing if there is no secret.
    pub(super) fn sign(
        &self,
        direction: MacMessageKind,
        exporter: &[u8; 32],
        frame: HandshakeFrame,
    ) -> HandshakeFrame {
        match self.accepted_secrets().next() {
            Some(secret) => secret.sign(direction, exporter, frame),
            None => frame,
        }
    }

    /// Checks the MAC of a frame. Returns the secret that made it, or `None` if the frame has no MAC and needs none.
    pub(super) fn verify_frame(
        &self,
        direction: MacMessageKind,
        exporter: &[u8; 32],
        frame: &HandshakeFrame,
    ) -> Result<Option<&Secret>, HandshakeStatus> {
        let (payload, presented) = frame::split_mac(frame);
        match self.mode {
            SecretMode::Off => return Ok(None),
            // A peer without a secret leaves the MAC field filled with zeros.
            SecretMode::Permissive if *presented == [0; MAC_BYTES] => return Ok(None),
            SecretMode::Required if *presented == [0; MAC_BYTES] => {
                return mutate!(UnprovedLetIn, Err(HandshakeStatus::AuthRequired), { Ok(None) });
            }
            SecretMode::Permissive | SecretMode::Required => {}
        }
        self.find_matching_secret(direction, exporter, payload, presented)
            .map(Some)
            .ok_or(HandshakeStatus::MacMismatch)
    }

    /// The secret that made this MAC, if it is a known one.
    pub(super) fn find_matching_secret(
        &self,
        direction: MacMessageKind,
        exporter: &[u8; 32],
        payload: &[u8],
        presented: &Mac,
    ) -> Option<&Secret> {
        self.accepted_secrets().find(|secret| secret.mac(direction, exporter, payload).ct_eq(presented).into())
    }

    /// Whether the secret is required, accepted or unused.
    pub fn mode(&self) -> SecretMode {
        self.mode
    }

    /// The current secret, then the previous one; none while the mode is off.
    pub(super) fn accepted_secrets(&self) -> impl Iterator<Item = &Secret> {
        self.current.iter().chain(self.previous.as_ref()).filter(|_| self.mode != SecretMode::Off)
    }
}
