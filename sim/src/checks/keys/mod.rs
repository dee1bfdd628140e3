//! The invariants of signing keys and wrapping keys.

pub(crate) mod cached_keys;
pub(crate) mod signing;
pub(crate) mod stages;
pub(crate) mod wrapping;
