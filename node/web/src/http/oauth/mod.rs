//! The OAuth 2.0 and OpenID Connect endpoints that clients call.

pub(super) mod device;
pub(super) mod imported_secrets;
pub(super) mod keycloak;
pub(super) mod password_login;
pub(super) mod public;
pub(super) mod register;
pub(super) mod signing_queue;
