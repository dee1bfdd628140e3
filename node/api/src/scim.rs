//! SCIM sources and their tokens, under `/api/admin/scim-sources`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::page::PageItem;

/// A service that provisions users and groups. The settings section `scim.NAME` configures it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScimSourceInfo {
    /// The source's name.
    pub name: String,
    /// The SCIM base URL to enter at the source.
    pub url: String,
    /// The provider through which its users sign in; empty if there is none.
    pub provider: String,
    /// Whether its requests are refused with 503.
    pub paused: bool,
    /// The number of its users, including disabled ones.
    pub users: usize,
    /// The number of its groups.
    pub groups: usize,
    /// The number of its active tokens.
    pub tokens: usize,
    /// Whether it has no token that works for another 30 days.
    pub needs_token: bool,
}

impl PageItem for ScimSourceInfo {
    fn id(&self) -> &str {
        &self.name
    }
}

/// The request body that creates a source's token.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewScimToken {
    /// A name of up to 64 bytes that no active API token has. Defaults to `scim-SOURCE`, with a number if needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The lifetime in seconds, from 1 minute to 366 days. Defaults to 366 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<u64>,
    /// The username of the administrator who owns the token. Defaults to the signed-in user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
}

/// The request body that decides who a source's new user is.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScimLink {
    /// The `userName` that the source sends.
    pub user_name: String,
    /// The username of the existing user whom the source takes over. Without it, the source creates a separate user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}
