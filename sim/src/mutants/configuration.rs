//! Deliberate bugs (mutants) in declarative configuration, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("apply-ignores-owner", Core(ApplyIgnoresOwner), InWhole(plan!("regressions/concurrent-applies")))
        .effect("A configuration changes and removes the objects of other configurations.")
        .violates("guarantee: a configuration removes only what it owns"),
    mutant("apply-removes-shared", Core(ApplyRemovesShared), InWhole(plan!("regressions/concurrent-applies")))
        .effect("A configuration deletes a group that another one created concurrently.")
        .violates("guarantee: a configuration removes only what it owns"),
    mutant("ownership-by-name", Core(OwnershipByName), InWhole(plan!("regressions/concurrent-applies")))
        .effect("A configuration owns any user who has the name of one that it created.")
        .violates("guarantee: a configuration changes only what it owns"),
    mutant(
        "apply-always-overwrites",
        Core(ApplyAlwaysOverwrites),
        InWhole(plan!("regressions/apply-after-disabling")),
    )
    .effect("A configuration enables a user or an app that an administrator has disabled.")
    .violates("guarantee: applying a configuration never reverses an administrator's disabling"),
    mutant(
        "apply-lifts-concurrent-disabling",
        Core(ApplyLiftsConcurrentDisabling),
        InWhole(plan!("regressions/apply-after-disabling")),
    )
    .effect("A configuration that disabled a user also lifts an administrator's concurrent disabling.")
    .violates("guarantee: applying a configuration never reverses an administrator's disabling"),
];
