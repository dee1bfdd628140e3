//! Deliberate bugs (mutants) in Keycloak compatibility and claim mappings, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("realm-issuer-ignored", Core(RealmIssuerIgnored), InWhole(plan!("regressions/keycloak-urls")))
        .effect("The access tokens of an app from Keycloak name the cluster's issuer instead of the realm's.")
        .violates("guarantee: an app receives one issuer in all responses and tokens, from every node"),
    mutant("mapped-roles-unfiltered", Core(MappedRolesUnfiltered), ByTurmoilSeeds(262))
        .effect("A claim mapping sends roles that the app may not see.")
        .violates("guarantee: an app receives only the roles that its settings and granted scopes list"),
    mutant("mapped-identity-unguarded", Core(MappedIdentityUnguarded), ByTurmoilSeeds(16))
        .effect("A token without the administrators grant edits the attribute that an app receives as email.")
        .violates("guarantee: no sequence of requests gives a caller more authority than it was granted"),
    mutant("pkce-exemption-stays", Core(PkceExemptionStays), ByTurmoilSeeds(107))
        .effect("A public app may still omit PKCE after its exemption is turned off.")
        .violates("guarantee: a public app must use PKCE unless an administrator exempts it"),
    mutant("removed-mapping-returns", Core(RemovedMappingReturns), ByTurmoilSeeds(16))
        .effect("A merge keeps every claim mapping that either side has.")
        .violates("guarantee: an acknowledged change is undone only by a change that saw it"),
];
