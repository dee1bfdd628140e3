//! Planted bugs in renames and email changes.

use super::member::CatalogueEntry;

pub(super) const BUGS: &[CatalogueEntry] = &[];
