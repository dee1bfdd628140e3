//! Signing in, under `/api/auth`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// The request body of `POST /api/auth/login`.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Credentials {
    /// The username.
    pub username: String,
    /// The password.
    #[schemars(with = "String")]
    pub password: Zeroizing<String>,
    /// A TOTP code or recovery code, for users who have a second factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub code: Option<Zeroizing<String>>,
}

/// The caller's session.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CurrentSession {
    /// The username.
    pub user: String,
    /// The user's subject identifier.
    pub sub: String,
    /// The user's current groups.
    pub groups: Vec<String>,
    /// Whether the user is an administrator.
    pub admin: bool,
    /// Whether the user is a help desk member.
    #[schemars(with = "bool")]
    pub helper: Option<bool>,
    /// When the session expires, in Unix seconds.
    pub expires: u64,
}
