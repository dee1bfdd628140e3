//! Adds injected faults to the explanation of a failure: those that affected the nodes involved, shortly before and
//! while the relevant changes replicated. A fault that cannot have delayed those changes is omitted.

use std::collections::BTreeSet;

use super::FailureExplainer;
use super::replication::first_receipt;
use crate::history::{Entry, History, HistoryEvent, Index, Severity};

/// The maximum number of faults in an explanation. If there are more, the latest are kept.
const MAX_FAULTS: usize = 7;
/// A fault may affect a change that is made up to this long after it.
const LEAD_MS: u64 = 1_000;

impl FailureExplainer<'_> {
    /// The entries of the partitions that healed before the failure and delayed none of these changes: the step, the
    /// cut and its end.
    pub(super) fn unrelated_partitions(&self, items: &[Index]) -> BTreeSet<Index> {
        let entries = &self.history.entries;
        let mut unrelated = BTreeSet::new();
        for (index, entry) in entries[..self.end].iter().enumerate() {
            let HistoryEvent::Cut { links, .. } = &entry.kind else { continue };
            let Some(healed) = cut_end(self.history, index, self.end) else { continue };
            let step = index.checked_sub(1).filter(|before| {
                let before = &entries[*before];
                before.at_ms == entry.at_ms && matches!(before.kind, HistoryEvent::Step { fault: true, .. })
            });
            let is_delayed = |item: &Index| {
                let item = &self.history.items[*item];
                let lacks = |node: usize| {
                    first_receipt(&item.spread, node, self.end).is_none_or(|receipt| receipt.at_ms >= entry.at_ms)
                };
                item.at_ms <= entries[healed].at_ms && links.iter().any(|(_, to)| *to != item.author && lacks(*to))
            };
            // If the failure is about no change, as when a node is not ready, the plan's faults are the only lead.
            let is_only_lead = items.is_empty() && step.is_some() && self.step.is_none();
            if !is_only_lead && !items.iter().any(is_delayed) {
                unrelated.extend(step.into_iter().chain([index, healed]));
            }
        }
        unrelated
    }

    /// The faults on nodes other than those of the failure, except while one of these changes was on its way from
    /// such a node.
    pub(super) fn faults_elsewhere(&self, items: &[Index]) -> BTreeSet<Index> {
        let is_unrelated = |entry: &Entry| {
            let Some(node) = entry.node.filter(|node| !self.nodes.is_empty() && !self.nodes.contains(node)) else {
                return false;
            };
            let is_in_transit = |index: &Index| {
                let item = &self.history.items[*index];
                let lacks = |to: &usize| {
                    first_receipt(&item.spread, *to, self.end).is_none_or(|receipt| receipt.at_ms >= entry.at_ms)
                };
                item.author == node && item.at_ms <= entry.at_ms + LEAD_MS && self.nodes.iter().any(lacks)
            };
            is_fault(&entry.kind)
                && !matches!(entry.kind, HistoryEvent::Cut { .. })
                && !items.iter().any(is_in_transit)
        };
        (0..self.end).filter(|index| is_unrelated(&self.history.entries[*index])).collect()
    }

    pub(super) fn add_faults(&mut self, items: &[Index], unrelated: &BTreeSet<Index>) {
        let history = self.history;
        let since_ms = items.iter().map(|item| history.items[*item].at_ms).min().unwrap_or(0);
        let since_ms = if items.is_empty() { 0 } else { since_ms.saturating_sub(LEAD_MS) };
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
        let hidden = &history.redundant_entries() | unrelated;
        let mut indices: Vec<Index> = Vec::new();
        for (index, entry) in history.entries[..self.end].iter().enumerate() {
            // A step is listed in place of the cut that it causes, which is the next entry.
            let is_followed_at_once = history.entries[index + 1].at_ms == entry.at_ms;
            let is_step = matches!(entry.kind, HistoryEvent::Step { .. });
            let cut = if is_step && is_followed_at_once { index + 1 } else { index };
            let is_recent = entry.at_ms >= since_ms || is_active_cut(history, cut, self.end, since_ms);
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
    matches!(history.entries[index].kind, HistoryEvent::Cut { .. })
        && cut_end(history, index, end).is_none_or(|healed| history.entries[healed].at_ms >= since_ms)
}

/// The entry before `end` that heals the cut at `index`.
fn cut_end(history: &History, index: Index, end: Index) -> Option<Index> {
    let HistoryEvent::Cut { cut, .. } = history.entries[index].kind else { return None };
    (index..end).find(|later| match history.entries[*later].kind {
        HistoryEvent::Mended { cut: healed } => healed.is_none_or(|healed| healed == cut),
        _ => false,
    })
}
