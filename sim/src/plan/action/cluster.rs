//! Actions that manage membership, the wrapping key and signing keys.

use serde::{Deserialize, Serialize};

use super::TrueFlag;

/// Sets a 32-byte wrapping key on each node of the step. The simulator generates the key on first use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetClusterKey {
    #[serde(rename = "set-wrapping-key")]
    pub key: String,
}

/// Asks every node for its public keys, and pins them on each node of the step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedAll {
    #[serde(rename = "seed-all")]
    pub yes: TrueFlag,
}

/// Permanently expels a node, using the cluster key. `heals` must list all other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expel {
    #[serde(rename = "expel")]
    pub node: String,
}

/// Each node of the step replaces its cluster key with one that admits all initial members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplaceClusterKey {
    #[serde(rename = "replace-cluster-key")]
    pub yes: TrueFlag,
}

/// The node leaves the cluster permanently. `heals` has to name all other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Leave {
    #[serde(rename = "leave")]
    pub yes: TrueFlag,
}

/// Each node of the step rotates its signing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RotateKey {
    #[serde(rename = "rotate-key")]
    pub yes: TrueFlag,
}

/// Withdraws a node's current signing key, which invalidates all tokens signed with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WithdrawKey {
    /// The node whose signing key is withdrawn.
    #[serde(rename = "withdraw-key")]
    pub of: String,
}
