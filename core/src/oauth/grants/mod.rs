//! Grants: the ways in which a client gets a token (RFC 6749, section 1.3). A grant is a file, and a line in [`ALL`]. The token endpoint,
//! the metadata, the validation of clients and the documentation read that table.

mod access;
mod authorization_code;
mod client_credentials;
pub(super) mod device_code;
mod jwt_bearer;
pub(super) mod refresh_token;
mod sign_in;
mod token_exchange;

pub(super) use access::{allowed, find_target, targets};
pub(super) use authorization_code::Code;
pub(super) use sign_in::{CLASSES, RequestedClaims, SignIn};

use std::sync::OnceLock;

use super::client::Caller;
use super::sealed::UnsealCache;
use super::token::Issued;
use super::{Confirmation, Form, OAuthError, Presentation};
use crate::ask::{Context, Decided};
use crate::state::{REDEMPTION_BYTES, Signer};

/// All grants that this build has.
pub const ALL: &[Grant] = &[
    authorization_code::GRANT,
    client_credentials::GRANT,
    refresh_token::GRANT,
    device_code::GRANT,
    token_exchange::GRANT,
    jwt_bearer::GRANT,
];

/// One way of getting a token.
#[derive(Clone, Copy)]
pub struct Grant {
    /// The value of `grant_type`.
    pub name: &'static str,
    /// Who uses it for what.
    pub about: &'static str,
    /// Whether public clients, which cannot authenticate, may use this grant.
    pub for_public: bool,
    /// Whether this grant is for apps that people sign in at.
    pub for_people: bool,
    /// Whether a new client may use this grant if its profile names no grants. All other grants have to be named.
    pub by_default: bool,
    /// Decides a request of a client that was authenticated, and whose profile names this grant.
    pub(super) issue: fn(&GrantRequest<'_>) -> Decided<Issued, OAuthError>,
}

/// A request at the token endpoint.
pub(super) struct GrantRequest<'a> {
    pub on: &'a Context<'a>,
    pub caller: &'a Caller<'a>,
    pub form: &'a Form,
    /// Caches the decrypted code or token from the request's form.
    pub opened: &'a UnsealCache,
    pub signer: &'a Signer,
    /// The key or the certificate that the client proved to have.
    pub bound: Option<&'a Confirmation>,
    /// A random id of this request. It stays the same when the request is decided several times.
    pub tag: [u8; REDEMPTION_BYTES],
    /// Receives the login name of the person whose sign-in was validated, for the audit trail.
    pub person: &'a OnceLock<String>,
    /// The request as the client sent it. The password login has none.
    pub presentation: Option<&'a Presentation>,
}

impl GrantRequest<'_> {
    /// The thumbprint of the DPoP key that the client proved to have.
    fn key(&self) -> Option<&str> {
        self.bound?.jkt.as_deref()
    }
}

impl Grant {
    /// The grant of this `grant_type`.
    pub fn parse(name: &str) -> Option<&'static Grant> {
        ALL.iter().find(|grant| grant.name == name)
    }
}

impl std::fmt::Debug for Grant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}
