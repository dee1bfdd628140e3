//! Groups the nodes that have the same data, as in `n1 n2 | n3`.
//!
//! Which peer receives a push first is a matter of chance. Data that is in transit therefore counts as received if it
//! arrives promptly, and without waiting for the end of a fault.

use std::collections::BTreeMap;

use symbolon_engine::history::{History, HistoryEvent, Index};

use super::{PROMPT_MS, node_names};

/// The groups just before the history entry `index`.
pub(super) fn describe(history: &History, index: Index, next_fault_end: Option<Index>) -> String {
    let entry = &history.entries[index.min(history.entries.len() - 1)];
    let (up, down): (Vec<usize>, Vec<usize>) =
        (0..history.nodes.len()).partition(|node| entry.states[*node].is_some());
    let horizon = history.entries.partition_point(|later| later.at_ms <= entry.at_ms + PROMPT_MS);
    let horizon = next_fault_end.map_or(horizon, |end| horizon.min(end)).saturating_sub(1);
    let now = index.saturating_sub(1);

    let existing: Vec<Index> =
        (0..history.items.len()).filter(|item| up.iter().any(|node| has_item(history, *node, *item, now))).collect();
    let mut by_missing_items: BTreeMap<Vec<Index>, Vec<usize>> = BTreeMap::new();
    for node in up {
        let is_missing = |item: &Index| ![now, horizon].iter().any(|at| has_item(history, node, *item, *at));
        by_missing_items.entry(existing.iter().copied().filter(is_missing).collect()).or_default().push(node);
    }

    let mut groups: Vec<Vec<usize>> = by_missing_items.into_values().collect();
    if has_digest_conflict(history, horizon) {
        groups = groups.into_iter().flat_map(|group| split_by_state(history, group, now, horizon)).collect();
    }
    groups.sort();
    let mut parts: Vec<String> = groups.iter().map(|group| node_names(history, group)).collect();
    if !down.is_empty() {
        parts.push(format!("down: {}", node_names(history, &down)));
    }
    parts.join(" | ")
}

/// Whether nodes have found different values for the same change, which the history's items do not distinguish.
fn has_digest_conflict(history: &History, horizon: Index) -> bool {
    history.entries[..=horizon]
        .iter()
        .any(|entry| matches!(&entry.kind, HistoryEvent::Noted { what, .. } if what.contains("a different digest")))
}

/// Separates the nodes whose states are never equal between two history entries.
fn split_by_state(history: &History, nodes: Vec<usize>, first: Index, last: Index) -> Vec<Vec<usize>> {
    let entries = &history.entries[first..=last];
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for node in nodes {
        match groups.iter_mut().find(|group| entries.iter().any(|entry| entry.states[group[0]] == entry.states[node]))
        {
            Some(group) => group.push(node),
            None => groups.push(vec![node]),
        }
    }
    groups
}

/// Whether a node has an item at a history entry. A node record is replaced by its later versions.
fn has_item(history: &History, node: usize, index: Index, at: Index) -> bool {
    let item = &history.items[index];
    if !item.is_record {
        return item.is_stored_on(node, at);
    }
    let mut versions = history.items[index..].iter().filter(|later| later.is_record && later.author == item.author);
    versions.any(|version| version.is_stored_on(node, at))
}
