//! Summarizes the steps that were skipped because their target did not exist or their node was down. They changed
//! nothing, so reports replace them with a count once there are more than a few.

use std::collections::BTreeMap;

use crate::history::{History, HistoryEvent};

/// The prefix of the reason in a [`HistoryEvent::Vain`] entry for a step that was never attempted. Without it, the step was
/// attempted and refused.
pub const PREFIX: &str = "skipped, ";

/// Reports list skipped steps one by one only if there are at most this many.
pub const MAX_LISTED: usize = 3;

/// The reason why a step was skipped. `None` for any other entry.
pub fn reason(kind: &HistoryEvent) -> Option<&str> {
    match kind {
        HistoryEvent::Vain { why, .. } => why.strip_prefix(PREFIX),
        _ => None,
    }
}

/// The line that replaces the skipped steps of a history. `None` if there are few enough to list.
pub fn history_summary(history: &History) -> Option<String> {
    summary(history.entries.iter().filter_map(|entry| reason(&entry.kind)))
}

/// The line that replaces steps that were skipped for these reasons, the most frequent reason first. `None` if there
/// are few enough to list.
pub fn summary<'a>(reasons: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    reasons.for_each(|reason| *counts.entry(reason).or_default() += 1);
    let total: usize = counts.values().sum();
    let mut counts: Vec<(&str, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let counts: Vec<String> = counts.iter().map(|(reason, count)| format!("{reason} ×{count}")).collect();
    (total > MAX_LISTED).then(|| format!("{total} skipped steps are not shown: {}", counts.join(", ")))
}
