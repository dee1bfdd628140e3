//! Actions for scopes and all other CRUD collections. A new collection needs no action of its own.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefineScope {
    #[serde(rename = "define-scope")]
    pub scope: String,
    /// The text that the consent page shows for the scope.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Claims with fixed values, which are added to those that the scope already maps.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub claims: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveScope {
    #[serde(rename = "remove-scope")]
    pub scope: String,
}

/// Creates an object in a CRUD collection, or changes the named fields of an existing one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Put {
    /// The collection and the id of the object, as in `scopes/read`.
    #[serde(rename = "put")]
    pub member: String,
    pub fields: Value,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Remove {
    /// The collection and the id of the object, as in `scopes/read`.
    #[serde(rename = "remove")]
    pub member: String,
}
