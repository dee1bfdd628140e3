//! Signing keys and wrapping keys, under `/api/admin/keys`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::page::PageItem;

/// A list of signing keys or wrapping keys.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KeyList<K> {
    /// The keys.
    pub keys: Vec<K>,
}

/// The metadata of a signing key.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SigningKeyInfo {
    /// The key ID.
    pub kid: String,
    /// The JWS algorithm, such as `ES256`.
    pub alg: String,
    /// The ID of the node that signs with the key.
    pub owner: String,
    /// The key's lifecycle stage.
    #[schemars(extend("enum" = ["upcoming", "active", "retiring", "withdrawn"]))]
    pub stage: String,
    /// When the key was published, in Unix seconds.
    pub published: u64,
    /// When a retiring key is removed, in Unix seconds.
    #[serde(deserialize_with = "Option::deserialize")]
    pub retires: Option<u64>,
}

impl PageItem for SigningKeyInfo {
    fn id(&self) -> &str {
        &self.kid
    }
}

/// The metadata of a wrapping key.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WrappingKeyInfo {
    /// The key ID.
    pub id: String,
    /// When the key was created, in Unix seconds.
    pub created: u64,
    /// Whether this node has the key.
    pub held: bool,
    /// Whether this node encrypts with the key.
    pub sealing: bool,
}

/// The request body that adds a wrapping key.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewWrappingKey {
    /// 32 bytes in base64url without padding.
    #[schemars(with = "String", extend("pattern" = "^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$"))]
    pub key: Zeroizing<String>,
}
