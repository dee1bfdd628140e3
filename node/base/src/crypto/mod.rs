//! Production cryptography, password hashing, and the files that contain keys and secrets.

mod foreign_jwt;
pub mod identity;
pub mod jws;
pub mod password;
pub mod provider;
pub mod secret_text;
pub(crate) mod signature_cache;
