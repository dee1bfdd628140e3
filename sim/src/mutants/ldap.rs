//! Deliberate bugs (mutants) in the LDAP server, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("ldap-lists-all-users", Core(LdapListsAllUsers), InWhole(plan!("regressions/ldap-access")))
        .effect("An LDAP app lists users whom its access rule does not admit.")
        .violates("guarantee: an LDAP app sees only its own users"),
    mutant("ldap-user-reads-all", Core(LdapUserReadsAll), InWhole(plan!("regressions/ldap-access")))
        .effect("A connection that is bound as a user reads the entries of other users.")
        .violates("guarantee: only an app's bind account searches its users"),
    mutant("ldap-keeps-identity", Core(LdapFailedBindKeepsIdentity), InWhole(plan!("regressions/ldap-access")))
        .effect("A connection keeps its previous identity after a failed bind.")
        .violates("guarantee: a failed LDAP bind leaves the connection anonymous"),
    mutant("ldap-bind-skips-rule", Core(LdapBindSkipsRule), InWhole(plan!("regressions/ldap-access")))
        .effect("A user binds to an app whose access rule does not admit them.")
        .violates("guarantee: every way to reach an app passes its access rule"),
    mutant("ldap-bind-skips-factor", Core(LdapBindSkipsSecondFactor), InWhole(plan!("regressions/ldap-access")))
        .effect("A user who has a second factor binds with their account password.")
        .violates("guarantee: a password alone never signs in a user who has a second factor"),
    mutant("ldap-binding-unchecked", Core(LdapBindingUnchecked), InWhole(plan!("regressions/ldap-access")))
        .effect("An open LDAP connection keeps its access after its credentials are revoked.")
        .violates("guarantee: signing a user out ends their LDAP connections on every node"),
    mutant("ldap-guesses-unlimited", Core(LdapGuessesUnlimited), InWhole(plan!("regressions/ldap-access")))
        .effect("Failed LDAP binds are not rate limited.")
        .violates("manual: a node allows ten failed binds for each user"),
];
