//! Planted bugs in replicated settings.

use super::member::CatalogueEntry;

pub(super) const BUGS: &[CatalogueEntry] = &[];
