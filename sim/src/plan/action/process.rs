//! Actions that kill, stop, pause and restart a process, or wait.

use serde::{Deserialize, Serialize};

use super::TrueFlag;
use crate::plan::Span;

/// Ends the process at once, as a power cut would (`SIGKILL`). Only some of the pending writes reach the disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Kill {
    #[serde(rename = "kill")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Asks the process to end (`SIGTERM`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stop {
    #[serde(rename = "stop")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Starts the process, and waits until it is ready.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restart {
    #[serde(rename = "restart")]
    pub yes: TrueFlag,
}

/// Freezes the process (`SIGSTOP`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    #[serde(rename = "pause")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Resumes a paused process (`SIGCONT`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Resume {
    #[serde(rename = "resume")]
    pub yes: TrueFlag,
}

/// Waits for a duration. Each mode implements this itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wait {
    #[serde(rename = "wait")]
    pub span: Span,
}
