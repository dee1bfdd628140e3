//! Actions that register, edit and delete clients.

use serde::{Deserialize, Serialize};
use symbolon_core::state::ClientAuthMethod;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateClient {
    /// The client's name in the plan, and its `client_name` unless another is given.
    #[serde(rename = "create-client")]
    pub client: String,
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub auth: Auth,
    pub name: Option<String>,
    /// The scopes that the client may ask for, separated by spaces.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scope: String,
    /// Whether the client may introspect every token, and not only its own ones.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub audits: bool,
    /// Whether a confidential client uses the authorization code flow. Public clients use it by default.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub app: bool,
    /// Whether the client uses the device flow (RFC 8628) instead of the authorization code flow.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub devices: bool,
    /// Whether the client requires user consent.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub asks: bool,
    /// Whether the client receives back-channel logout notifications.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub hears: bool,
    /// Whether the client sends no PKCE challenge, like Gitea. Such a client needs a secret.
    #[serde(default, rename = "without-pkce", skip_serializing_if = "crate::plan::is_default")]
    pub without_pkce: bool,
}

/// Registers clients that differ only in name: `create-clients = "shop"` creates shop-1, shop-2 and so on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateClients {
    #[serde(rename = "create-clients")]
    pub prefix: String,
    pub count: usize,
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub auth: Auth,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scope: String,
}

/// Changes a client's profile. Omitted fields keep their values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EditClient {
    #[serde(rename = "edit-client")]
    pub client: String,
    pub name: Option<String>,
    pub scope: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteClient {
    #[serde(rename = "delete-client")]
    pub client: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RotateSecret {
    #[serde(rename = "rotate-secret")]
    pub client: String,
}

/// How a client authenticates at the token endpoint. A client without a secret is public.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Auth {
    #[default]
    None,
    /// The client sends its secret in the `Authorization` header.
    ClientSecretBasic,
    /// The client sends its secret in the form body.
    ClientSecretPost,
}

impl Auth {
    pub(crate) fn method(self) -> ClientAuthMethod {
        match self {
            Auth::None => ClientAuthMethod::None,
            Auth::ClientSecretBasic => ClientAuthMethod::SecretBasic,
            Auth::ClientSecretPost => ClientAuthMethod::SecretPost,
        }
    }

    /// The registered name (RFC 7591).
    pub fn name(self) -> &'static str {
        self.method().name()
    }
}

impl CreateClients {
    pub(crate) fn client_names(&self) -> impl Iterator<Item = String> + '_ {
        (1..=self.count).map(|number| format!("{}-{number}", self.prefix))
    }

    /// The clients one by one, as if each had a step of its own.
    pub fn individual_steps(&self) -> impl Iterator<Item = CreateClient> + '_ {
        let one =
            |client| CreateClient { client, auth: self.auth, scope: self.scope.clone(), ..CreateClient::default() };
        self.client_names().map(one)
    }
}
