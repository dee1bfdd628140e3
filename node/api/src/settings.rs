//! Cluster-wide settings, `/api/admin/settings`.
//!
//! A section is `mail`, `directory`, `pages`, `policies`, `accounts`, `lifetimes`, `backups`, `audit`, `keycloak`,
//! `upstream.NAME`, `provisioning.APP`, `webhook.NAME` or `scim.NAME`. Unlike in the configuration file, a key
//! contains a file's content and never its path.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::error::ErrorReason;

/// All sections.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SettingsList {
    /// `mail`, `directory`, `pages`, `policies`, `keycloak` if it is set, one section for each upstream provider,
    /// `accounts`, `lifetimes`, `backups`, `audit`, and one for each provisioned app, webhook and SCIM source.
    pub sections: Vec<SettingsSection>,
    /// The names of the secrets that every member stores, such as `mail.password`, including those of sections that
    /// the responding node overrides.
    #[serde(default)]
    pub cluster_secrets: BTreeSet<String>,
}

/// One section, as it applies on the responding node.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SettingsSection {
    /// The name of the section.
    pub section: String,
    /// Where the values come from: `default`, `cluster`, or `file` if this node's configuration file or environment
    /// overrides the section.
    pub source: String,
    /// The keys that are set, without secrets.
    pub values: BTreeMap<String, Value>,
    /// The secret keys that are set. Their values are never returned.
    pub secrets: BTreeSet<String>,
    /// Problems that need attention, such as concurrent edits or nodes that override the section.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Present and `true` if this provider is disabled, because concurrent changes have no allowed group in common.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspended: Option<bool>,
}

/// A change to a section. `PUT` replaces all values, and `PATCH` only those that it names.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingsBody {
    /// The new values. `null` restores a key's default. An omitted secret keeps its stored value, provided that the
    /// server and account that it belongs to are unchanged.
    pub values: BTreeMap<String, Value>,
    /// Confirms that changed directory servers, a changed ID attribute or a changed issuer still refer to the same
    /// users.
    #[serde(default)]
    pub same_users: bool,
}

/// A request to copy sections of the responding node's configuration into the cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AdoptBody {
    /// The sections to copy. If empty, all sections that the configuration sets are copied.
    #[serde(default)]
    pub sections: Vec<String>,
    /// Confirms that a directory or provider that replaces the cluster's has the same users.
    #[serde(default)]
    pub same_users: bool,
}

/// A request to test a section on every node without saving it.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingsTestBody {
    /// Changes to the stored values, as for `PATCH`.
    #[serde(default)]
    pub values: BTreeMap<String, Value>,
    /// For `mail`: the recipient of one test email, which the responding node sends.
    #[serde(default)]
    pub to: Option<String>,
    /// For `directory`: a username to look up.
    #[serde(default)]
    pub user: Option<String>,
}

/// The results of a test.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SettingsTestResult {
    /// Whether the test passed on every node.
    pub ok: bool,
    /// One result for each member of the cluster.
    pub nodes: Vec<NodeTestResult>,
    /// Problems that do not fail the test, such as backups that cannot rebuild the node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// What saving the tested values would delete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<PendingDeletion>,
}

/// The scheduled backups or audit entries that a change of the settings deletes permanently.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PendingDeletion {
    /// The number of backups on all nodes, or of replicated audit entries.
    pub count: u64,
    /// The names of the nodes whose backups could not be counted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncounted_nodes: Vec<String>,
    /// A description for administrators.
    pub message: String,
    /// The ID and arguments of `message`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<ErrorReason>,
}

impl PendingDeletion {
    /// Whether anything that exists now is deleted, or may be.
    pub fn needs_confirmation(&self) -> bool {
        self.count > 0 || !self.uncounted_nodes.is_empty()
    }
}

/// The result of a test on one node.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NodeTestResult {
    /// The node's name.
    pub node: String,
    /// `passed`, `failed` or `unreachable`.
    pub status: String,
    /// What the node checked, or why the test failed.
    pub detail: String,
}
