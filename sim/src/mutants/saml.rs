//! Deliberate bugs (mutants) in the SAML identity provider, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry("saml-access-unchecked", Core(SamlAccessUnchecked), InWhole(plan!("regressions/saml")))
        .with_description("A user who is denied access to a SAML app still gets assertions for it.")
        .violates("guarantee: every way to reach an app passes its access rule"),
    mutant_entry("saml-consumer-unchecked", Core(SamlConsumerUnchecked), InWhole(plan!("regressions/saml")))
        .with_description("An assertion is posted to any URL that the request names.")
        .violates("guarantee: SAML responses go only to registered URLs"),
    mutant_entry("saml-force-authn-ignored", Core(SamlForceAuthnIgnored), InWhole(plan!("regressions/saml")))
        .with_description("An existing session satisfies a request with ForceAuthn.")
        .violates("manual: ForceAuthn requires a new sign-in"),
    mutant_entry("saml-deletion-beats-switch", Core(SamlDeletionBeatsSwitch), InWhole(plan!("regressions/saml")))
        .with_description("An app loses its certificate if another node deletes it while it is being activated.")
        .violates("guarantee: a partition never leaves a SAML app without its certificate"),
];
