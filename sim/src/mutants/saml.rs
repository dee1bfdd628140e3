//! Deliberate bugs (mutants) in the SAML identity provider, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("saml-access-unchecked", Core(SamlAccessUnchecked), InWhole(plan!("regressions/saml")))
        .effect("A user who is denied access to a SAML app still gets assertions for it.")
        .violates("guarantee: every way to reach an app passes its access rule"),
    mutant("saml-consumer-unchecked", Core(SamlConsumerUnchecked), InWhole(plan!("regressions/saml")))
        .effect("An assertion is posted to any URL that the request names.")
        .violates("guarantee: SAML responses go only to registered URLs"),
    mutant("saml-force-authn-ignored", Core(SamlForceAuthnIgnored), InWhole(plan!("regressions/saml")))
        .effect("An existing session satisfies a request with ForceAuthn.")
        .violates("manual: ForceAuthn requires a new sign-in"),
    mutant("saml-deletion-beats-switch", Core(SamlDeletionBeatsSwitch), InWhole(plan!("regressions/saml")))
        .effect("An app loses its certificate if another node deletes it while it is being activated.")
        .violates("guarantee: a partition never leaves a SAML app without its certificate"),
];
