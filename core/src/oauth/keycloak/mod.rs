//! Compatibility with apps that were configured for Keycloak: its documents, scopes, token format, wildcard redirect
//! URIs and logout endpoint.

mod documents;
mod logout;
pub(super) mod roles;
pub(super) mod scopes;
pub(super) mod tokens;
pub(super) mod wildcard;

pub use documents::{realm_discovery, realm_info};
pub use logout::LogOutByRefreshToken;
