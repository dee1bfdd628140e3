//! Adds injected faults to the explanation of a failure: those that affected the nodes involved, shortly before and
//! while the relevant changes replicated.

use std::collections::BTreeSet;

use super::FailureExplainer;
use crate::history::{Entry, History, HistoryEvent, Index, Severity};

/// The maximum number of faults in an explanation. If there are more, the latest are kept.
const MAX_FAULTS: usize = 7;

impl FailureExplainer<'_> {
    pub(super) fn add_faults(&mut self, items: &[Index]) {
        let history = self.history;
        let since_ms = items.iter().map(|item| history.items[*item].at_ms).min().unwrap_or(0);
        let since_ms = if items.is_empty() { 0 } else { since_ms.saturating_sub(1_000) };
        let mut nodes: BTreeSet<usize> = self.nodes.clone();
        nodes.extend(items.iter().map(|item| history.items[*item].author));
        let all_nodes = self.nodes.is_empty();
        let is_relevant = |entry: &Entry| match (&entry.kind, entry.node) {
            (HistoryEvent::Cut { links, .. }, _) => {
                links.iter().any(|(from, to)| all_nodes || nodes.contains(from) || nodes.contains(to))
            }
            (_, Some(node)) => all_nodes || nodes.contains(&node),
            (_, None) => true,
        };
        let hidden = history.redundant_entries();
        let mut indices: Vec<Index> = Vec::new();
        for (index, entry) in history.entries[..self.end].iter().enumerate() {
            let is_recent = entry.at_ms >= since_ms || is_active_cut(history, index, self.end, since_ms);
            let is_startup = matches!(entry.kind, HistoryEvent::Up { .. }) && entry.at_ms == 0;
            if is_recent && !is_startup && is_relevant(entry) && is_fault(&entry.kind) && !hidden.contains(&index) {
                indices.push(index);
            }
        }
        let last = indices.len().saturating_sub(MAX_FAULTS);
        for (rank, index) in indices.into_iter().skip(last).rev().enumerate() {
            let node = history.entries[index].node.map_or(String::new(), |node| format!("{}: ", history.node(node)));
            self.add_entry(index, 2 + rank as u32 / 3, &node);
        }
    }
}

fn is_fault(kind: &HistoryEvent) -> bool {
    match kind {
        HistoryEvent::Step { fault, .. } => *fault,
        HistoryEvent::Up { .. } | HistoryEvent::Down | HistoryEvent::Heal | HistoryEvent::Cut { .. } => true,
        HistoryEvent::Noted { weight, .. } => *weight == Severity::Alarm,
        HistoryEvent::Clock { jumped, .. } => *jumped,
        _ => false,
    }
}

/// Whether an entry is a cut between nodes that was still there at `since_ms`.
fn is_active_cut(history: &History, index: Index, end: Index, since_ms: u64) -> bool {
    let HistoryEvent::Cut { cut, .. } = &history.entries[index].kind else {
        return false;
    };
    let ends = |entry: &&Entry| match &entry.kind {
        HistoryEvent::Mended { cut: Some(one) } => one == cut,
        HistoryEvent::Mended { cut: None } => true,
        _ => false,
    };
    history.entries[index..end].iter().find(ends).is_none_or(|entry| entry.at_ms >= since_ms)
}
