//! Mutants in declarative configuration.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("apply-ignores-owner", Core(ApplyIgnoresOwner), InWhole(plan!("regressions/concurrent-applies")))
        .does("A configuration changes and removes the objects of other configurations.")
        .breaks("guarantee: a configuration removes only what it owns"),
    bug("apply-removes-shared", Core(ApplyRemovesShared), InWhole(plan!("regressions/concurrent-applies")))
        .does("A configuration deletes a group that another one created concurrently.")
        .breaks("guarantee: a configuration removes only what it owns"),
    bug("ownership-by-name", Core(OwnershipByName), InWhole(plan!("regressions/concurrent-applies")))
        .does("A configuration owns any user who has the name of one that it created.")
        .breaks("guarantee: a configuration changes only what it owns"),
    bug("apply-always-overwrites", Core(ApplyAlwaysOverwrites), InWhole(plan!("regressions/apply-after-disabling")))
        .does("A configuration enables a user or an app that an administrator has disabled.")
        .breaks("guarantee: applying a configuration never reverses an administrator's disabling"),
    bug(
        "apply-lifts-concurrent-disabling",
        Core(ApplyLiftsConcurrentDisabling),
        InWhole(plan!("regressions/apply-after-disabling")),
    )
    .does("A configuration that disabled a user also lifts an administrator's concurrent disabling.")
    .breaks("guarantee: applying a configuration never reverses an administrator's disabling"),
];
