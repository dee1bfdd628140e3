//! The mail server test, `POST /api/admin/mail/test`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The request to send a test email.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestMailBody {
    /// The recipient's address.
    pub to: String,
}

/// A test email that the mail server accepted.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TestMailResult {
    /// The recipient's address.
    pub to: String,
    /// The mail server's response.
    pub answer: String,
}
