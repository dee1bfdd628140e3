//! Deliberate bugs (mutants) in the LDAP server, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry("ldap-lists-all-users", Core(LdapListsAllUsers), InWhole(plan!("regressions/ldap-access")))
        .with_description("An LDAP app lists users whom its access rule does not admit.")
        .violates("guarantee: an LDAP app sees only its own users"),
    mutant_entry("ldap-user-reads-all", Core(LdapUserReadsAll), InWhole(plan!("regressions/ldap-access")))
        .with_description("A connection that is bound as a user reads the entries of other users.")
        .violates("guarantee: only an app's bind account searches its users"),
    mutant_entry("ldap-keeps-identity", Core(LdapFailedBindKeepsIdentity), InWhole(plan!("regressions/ldap-access")))
        .with_description("A connection keeps its previous identity after a failed bind.")
        .violates("guarantee: a failed LDAP bind leaves the connection anonymous"),
    mutant_entry("ldap-bind-skips-rule", Core(LdapBindSkipsRule), InWhole(plan!("regressions/ldap-access")))
        .with_description("A user binds to an app whose access rule does not admit them.")
        .violates("guarantee: every way to reach an app passes its access rule"),
    mutant_entry(
        "ldap-bind-skips-factor",
        Core(LdapBindSkipsSecondFactor),
        InWhole(plan!("regressions/ldap-access")),
    )
    .with_description("A user who has a second factor binds with their account password.")
    .violates("guarantee: a password alone never signs in a user who has a second factor"),
    mutant_entry("ldap-binding-unchecked", Core(LdapBindingUnchecked), InWhole(plan!("regressions/ldap-access")))
        .with_description("An open LDAP connection keeps its access after its credentials are revoked.")
        .violates("guarantee: signing a user out ends their LDAP connections on every node"),
    mutant_entry("ldap-guesses-unlimited", Core(LdapGuessesUnlimited), InWhole(plan!("regressions/ldap-access")))
        .with_description("Failed LDAP binds are not rate limited.")
        .violates("manual: a node allows ten failed binds for each user"),
];
