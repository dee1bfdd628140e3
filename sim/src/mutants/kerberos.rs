//! Deliberate bugs (mutants) in Kerberos sign-in and HBAC rules, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("kerberos-replay-accepted", Core(KerberosReplayAccepted), InWhole(plan!("regressions/kerberos")))
        .effect("A Kerberos authenticator that has opened a session opens another.")
        .violates("guarantee: a Kerberos authenticator is used once in a connected cluster"),
    mutant("kerberos-wrapping-hashed", Core(KerberosWrappingHashed), InWhole(plan!("regressions/kerberos")))
        .effect("A used Kerberos token is accepted again after its unauthenticated parts are changed.")
        .violates("guarantee: a Kerberos authenticator is used once in a connected cluster"),
    mutant("kerberos-realm-unchecked", Core(KerberosRealmUnchecked), InWhole(plan!("regressions/kerberos")))
        .effect("A principal of another realm signs in as the directory user with the same name.")
        .violates("guarantee: a ticket maps only to the directory user with that principal"),
    mutant("kerberos-matches-local-user", Core(KerberosMatchesLocalUser), InWhole(plan!("regressions/kerberos")))
        .effect("A principal signs in as the local user with the same name.")
        .violates("guarantee: a ticket maps only to the directory user with that principal"),
    mutant("kerberos-counts-as-fresh", Core(KerberosCountsAsFresh), InWhole(plan!("regressions/kerberos")))
        .effect("A Kerberos session satisfies a request for a recent sign-in.")
        .violates("guarantee: Kerberos is never a fresh sign-in"),
    mutant("kerberos-undoes-sign-out", Core(KerberosUndoesSignOut), InWhole(plan!("regressions/kerberos")))
        .effect("The sign-in page requests a ticket right after the user has signed out.")
        .violates("manual: after signing out, the form is shown"),
    mutant("disabled-hbac-rule-allows", Core(DisabledHbacRuleAllows), InWhole(plan!("regressions/kerberos")))
        .effect("A disabled HBAC rule grants access.")
        .violates("manual: only enabled HBAC rules grant access"),
    mutant("hbac-removal-deferred", Core(HbacRemovalDeferred), InWhole(plan!("regressions/kerberos")))
        .effect("A recheck keeps the members of the HBAC group when the rules allow no user.")
        .violates("guarantee: unreadable HBAC rules grant no access"),
];
