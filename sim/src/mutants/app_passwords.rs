//! Mutants in app passwords.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("app-password-never-expires", Core(AppPasswordNeverExpires), InWhole(plan!("regressions/app-passwords")))
        .does("An app password is accepted after its expiry time.")
        .breaks("manual: an app password can expire"),
    bug("app-password-opens-other-app", Core(AppPasswordOpensOtherApp), InWhole(plan!("regressions/app-passwords")))
        .does("An app password is accepted by all of its user's apps.")
        .breaks("guarantee: an app password opens one app only"),
    bug("app-password-skips-rule", Core(AppPasswordSkipsRule), InWhole(plan!("regressions/app-passwords")))
        .does("An app password opens an app whose access rule excludes its user.")
        .breaks("guarantee: every way to reach an app passes its access rule"),
    bug(
        "app-password-outlives-revocation",
        Core(AppPasswordOutlivesRevocation),
        InWhole(plan!("regressions/app-passwords")),
    )
    .does("An app password stays valid after its user is signed out everywhere.")
    .breaks("guarantee: signing a user out everywhere revokes their app passwords"),
    bug("app-password-ignores-marks", Core(AppPasswordIgnoresMarks), InWhole(plan!("regressions/app-passwords")))
        .does("An app password is checked against cutoffs, but not against permanent revocation marks.")
        .breaks("guarantee: a revocation beats the concurrent creation of an app password"),
];
