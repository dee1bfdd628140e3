//! Planted bugs in invitations.

use super::member::CatalogueEntry;

pub(super) const BUGS: &[CatalogueEntry] = &[];
