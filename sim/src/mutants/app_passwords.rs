//! Deliberate bugs (mutants) in app passwords, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("app-password-never-expires", Core(AppPasswordNeverExpires), InWhole(plan!("regressions/app-passwords")))
        .effect("An app password is accepted after its expiry time.")
        .violates("manual: an app password can expire"),
    mutant(
        "app-password-opens-other-app",
        Core(AppPasswordOpensOtherApp),
        InWhole(plan!("regressions/app-passwords")),
    )
    .effect("An app password is accepted by all of its user's apps.")
    .violates("guarantee: an app password opens one app only"),
    mutant("app-password-skips-rule", Core(AppPasswordSkipsRule), InWhole(plan!("regressions/app-passwords")))
        .effect("An app password opens an app whose access rule excludes its user.")
        .violates("guarantee: every way to reach an app passes its access rule"),
    mutant(
        "app-password-outlives-revocation",
        Core(AppPasswordOutlivesRevocation),
        InWhole(plan!("regressions/app-passwords")),
    )
    .effect("An app password stays valid after its user is signed out everywhere.")
    .violates("guarantee: signing a user out everywhere revokes their app passwords"),
    mutant("app-password-ignores-marks", Core(AppPasswordIgnoresMarks), InWhole(plan!("regressions/app-passwords")))
        .effect("An app password is checked against cutoffs, but not against permanent revocation marks.")
        .violates("guarantee: a revocation beats the concurrent creation of an app password"),
];
