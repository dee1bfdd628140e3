//! Faults of individual messages. Requests and replies both count, unless another fault loses them.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use super::StepAction;
use crate::plan::Span;

/// One message from the nodes of the step to another node is lost without an error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DropMessage {
    /// The position of the message, where 1 is the next one.
    #[serde(rename = "drop-message")]
    pub number: NonZeroU64,
    pub to: String,
}

/// One message from the nodes of the step to another node arrives late. Later messages can overtake it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DelayMessage {
    /// The position of the message, where 1 is the next one.
    #[serde(rename = "delay-message")]
    pub number: NonZeroU64,
    pub to: String,
    pub by: Span,
}

/// One message from the nodes of the step to another node arrives with a flipped bit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CorruptMessage {
    /// The position of the message, where 1 is the next one.
    #[serde(rename = "corrupt-message")]
    pub number: NonZeroU64,
    pub to: String,
}

impl StepAction {
    pub(crate) fn targets_message(&self) -> bool {
        matches!(self, StepAction::DropMessage(_) | StepAction::DelayMessage(_) | StepAction::CorruptMessage(_))
    }
}
