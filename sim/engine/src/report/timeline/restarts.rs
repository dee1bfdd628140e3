//! Condenses the events that follow from a fault: the end of a process, its next start, and time skips, which restart
//! all nodes.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Entry, History, HistoryEvent, Index};
use crate::report::describe::{self, NOT_READY_PREFIX, READY};

/// A fault's row includes the stop or pause of its node if that follows within this time.
const MAX_EFFECT_DELAY_MS: u64 = 10;
/// A node's log events belong to its start until it is ready, but for no longer than this.
const MAX_START_MS: u64 = 6_000;
/// The endings of the log events that are expected during a start.
const START_EVENTS: [&str; 4] = [" is published", " is active", " is fetched", " is a member"];

/// The changes to the rows of a timeline, by the index of their entries.
#[derive(Default)]
pub(super) struct RowEdits {
    pub(super) omitted: BTreeSet<Index>,
    pub(super) suffixes: BTreeMap<Index, String>,
    /// The nodes that a row already shows as down, because their own `down` row is omitted.
    pub(super) down: BTreeSet<(Index, usize)>,
}

/// The latest start of a node.
#[derive(Clone, Copy)]
struct Start {
    up: Index,
    /// Whether a time skip caused the start.
    is_joint: bool,
    /// The latest readiness event since the start.
    readiness: Option<Index>,
    has_been_ready: bool,
    was_ready_promptly: bool,
}

#[derive(Clone, Default)]
struct NodeProgress {
    fault: Option<Index>,
    is_down: bool,
    /// The time at which a time skip stopped the node, until the node is up again.
    joint_stop_ms: Option<u64>,
    start: Option<Start>,
}

/// The edits for a history whose plan begins at the entry `first`. A recording of a real cluster stays complete.
pub(super) fn row_edits(history: &History, first: Index) -> RowEdits {
    let mut edits = RowEdits::default();
    let mut nodes = vec![NodeProgress::default(); history.nodes.len()];
    // The latest fault or note that concerns the whole cluster.
    let mut joint: Option<&Entry> = None;
    let mut is_excluding = false;
    for (index, entry) in history.entries.iter().enumerate().filter(|_| history.since_ms.is_none()) {
        is_excluding |= describe::exclusion_reason(&entry.kind).is_some();
        match (&entry.kind, entry.node.and_then(|node| nodes.get_mut(node))) {
            // The note on an excluded node replaces the cut that isolates it.
            (HistoryEvent::Cut { .. }, _) if is_excluding => drop(edits.omitted.insert(index)),
            (HistoryEvent::Noted { what, .. }, None) if what.starts_with(describe::TIME_SKIP_PREFIX) => {
                // The first jump has the row of its step.
                if joint.is_some_and(|step| step.at_ms == entry.at_ms) {
                    edits.omitted.insert(index);
                }
                nodes.iter_mut().filter(|node| !node.is_down).for_each(|node| node.joint_stop_ms = Some(entry.at_ms));
            }
            (HistoryEvent::Step { fault: true, .. }, None) => joint = Some(entry),
            (_, Some(node)) => edits.add_node_event(history, index, node),
            (_, None) => {}
        }
    }
    edits.omitted = edits.omitted.split_off(&first);
    edits
}

impl RowEdits {
    fn add_node_event(&mut self, history: &History, index: Index, node: &mut NodeProgress) {
        let entry = &history.entries[index];
        let age_ms = |earlier: Index| entry.at_ms.saturating_sub(history.entries[earlier].at_ms);
        let is_joint = node.joint_stop_ms.is_some_and(|at_ms| entry.at_ms <= at_ms + MAX_EFFECT_DELAY_MS);
        let recent_start = node.start.filter(|start| age_ms(start.up) <= MAX_START_MS);
        let starting = recent_start.filter(|start| !start.has_been_ready);
        match &entry.kind {
            HistoryEvent::Step { fault: true, .. } if node.is_down => self.append(index, " (already down)"),
            HistoryEvent::Step { fault: true, .. } => node.fault = Some(index),
            HistoryEvent::Down | HistoryEvent::Paused => {
                let fault = node.fault.take().filter(|fault| age_ms(*fault) <= MAX_EFFECT_DELAY_MS);
                self.omitted.extend((fault.is_some() || is_joint).then_some(index));
                if let (HistoryEvent::Down, Some(id)) = (&entry.kind, entry.node) {
                    self.down.extend((fault.filter(|_| !is_joint).unwrap_or(index)..index).map(|row| (row, id)));
                    // Of consecutive jumps, only the last shows whether the node became ready.
                    let is_routine = |start: &Start| recent_start.is_some() || start.was_ready_promptly;
                    let previous = node.start.filter(|start| is_joint && start.is_joint && is_routine(start));
                    self.omitted.extend(previous.and_then(|start| start.readiness));
                    (node.is_down, node.start) = (true, None);
                }
            }
            HistoryEvent::Up { .. } => {
                self.omitted.extend(is_joint.then_some(index));
                let start =
                    Start { up: index, is_joint, readiness: None, has_been_ready: false, was_ready_promptly: false };
                *node = NodeProgress { start: Some(start), ..NodeProgress::default() };
            }
            HistoryEvent::Clock { offset_ms, jumped: false } if *offset_ms != 0 => {
                if let Some(start) = starting.filter(|start| age_ms(start.up) <= MAX_EFFECT_DELAY_MS) {
                    self.omitted.insert(index);
                    self.append(start.up, &format!("; {}", describe::entry(history, entry)));
                }
            }
            HistoryEvent::Refused { reason: super::STALE, .. } if recent_start.is_some_and(|it| it.is_joint) => {
                self.omitted.insert(index);
            }
            HistoryEvent::Noted { what, .. } if what == READY || what.starts_with(NOT_READY_PREFIX) => {
                let Some(start) = node.start.as_mut().filter(|start| !start.has_been_ready) else { return };
                let replaced = start.readiness.replace(index).filter(|_| starting.is_some());
                self.omitted.extend(replaced);
                start.has_been_ready = what == READY;
                start.was_ready_promptly = start.has_been_ready && starting.is_some();
                if start.has_been_ready {
                    self.append(index, &format!(", {} after it started", describe::span(age_ms(start.up))));
                    if let Some(unready) = replaced {
                        self.append(
                            index,
                            &format!(" (was {})", describe::entry(history, &history.entries[unready])),
                        );
                    }
                }
            }
            HistoryEvent::Noted { what, .. } if START_EVENTS.iter().any(|ending| what.ends_with(ending)) => {
                self.omitted.extend(starting.map(|_| index));
            }
            _ => {}
        }
    }

    fn append(&mut self, index: Index, text: &str) {
        self.suffixes.entry(index).or_default().push_str(text);
    }
}
