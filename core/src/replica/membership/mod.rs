//! Maintains the list of members, and detects other processes that use this node's identity.

pub(super) mod expulsion_notice;
mod impersonation;
pub(super) mod parts;
mod presentation;
mod restored_members;
pub(super) mod roster;
