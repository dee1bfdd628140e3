//! Actions that issue, introspect and revoke client tokens.

use serde::{Deserialize, Serialize};

use crate::plan::IntrospectingClient;

/// Gets an access token by client credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Token {
    #[serde(rename = "token")]
    pub token: String,
    pub client: String,
    /// The scopes that are asked for; all of the client's if absent.
    pub scope: Option<String>,
}

/// Introspects a token, and accepts any result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Introspect {
    #[serde(rename = "introspect")]
    pub token: String,
    pub by: IntrospectingClient,
}

/// Revokes a token, as the client to which it was issued.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revoke {
    #[serde(rename = "revoke")]
    pub token: String,
}
