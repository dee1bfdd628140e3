//! Actions for invitation and reset links. An administrator creates a link, and its bearer can open it and set a
//! password once.

use serde::{Deserialize, Serialize};

/// Makes an invitation, which is a link by which a user sets their first password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invite {
    #[serde(rename = "invite")]
    pub link: String,
    pub user: String,
    pub session: String,
}

/// Makes a link by which a user replaces their password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reset {
    #[serde(rename = "reset")]
    pub link: String,
    pub user: String,
    pub session: String,
}

/// Opens a link without setting a password, as an email link scanner does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpenLink {
    #[serde(rename = "open-link")]
    pub link: String,
}

/// Sets a password by a link, and signs in with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UseLink {
    #[serde(rename = "use-link")]
    pub link: String,
    pub password: String,
    #[serde(rename = "as")]
    pub name: Option<String>,
    /// Whether the holder of the link can present the user's second factor. A thief who read the e-mail cannot.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub factor: bool,
}

/// A user sets up an authenticator app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddFactor {
    /// The user's session. It ends when the authenticator app is set up.
    #[serde(rename = "add-factor")]
    pub session: String,
}
