//! The handshake of the replica link: one frame each way, in which both sides prove that they know the shared secret. This module opens no
//! connection and does no TLS. The caller passes in the exporter value of the TLS session.
//!
//! The node with the lower id begins: [`Party::hello`] makes its frame, and [`Initiator::take`] reads the answer. The other side calls
//! [`Party::answer`]. Identities are proved by TLS before; the secret is a second factor beside them.

mod frame;
mod handshake;
mod redial;
mod request;
mod secret;

pub use frame::{FRAME_BYTES, HandshakeFrame, Status};
pub use handshake::{Initiator, Met, Party};
pub use redial::{MAX_PAUSE, pause};
pub use request::{Admitted, Asked, HEADER_BYTES, NO_NAME, Place};
pub use secret::{MIN_SECRET_BYTES, Mode, Secret, SecretFlaw, SecretProof, Secrets};
