//! Mutants in renames and email changes.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("rename-reaches-all-apps", Core(RenameReachesAllApps), InWhole(plan!("regressions/rename-and-apps")))
        .does("An app that was not switched to current names receives the new name of a user or a group.")
        .breaks("guarantee: apps keep receiving original names"),
    bug("contested-alias-resolves", Core(ContestedAliasResolves), InWhole(plan!("regressions/conflicting-renames")))
        .does("A name that two users got concurrently finds one of them.")
        .breaks("guarantee: a contested name finds no one"),
    bug("alias-beats-key", Core(AliasBeatsKey), InWhole(plan!("regressions/conflicting-renames")))
        .does("A renamed user takes precedence over a user who was created with that name concurrently.")
        .breaks("guarantee: an original name always finds its owner"),
    bug("alias-inherited", Core(AliasInherited), InWhole(plan!("regressions/conflicting-renames")))
        .does("A re-created user has the name that their predecessor got while being deleted.")
        .breaks("guarantee: a new user inherits nothing from a deleted one"),
    bug("deleted-name-claimed", Core(DeletedNameClaimed), ByTurmoilSeeds(1431))
        .does("A visitor with an invitation link takes the name of a deleted user.")
        .breaks("guarantee: a visitor cannot pass for another user"),
    bug("email-link-outlives-cutoff", Core(EmailLinkOutlivesCutoff), InWhole(plan!("regressions/own-email-change")))
        .does("An email confirmation link still works after the user's password was changed.")
        .breaks("guarantee: a credential is invalid once what it depends on has changed"),
    bug("email-link-reusable", Core(EmailLinkReusable), InWhole(plan!("regressions/own-email-change")))
        .does("An email confirmation link is accepted again after it was used.")
        .breaks("guarantee: a link is single-use"),
];
