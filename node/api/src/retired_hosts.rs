//! Retired forward auth hosts, under `/api/admin/retired-hosts`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::page::PageItem;

/// The path of the list.
pub const PATH: &str = "/api/admin/retired-hosts";

/// A host that has lost its app. The shared forward auth endpoint refuses it until it is released.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RetiredHost {
    /// The host name.
    pub host: String,
    /// The client ID of the app that had the host.
    pub former_app: String,
    /// The client ID of the app whose wildcard covers the host after a release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wildcard_app: Option<String>,
}

impl PageItem for RetiredHost {
    fn id(&self) -> &str {
        &self.host
    }
}
