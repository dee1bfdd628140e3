//! The body of error responses.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The request header that lists the side effects which the caller confirms, separated by commas.
pub const CONFIRM_HEADER: &str = "symbolon-confirm";

/// An error of the admin API. The OAuth endpoints use the format of RFC 6749 instead.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ErrorBody {
    /// A stable name for programs, such as `not_found`.
    pub error: String,
    /// A description for users. Its wording may change between versions.
    pub message: String,
    /// The message in a form for programs. Absent from some errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<ErrorReason>,
}

/// The parts of an error message that do not depend on its wording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorReason {
    /// The stable message ID, such as `object_already_exists`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The values of the message's placeholders, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub args: BTreeMap<String, String>,
    /// The request field that is invalid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
}

impl ErrorReason {
    /// Copies the parts of a message. `None` if it has neither an ID nor a field.
    pub fn from_parts(id: Option<&str>, args: &[(&str, String)], field: Option<&str>) -> Option<ErrorReason> {
        (id.is_some() || field.is_some()).then(|| ErrorReason {
            id: id.map(str::to_owned),
            args: args.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
            field: field.map(str::to_owned),
        })
    }
}
