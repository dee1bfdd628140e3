//! Actions that control which users may use an app.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DenyApp {
    #[serde(rename = "deny-app")]
    pub client: String,
    pub user: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AllowApp {
    #[serde(rename = "allow-app")]
    pub client: String,
    pub user: String,
}

/// Sets which groups may use an app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RestrictApp {
    #[serde(rename = "restrict-app")]
    pub client: String,
    /// The allowed groups. An empty list denies all users, and `None` allows all users.
    #[serde(rename = "for")]
    pub groups: Option<Vec<String>>,
}
