//! Mutants in Keycloak compatibility and claim mappings.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("realm-issuer-ignored", Core(RealmIssuerIgnored), InWhole(plan!("regressions/keycloak-urls")))
        .does("The access tokens of an app from Keycloak name the cluster's issuer instead of the realm's.")
        .breaks("guarantee: an app receives one issuer in all responses and tokens, from every node"),
    bug("mapped-roles-unfiltered", Core(MappedRolesUnfiltered), ByTurmoilSeeds(262))
        .does("A claim mapping sends roles that the app may not see.")
        .breaks("guarantee: an app receives only the roles that its settings and granted scopes list"),
    bug("mapped-identity-unguarded", Core(MappedIdentityUnguarded), ByTurmoilSeeds(16))
        .does("A token without the administrators grant edits the attribute that an app receives as email.")
        .breaks("guarantee: no sequence of requests gives a caller more authority than it was granted"),
    bug("pkce-exemption-stays", Core(PkceExemptionStays), ByTurmoilSeeds(107))
        .does("A public app may still omit PKCE after its exemption is turned off.")
        .breaks("guarantee: a public app must use PKCE unless an administrator exempts it"),
    bug("removed-mapping-returns", Core(RemovedMappingReturns), ByTurmoilSeeds(16))
        .does("A merge keeps every claim mapping that either side has.")
        .breaks("guarantee: an acknowledged change is undone only by a change that saw it"),
];
