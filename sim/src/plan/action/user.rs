//! Actions with which operators manage users.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddUser {
    #[serde(rename = "add-user")]
    pub user: String,
    /// The user's password. A user without one sets it later by an invitation.
    pub password: Option<String>,
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub admin: bool,
}

/// Gives a user another password, which ends their sessions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetPassword {
    #[serde(rename = "set-password")]
    pub user: String,
    pub password: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DisableUser {
    #[serde(rename = "disable-user")]
    pub user: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EnableUser {
    #[serde(rename = "enable-user")]
    pub user: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteUser {
    #[serde(rename = "delete-user")]
    pub user: String,
}

/// The password that is sent for one in a plan. It gets a fixed suffix, so that plans can use readable ones that a node
/// would refuse as easy to guess. The password of the users that every run starts with stays as it is.
pub(crate) fn sent_password(password: &str) -> String {
    let suffix = if password == symbolon_core::testkit::PASSWORD { "" } else { " kqz7-vwm2-hd9x" };
    format!("{password}{suffix}")
}
