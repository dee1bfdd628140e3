//! Users' sessions, and the apps that have access to their accounts.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A user's sessions and apps.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SessionList {
    /// The browser sessions.
    pub sessions: Vec<BrowserSession>,
    /// The apps that have access to the account.
    pub apps: Vec<AuthorizedApp>,
    /// Whether `sessions` has reached its maximum length, so that the user may have sessions that are not listed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
}

/// A session of a user.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BrowserSession {
    /// The session ID.
    #[schemars(extend("pattern" = "^[0-9a-f]{32}$"))]
    pub id: String,
    /// The browser, such as `Firefox`.
    #[serde(deserialize_with = "Option::deserialize")]
    pub browser: Option<String>,
    /// The operating system, such as `Linux`.
    #[serde(deserialize_with = "Option::deserialize")]
    pub system: Option<String>,
    /// The IP address from which the user signed in.
    #[serde(deserialize_with = "Option::deserialize")]
    pub address: Option<String>,
    /// When the session began, in Unix seconds.
    pub since: u64,
    /// When the session expires, in Unix seconds.
    pub expires: u64,
}

/// An app that has access to a user's account.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AuthorizedApp {
    /// The client ID.
    pub client_id: String,
    /// The display name.
    pub client_name: String,
    /// When access was granted, in Unix seconds.
    pub since: u64,
    /// The granted scopes.
    pub scopes: BTreeSet<String>,
    /// Whether access was granted through the device flow.
    pub device: bool,
    /// Whether access continues after the user signs out.
    pub stays_connected: bool,
}

/// The result of revoking all sessions in the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RevokedSessions {
    /// The usernames of the administrators.
    pub administrators: Vec<String>,
}
