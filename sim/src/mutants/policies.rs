//! Deliberate bugs (mutants) in policies, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("password-policy-ignored", Core(PasswordPolicyIgnored), InWhole(plan!("regressions/two-factor-policy")))
        .effect("An administrator can assign a common password although a password policy is set.")
        .violates("manual: password checks"),
    mutant("later-policy-wins", Core(LaterPolicyWins), InWhole(plan!("regressions/two-factor-policy")))
        .effect("Of two concurrent policies, the later one applies even if it is laxer.")
        .violates("guarantee: a partition never weakens a policy"),
    mutant(
        "policy-unchecked-on-session",
        Core(PolicyUncheckedOnSession),
        InWhole(plan!("regressions/two-factor-policy")),
    )
    .effect("A session with one factor stays valid after a policy requires two.")
    .violates("guarantee: a policy applies to existing sessions and tokens"),
    mutant(
        "policy-unchecked-on-grant",
        Core(PolicyUncheckedOnGrant),
        InWhole(plan!("regressions/two-factor-policy")),
    )
    .effect("Tokens from a sign-in with one factor stay valid after a policy requires two.")
    .violates("guarantee: a policy applies to existing sessions and tokens"),
    mutant(
        "enrolment-ticket-opens-session",
        Core(EnrolmentTicketOpensSession),
        InWhole(plan!("regressions/enrolment")),
    )
    .effect("The second-factor check accepts an enrolment ticket with any code.")
    .violates("guarantee: an enrolment ticket opens only the enrolment pages"),
    mutant(
        "enrolment-after-reset-needs-no-link",
        Core(EnrolmentAfterResetNeedsNoLink),
        InWhole(plan!("regressions/enrolment")),
    )
    .effect("After a user's factors were reset, their password is enough to set up a new one.")
    .violates("guarantee: enrolment after a reset requires a link"),
    mutant("concurrent-enrolments-valid", Core(ConcurrentEnrolmentsValid), InWhole(plan!("regressions/enrolment")))
        .effect("Two concurrent first enrolments do not invalidate each other.")
        .violates("guarantee: the safer value wins"),
];
