//! The invariants of the messages between nodes.

pub(crate) mod connections;
pub(crate) mod frames;
pub(crate) mod idle_traffic;
pub mod monitor;
