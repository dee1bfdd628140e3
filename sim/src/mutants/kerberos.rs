//! Mutants in Kerberos sign-in and HBAC rules.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("kerberos-replay-accepted", Core(KerberosReplayAccepted), InWhole(plan!("regressions/kerberos")))
        .does("A Kerberos authenticator that has opened a session opens another.")
        .breaks("guarantee: a Kerberos authenticator is used once in a connected cluster"),
    bug("kerberos-wrapping-hashed", Core(KerberosWrappingHashed), InWhole(plan!("regressions/kerberos")))
        .does("A used Kerberos token is accepted again after its unauthenticated parts are changed.")
        .breaks("guarantee: a Kerberos authenticator is used once in a connected cluster"),
    bug("kerberos-realm-unchecked", Core(KerberosRealmUnchecked), InWhole(plan!("regressions/kerberos")))
        .does("A principal of another realm signs in as the directory user with the same name.")
        .breaks("guarantee: a ticket maps only to the directory user with that principal"),
    bug("kerberos-matches-local-user", Core(KerberosMatchesLocalUser), InWhole(plan!("regressions/kerberos")))
        .does("A principal signs in as the local user with the same name.")
        .breaks("guarantee: a ticket maps only to the directory user with that principal"),
    bug("kerberos-counts-as-fresh", Core(KerberosCountsAsFresh), InWhole(plan!("regressions/kerberos")))
        .does("A Kerberos session satisfies a request for a recent sign-in.")
        .breaks("guarantee: Kerberos is never a fresh sign-in"),
    bug("kerberos-undoes-sign-out", Core(KerberosUndoesSignOut), InWhole(plan!("regressions/kerberos")))
        .does("The sign-in page requests a ticket right after the user has signed out.")
        .breaks("manual: after signing out, the form is shown"),
    bug("disabled-hbac-rule-allows", Core(DisabledHbacRuleAllows), InWhole(plan!("regressions/kerberos")))
        .does("A disabled HBAC rule grants access.")
        .breaks("manual: only enabled HBAC rules grant access"),
    bug("hbac-removal-deferred", Core(HbacRemovalDeferred), InWhole(plan!("regressions/kerberos")))
        .does("A recheck keeps the members of the HBAC group when the rules allow no user.")
        .breaks("guarantee: unreadable HBAC rules grant no access"),
];
