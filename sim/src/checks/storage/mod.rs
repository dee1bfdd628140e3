//! The invariants of a node's disk: what it contains, and what happens after a restart or a loss.

pub(crate) mod recovery;
pub(crate) mod reload;
pub(crate) mod retention;
pub(crate) mod secrets;
pub(crate) mod sqlite;
