//! API tokens, under `/api/admin/tokens`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::page::PageItem;

/// The metadata of an API token.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ApiTokenInfo {
    /// The token's ID, which is not secret.
    pub id: String,
    /// The token's name.
    pub name: String,
    /// The owner's username.
    pub owner: String,
    /// The administrator who created the token for its owner. Disabling or deleting this user also revokes the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub creator: Option<String>,
    /// The token's role. The owner's current role limits it further.
    #[schemars(extend("enum" = ["admin", "help-desk", "read-only", "scim"]))]
    pub role: String,
    /// The SCIM source to which a token with the role `scim` is confined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The privileges beyond the role: `nodes`, `settings` and `administrators`.
    pub grants: Vec<String>,
    /// When the token was created, in Unix seconds.
    pub created: u64,
    /// When the token expires, in Unix seconds.
    pub expires: u64,
    /// Whether the token is accepted. Disabling or deleting the owner also revokes it.
    #[schemars(extend("enum" = ["active", "expired", "revoked"]))]
    pub status: String,
}

impl PageItem for ApiTokenInfo {
    fn id(&self) -> &str {
        &self.id
    }
}

/// The request body that creates an API token.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewApiToken {
    /// A name of up to 64 bytes that no active token has.
    pub name: String,
    /// The token's role.
    #[schemars(extend("enum" = ["admin", "help-desk", "read-only"]))]
    pub role: String,
    /// Privileges beyond the admin role: `nodes`, `settings` and `administrators`.
    #[serde(default)]
    pub grants: Vec<String>,
    /// The lifetime in seconds, from 1 minute to 366 days. Defaults to 90 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<u64>,
    /// The owner's username. Defaults to the signed-in user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
}

/// A new API token.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct CreatedApiToken {
    /// The token. It is returned only once.
    #[schemars(with = "String")]
    pub token: Zeroizing<String>,
    /// The token's metadata.
    #[serde(flatten)]
    pub info: ApiTokenInfo,
}

/// The request body that transfers an API token.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewOwner {
    /// The new owner's username.
    pub owner: String,
}
