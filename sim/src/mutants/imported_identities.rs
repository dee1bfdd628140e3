//! Deliberate bugs (mutants) in the subjects and second factors of imported users, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant(
        "imported-totp-skipped",
        Core(ImportedAuthenticatorSkipped),
        InWhole(plan!("regressions/imported-identities")),
    )
    .effect("A user whose authenticator app was imported signs in with the password alone.")
    .violates("guarantee: an imported user needs every factor that the source demanded"),
    mutant(
        "imported-passkey-optional",
        Core(ImportedPasskeyOptional),
        InWhole(plan!("regressions/imported-identities")),
    )
    .effect("A user whose security key was a second factor at the source signs in with the password alone.")
    .violates("guarantee: an imported user needs every factor that the source demanded"),
    mutant("former-subject-ignored", Core(FormerSubjectIgnored), InWhole(plan!("regressions/imported-identities")))
        .effect("Apps receive a new sub for an imported user.")
        .violates("guarantee: an imported user keeps their sub"),
    mutant(
        "former-subject-inherited",
        Core(FormerSubjectInherited),
        InWhole(plan!("regressions/imported-identities")),
    )
    .effect("A new user gets the imported sub of a deleted user with the same name.")
    .violates("guarantee: a sub is never reused"),
    mutant("imported-sub-reused", Core(ImportedSubReused), InWhole(plan!("regressions/imported-identities")))
        .effect("A user who is imported without a sub gets the one that was derived for a deleted namesake.")
        .violates("guarantee: a sub is never reused"),
    mutant("shared-subject-served", Core(SharedSubjectServed), InWhole(plan!("regressions/imported-identities")))
        .effect("Two users who got the same sub on both sides of a partition can both sign in.")
        .violates("guarantee: a sub is never reused"),
];
