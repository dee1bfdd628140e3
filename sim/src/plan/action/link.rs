//! Actions that attack replica links (the persistent connections between members), or that rotate or lose the shared
//! link secret.

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::Span;

/// The nodes of the step take the next of three steps in a rotation of the link secret. First they accept the new
/// secret besides the old one. Then they prove the new one, and still accept the old one. In the end they accept only
/// the new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RollSecret {
    #[serde(rename = "roll-secret")]
    pub yes: TrueFlag,
}

/// The nodes of the step lose the link secret for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoseSecret {
    #[serde(rename = "lose-secret")]
    pub what: LostSecret,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// What a node has in place of the link secret that it lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LostSecret {
    /// The node restarts without a link secret, and requires none from its peers.
    Absent,
    /// The node has a secret that no other node has.
    Wrong,
}

/// An attacker sits between the nodes of the step and another node, and has the identity keys of both ends. Each node
/// has a session with the attacker, who relays their messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Relay {
    #[serde(rename = "relay")]
    pub to: String,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// An attacker with the identity keys of the nodes of the step connects to another node, without knowing the link
/// secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Intrude {
    #[serde(rename = "intrude")]
    pub to: String,
    /// Whether the attacker has the link secret, but gives the ids of both ends the other way round.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub swapped: bool,
}

/// The node's open replica links drop all further data without an error, as when a firewall loses its connection
/// table. New connections work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlackholeLinks {
    #[serde(rename = "blackhole-links")]
    pub yes: TrueFlag,
}
