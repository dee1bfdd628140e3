//! The invariants of the replicated store: its merges, its versions and the durability of what it acknowledges.

pub(crate) mod convergence;
pub(crate) mod digests;
pub(crate) mod dots;
pub(crate) mod laws;
pub mod receipts;
pub(crate) mod reference_model;
pub(crate) mod removals;
pub(crate) mod vector;
