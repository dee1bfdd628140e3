//! Users and their password links, under `/api/admin/users`.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use crate::page::PageItem;

/// The request body that creates or updates a user.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct UserBody {
    /// All groups of the user. An update removes the user from every other group.
    #[serde(default, deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "BTreeSet<String>")]
    pub groups: Option<BTreeSet<String>>,
    /// The password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub password: Option<Zeroizing<String>>,
    /// An Argon2id password hash, instead of `password`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub password_hash: Option<String>,
    /// The username, which is required for a new user. An update cannot change it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub username: Option<String>,
    /// The profile fields to set. A `null` value removes a field.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

/// Rejects `null`, which could mean either "no groups" or "no change".
fn not_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<BTreeSet<String>>, D::Error> {
    BTreeSet::deserialize(deserializer).map(Some)
}

/// A user, as administrators see them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserResponse {
    /// The original username, which a rename does not change.
    pub username: String,
    /// The current username, if the user was renamed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_username: Option<String>,
    /// The further names that are reserved for the user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The subject identifier.
    pub sub: String,
    /// Whether the user is disabled.
    pub disabled: bool,
    /// The reason and the remedy, if the user counts as disabled only because of concurrent changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspension: Option<String>,
    /// Whether the cluster stores a password for the user.
    pub has_password: bool,
    /// The algorithm of the user's imported password hash, until a sign-in replaces that hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub imported_password_hash: Option<String>,
    /// Whether the user has a second factor.
    pub has_second_factor: bool,
    /// The number of passkeys.
    pub passkeys: usize,
    /// The user's groups, by their original names.
    pub groups: Vec<String>,
    /// The current names of `groups`, if any of them was renamed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_groups: Option<Vec<String>>,
    /// The groups from which an administrator has removed the user, and to which no mapping adds them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed_from: Option<Vec<String>>,
    /// The reason and the remedy, if the user belongs to a role group but does not have its role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role_withheld: Option<String>,
    /// Present if the help desk or a restricted API token could have chosen the user's credentials. Adding the user to
    /// a role group accepts them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exposed_credentials: Option<bool>,
    /// The profile fields.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

impl PageItem for UserResponse {
    fn id(&self) -> &str {
        &self.username
    }
}

/// The identifiers of a new user.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CreatedUser {
    /// The normalized username.
    pub username: String,
    /// The subject identifier.
    pub sub: String,
}

/// The query parameters for creating a password link.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkQuery {
    /// Whether to email the link to the user. The default is `true`.
    pub mail: Option<bool>,
}

/// An invitation or password reset link.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct PasswordLink {
    /// The username.
    pub username: String,
    /// The link, or `null` if it was emailed for a help desk member.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schemars(with = "Option<String>")]
    pub link: Option<Zeroizing<String>>,
    /// When the link expires, in Unix seconds.
    pub expires: u64,
    /// The address to which the link was emailed.
    #[serde(deserialize_with = "Option::deserialize")]
    pub mailed_to: Option<String>,
    /// Names the API tokens that are revoked when the link is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}
