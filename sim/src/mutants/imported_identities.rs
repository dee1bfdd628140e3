//! Deliberate bugs (mutants) in the subjects and second factors of imported users, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry(
        "imported-totp-skipped",
        Core(ImportedAuthenticatorSkipped),
        InWhole(plan!("regressions/imported-identities")),
    )
    .with_description("A user whose authenticator app was imported signs in with the password alone.")
    .violates("guarantee: an imported user needs every factor that the source demanded"),
    mutant_entry(
        "imported-passkey-optional",
        Core(ImportedPasskeyOptional),
        InWhole(plan!("regressions/imported-identities")),
    )
    .with_description("A user whose security key was a second factor at the source signs in with the password alone.")
    .violates("guarantee: an imported user needs every factor that the source demanded"),
    mutant_entry(
        "former-subject-ignored",
        Core(FormerSubjectIgnored),
        InWhole(plan!("regressions/imported-identities")),
    )
    .with_description("Apps receive a new sub for an imported user.")
    .violates("guarantee: an imported user keeps their sub"),
    mutant_entry(
        "former-subject-inherited",
        Core(FormerSubjectInherited),
        InWhole(plan!("regressions/imported-identities")),
    )
    .with_description("A new user gets the imported sub of a deleted user with the same name.")
    .violates("guarantee: a sub is never reused"),
    mutant_entry("imported-sub-reused", Core(ImportedSubReused), InWhole(plan!("regressions/imported-identities")))
        .with_description(
            "A user who is imported without a sub gets the one that was derived for a deleted namesake.",
        )
        .violates("guarantee: a sub is never reused"),
    mutant_entry(
        "shared-subject-served",
        Core(SharedSubjectServed),
        InWhole(plan!("regressions/imported-identities")),
    )
    .with_description("Two users who got the same sub on both sides of a partition can both sign in.")
    .violates("guarantee: a sub is never reused"),
];
