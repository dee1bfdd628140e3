//! Mutants in policies.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("password-policy-ignored", Core(PasswordPolicyIgnored), InWhole(plan!("regressions/two-factor-policy")))
        .does("An administrator can assign a common password although a password policy is set.")
        .breaks("manual: password checks"),
    bug("later-policy-wins", Core(LaterPolicyWins), InWhole(plan!("regressions/two-factor-policy")))
        .does("Of two concurrent policies, the later one applies even if it is laxer.")
        .breaks("guarantee: a partition never weakens a policy"),
    bug(
        "policy-unchecked-on-session",
        Core(PolicyUncheckedOnSession),
        InWhole(plan!("regressions/two-factor-policy")),
    )
    .does("A session with one factor stays valid after a policy requires two.")
    .breaks("guarantee: a policy applies to existing sessions and tokens"),
    bug("policy-unchecked-on-grant", Core(PolicyUncheckedOnGrant), InWhole(plan!("regressions/two-factor-policy")))
        .does("Tokens from a sign-in with one factor stay valid after a policy requires two.")
        .breaks("guarantee: a policy applies to existing sessions and tokens"),
    bug("enrolment-ticket-opens-session", Core(EnrolmentTicketOpensSession), InWhole(plan!("regressions/enrolment")))
        .does("The second-factor check accepts an enrolment ticket with any code.")
        .breaks("guarantee: an enrolment ticket opens only the enrolment pages"),
    bug(
        "enrolment-after-reset-needs-no-link",
        Core(EnrolmentAfterResetNeedsNoLink),
        InWhole(plan!("regressions/enrolment")),
    )
    .does("After a user's factors were reset, their password is enough to set up a new one.")
    .breaks("guarantee: enrolment after a reset requires a link"),
    bug("concurrent-enrolments-valid", Core(ConcurrentEnrolmentsValid), InWhole(plan!("regressions/enrolment")))
        .does("Two concurrent first enrolments do not invalidate each other.")
        .breaks("guarantee: the safer value wins"),
];
