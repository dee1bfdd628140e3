//! A user's app passwords, under `/api/admin/users/{name}/app-passwords`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A user's app passwords that are not revoked.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AppPasswordList {
    /// The passwords, oldest first.
    pub app_passwords: Vec<AppPasswordInfo>,
}

/// The metadata of an app password.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AppPasswordInfo {
    /// The password's ID, which is not secret.
    pub id: String,
    /// The name that the user chose.
    pub name: String,
    /// The ID of the app that the password opens.
    pub client_id: String,
    /// When the password was created, in Unix seconds.
    pub created: u64,
    /// When the password expires, in Unix seconds. `null` if it never does.
    #[serde(deserialize_with = "Option::deserialize")]
    pub expires: Option<u64>,
    /// Whether the password is accepted. It is suspended while its user does not have access to the app.
    #[schemars(extend("enum" = ["active", "suspended", "expired"]))]
    pub status: String,
}
