//! Adds the steps that the text of a failure refers to: by their time, or by the name of an object that they used.

use super::{FailureExplainer, describe, skipped};
use crate::history::{Entry, HistoryEvent, Index};

/// The maximum number of steps that are added because they name an object. If there are more, the latest are kept.
const MAX_NAMING_STEPS: usize = 6;

impl FailureExplainer<'_> {
    pub(super) fn add_mentioned_steps(&mut self) {
        let history = self.history;
        let failure = describe::entry(history, self.failure);
        let is_cited = |entry: &Entry| {
            let times = [format!(" at {} ms", entry.at_ms), format!(" at {}", describe::seconds(entry.at_ms))];
            times.iter().any(|time| failure.contains(time.as_str()))
        };
        let mut names = object_names(&failure);
        names.retain(|(_, name)| !history.nodes.iter().any(|node| node == name));
        let names_object =
            |entry: &Entry| object_names(&describe::entry(history, entry)).iter().any(|name| names.contains(name));
        let is_about_failure = |step: &Entry| step.about.iter().any(|subject| self.failure.about.contains(subject));
        let redundant = history.redundant_entries();
        let (mut cited, mut naming) = (Vec::new(), Vec::new());
        for (index, entry) in history.entries[..self.end].iter().enumerate() {
            let step: Option<Index> = match entry.kind {
                HistoryEvent::Step { fault: false, .. } if !redundant.contains(&index) => Some(index),
                HistoryEvent::Answer { step, .. } | HistoryEvent::Changed { step, routine: false, .. } => step,
                HistoryEvent::Vain { step, .. } if skipped::reason(&entry.kind).is_none() => Some(step),
                _ => None,
            };
            let is_listed = |index: Index| self.candidates.iter().any(|it| it.sentence.entries.contains(&index));
            let Some(step) = step.filter(|step| !is_listed(*step) && !is_listed(index)) else { continue };
            if self.step == Some(step) || is_cited(entry) || history.entries.get(step).is_some_and(is_cited) {
                cited.push(index);
            } else if names_object(entry) || history.entries.get(step).is_some_and(is_about_failure) {
                naming.push(index);
            }
        }
        for (indices, weight) in [(&cited[..], 0), (&naming[naming.len().saturating_sub(MAX_NAMING_STEPS)..], 1)] {
            for index in indices {
                self.add_entry(*index, weight, &self.node_prefix(&history.entries[*index]));
            }
        }
    }
}

/// The numbered names in a text, each with the word before it, such as `code` and `k1`.
fn object_names(text: &str) -> Vec<(String, String)> {
    let words = Vec::from_iter(text.split(' ').map(|word| word.trim_matches(|c: char| !c.is_alphanumeric())));
    let is_name = |word: &str| word.starts_with(char::is_alphabetic) && word.ends_with(|c: char| c.is_ascii_digit());
    words.windows(2).filter(|pair| is_name(pair[1])).map(|pair| (pair[0].to_owned(), pair[1].to_owned())).collect()
}
