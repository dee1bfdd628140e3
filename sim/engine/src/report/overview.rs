//! Summarizes a recording of real nodes: which nodes were down or partitioned, which diverged from the others, and
//! for how long. It does not look for failures.

use std::collections::BTreeMap;

use super::describe;
use super::story::Sentence;
use crate::history::{History, HistoryEvent, Index, Severity};

/// States that differ for less than this time are not reported: the nodes are only waiting for a message.
const MIN_DIVERGENCE_MS: u64 = 1000;

/// A period during which nodes have different states.
struct Divergence {
    since: Index,
    /// The groups of nodes with equal states, as in `n1 n2 | n3`, and how long each grouping lasted.
    sides: BTreeMap<String, u64>,
}

/// Summarises a history in sentences, in the order of time. Timelines have the details.
pub fn overview(history: &History) -> Vec<Sentence> {
    let mut summary = describe_divergences(history);
    for (index, entry) in history.entries.iter().enumerate() {
        let is_notable = match &entry.kind {
            HistoryEvent::Up { .. } | HistoryEvent::Down | HistoryEvent::Cut { .. } | HistoryEvent::Mended { .. } => {
                true
            }
            HistoryEvent::Paused | HistoryEvent::Resumed => true,
            HistoryEvent::Noted { weight, .. } => *weight == Severity::Alarm,
            _ => false,
        };
        if is_notable {
            let node = entry.node.map_or(String::new(), |node| format!("{}: ", history.node(node)));
            summary.push(timed_sentence(history, index, &format!("{node}{}", describe::entry(history, entry))));
        }
    }
    summary.sort_by_key(|sentence| sentence.entries[0]);
    summary
}

fn timed_sentence(history: &History, index: Index, description: &str) -> Sentence {
    let text = format!("{}  {description}", describe::timestamp(history, history.entries[index].at_ms));
    Sentence { text, entries: vec![index], messages: Vec::new() }
}

/// Describes when nodes diverged and when they converged again. A node that is down counts with its last state.
fn describe_divergences(history: &History) -> Vec<Sentence> {
    let mut latest = vec![None; history.nodes.len()];
    let (mut summary, mut divergence) = (Vec::new(), None::<Divergence>);
    for (index, entry) in history.entries.iter().enumerate() {
        for (latest, state) in latest.iter_mut().zip(entry.states.iter()) {
            *latest = state.or(*latest);
        }
        let next_ms = history.entries.get(index + 1).map_or(entry.at_ms, |next| next.at_ms);
        match (group_by_state(history, &latest), &mut divergence) {
            (Some(sides), divergence) => {
                let divergence =
                    divergence.get_or_insert_with(|| Divergence { since: index, sides: BTreeMap::new() });
                *divergence.sides.entry(sides).or_default() += next_ms - entry.at_ms;
            }
            (None, Some(ended)) => {
                summary.extend(ended.describe(history, Some(index)));
                divergence = None;
            }
            (None, None) => {}
        }
    }
    summary.extend(divergence.and_then(|divergence| divergence.describe(history, None)));
    summary
}

/// The nodes grouped by state, as in `n1 n2 | n3`; `None` if all hold the same state.
fn group_by_state(history: &History, latest: &[Option<usize>]) -> Option<String> {
    let mut sides: Vec<(usize, Vec<&str>)> = Vec::new();
    for (node, state) in latest.iter().enumerate().filter_map(|(node, state)| Some((node, (*state)?))) {
        match sides.iter_mut().find(|(known, _)| *known == state) {
            Some((_, names)) => names.push(history.node(node)),
            None => sides.push((state, vec![history.node(node)])),
        }
    }
    let sides: Vec<String> = sides.into_iter().map(|(_, names)| names.join(" ")).collect();
    (sides.len() > 1).then(|| sides.join(" | "))
}

impl Divergence {
    fn describe(&self, history: &History, until: Option<Index>) -> Option<Sentence> {
        let began_ms = history.entries[self.since].at_ms;
        let lasted_ms = until.map_or(history.end_ms(), |until| history.entries[until].at_ms) - began_ms;
        let (sides, _) = self.sides.iter().max_by_key(|(_, ms)| **ms).filter(|_| lasted_ms >= MIN_DIVERGENCE_MS)?;
        let end = match until {
            Some(until) => {
                let agreed = describe::timestamp(history, history.entries[until].at_ms);
                format!("converged at {agreed}, after {}", describe::span(lasted_ms))
            }
            None => "not converged by the end".into(),
        };
        let mut summary = timed_sentence(history, self.since, &format!("{sides}  diverged; {end}"));
        summary.entries.extend(until);
        Some(summary)
    }
}
