//! Deliberate bugs (mutants) in renames and email changes, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("rename-reaches-all-apps", Core(RenameReachesAllApps), InWhole(plan!("regressions/rename-and-apps")))
        .effect("An app that was not switched to current names receives the new name of a user or a group.")
        .violates("guarantee: apps keep receiving original names"),
    mutant(
        "contested-alias-resolves",
        Core(ContestedAliasResolves),
        InWhole(plan!("regressions/conflicting-renames")),
    )
    .effect("A name that two users got concurrently finds one of them.")
    .violates("guarantee: a contested name finds no one"),
    mutant("alias-beats-key", Core(AliasBeatsKey), InWhole(plan!("regressions/conflicting-renames")))
        .effect("A renamed user takes precedence over a user who was created with that name concurrently.")
        .violates("guarantee: an original name always finds its owner"),
    mutant("alias-inherited", Core(AliasInherited), InWhole(plan!("regressions/conflicting-renames")))
        .effect("A re-created user has the name that their predecessor got while being deleted.")
        .violates("guarantee: a new user inherits nothing from a deleted one"),
    mutant("deleted-name-claimed", Core(DeletedNameClaimed), ByTurmoilSeeds(1431))
        .effect("A visitor with an invitation link takes the name of a deleted user.")
        .violates("guarantee: a visitor cannot pass for another user"),
    mutant(
        "email-link-outlives-cutoff",
        Core(EmailLinkOutlivesCutoff),
        InWhole(plan!("regressions/own-email-change")),
    )
    .effect("An email confirmation link still works after the user's password was changed.")
    .violates("guarantee: a credential is invalid once what it depends on has changed"),
    mutant("email-link-reusable", Core(EmailLinkReusable), InWhole(plan!("regressions/own-email-change")))
        .effect("An email confirmation link is accepted again after it was used.")
        .violates("guarantee: a link is single-use"),
];
