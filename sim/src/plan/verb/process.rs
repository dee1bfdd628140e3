//! Faults of a process, and time that passes.

use serde::{Deserialize, Serialize};

use super::{Action, Describe, Yes, lasting};
use crate::plan::Span;

/// Ends the process at once, as a power cut would (`SIGKILL`). Only some of the pending writes reach the disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Kill {
    #[serde(rename = "kill")]
    pub yes: Yes,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Asks the process to end (`SIGTERM`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stop {
    #[serde(rename = "stop")]
    pub yes: Yes,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Starts the process, and waits until it is ready.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restart {
    #[serde(rename = "restart")]
    pub yes: Yes,
}

/// Freezes the process (`SIGSTOP`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    #[serde(rename = "pause")]
    pub yes: Yes,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Lets a frozen process go on (`SIGCONT`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Resume {
    #[serde(rename = "resume")]
    pub yes: Yes,
}

/// Lets time pass. The world does this by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wait {
    #[serde(rename = "wait")]
    pub span: Span,
}

impl Describe for Kill {
    fn action(&self) -> Action<'_> {
        Action::new(format!("kill{}", lasting(self.lasts))).acts(move |nodes, node| {
            nodes.kill(node);
            nodes.after(self.lasts, move |nodes| nodes.start(node));
        })
    }
}

impl Describe for Stop {
    fn action(&self) -> Action<'_> {
        Action::new(format!("stop{}", lasting(self.lasts))).acts(move |nodes, node| {
            nodes.stop(node);
            nodes.after(self.lasts, move |nodes| nodes.start(node));
        })
    }
}

impl Describe for Restart {
    fn action(&self) -> Action<'_> {
        Action::new("restart").acts(move |nodes, node| nodes.start(node))
    }
}

impl Describe for Pause {
    fn action(&self) -> Action<'_> {
        Action::new(format!("pause{}", lasting(self.lasts))).acts(move |nodes, node| {
            if nodes.pause(node) {
                let incarnation = nodes.incarnation(node);
                nodes.after(self.lasts, move |nodes| {
                    if nodes.incarnation(node) == incarnation {
                        nodes.resume(node);
                    }
                });
            }
        })
    }
}

impl Describe for Resume {
    fn action(&self) -> Action<'_> {
        Action::new("resume").acts(move |nodes, node| nodes.resume(node))
    }
}

impl Describe for Wait {
    fn action(&self) -> Action<'_> {
        Action::new(format!("wait {}", self.span))
    }
}
