//! Planted bugs in policies.

use super::member::CatalogueEntry;

pub(super) const BUGS: &[CatalogueEntry] = &[];
