//! Actions of the device flow (RFC 8628): a device displays a code, a user approves or denies it, and the device
//! polls for tokens.

use serde::{Deserialize, Serialize};

/// A device requests a user code to display (RFC 8628).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Device {
    #[serde(rename = "device")]
    pub device: String,
    /// The client that runs on the device. It must have `devices`.
    pub client: String,
}

/// A user enters a device's user code, and approves or denies the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AnswerDevice {
    #[serde(rename = "answer-device")]
    pub device: String,
    pub session: String,
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub refuses: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PollDevice {
    #[serde(rename = "poll-device")]
    pub device: String,
}
