//! Deliberate bugs (mutants) in the upgrade of imported password hashes, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry(
        "rehash-outlives-password",
        Core(RehashOutlivesPassword),
        InWhole(plan!("regressions/imported-hash")),
    )
    .with_description("An upgraded hash counts although the imported password was replaced concurrently.")
    .violates("guarantee: a rehash never revives an old password"),
    mutant_entry(
        "rehash-rewrites-credential",
        Core(RehashRewritesCredential),
        InWhole(plan!("regressions/imported-hash")),
    )
    .with_description(
        "An upgraded hash is written as a new password, and conflicts with a concurrent password change.",
    )
    .violates("guarantee: a rehash is not a new password"),
];
