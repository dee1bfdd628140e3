//! The reverse proxy's configuration for all forward auth apps, under `/api/admin/proxy-settings`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The route's path.
pub const PATH: &str = "/api/admin/proxy-settings";

/// The configuration with which one reverse proxy protects all forward auth apps.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SharedProxySettings {
    /// The format, such as `traefik`.
    pub format: String,
    /// The files to install.
    pub settings: Vec<ProxyFile>,
    /// Further steps and warnings, in English.
    pub notes: Vec<String>,
}

/// A configuration file, or a part of one.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProxyFile {
    /// The file's usual path on the proxy's machine.
    #[serde(rename = "where")]
    pub path: String,
    /// The file's syntax, such as `yaml`, `conf` or `lua`.
    pub syntax: String,
    /// The content. Its first comment describes how to install it.
    pub text: String,
}
