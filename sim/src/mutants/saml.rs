//! Mutants of the SAML identity provider.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("saml-access-unchecked", Core(SamlAccessUnchecked), InWhole(plan!("regressions/saml")))
        .does("A user who is denied access to a SAML app still gets assertions for it.")
        .breaks("guarantee: every way to reach an app passes its access rule"),
    bug("saml-consumer-unchecked", Core(SamlConsumerUnchecked), InWhole(plan!("regressions/saml")))
        .does("An assertion is posted to any URL that the request names.")
        .breaks("guarantee: SAML responses go only to registered URLs"),
    bug("saml-force-authn-ignored", Core(SamlForceAuthnIgnored), InWhole(plan!("regressions/saml")))
        .does("An existing session satisfies a request with ForceAuthn.")
        .breaks("manual: ForceAuthn requires a new sign-in"),
    bug("saml-deletion-beats-switch", Core(SamlDeletionBeatsSwitch), InWhole(plan!("regressions/saml")))
        .does("An app loses its certificate if another node deletes it while it is being activated.")
        .breaks("guarantee: a partition never leaves a SAML app without its certificate"),
];
