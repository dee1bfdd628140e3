//! The OAuth 2.0 and OpenID Connect endpoints that clients call.

pub mod device;
pub(crate) mod imported_secrets;
pub mod keycloak;
pub mod password_login;
pub mod public;
pub mod register;
