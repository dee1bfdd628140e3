//! Actions of the authorization code flow: authorize, redeem, refresh and revoke consent.

use serde::{Deserialize, Serialize};

/// Obtains an authorization code for an app, using a user's session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Authorize {
    #[serde(rename = "authorize")]
    pub code: String,
    /// The app: a public client, or one with `app`.
    pub client: String,
    pub session: String,
    /// Whether the user grants consent if prompted.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub allows: bool,
    /// Whether the app requests the `offline_access` scope.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub offline: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Redeem {
    #[serde(rename = "redeem")]
    pub code: String,
    /// A name for the access token, by which later steps and expectations refer to it.
    #[serde(rename = "as")]
    pub token: Option<String>,
}

impl Redeem {
    /// Redeems a code without naming the access token.
    pub(crate) fn new(code: String) -> Redeem {
        Redeem { code, token: None }
    }
}

/// Exchanges the refresh token that came from a code, as the app or as a thief who has a copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Refresh {
    #[serde(rename = "refresh")]
    pub code: String,
    /// Whether an attacker sends the request, with a stolen copy of the token.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub stolen: bool,
    /// Whether the answer gets lost. Then the next refresh presents the same token again.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub lost: bool,
    /// A name for the access token, by which later steps and expectations refer to it.
    #[serde(rename = "as")]
    pub token: Option<String>,
}

/// A user revokes their consent for an app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TakeBack {
    #[serde(rename = "revoke-consent")]
    pub client: String,
    pub session: String,
}
