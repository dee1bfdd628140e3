//! Network faults: partitions, one-way cuts, delayed messages, and replayed or forged frames.

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::Span;

/// Nodes of different groups cannot reach each other; a node in several groups is a bridge, one in no group is alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Partition {
    #[serde(rename = "partition")]
    pub groups: Vec<Vec<String>>,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Messages from the nodes of the step to another node are lost. Those in the other direction arrive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cut {
    #[serde(rename = "cut")]
    pub to: String,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Messages from the nodes of the step to another node wait on the way until the clog ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Clog {
    #[serde(rename = "clog")]
    pub to: String,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Ends all partitions, cuts and clogs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Heal {
    #[serde(rename = "heal")]
    pub yes: TrueFlag,
}

/// An attacker sends an old frame to the nodes of the step, even if it was meant for another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replay {
    /// The frame to replay, counted back from the last one.
    #[serde(rename = "replay")]
    pub back: u64,
}

/// An attacker sends forged bytes to the nodes of the step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Forge {
    #[serde(rename = "forge")]
    pub what: Forgery,
}

/// The kind of forged bytes that an attacker sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Forgery {
    /// Random bytes.
    Noise,
    /// More bytes than a frame may have.
    Oversized,
    /// A valid frame without its end.
    Truncated,
    /// A valid frame with some altered bytes.
    Tampered,
}
