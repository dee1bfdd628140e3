//! The status and the deliveries of webhooks, `/api/admin/webhooks`. The settings section `webhook.NAME` configures one.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// All webhooks.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WebhookList {
    /// The webhooks, by name.
    pub webhooks: Vec<WebhookStatus>,
}

/// A webhook, as the responding node knows it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WebhookStatus {
    /// The webhook's name.
    pub name: String,
    /// The receiver's URL. Its path is hidden from tokens that cannot change the webhook.
    pub url: String,
    /// The event filter. An empty list selects all events.
    pub events: Vec<String>,
    /// `active`, `failing`, `paused`, or `disabled` after a 410 response.
    pub state: String,
    /// The number of audit entries that have not been sent or filtered out yet.
    pub pending: usize,
    /// The number of messages that await a retry.
    pub failing: usize,
    /// The latest error, while messages are failing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// A webhook's delivery log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WebhookDeliveries {
    /// The latest attempt for each of the latest 50 messages, newest first.
    pub deliveries: Vec<WebhookDelivery>,
}

/// An attempt to deliver a message.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WebhookDelivery {
    /// The `webhook-id` header, which is the `entry_id` of the audit entry.
    pub id: String,
    /// The message's type.
    pub event: String,
    /// When the attempt ended, in Unix milliseconds.
    pub at_ms: u64,
    /// The name of the sending node.
    pub node: String,
    /// Whether the receiver accepted the message.
    pub delivered: bool,
    /// The HTTP status, if the receiver responded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// Why the attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// A new signing secret.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct WebhookSecret {
    /// The secret. It is returned only once.
    #[schemars(with = "String")]
    pub secret: Zeroizing<String>,
}
