//! The work that a node does without a request.

mod maintenance;
mod offboarding;
pub(super) mod parts;
mod policies;
mod roles;
mod site_hosts;
