//! Groups, under `/api/admin/groups`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::page::Listed;

/// A group.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GroupResponse {
    /// The group name.
    pub name: String,
    /// The profile fields.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

impl Listed for GroupResponse {
    fn id(&self) -> &str {
        &self.name
    }
}
