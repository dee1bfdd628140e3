//! Actions that start and end user sessions.

use serde::{Deserialize, Serialize};

use super::TrueFlag;

/// Opens a session on each node of the step. Later operator steps on such a node use the last administrator session
/// that was opened there without `as`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    #[serde(rename = "login")]
    pub user: String,
    pub password: String,
    #[serde(rename = "as")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Logout {
    #[serde(rename = "logout")]
    pub session: String,
}

/// Ends every session of a user that was opened until now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndSessions {
    #[serde(rename = "end-sessions")]
    pub user: String,
}

/// Revokes all sessions and tokens in the cluster, and replaces the keys that encrypted them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndEverything {
    #[serde(rename = "end-everything")]
    pub yes: TrueFlag,
}
