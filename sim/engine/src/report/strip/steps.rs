//! Reads a plan's steps from a history: the faults with their durations, and the requests with their outcomes.

use std::collections::BTreeMap;

use super::Period;
use crate::history::{Entry, FaultPeriod, History, HistoryEvent, Index};
use crate::report::{describe, skipped};

pub(super) struct Fault {
    pub title: String,
    /// Empty for a fault of the whole cluster.
    pub nodes: Vec<usize>,
    /// Empty if the fault is instantaneous, or if the world does not record its end.
    pub period: Period,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RequestOutcome {
    Answered,
    Unknown,
    Rejected,
}

pub(super) struct Request {
    pub node: usize,
    pub at_ms: u64,
    pub outcome: RequestOutcome,
    pub text: String,
}

/// The faults that had an effect. Those that never ended last until `end_ms`.
pub(super) fn faults(history: &History, recorded: &[FaultPeriod], end_ms: u64) -> Vec<Fault> {
    let redundant = history.redundant_entries();
    let mut by_entry = BTreeMap::new();
    for (index, entry) in history.entries.iter().enumerate().filter(|(_, entry)| entry.at_ms <= end_ms) {
        let ended_ms = match entry.kind {
            HistoryEvent::Step { fault: true, .. } => step_end_ms(history, recorded, index),
            HistoryEvent::Cut { .. } if !redundant.contains(&index) => effect_end_ms(&history.entries[index..]),
            HistoryEvent::Vain { step, .. } => {
                by_entry.remove(&step);
                continue;
            }
            _ => continue,
        };
        let period = Period { start_ms: entry.at_ms, end_ms: ended_ms.unwrap_or(end_ms).min(end_ms) };
        let title = describe::entry(history, entry);
        by_entry.insert(index, Fault { title, nodes: Vec::from_iter(entry.node), period });
    }

    // A step on several nodes has an entry for each.
    let mut faults: Vec<Fault> = Vec::new();
    for fault in by_entry.into_values() {
        match faults.last_mut() {
            Some(last) if last.title == fault.title && last.period == fault.period => last.nodes.extend(fault.nodes),
            _ => faults.push(fault),
        }
    }
    faults
}

/// The time at which the effect of a fault step ended, or `None` if it never did.
fn step_end_ms(history: &History, recorded: &[FaultPeriod], index: Index) -> Option<u64> {
    let step = &history.entries[index];
    let later = &history.entries[index + 1..];
    if later.first().is_some_and(|next| next.at_ms == step.at_ms && matches!(next.kind, HistoryEvent::Cut { .. })) {
        return effect_end_ms(later);
    }

    // Whatever follows the next step that can affect this node is an effect of that step.
    let is_next_step = |entry: &Entry| {
        matches!(entry.kind, HistoryEvent::Step { .. }) && (entry.node.is_none() || entry.node == step.node)
    };
    let own_count = later.iter().take_while(|entry| entry.at_ms == step.at_ms && !is_next_step(entry)).count();
    let mut periods = recorded.iter().filter(|it| Some(it.node) == step.node && it.start.at_ms == step.at_ms);
    if let Some(period) = periods.find(|it| (index + 1..=index + 1 + own_count).contains(&it.start.entries)) {
        return period.end_ms;
    }

    let outage = later[..own_count]
        .iter()
        .position(|entry| entry.node == step.node && matches!(entry.kind, HistoryEvent::Down | HistoryEvent::Paused));
    outage.map_or(Some(step.at_ms), |outage| effect_end_ms(&later[outage..]))
}

/// The time at which the cut, downtime or pause in the first of these entries ended.
fn effect_end_ms(entries: &[Entry]) -> Option<u64> {
    let (start, later) = entries.split_first()?;
    let end = later.iter().find(|entry| match (&start.kind, &entry.kind) {
        (HistoryEvent::Cut { cut, .. }, HistoryEvent::Mended { cut: healed }) => healed.is_none_or(|it| it == *cut),
        (HistoryEvent::Down, HistoryEvent::Up { .. })
        | (HistoryEvent::Paused, HistoryEvent::Resumed | HistoryEvent::Down) => entry.node == start.node,
        _ => false,
    });
    end.map(|entry| entry.at_ms)
}

/// The requests that were attempted, each with its last recorded result.
pub(super) fn requests(history: &History) -> Vec<Request> {
    let mut requests = BTreeMap::new();
    for (index, entry) in history.entries.iter().enumerate() {
        let (step, outcome) = match (&entry.kind, entry.node) {
            (HistoryEvent::Step { title, asked: true, .. }, Some(node)) => {
                let text = format!("{title}: no response");
                requests.insert(index, Request { node, at_ms: entry.at_ms, outcome: RequestOutcome::Unknown, text });
                continue;
            }
            (HistoryEvent::Vain { step, .. }, _) if skipped::reason(&entry.kind).is_some() => {
                requests.remove(step);
                continue;
            }
            (HistoryEvent::Vain { step, .. }, _) => (step, RequestOutcome::Rejected),
            (HistoryEvent::Answer { what, step: Some(step) }, _)
            | (HistoryEvent::Changed { what, step: Some(step), routine: false }, _) => (step, stated_outcome(what)),
            _ => continue,
        };

        if let Some(request) = requests.get_mut(step) {
            request.outcome = outcome;
            request.text = describe::entry(history, entry);
        }
    }
    requests.into_values().collect()
}

/// A result's entry has no field for the outcome. An unsuccessful one states it after the step's title.
fn stated_outcome(text: &str) -> RequestOutcome {
    if text.contains(": outcome unknown") {
        RequestOutcome::Unknown
    } else if [": rejected,", ": stopped at ", ": not sent,"].into_iter().any(|outcome| text.contains(outcome)) {
        RequestOutcome::Rejected
    } else {
        RequestOutcome::Answered
    }
}
