//! Loads the stored state, and begins an incarnation.

pub(super) mod boot;
mod cell_loader;
mod conversion;
pub(super) mod identity;
mod imports;
mod incarnation;
pub(super) mod recovered;
