//! Authenticates the replica link, the optional dedicated connection between cluster members. In its handshake, each
//! side sends one frame to prove that it knows the shared secret. This module does no I/O: the caller passes in the
//! TLS session's exported keying material.
//!
//! The node with the lower ID initiates: [`HandshakeParty::hello`] builds its frame, and [`Initiator::verify_reply`] verifies the
//! reply. The responder calls [`HandshakeParty::respond_to_hello`]. TLS has already authenticated both nodes; the secret is an
//! additional factor.

mod frame;
mod handshake;
mod redial;
mod request;
mod secret;

pub use frame::{FRAME_BYTES, HandshakeFrame, HandshakeStatus};
pub use handshake::{AuthenticatedPeer, HandshakeParty, Initiator};
pub use redial::{MAX_BACKOFF, reconnect_delay};
pub use request::{HEADER_BYTES, RequestProof, RequestTarget, UNKNOWN_RECIPIENT, VerifiedRequest};
pub use secret::{InvalidSecret, MIN_SECRET_BYTES, Secret, SecretMode, SecretProof, Secrets};
