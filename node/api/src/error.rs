//! The body of error responses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An error of the admin API. The OAuth endpoints use the format of RFC 6749 instead.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ErrorBody {
    /// A stable name for programs, such as `not_found`.
    pub error: String,
    /// A description for users. Its wording may change between versions.
    pub message: String,
}
