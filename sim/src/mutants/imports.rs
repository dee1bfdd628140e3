//! Deliberate bugs (mutants) in the data that an import writes, and in the upgrade of imported client secrets.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry("import-restores-user", Core(ImportRestoresUser), InWhole(plan!("regressions/import-repeated")))
        .with_description("A repeated import creates a user again who was deleted after the first one.")
        .violates("guarantee: a repeated import skips what it already wrote"),
    mutant_entry("import-grants-role", Core(ImportGrantsRole), InWhole(plan!("regressions/import-roles")))
        .with_description(
            "An administrator of the source becomes an administrator without the option that allows it.",
        )
        .violates("guarantee: an import grants no role without the administrators option"),
    mutant_entry("import-merges-sources", Core(ImportMergesSources), InWhole(plan!("regressions/import-roles")))
        .with_description(
            "Namesakes from two sources, imported concurrently, become one user with the groups of both.",
        )
        .violates("guarantee: an import grants no role without the administrators option"),
    mutant_entry("import-enables-user", Core(ImportEnablesUser), InWhole(plan!("regressions/import-stays-closed")))
        .with_description("A user who is disabled in the source is imported as enabled.")
        .violates("guarantee: what cannot be imported stays closed"),
    mutant_entry("import-drops-factor", Core(ImportDropsFactor), InWhole(plan!("regressions/import-stays-closed")))
        .with_description("A user whose second factor cannot be imported signs in with the password alone.")
        .violates("guarantee: what cannot be imported stays closed"),
    mutant_entry("import-opens-app", Core(ImportOpensApp), InWhole(plan!("regressions/import-stays-closed")))
        .with_description("An app whose access rule is lost admits all users.")
        .violates("guarantee: what cannot be imported stays closed"),
    mutant_entry(
        "upgrade-rewrites-secret",
        Core(UpgradeRewritesSecret),
        InWhole(plan!("regressions/imported-secret")),
    )
    .with_description("An upgraded hash is written as the app's current secret, and overrides a concurrent rotation.")
    .violates("guarantee: a hash upgrade never revives a client secret"),
];
