//! Loads the stored state, and begins an incarnation.

pub(super) mod boot;
mod cell_loader;
pub(super) mod identity;
mod imports;
mod incarnation;
pub(super) mod recovered;
