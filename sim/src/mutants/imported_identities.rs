//! Mutants of the subjects and second factors of imported users.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug(
        "imported-totp-skipped",
        Core(ImportedAuthenticatorSkipped),
        InWhole(plan!("regressions/imported-identities")),
    )
    .does("A user whose authenticator app was imported signs in with the password alone.")
    .breaks("guarantee: an imported user needs every factor that the source demanded"),
    bug(
        "imported-passkey-optional",
        Core(ImportedPasskeyOptional),
        InWhole(plan!("regressions/imported-identities")),
    )
    .does("A user whose security key was a second factor at the source signs in with the password alone.")
    .breaks("guarantee: an imported user needs every factor that the source demanded"),
    bug("former-subject-ignored", Core(FormerSubjectIgnored), InWhole(plan!("regressions/imported-identities")))
        .does("Apps receive a new sub for an imported user.")
        .breaks("guarantee: an imported user keeps their sub"),
    bug("former-subject-inherited", Core(FormerSubjectInherited), InWhole(plan!("regressions/imported-identities")))
        .does("A new user gets the imported sub of a deleted user with the same name.")
        .breaks("guarantee: a sub is never reused"),
    bug("imported-sub-reused", Core(ImportedSubReused), InWhole(plan!("regressions/imported-identities")))
        .does("A user who is imported without a sub gets the one that was derived for a deleted namesake.")
        .breaks("guarantee: a sub is never reused"),
    bug("shared-subject-served", Core(SharedSubjectServed), InWhole(plan!("regressions/imported-identities")))
        .does("Two users who got the same sub on both sides of a partition can both sign in.")
        .breaks("guarantee: a sub is never reused"),
];
