//! Mutants of what an import writes, and of the upgrade of imported client secrets.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("import-restores-user", Core(ImportRestoresUser), InWhole(plan!("regressions/import-repeated")))
        .does("A repeated import creates a user again who was deleted after the first one.")
        .breaks("guarantee: a repeated import skips what it already wrote"),
    bug("import-grants-role", Core(ImportGrantsRole), InWhole(plan!("regressions/import-roles")))
        .does("An administrator of the source becomes an administrator without the option that allows it.")
        .breaks("guarantee: an import grants no role without the administrators option"),
    bug("import-merges-sources", Core(ImportMergesSources), InWhole(plan!("regressions/import-roles")))
        .does("Namesakes from two sources, imported concurrently, become one user with the groups of both.")
        .breaks("guarantee: an import grants no role without the administrators option"),
    bug("import-enables-user", Core(ImportEnablesUser), InWhole(plan!("regressions/import-stays-closed")))
        .does("A user who is disabled in the source is imported as enabled.")
        .breaks("guarantee: what cannot be imported stays closed"),
    bug("import-drops-factor", Core(ImportDropsFactor), InWhole(plan!("regressions/import-stays-closed")))
        .does("A user whose second factor cannot be imported signs in with the password alone.")
        .breaks("guarantee: what cannot be imported stays closed"),
    bug("import-opens-app", Core(ImportOpensApp), InWhole(plan!("regressions/import-stays-closed")))
        .does("An app whose access rule is lost admits all users.")
        .breaks("guarantee: what cannot be imported stays closed"),
    bug("upgrade-rewrites-secret", Core(UpgradeRewritesSecret), InWhole(plan!("regressions/imported-secret")))
        .does("An upgraded hash is written as the app's current secret, and overrides a concurrent rotation.")
        .breaks("guarantee: a hash upgrade never revives a client secret"),
];
