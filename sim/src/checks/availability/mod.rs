//! The invariants that decide when a node must respond, and when it must not.

pub(crate) mod answers;
pub(crate) mod clock_jumps;
pub(crate) mod http;
pub mod serving;
