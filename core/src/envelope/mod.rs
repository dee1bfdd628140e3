//! Frames: a packet encrypted with ML-KEM-768, inside CMS SignedData. This module checks frames and never acts on
//! what a packet asks for.
//!
//! ```text
//! ContentInfo / SignedData v3          RFC 5652   ECDSA P-256 over the signed attributes, by the sender's gossip key
//!   AuthEnvelopedData v0               RFC 5083   AES-256-GCM (RFC 5084) with a fresh content key
//!     OtherRecipientInfo               RFC 9629   the content key, wrapped with a key from ML-KEM-768 (RFC 9936)
//!     Packet                                      sender, receiver, cluster, purpose, time and nonce again
//! ```
//!
//! A frame is opened in steps, and the types enforce their order: [`Sealed`], [`VerifiedFrame`], [`Packet`], then
//! [`Packet::check`] and the [`ReplayWindow`].
//!
//! The gossip key also signs marks and records. A signature of one kind never passes for another, because the signed
//! bytes differ in their first byte: signed attributes begin with `0x31`, the DER tag of a SET, and everything else
//! with an ASCII tag.

mod check;
mod open;
mod port;
mod profile;
mod replay;
mod seal;

pub use check::ExpectedPacket;
pub use open::{Sealed, VerifiedFrame};
pub use port::{Cms, Envelope, Frame};
pub use replay::ReplayWindow;
pub use seal::{MAX_BODY_BYTES, MAX_OVERHEAD_BYTES, SealError, seal};

pub use crate::wire::packet::{Packet, Purpose};
