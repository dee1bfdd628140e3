//! Runs callers' requests, and the revocations and notifications that they cause.

mod arbiter;
pub(super) mod decide;
mod notices;
pub(super) mod parts;
mod revoke;
