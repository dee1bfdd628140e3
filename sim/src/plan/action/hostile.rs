//! Byzantine faults. An attacker uses a member's keys to sign forged changes or to run a clone. The member's own
//! process is unaware of the attack.

use serde::{Deserialize, Serialize};

use crate::plan::ClockShift;

/// A member sends all others a change that a third node never made. A change has to be covered by its author's signed
/// high-water mark. The member tries three times: without a mark, with a mark that it signed itself, and with a genuine
/// mark for a lower sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForgeDots {
    /// The node that is said to have made the change.
    #[serde(rename = "forge-dots")]
    pub of: String,
}

/// A member sends each of these peers a different change with the same id: it defines one scope, each time with another
/// description.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Equivocate {
    #[serde(rename = "equivocate")]
    pub scope: String,
    pub to: Vec<String>,
}

/// A member lies to all others about the time, by this shift: in the time at which its frame was sent, and, if the
/// shift is positive, also in the timestamp of a change of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LieAboutTime {
    #[serde(rename = "lie-about-time")]
    pub by: ClockShift,
}

/// The node of the step starts as a clone of another node, which runs on: with its identity, and with a copy of its
/// disk. The node of the step must be absent and uninvited, so that no node knows it by another identity. The clone is
/// gone after the heal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Clone {
    #[serde(rename = "clone")]
    pub of: String,
}
