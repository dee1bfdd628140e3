//! Groups, under `/api/admin/groups`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::page::PageItem;

/// A group.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GroupResponse {
    /// The original group name, which a rename does not change.
    pub name: String,
    /// The current name, if the group was renamed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_name: Option<String>,
    /// The further names that are reserved for the group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The profile fields.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

impl PageItem for GroupResponse {
    fn id(&self) -> &str {
        &self.name
    }
}

/// The groups that confer roles. In a request, an omitted group keeps its value.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleGroupNames {
    /// The group whose members are administrators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admin_group: Option<String>,
    /// The group whose members form the help desk. Empty if the role is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helper_group: Option<String>,
}
