//! Actions that kill, stop, pause and restart a process, or wait.

use serde::{Deserialize, Serialize};

use super::{Action, ActionDefinition, TrueFlag, for_suffix};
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

impl ActionDefinition for Kill {
    fn action(&self) -> Action<'_> {
        Action::new(format!("kill{}", for_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.kill(node);
            nodes.after(self.lasts, move |nodes| nodes.start(node));
        })
    }
}

impl ActionDefinition for Stop {
    fn action(&self) -> Action<'_> {
        Action::new(format!("stop{}", for_suffix(self.lasts))).with_effect(move |nodes, node| {
            nodes.stop(node);
            nodes.after(self.lasts, move |nodes| nodes.start(node));
        })
    }
}

impl ActionDefinition for Restart {
    fn action(&self) -> Action<'_> {
        Action::new("restart").with_effect(move |nodes, node| nodes.start(node))
    }
}

impl ActionDefinition for Pause {
    fn action(&self) -> Action<'_> {
        Action::new(format!("pause{}", for_suffix(self.lasts))).with_effect(move |nodes, node| {
            if nodes.pause(node) {
                let incarnation = nodes.incarnation(node);
                nodes.after(self.lasts, move |nodes| {
                    // If the node has restarted since, this timer must not end a pause of the new process.
                    if nodes.incarnation(node) == incarnation {
                        nodes.resume(node);
                    }
                });
            }
        })
    }
}

impl ActionDefinition for Resume {
    fn action(&self) -> Action<'_> {
        Action::new("resume").with_effect(move |nodes, node| nodes.resume(node))
    }
}

impl ActionDefinition for Wait {
    fn action(&self) -> Action<'_> {
        Action::new(format!("wait {}", self.span))
    }
}
