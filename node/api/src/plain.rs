//! The API type for entries of collections with generic CRUD routes, such as `/api/admin/scopes`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::page::PageItem;

/// An entry of any plain collection.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlainEntry {
    /// The entry's ID.
    pub id: String,
    /// The fields that the collection defines.
    #[serde(flatten)]
    pub fields: Map<String, Value>,
}

impl PageItem for PlainEntry {
    fn id(&self) -> &str {
        &self.id
    }
}
