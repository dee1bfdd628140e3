//! Actions that create, revoke and redeem node invitations.

use serde::{Deserialize, Serialize};

/// An administrator creates an invitation for a new node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InviteNode {
    #[serde(rename = "invite-node")]
    pub invitation: String,
}

/// An administrator revokes a node invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeNodeInvitation {
    #[serde(rename = "revoke-node-invitation")]
    pub invitation: String,
}

/// A newcomer presents an invitation to the node of the step. If it is admitted, it starts for the first time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Join {
    #[serde(rename = "join")]
    pub node: String,
    pub invitation: String,
}
