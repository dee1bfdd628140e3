//! Actions that write and read many objects of any kind, by paths that resemble those of the admin API.
//!
//! TOML has no null, so the string `"null"` stands for it.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Sends one request for each path, all at once. Null deletes the object, and a table creates or patches it.
///
/// | Path | Value |
/// |---|---|
/// | `clients/ID`, `users/NAME`, `groups/NAME`, `settings/SECTION`, `scopes/ID` and other plain collections | The fields |
/// | `clients/ID/denied/USER`, `users/NAME/disabled`, `users/NAME/groups/GROUP` | True or false |
/// | `users/NAME/name` | The new name |
/// | `users/NAME/merge` | The duplicate to merge into the user |
/// | `users/NAME/offboarding` | The seconds until the offboarding |
/// | `retired-hosts/HOST` | Null, which releases the host |
/// | `role-groups` | `admin_group` and `helper_group` |
/// | `tokens/NAME` | The API token's owner |
/// | `scim/SOURCE/token` | The owner of a new token, which the source then uses |
/// | `scim/SOURCE/Users/EXTERNAL_ID`, `scim/SOURCE/Groups/EXTERNAL_ID` | The attributes; `members` lists external IDs |
/// | `configuration/NAME` | The objects to apply by path, and the flags `adopt`, `delete` and `overwrite` |
/// | `import/SOURCE` | The `sub` of each user, by name |
/// | `conflicts/PATH` | The node whose version to use, or `merged` |
///
/// A configuration's `notes` lists, for some codes, all notes that its plan must have, each as `NAME.FIELD`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EditObjects {
    #[serde(rename = "edit")]
    pub objects: Map<String, Value>,
}

/// Requires that the node shows exactly these values now. Null means that there is no such object.
///
/// An object has the fields that differ from their defaults, and `conflicts` and `suspended` after conflicting edits.
/// Besides the paths of objects, there are these lookups:
///
/// | Path | Value |
/// |---|---|
/// | `clients/ID/admits/USER` | Whether the user may use the app |
/// | `names/NAME` | The user who signs in with this name |
/// | `sites/HOST`, `mcp/HOST` | The forward auth app or the MCP server for `https://HOST` |
/// | `hosts/HOST` | The app that the shared forward auth endpoint selects for `https://HOST` |
/// | `providers/NAME` | Whether the provider is offered |
/// | `users/NAME/grace-days` | The days that remain to enroll without a link, rounded up |
/// | `webhooks/NAME/signatures` | The number of secrets that sign a delivery |
/// | `conflicts/COLLECTION` | The IDs of its objects that have a conflict |
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InspectObjects {
    #[serde(rename = "inspect")]
    pub objects: Map<String, Value>,
    /// The fields that are compared only where they are stated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<String>,
}
