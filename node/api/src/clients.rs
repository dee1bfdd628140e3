//! OAuth clients, under `/api/admin/clients`.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use crate::page::PageItem;

/// A client with its access rule. Fields that the schema skips are described by the core's `Client` and `AppRule`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClientResponse {
    /// The client ID.
    pub client_id: String,
    /// When the client was created, in Unix seconds.
    pub client_id_issued_at: u64,
    /// The app's protocol, which follows from its fields and cannot be changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("type" = "string", "enum" = ["openid", "forward_auth", "ldap", "saml", "mcp"]))]
    pub protocol: Option<String>,
    /// The display name.
    #[schemars(skip)]
    pub client_name: String,
    /// How the client authenticates, such as `client_secret_basic`.
    #[schemars(skip)]
    pub token_endpoint_auth_method: String,
    /// The recipe that created the client, and its parameters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub recipe: Option<BTreeMap<String, String>>,
    /// The groups whose members have access. If absent, all users have access.
    #[serde(rename = "for", skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub groups: Option<BTreeSet<String>>,
    /// `required` if users must sign in with a second factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub second_factor: Option<String>,
    /// Access rules that were set concurrently. A user must belong to a group from each list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub for_each_of: Vec<BTreeSet<String>>,
    /// The groups in `for` that do not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undefined_groups: Vec<String>,
    /// The scopes in `scope` that do not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undefined_scopes: Vec<String>,
    /// The users who are denied access. Returned only when a single client is read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub denied: Vec<String>,
    /// The remaining profile fields, named as in RFC 7591.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

impl PageItem for ClientResponse {
    fn id(&self) -> &str {
        &self.client_id
    }
}

/// The details of the cluster that an app's settings contain.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AppConnection {
    /// The issuer URL, without a trailing slash.
    pub issuer: String,
    /// The origin of each member, ordered by node name.
    pub nodes: Vec<String>,
    /// The CA certificate that the app must trust, in PEM format, if it is the cluster's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Further values of the app's protocol, such as a port or a certificate.
    pub facts: BTreeMap<String, String>,
}

/// A new client and its secret. Clients decode it as [`ClientResponse`] and [`ClientSecret`].
#[derive(Clone, Serialize, JsonSchema)]
pub struct CreatedClient {
    /// The client.
    #[serde(flatten)]
    #[schemars(skip)]
    pub client: ClientResponse,
    /// The client secret, which is returned only once.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub client_secret: Option<Zeroizing<String>>,
}

/// A client's credentials.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct ClientSecret {
    /// The client ID.
    pub client_id: String,
    /// The client secret, if the client has one. It is returned only once.
    #[schemars(with = "Option<String>")]
    pub client_secret: Option<Zeroizing<String>>,
}
