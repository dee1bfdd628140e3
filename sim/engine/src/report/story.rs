//! Explains what led to a failure, as a list of sentences. It starts from the objects that the failure is about (its
//! subjects), and reports which node changed them, which messages replicated the changes, and why other nodes never
//! received them. It uses only the recorded history.

mod faults;
mod mentions;
mod replication;
mod writes;

use std::collections::BTreeSet;

use super::{describe, exposure, skipped};
use crate::history::{DiskWrite, Entry, History, HistoryEvent, Index, Severity};

/// The maximum number of sentences in the explanation of a failure.
const MAX_SENTENCES: usize = 20;
/// The maximum number of changes that are traced from node to node.
const MAX_TRACED_CHANGES: usize = 4;
/// Merges and informative log events are listed as context only if they occurred this shortly before the failure.
const RECENT_MS: u64 = 100;

/// One sentence, with the entries and messages that it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sentence {
    /// The sentence, with its time in front.
    pub text: String,
    /// The entries that the sentence is about, as indices into [`History::entries`].
    pub entries: Vec<Index>,
    /// The messages that the sentence is about, as indices into [`History::messages`].
    pub messages: Vec<Index>,
}

/// A candidate sentence for the explanation. If there are too many, those with the greatest weight are left out.
struct RankedSentence {
    at: (u64, Index),
    weight: u32,
    sentence: Sentence,
}

/// Collects the sentences that explain a failure.
struct FailureExplainer<'a> {
    history: &'a History,
    failure: &'a Entry,
    /// The index of the failure's entry, at which the explanation ends.
    end: Index,
    /// The step whose response violated the invariant, if there is one.
    step: Option<Index>,
    /// The clients, tokens and so on that the failure is about.
    subjects: BTreeSet<Index>,
    /// The node at which the run failed, or the nodes that the failure names.
    nodes: BTreeSet<usize>,
    /// A penalty that is added to the weight of the next sentences, so that they are left out sooner. It is higher for
    /// changes that the failure does not name.
    penalty: u32,
    candidates: Vec<RankedSentence>,
}

/// Explains why a run failed. The result is empty if the run passed.
pub fn explain_failure(history: &History) -> Vec<Sentence> {
    explain_with_writes(history, &[])
}

/// Explains why a run failed, including the relevant writes that did not become durable.
pub(crate) fn explain_with_writes(history: &History, writes: &[DiskWrite]) -> Vec<Sentence> {
    let Some(end) = history.entries.iter().rposition(|entry| matches!(entry.kind, HistoryEvent::Failed { .. }))
    else {
        return Vec::new();
    };
    let failure = &history.entries[end];
    let subjects = related_subjects(history, &failure.about);
    let nodes = affected_nodes(history, failure);
    let step = exposure::exposing_step(history, end);
    let mut builder =
        FailureExplainer { history, failure, end, step, subjects, nodes, penalty: 0, candidates: Vec::new() };
    let items = builder.relevant_changes();
    for item in &items {
        let named = history.failed.is_empty() || history.failed.contains(item);
        builder.penalty = if named { 0 } else { 3 };
        builder.describe_replication(*item);
    }
    builder.penalty = 0;
    builder.add_responses();
    builder.add_mentioned_steps();
    let unrelated = &builder.unrelated_partitions(&items) | &builder.faults_elsewhere(&items);
    builder.add_faults(&items, &unrelated);
    if builder.candidates.len() < 3 {
        builder.add_last_entries(unrelated);
    }
    builder.add_write_incidents(writes);
    builder.finish()
}

/// The subjects of the failure, and other subjects that answers mention with them, such as the client of a token.
fn related_subjects(history: &History, about: &[Index]) -> BTreeSet<Index> {
    let mut subjects: BTreeSet<Index> = about.iter().copied().collect();
    for entry in history.entries.iter().filter(|entry| matches!(entry.kind, HistoryEvent::Answer { .. })) {
        if entry.about.first().is_some_and(|first| subjects.contains(first)) {
            subjects.extend(&entry.about);
        }
    }
    subjects
}

/// The node at which the run failed, or the nodes that the text of the failure names.
fn affected_nodes(history: &History, failure: &Entry) -> BTreeSet<usize> {
    if let Some(node) = failure.node {
        return [node].into();
    }
    let text = describe::entry(history, failure);
    let tokens: BTreeSet<&str> = text.split(|c: char| !c.is_alphanumeric() && c != '-').collect();
    (0..history.nodes.len()).filter(|node| tokens.contains(history.node(*node))).collect()
}

impl FailureExplainer<'_> {
    /// The changes to follow: those that the failure names, then the latest others about the same subjects.
    fn relevant_changes(&self) -> Vec<Index> {
        let items = &self.history.items;
        let mut chosen: Vec<Index> = self.history.failed.clone();
        chosen.retain(|index| self.may_explain_failure(*index));
        let about = |index: &Index| items[*index].about.iter().any(|subject| self.subjects.contains(subject));
        let mut others: Vec<Index> =
            (0..items.len()).filter(|index| about(index) && !chosen.contains(index)).collect();
        others.sort_by_key(|index| (items[*index].is_record, std::cmp::Reverse(items[*index].at_ms)));
        chosen.truncate(MAX_TRACED_CHANGES);
        chosen.extend(others.into_iter().take(MAX_TRACED_CHANGES.saturating_sub(chosen.len())));
        chosen.sort_by_key(|index| items[*index].at_ms);
        chosen
    }

    /// Whether one of [`History::failed`] is worth following. For a failure without subjects, a world may list every
    /// change that is still being replicated. Those explain only a difference between the nodes that the failure names.
    fn may_explain_failure(&self, index: Index) -> bool {
        let item = &self.history.items[index];
        let is_missing = self.nodes.iter().any(|node| !item.is_stored_on(*node, self.end));
        self.failure.node.is_none() && is_missing
            || !self.failure.about.is_empty()
            || describe::entry(self.history, self.failure).contains(&item.what)
    }

    /// Adds a sentence about an event at this time, and returns it so that entries and messages can be attached.
    fn add_sentence(&mut self, at: (u64, Index), weight: u32, description: &str) -> &mut Sentence {
        let text = format!("{}  {description}", describe::seconds(at.0));
        let sentence = Sentence { text, entries: Vec::new(), messages: Vec::new() };
        self.candidates.push(RankedSentence { at, weight: weight + self.penalty, sentence });
        &mut self.candidates.last_mut().expect("it was just pushed").sentence
    }

    /// Adds an entry in its usual wording, after the name of its node.
    fn add_entry(&mut self, index: Index, weight: u32, node: &str) {
        let entry = &self.history.entries[index];
        let description = format!("{node}{}.", describe::entry(self.history, entry));
        self.add_sentence((entry.at_ms, index), weight, &description).entries.push(index);
    }

    /// The name of an entry's node, as the prefix of a sentence.
    fn node_prefix(&self, entry: &Entry) -> String {
        entry.node.map_or(String::new(), |node| format!("{}: ", self.history.node(node)))
    }

    fn format_nodes(&self, nodes: impl IntoIterator<Item = usize>) -> String {
        let names: Vec<&str> = nodes.into_iter().map(|node| self.history.node(node)).collect();
        match names.split_last() {
            Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
            _ => names.concat(),
        }
    }

    /// A change, as sentences name it: what was done, and on which node.
    fn item_label(&self, index: Index) -> String {
        let item = &self.history.items[index];
        format!("“{}” from {}", item.what, self.history.node(item.author))
    }

    /// Adds the last responses that clients received about the subjects.
    fn add_responses(&mut self) {
        let history = self.history;
        let about = |entry: &Entry| entry.about.iter().any(|subject| self.subjects.contains(subject));
        let answers = history.entries[..self.end].iter().enumerate();
        let mut answers: Vec<(Index, &Entry)> =
            answers.filter(|(_, entry)| matches!(entry.kind, HistoryEvent::Answer { .. }) && about(entry)).collect();
        let latest = answers.split_off(answers.len().saturating_sub(4));
        for (index, entry) in latest {
            self.add_entry(index, 2, &self.node_prefix(entry));
        }
    }

    /// Describes what happened last at the nodes of the failure, if the explanation would otherwise be too short.
    fn add_last_entries(&mut self, mut hidden: BTreeSet<Index>) {
        let history = self.history;
        let is_on_node = |entry: &Entry| match entry.node {
            Some(node) => self.nodes.is_empty() || self.nodes.contains(&node),
            None => true,
        };
        hidden.extend(history.redundant_entries());
        hidden.extend(self.candidates.iter().flat_map(|candidate| &candidate.sentence.entries));
        let entries = history.entries[..self.end].iter().enumerate().rev();
        let entries = entries.filter(|(index, entry)| is_on_node(entry) && !hidden.contains(index));
        let visible = entries.filter(|(_, entry)| super::timeline::is_shown_by_default(&entry.kind));
        let visible = visible.filter(|(_, entry)| skipped::reason(&entry.kind).is_none());
        let visible = visible.filter(|(_, entry)| match entry.kind {
            HistoryEvent::Merged { .. } | HistoryEvent::Noted { weight: Severity::News, .. } => {
                entry.at_ms + RECENT_MS >= self.failure.at_ms
            }
            _ => true,
        });
        // Rejected messages and other repeated events appear once, at their last occurrence.
        let mut seen = BTreeSet::new();
        let distinct = visible.filter(|(_, entry)| match entry.kind {
            HistoryEvent::Refused { reason, .. } => seen.insert((None, reason.to_owned())),
            _ => seen.insert((entry.node, describe::entry(history, entry))),
        });
        let last: Vec<Index> = distinct.take(8).map(|(index, _)| index).collect();
        for index in last {
            self.add_entry(index, 4, &self.node_prefix(&history.entries[index]));
        }
    }

    fn finish(mut self) -> Vec<Sentence> {
        // Sentences are selected by importance, and then put back into chronological order.
        self.candidates.sort_by_key(|candidate| (candidate.weight, candidate.at));
        // Reserve the last sentence for the failure itself.
        self.candidates.truncate(MAX_SENTENCES - 1);
        self.candidates.sort_by_key(|candidate| candidate.at);
        let mut sentences: Vec<Sentence> = Vec::new();
        for candidate in self.candidates {
            // A step that changes many objects yields the same sentence for each.
            match sentences.iter_mut().find(|known| known.text == candidate.sentence.text) {
                Some(known) => {
                    for (all, more) in [
                        (&mut known.entries, candidate.sentence.entries),
                        (&mut known.messages, candidate.sentence.messages),
                    ] {
                        *all = Vec::from_iter(BTreeSet::from_iter(all.iter().copied().chain(more)));
                    }
                }
                None => sentences.push(candidate.sentence),
            }
        }
        let index = self.failure.node.map_or(String::new(), |node| format!("{}: ", self.history.node(node)));
        let description = describe::entry(self.history, self.failure);
        let text = format!("{}  {index}{description}", describe::seconds(self.failure.at_ms));
        sentences.push(Sentence { text, entries: vec![self.end], messages: Vec::new() });
        sentences
    }
}
