//! Reusable invitation links, under `/api/admin/invitations`.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::page::PageItem;

/// The request body that creates an invitation link.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct InvitationBody {
    /// A note that only administrators see.
    pub description: String,
    /// The time until the link expires, in seconds: from 1 minute to 28 days. The default is 7 days.
    pub expires_in_s: Option<u64>,
    /// The number of accounts that the link may create, from 1 to 1000. The default is 1.
    pub max_uses: Option<u32>,
    /// The groups of new users. The administrator and help desk groups are not allowed.
    pub groups: BTreeSet<String>,
}

/// A new invitation link.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct CreatedInvitation {
    /// The invitation's ID.
    pub id: String,
    /// The link. It is returned only once.
    pub link: String,
    /// When the link expires, in Unix seconds.
    pub expires: u64,
}

/// An invitation, without its link.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct InvitationResponse {
    /// The invitation's ID.
    pub id: String,
    /// A note that only administrators see.
    pub description: String,
    /// Whether the link works, and if not, why.
    #[schemars(extend("enum" = ["open", "used_up", "expired", "revoked", "invalidated"]))]
    pub status: String,
    /// The administrator who created it, or `null` for the operator.
    #[serde(deserialize_with = "Option::deserialize")]
    pub created_by: Option<String>,
    /// When it was created, in Unix seconds.
    pub created: u64,
    /// When it expires, in Unix seconds.
    pub expires: u64,
    /// The groups that new users receive.
    pub groups: BTreeSet<String>,
    /// The preset groups that are no longer granted, because they were deleted or now grant a role.
    pub dropped_groups: BTreeSet<String>,
    /// The number of accounts that it may create.
    pub max_uses: u32,
    /// The number of accounts that it has created.
    pub uses: usize,
    /// By how many accounts `uses` exceeds `max_uses`, after concurrent uses on different nodes.
    pub excess_uses: usize,
    /// The accounts that it has created, oldest first.
    pub users: Vec<JoinedUser>,
}

/// An account that was created with an invitation.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JoinedUser {
    /// The username.
    pub username: String,
    /// The subject identifier.
    pub sub: String,
    /// When the account was created, in Unix seconds.
    pub joined: u64,
    /// Whether the account no longer exists. Another user may have the username now.
    pub deleted: bool,
}

impl PageItem for InvitationResponse {
    fn id(&self) -> &str {
        &self.id
    }
}
