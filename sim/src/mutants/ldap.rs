//! Mutants in the LDAP server.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("ldap-lists-all-users", Core(LdapListsAllUsers), InWhole(plan!("regressions/ldap-access")))
        .does("An LDAP app lists users whom its access rule does not admit.")
        .breaks("guarantee: an LDAP app sees only its own users"),
    bug("ldap-user-reads-all", Core(LdapUserReadsAll), InWhole(plan!("regressions/ldap-access")))
        .does("A connection that is bound as a user reads the entries of other users.")
        .breaks("guarantee: only an app's bind account searches its users"),
    bug("ldap-keeps-identity", Core(LdapFailedBindKeepsIdentity), InWhole(plan!("regressions/ldap-access")))
        .does("A connection keeps its previous identity after a failed bind.")
        .breaks("guarantee: a failed LDAP bind leaves the connection anonymous"),
    bug("ldap-bind-skips-rule", Core(LdapBindSkipsRule), InWhole(plan!("regressions/ldap-access")))
        .does("A user binds to an app whose access rule does not admit them.")
        .breaks("guarantee: every way to reach an app passes its access rule"),
    bug("ldap-bind-skips-factor", Core(LdapBindSkipsSecondFactor), InWhole(plan!("regressions/ldap-access")))
        .does("A user who has a second factor binds with their account password.")
        .breaks("guarantee: a password alone never signs in a user who has a second factor"),
    bug("ldap-binding-unchecked", Core(LdapBindingUnchecked), InWhole(plan!("regressions/ldap-access")))
        .does("An open LDAP connection keeps its access after its credentials are revoked.")
        .breaks("guarantee: signing a user out ends their LDAP connections on every node"),
    bug("ldap-guesses-unlimited", Core(LdapGuessesUnlimited), InWhole(plan!("regressions/ldap-access")))
        .does("Failed LDAP binds are not rate limited.")
        .breaks("manual: a node allows ten failed binds for each user"),
];
