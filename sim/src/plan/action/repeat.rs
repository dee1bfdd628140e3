//! The scenario action `repeat`, which sends a request again, as a client does after a timeout.

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::Span;

/// Sends the request of the closest earlier step to the nodes of this step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Repeat {
    #[serde(rename = "repeat")]
    pub yes: TrueFlag,
    /// Kills the node as soon as it has responded, and starts it again after this time.
    pub crash: Option<Span>,
}
