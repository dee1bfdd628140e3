//! Deliberate bugs (mutants) in the upgrade of imported password hashes, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("rehash-outlives-password", Core(RehashOutlivesPassword), InWhole(plan!("regressions/imported-hash")))
        .effect("An upgraded hash counts although the imported password was replaced concurrently.")
        .violates("guarantee: a rehash never revives an old password"),
    mutant("rehash-rewrites-credential", Core(RehashRewritesCredential), InWhole(plan!("regressions/imported-hash")))
        .effect("An upgraded hash is written as a new password, and conflicts with a concurrent password change.")
        .violates("guarantee: a rehash is not a new password"),
];
