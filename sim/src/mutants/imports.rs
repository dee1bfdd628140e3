//! Deliberate bugs (mutants) in the data that an import writes, and in the upgrade of imported client secrets.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("import-restores-user", Core(ImportRestoresUser), InWhole(plan!("regressions/import-repeated")))
        .effect("A repeated import creates a user again who was deleted after the first one.")
        .violates("guarantee: a repeated import skips what it already wrote"),
    mutant("import-grants-role", Core(ImportGrantsRole), InWhole(plan!("regressions/import-roles")))
        .effect("An administrator of the source becomes an administrator without the option that allows it.")
        .violates("guarantee: an import grants no role without the administrators option"),
    mutant("import-merges-sources", Core(ImportMergesSources), InWhole(plan!("regressions/import-roles")))
        .effect("Namesakes from two sources, imported concurrently, become one user with the groups of both.")
        .violates("guarantee: an import grants no role without the administrators option"),
    mutant("import-enables-user", Core(ImportEnablesUser), InWhole(plan!("regressions/import-stays-closed")))
        .effect("A user who is disabled in the source is imported as enabled.")
        .violates("guarantee: what cannot be imported stays closed"),
    mutant("import-drops-factor", Core(ImportDropsFactor), InWhole(plan!("regressions/import-stays-closed")))
        .effect("A user whose second factor cannot be imported signs in with the password alone.")
        .violates("guarantee: what cannot be imported stays closed"),
    mutant("import-opens-app", Core(ImportOpensApp), InWhole(plan!("regressions/import-stays-closed")))
        .effect("An app whose access rule is lost admits all users.")
        .violates("guarantee: what cannot be imported stays closed"),
    mutant("upgrade-rewrites-secret", Core(UpgradeRewritesSecret), InWhole(plan!("regressions/imported-secret")))
        .effect("An upgraded hash is written as the app's current secret, and overrides a concurrent rotation.")
        .violates("guarantee: a hash upgrade never revives a client secret"),
];
