//! Planted bugs in API tokens.

use super::member::CatalogueEntry;

pub(super) const BUGS: &[CatalogueEntry] = &[];
