//! Identifies what exposed a failure: a step or expectation of the plan, a continuous check, or the final checks.

use super::{describe, skipped, timeline};
use crate::history::{Entry, History, HistoryEvent, Index};

/// The step whose response violated an invariant, if the failure at the entry `end` is about a response.
pub(super) fn exposing_step(history: &History, end: Index) -> Option<Index> {
    let failure = &history.entries[end];
    let (HistoryEvent::Failed { what, .. }, Some(_)) = (&failure.kind, failure.node) else { return None };
    let on_node = || history.entries[..end].iter().enumerate().rev().filter(|(_, entry)| entry.node == failure.node);
    // A response may be checked some time after it arrived. The failure then begins with the title of its step.
    let prefix = what.split_once(": ").map(|(prefix, _)| prefix);
    let named = on_node().find(|(_, entry)| match &entry.kind {
        HistoryEvent::Step { title, asked: true, .. } => prefix.is_some_and(|prefix| title.starts_with(prefix)),
        _ => false,
    });
    let mut simultaneous = on_node().take_while(|(_, entry)| entry.at_ms == failure.at_ms);
    named.map(|(index, _)| index).or_else(|| {
        simultaneous.find_map(|(_, entry)| match &entry.kind {
            HistoryEvent::Answer { step, .. } | HistoryEvent::Changed { step, .. } => *step,
            HistoryEvent::Vain { step, .. } if skipped::reason(&entry.kind).is_none() => Some(*step),
            _ => None,
        })
    })
}

/// Describes what exposed the failure of a run, as a noun phrase. `None` if the history has no failure.
pub(crate) fn describe_exposure(history: &History) -> Option<String> {
    let end = history.entries.iter().rposition(|entry| matches!(entry.kind, HistoryEvent::Failed { .. }))?;
    let (before, failure) = (&history.entries[..end], &history.entries[end]);
    let HistoryEvent::Failed { check, what } = &failure.kind else { return None };
    if let Some((line, _)) = what.strip_prefix("line ").and_then(|rest| rest.split_once(": ")) {
        let kind = if *check == "expectation" { "expectation" } else { "step" };
        return Some(format!("the {kind} at line {line} of the plan"));
    }
    if let Some(step) = exposing_step(history, end).and_then(|step| history.entries.get(step)) {
        return Some(format!("the step {}", describe_step(history, step)));
    }
    let is_healed = before.iter().any(|entry| entry.kind == HistoryEvent::Heal);
    let has_converged = before.iter().any(|entry| matches!(entry.kind, HistoryEvent::Converged { .. }));
    if has_converged || is_healed && failure.node.is_none() {
        let state = if has_converged { "the nodes had converged" } else { "all faults had ended" };
        return Some(format!("the final checks, after the last step had run and {state}"));
    }
    let node = failure.node.map_or(String::new(), |node| format!(" of {}", history.node(node)));
    let simultaneous = before.iter().rev().take_while(|entry| entry.at_ms == failure.at_ms);
    let mut events = simultaneous.filter(|entry| !matches!(entry.kind, HistoryEvent::Step { .. }));
    let event = events.find(|entry| entry.node == failure.node && timeline::is_shown_by_default(&entry.kind));
    let event = event.map(|entry| describe::entry(history, entry)).filter(|event| !what.contains(event.as_str()));
    let event = event.map_or(String::new(), |event| format!(", right after the event “{event}”"));
    let last =
        last_step(history, end).map(|step| format!("; the preceding step was {}", describe_step(history, step)));
    Some(format!("a continuous check{node}{event}{}", last.unwrap_or_default()))
}

/// The last step before the failure at the entry `end`, other than skipped steps and those on other nodes.
fn last_step(history: &History, end: Index) -> Option<&Entry> {
    let is_skipped = |index: Index| {
        history.entries[index..end].iter().any(|entry| {
            matches!(entry.kind, HistoryEvent::Vain { step, .. } if step == index)
                && skipped::reason(&entry.kind).is_some()
        })
    };
    let is_step = |index: Index| {
        let (entry, node) = (&history.entries[index], history.entries[end].node);
        matches!(entry.kind, HistoryEvent::Step { .. })
            && (node.is_none() || entry.node.is_none() || entry.node == node)
    };
    (0..end).rfind(|index| is_step(*index) && !is_skipped(*index)).map(|index| &history.entries[index])
}

fn describe_step(history: &History, step: &Entry) -> String {
    let node = step.node.map_or(String::new(), |node| format!(" on {}", history.node(node)));
    format!("“{}”{node}, started at {}", describe::entry(history, step), describe::seconds(step.at_ms))
}
