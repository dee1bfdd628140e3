//! The client requests and faults that a step of a simulation plan can contain.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::span::{ClockShift, Span};

/// A request or a fault. Unless it names nodes itself, it applies to the step's node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[allow(missing_docs, reason = "each action's description documents its fields")]
#[non_exhaustive]
pub enum Action<C> {
    /// A client sends this request.
    Call(C),
    /// The process is killed, and restarts after this time. Pending writes may be lost or torn.
    Crash(Span),
    /// The process is killed right after the next event of this kind, and restarts after `lasts`.
    CrashAfter {
        next: Trigger,
        #[serde(rename = "for")]
        lasts: Span,
    },
    /// The process handles no event for this time. Events queue up, and its clock keeps running.
    Pause(Span),
    /// All links from and to the node are cut for this time.
    Isolate(Span),
    /// The links between different groups are cut. A node that is in no group still reaches all others.
    Partition {
        groups: Vec<Vec<String>>,
        #[serde(rename = "for")]
        lasts: Span,
    },
    /// Messages from the nodes in `from` to those in `to` are lost. The other direction works.
    OneWay {
        from: Vec<String>,
        to: Vec<String>,
        #[serde(rename = "for")]
        lasts: Span,
    },
    /// The clock jumps, and is wrong by this much from now on.
    Clock(ClockShift),
    /// From now on the clock and the timers run fast by this many parts per million, or slow if it is negative.
    Drift(i64),
    /// The clock shows the same time for this long. Timers still fire.
    FreezeClock(Span),
    /// Each write takes up to `by` longer.
    SlowDisk {
        by: Span,
        #[serde(rename = "for")]
        lasts: Span,
    },
    /// Writes fail for this time.
    FailWrites(Span),
    /// The process is killed, and restarts after this time with an empty disk.
    LoseDisk(Span),
    /// The disk is copied.
    BackUp,
    /// The process is killed, and restarts after this time with its latest backup. Without one, the step is skipped.
    Restore(Span),
}

/// The event after which [`Action::CrashAfter`] kills a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Trigger {
    /// The node requests a write, which the crash may lose.
    Write,
    /// The node handles the completion of a write, and sends what was waiting for it.
    Written,
    /// The node sends a message.
    Send,
    /// The node responds to a client.
    Response,
}

impl<C> Action<C> {
    /// Whether the action names its own nodes, so that its step has none.
    pub(in crate::cluster) fn is_between_nodes(&self) -> bool {
        matches!(self, Action::Partition { .. } | Action::OneWay { .. })
    }

    pub(in crate::cluster) fn is_fault(&self) -> bool {
        !matches!(self, Action::Call(_) | Action::BackUp)
    }

    /// The groups of nodes that the action names.
    pub(super) fn node_groups(&self) -> Vec<&Vec<String>> {
        match self {
            Action::Partition { groups, .. } => groups.iter().collect(),
            Action::OneWay { from, to, .. } => vec![from, to],
            _ => Vec::new(),
        }
    }

    /// Removes a node from the groups. Returns false if the action is left without a link to cut.
    pub(super) fn remove_node(&mut self, name: &str) -> bool {
        match self {
            Action::Partition { groups, .. } => {
                groups.iter_mut().for_each(|group| group.retain(|node| node != name));
                groups.retain(|group| !group.is_empty());
                groups.len() > 1
            }
            Action::OneWay { from, to, .. } => {
                from.retain(|node| node != name);
                to.retain(|node| node != name);
                !from.is_empty() && !to.is_empty()
            }
            _ => true,
        }
    }
}

impl<C: fmt::Debug> fmt::Display for Action<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Call(call) => write!(f, "{call:?}"),
            Action::Crash(lasts) => write!(f, "crash for {lasts}"),
            Action::CrashAfter { next, lasts } => write!(f, "crash for {lasts} after the next {next}"),
            Action::Pause(lasts) => write!(f, "pause for {lasts}"),
            Action::Isolate(lasts) => write!(f, "isolate for {lasts}"),
            Action::Partition { groups, lasts } => {
                let groups: Vec<String> = groups.iter().map(|group| group.join(" ")).collect();
                write!(f, "partition {} for {lasts}", groups.join(" | "))
            }
            Action::OneWay { from, to, lasts } => {
                write!(f, "drop messages from {} to {} for {lasts}", from.join(" "), to.join(" "))
            }
            Action::Clock(by) => write!(f, "set the clock offset to {by}"),
            Action::Drift(ppm) => write!(f, "set the clock drift to {ppm:+} ppm"),
            Action::FreezeClock(lasts) => write!(f, "freeze the clock for {lasts}"),
            Action::SlowDisk { by, lasts } => write!(f, "delay writes by up to {by} for {lasts}"),
            Action::FailWrites(lasts) => write!(f, "fail writes for {lasts}"),
            Action::LoseDisk(lasts) => write!(f, "crash for {lasts} and lose the disk"),
            Action::BackUp => write!(f, "back up the disk"),
            Action::Restore(lasts) => write!(f, "crash for {lasts} and restore the backup"),
        }
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Trigger::Write => "write request",
            Trigger::Written => "completed write",
            Trigger::Send => "sent message",
            Trigger::Response => "response",
        })
    }
}
