//! Planted bugs in the compatibility with Keycloak.

use symbolon_core::mutants::Mutant::*;

use super::member::Noticed::InWhole;
use super::member::{CatalogueEntry, bug};
use crate::worlds::core_mode::Planted::Core;

pub(super) const BUGS: &[CatalogueEntry] =
    &[bug("realm-issuer-ignored", Core(RealmIssuerIgnored), InWhole(plan!("regressions/keycloak-urls")))
        .does("The access tokens of an app from Keycloak name the cluster's issuer instead of the realm's.")
        .breaks("guarantee: an app receives one issuer in all responses and tokens, from every node")];
