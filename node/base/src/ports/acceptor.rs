//! The interface for verifying the Kerberos tickets with which users sign in (a GSS-API acceptor).

use serde::{Deserialize, Serialize};

use super::BoxFuture;

/// Verifies tickets with the keys of the issuer's HTTP service. It need not detect replays, because the core does.
pub trait Acceptor: Send + Sync {
    /// Whether the keys are available. Each request for the sign-in page calls this, so it must be fast.
    fn has_keys(&self) -> bool;

    /// Verifies a token of the GSS-API's Kerberos mechanism.
    fn verify(&self, token: Vec<u8>) -> BoxFuture<Result<VerifiedTicket, AcceptError>>;
}

/// A valid ticket with a valid authenticator.
#[derive(Debug, Serialize, Deserialize)]
pub struct VerifiedTicket {
    /// The client principal, such as `ada@EXAMPLE.ORG`.
    pub principal: String,
    /// The token that authenticates the service to the client; empty if the client did not request one.
    pub output: Vec<u8>,
}

/// Why a ticket was not verified. The text is for administrators.
#[derive(Debug)]
pub enum AcceptError {
    /// The ticket is invalid, or was issued for a key that this node does not have.
    Rejected(String),
    /// The acceptor is overloaded, or has failed.
    Unavailable(String),
}
