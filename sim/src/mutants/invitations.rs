//! Deliberate bugs (mutants) in invitations, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, DirectedScenario, mutant};
use crate::active_mutant::ActiveMutant::Core;

const USED_UP_SCENARIO: &DirectedScenario = plan!("regressions/invitation-used-up");
const ENDED_SCENARIO: &DirectedScenario = plan!("regressions/invitation-ended");
const PARTITION_SCENARIO: &DirectedScenario = plan!("regressions/invitation-in-a-partition");
const NODE_SCENARIO: &DirectedScenario = plan!("regressions/node-invitation-revoked");

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("invite-limit-ignored", Core(InvitationLimitIgnored), InWhole(USED_UP_SCENARIO))
        .effect("A reusable invitation creates more accounts than its limit allows.")
        .violates("guarantee: a node admits only the uses that an invitation has left"),
    mutant("invite-grants-role", Core(InvitationGrantsRole), InWhole(USED_UP_SCENARIO))
        .effect("An invitation can have the administrator or help desk group as a preset group.")
        .violates("guarantee: an invitation never creates an administrator or a help desk member"),
    mutant("invite-grants-recreated-group", Core(InvitationGrantsRecreatedGroup), InWhole(USED_UP_SCENARIO))
        .effect("An invitation grants a new group that has the name of a deleted preset group.")
        .violates("guarantee: a group that is created again starts without members"),
    mutant("invite-uses-lost", Core(InvitationUsesLostInMerge), InWhole(PARTITION_SCENARIO))
        .effect("Concurrent uses of an invitation overwrite each other in the merge.")
        .violates("guarantee: after a partition, every use of an invitation counts and an excess is shown"),
    mutant("invite-outlives-revocation", Core(InvitationOutlivesRevocation), InWhole(ENDED_SCENARIO))
        .effect("A revoked invitation link still creates accounts.")
        .violates("guarantee: a revocation is permanent"),
    mutant("invite-outlives-role", Core(InvitationOutlivesRole), InWhole(ENDED_SCENARIO))
        .effect("An invitation works again when its demoted creator becomes an administrator again.")
        .violates("guarantee: an invitation ends with its creator's role"),
    mutant("invite-outlives-disabling", Core(InvitationOutlivesDisabling), InWhole(ENDED_SCENARIO))
        .effect("An invitation works again when its disabled creator is enabled.")
        .violates("guarantee: enabling a user revives nothing"),
    mutant("revoked-invite-admits-node", Core(RevokedNodeInvitationAccepted), InWhole(NODE_SCENARIO))
        .effect("A node joins with an invitation that was revoked.")
        .violates("guarantee: every node that has received a revocation refuses the invitation"),
];
