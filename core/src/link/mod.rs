//! The handshake of the replica link: one frame each way, in which both sides prove that they know the shared secret. This module opens no
//! connection and does no TLS. The caller passes in the exporter value of the TLS session.
//!
//! The node with the lower ID initiates: [`Party::hello`] builds its frame, and [`Initiator::take`] verifies the
//! reply. The responder calls [`Party::answer`]. TLS has already authenticated both nodes; the secret is an
//! additional factor.

mod frame;
mod handshake;
mod redial;
mod request;
mod secret;

pub use frame::{FRAME_BYTES, HandshakeFrame, Status};
pub use handshake::{AuthenticatedPeer, Initiator, Party};
pub use redial::{MAX_BACKOFF, reconnect_delay};
pub use request::{HEADER_BYTES, RequestProof, RequestTarget, UNKNOWN_RECIPIENT, VerifiedRequest};
pub use secret::{InvalidSecret, MIN_SECRET_BYTES, Mode, Secret, SecretProof, Secrets};

// Released names.
#[doc(hidden)]
pub use self::{
    AuthenticatedPeer as Met, InvalidSecret as SecretFlaw, MAX_BACKOFF as MAX_PAUSE, RequestProof as Asked,
    RequestTarget as Place, UNKNOWN_RECIPIENT as NO_NAME, VerifiedRequest as Admitted, reconnect_delay as pause,
};
