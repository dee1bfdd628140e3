//! Ordinary changes of one node's configuration.

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::Span;

/// Kills the node, and gives it an address that no node has had. Its former address accepts no more connections.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeAddress {
    #[serde(rename = "change-address")]
    pub yes: TrueFlag,
    /// How long the node stays down.
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Changes an option for the rest of the run. A running node reloads its configuration (`SIGHUP`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reconfigure {
    #[serde(rename = "reconfigure")]
    pub option: ReloadableOption,
    pub to: Span,
}

/// An option that a step can change. It has the same name in a plan's `gossip` or `tokens`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReloadableOption {
    AccessTtl,
    KeyLifetime,
    RemoveHorizon,
}
