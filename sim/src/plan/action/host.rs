//! Faults of a node's machine, which outlast its process: its network connection and its free disk space.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::Span;

/// Makes the node's machine drop packets instead of refusing connections, for the rest of the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Silence {
    #[serde(rename = "silence")]
    pub what: SilenceMode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SilenceMode {
    /// Peers' requests time out while the node is down or partitioned.
    Host,
    /// The host name has two addresses, and the first never responds. Core mode has no addresses.
    Address,
}

/// Limits the speed of each message between the node and its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlowLink {
    #[serde(rename = "slow-link")]
    pub kib_per_s: NonZeroU64,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Peers' requests do not reach the node, as behind NAT. Its own requests and their replies are delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlockInbound {
    #[serde(rename = "block-inbound")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Every commit fails, also after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FillDisk {
    #[serde(rename = "fill-disk")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// From now on, the node's address leads to another node whenever a peer cannot connect to the node itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShareAddress {
    #[serde(rename = "share-address")]
    pub with: String,
}
