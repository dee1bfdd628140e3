//! Renders a run as a timeline that changes only when behavior changes. It has no exact times, and a line's position
//! follows the plan instead of the order in which messages arrive. Lines are neither wrapped nor aligned to each other.

mod groups;

use std::collections::{BTreeMap, BTreeSet};

use symbolon_engine::history::{Entry, History, HistoryEvent, Index, Severity};
use symbolon_engine::report::describe;
use symbolon_sim::plan::{PlanItem, StepAction};
use symbolon_sim::runner::Verdict;

/// Delays up to this length are not distinguished. It exceeds the interval at which unreachable peers are probed.
const PROMPT_MS: u64 = 2_000;
/// The history attributes this event to whichever step ran last on its node.
const LOGOUT_PREFIX: &str = "send a logout token";

enum Row {
    Scene(String),
    Step { nodes: Vec<usize>, text: String },
    FaultEnd(String),
    Note(String),
}

/// Renders a run that has a history.
pub fn render(verdict: &Verdict) -> String {
    let history = verdict.history.as_deref().expect("the run has a history");
    assert_eq!(history.left_out, 0, "the run is too long for a snapshot");

    let mut lines = vec![verdict.plan.story.clone(), String::new()];
    let mut shown_groups = String::new();
    let rows = rows(verdict, history);
    for (position, (start, row)) in rows.iter().enumerate() {
        lines.push(match row {
            Row::Scene(title) => format!("\n# {title}"),
            Row::Step { nodes, text } => format!("{:<3} {text}", node_names(history, nodes)),
            Row::FaultEnd(text) | Row::Note(text) => format!("    {text}"),
        });

        let end = rows.get(position + 1).map_or(*start, |(next, _)| *next);
        let next_fault_end = rows[position + 1..].iter().find(|(_, row)| matches!(row, Row::FaultEnd(_)));
        let groups = groups::describe(history, end, next_fault_end.map(|(index, _)| *index));
        if groups != shown_groups && !matches!(row, Row::Scene(_)) {
            lines.push(format!("      => {groups}"));
            shown_groups = groups;
        }
    }

    let reports = node_reports(history);
    if !reports.is_empty() {
        lines.push("\n# Reported by the nodes, in alphabetical order".into());
        lines
            .extend(reports.into_iter().map(|(text, nodes)| format!("    {text} ({})", node_names(history, &nodes))));
    }
    lines.join("\n")
}

/// The rows in order, each with the index of the history entry at which it begins.
fn rows(verdict: &Verdict, history: &History) -> Vec<(Index, Row)> {
    let mut rows = Vec::new();
    for fault in &verdict.convergence {
        rows.push((fault.history_index, Row::FaultEnd(fault.describe(coarse_time))));
    }
    for result in &verdict.acts {
        // The history has no entries for waits.
        if let PlanItem::Step(step) = &verdict.plan.acts[result.act].what
            && let StepAction::Wait(wait) = &step.verb
        {
            let index = history.entries.partition_point(|entry| entry.at_ms <= result.began_ms);
            rows.push((index, Row::Note(format!("wait {}", wait.span))));
        }
    }
    rows.extend((0..history.entries.len()).filter_map(|index| Some((index, entry_row(history, index)?))));
    rows.sort_by_key(|(index, _)| *index);

    // A step has an entry for each of its nodes.
    rows.dedup_by(|(_, next), (_, previous)| match (previous, next) {
        (Row::Step { nodes, text }, Row::Step { nodes: more, text: next_text })
            if text == next_text && more.iter().any(|node| !nodes.contains(node)) =>
        {
            nodes.append(more);
            true
        }
        _ => false,
    });
    rows
}

fn entry_row(history: &History, index: Index) -> Option<Row> {
    let entry = &history.entries[index];
    let nodes = Vec::from_iter(entry.node);
    Some(match &entry.kind {
        HistoryEvent::Scene { title } => Row::Scene(title.clone()),
        HistoryEvent::Step { title, asked, .. } => {
            let suffix = if *asked && entry.node.is_some() { ": no response" } else { "" };
            Row::Step { nodes, text: step_outcome(history, index).unwrap_or_else(|| format!("{title}{suffix}")) }
        }
        HistoryEvent::Noted { what, .. } if what.starts_with(describe::EXCLUDED_PREFIX) => {
            Row::Step { nodes, text: what.clone() }
        }
        HistoryEvent::Expected { .. } => Row::Note(with_coarse_wait(describe::entry(history, entry))),
        HistoryEvent::Heal | HistoryEvent::Failed { .. } => Row::Note(describe::entry(history, entry)),
        HistoryEvent::Converged { .. } => Row::Note("final check: converged".into()),
        _ => return None,
    })
}

/// The title of a step with its final outcome, if it had one.
fn step_outcome(history: &History, index: Index) -> Option<String> {
    let is_outcome = |entry: &&Entry| match &entry.kind {
        HistoryEvent::Answer { step, what } => *step == Some(index) && !what.contains(LOGOUT_PREFIX),
        HistoryEvent::Changed { step, routine, .. } => *step == Some(index) && !routine,
        HistoryEvent::Vain { step, .. } => *step == index,
        _ => false,
    };
    let outcome = history.entries[index..].iter().rfind(is_outcome)?;
    Some(without_response_time(&describe::entry(history, outcome)))
}

/// Removes the prefix of a late response, as in "response to 1.250, ".
fn without_response_time(text: &str) -> String {
    let late = text.strip_prefix("response to ").and_then(|rest| rest.split_once(", "));
    late.map_or(text, |(_, outcome)| outcome).to_owned()
}

/// Replaces the exact time for which an expectation waited.
fn with_coarse_wait(text: String) -> String {
    let Some((head, rest)) = text.split_once(", after ") else { return text };
    let Some((waited, conditions)) = rest.split_once(" ms: ") else { return text };
    match waited.parse() {
        Ok(0..=PROMPT_MS) => format!("{head}: {conditions}"),
        Ok(waited_ms) => format!("{head}, after {}: {conditions}", coarse_time(waited_ms)),
        Err(_) => text,
    }
}

fn coarse_time(ms: u64) -> String {
    let step = match ms {
        0..=PROMPT_MS => "up to 2 s",
        _ if ms <= 10_000 => "2 to 10 s",
        _ if ms <= 60_000 => "10 to 60 s",
        _ => "more than 60 s",
    };
    step.to_owned()
}

/// The alarms and other notable events after startup, each with the nodes that reported it.
fn node_reports(history: &History) -> BTreeMap<String, BTreeSet<usize>> {
    let mut reports: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
    for entry in history.entries.iter().skip_while(|entry| !matches!(entry.kind, HistoryEvent::Step { .. })) {
        let text = match &entry.kind {
            HistoryEvent::Noted { what, weight: Severity::Alarm } => what.clone(),
            HistoryEvent::Noted { what, weight: Severity::News } if !is_incidental(what) => what.clone(),
            HistoryEvent::Answer { what, .. } if what.contains(LOGOUT_PREFIX) => without_response_time(what),
            HistoryEvent::Refused { reason, .. } => format!("reject a message: {}", reason.replace('_', " ")),
            _ => continue,
        };
        if let Some(node) = entry.node {
            reports.entry(text).or_default().insert(node);
        }
    }
    reports
}

/// Whether an event has its own row, accompanies every start, or only names the peer that responded first.
fn is_incidental(event: &str) -> bool {
    let parts = [describe::EXCLUDED_PREFIX, "wrapping key", "key k1 ", "learn from", "confirms this node's database"];
    event == describe::READY || parts.iter().any(|part| event.contains(part))
}

fn node_names<'a>(history: &History, nodes: impl IntoIterator<Item = &'a usize>) -> String {
    nodes.into_iter().map(|node| history.node(*node)).collect::<Vec<_>>().join(" ")
}

/// The number of lines that a diff adds or removes, whichever is greater.
pub fn changed_lines(before: &str, after: &str) -> usize {
    let after: Vec<&str> = after.lines().collect();

    // The length of the longest common subsequence, for each prefix of `after`.
    let mut common = vec![0; after.len() + 1];
    for line in before.lines() {
        let previous = common.clone();
        for (index, other) in after.iter().enumerate() {
            common[index + 1] =
                if line == *other { previous[index] + 1 } else { common[index].max(previous[index + 1]) };
        }
    }
    before.lines().count().max(after.len()) - common[after.len()]
}
