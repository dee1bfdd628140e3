//! The invariants of the tokens, sessions and links that the steps of a plan create.

pub(crate) mod access;
pub(crate) mod arbiters;
pub(crate) mod codes;
pub(crate) mod consents;
pub(crate) mod denials;
pub(crate) mod devices;
mod disruptions;
pub(crate) mod ended_sessions;
pub(crate) mod refreshes;
pub(crate) mod resets;
pub(crate) mod revocation;
pub(crate) mod revoked_links;
pub(crate) mod second_factors;
pub(crate) mod sessions;
pub(crate) mod tokens;
pub(crate) mod used_links;
pub(crate) mod valid_links;
pub(crate) mod verdicts;
