//! Mutants in invitations.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, DirectedScenario, bug};
use crate::active_mutant::ActiveMutant::Core;

const USED_UP_SCENARIO: &DirectedScenario = plan!("regressions/invitation-used-up");
const ENDED_SCENARIO: &DirectedScenario = plan!("regressions/invitation-ended");
const PARTITION_SCENARIO: &DirectedScenario = plan!("regressions/invitation-in-a-partition");
const NODE_SCENARIO: &DirectedScenario = plan!("regressions/node-invitation-revoked");

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("invite-limit-ignored", Core(InvitationLimitIgnored), InWhole(USED_UP_SCENARIO))
        .does("A reusable invitation creates more accounts than its limit allows.")
        .breaks("guarantee: a node admits only the uses that an invitation has left"),
    bug("invite-grants-role", Core(InvitationGrantsRole), InWhole(USED_UP_SCENARIO))
        .does("An invitation can have the administrator or help desk group as a preset group.")
        .breaks("guarantee: an invitation never creates an administrator or a help desk member"),
    bug("invite-grants-recreated-group", Core(InvitationGrantsRecreatedGroup), InWhole(USED_UP_SCENARIO))
        .does("An invitation grants a new group that has the name of a deleted preset group.")
        .breaks("guarantee: a group that is created again starts without members"),
    bug("invite-uses-lost", Core(InvitationUsesLostInMerge), InWhole(PARTITION_SCENARIO))
        .does("Concurrent uses of an invitation overwrite each other in the merge.")
        .breaks("guarantee: after a partition, every use of an invitation counts and an excess is shown"),
    bug("invite-outlives-revocation", Core(InvitationOutlivesRevocation), InWhole(ENDED_SCENARIO))
        .does("A revoked invitation link still creates accounts.")
        .breaks("guarantee: a revocation is permanent"),
    bug("invite-outlives-role", Core(InvitationOutlivesRole), InWhole(ENDED_SCENARIO))
        .does("An invitation works again when its demoted creator becomes an administrator again.")
        .breaks("guarantee: an invitation ends with its creator's role"),
    bug("invite-outlives-disabling", Core(InvitationOutlivesDisabling), InWhole(ENDED_SCENARIO))
        .does("An invitation works again when its disabled creator is enabled.")
        .breaks("guarantee: enabling a user revives nothing"),
    bug("revoked-invite-admits-node", Core(RevokedNodeInvitationAccepted), InWhole(NODE_SCENARIO))
        .does("A node joins with an invitation that was revoked.")
        .breaks("guarantee: every node that has received a revocation refuses the invitation"),
];
