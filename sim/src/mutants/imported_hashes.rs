//! Mutants of the upgrade of imported password hashes.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("rehash-outlives-password", Core(RehashOutlivesPassword), InWhole(plan!("regressions/imported-hash")))
        .does("An upgraded hash counts although the imported password was replaced concurrently.")
        .breaks("guarantee: a rehash never revives an old password"),
    bug("rehash-rewrites-credential", Core(RehashRewritesCredential), InWhole(plan!("regressions/imported-hash")))
        .does("An upgraded hash is written as a new password, and conflicts with a concurrent password change.")
        .breaks("guarantee: a rehash is not a new password"),
];
