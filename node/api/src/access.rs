//! The API responses that explain whether a user or a request has access to an app.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether a user may access an app, and why.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AccessVerdict {
    /// The username.
    pub username: String,
    /// The app's client ID.
    pub client_id: String,
    /// Whether the user has access.
    pub may_use: bool,
    /// An explanation for administrators.
    pub because: String,
    /// Why access is denied, or `null` if it is allowed.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schemars(extend("enum" = [
        "unknown_user", "disabled", "ended_in_directory", "directory_silent", "denied", "unreadable_rule",
        "in_no_group", "out_of_use", "no_second_factor", "unusable_passkeys", "no_factor_left", "password_conflict",
        "app_passwords_suspended", "ambiguous_name", "origin_conflict", "no_certificate", "no_name_id",
    ]))]
    pub reason: Option<String>,
    /// For `in_no_group`, the groups that have access.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// For `denied`, the actor who denied access.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// For `denied`, when access was denied, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
}

/// Forward auth's decision for a request without credentials.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RequestVerdict {
    /// The client ID of the app that protects the URL, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// Whether the request reaches the app without a sign-in.
    pub admitted: bool,
    /// `public`, `bypass` or `preflight` if the request is admitted, `site_path` for a path of the sign-in, and
    /// otherwise the check's `Symbolon-Result`.
    pub result: String,
    /// Whether the app is disabled, so that its bypass entries do not apply.
    pub disabled: bool,
    /// The app's bypass entries.
    pub bypass: Vec<BypassComparison>,
    /// The client addresses of the app's latest real checks at this node, the newest first.
    pub recent_addresses: Vec<SeenAddress>,
}

/// How a bypass entry compares with a request.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BypassComparison {
    /// The entry.
    pub entry: String,
    /// The first reason why the entry does not match. Absent if it matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = [
        "method", "path", "ambiguous_path", "network", "unknown_address", "no_proxies", "proxy_address",
        "gateway_address"
    ]))]
    pub mismatch: Option<String>,
}

/// The client address that a check saw.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SeenAddress {
    /// `known`, or why the client's address was unknown.
    #[schemars(extend("enum" = [
        "known", "unlisted_proxy", "unlisted_tunnel", "not_forwarded", "unsupported_format", "gateway"
    ]))]
    pub status: String,
    /// The address of the client, of the gateway, or of the unlisted proxy or tunnel.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The time of the latest such check, in Unix seconds.
    pub at: u64,
}
