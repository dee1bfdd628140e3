//! Manages the keys that sign tokens and encrypt cookies.

pub(super) mod parts;
pub(super) mod signing;
mod token_keys;
mod wrapping;
