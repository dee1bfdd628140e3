//! Explains what led to a failure, as a list of sentences called the story. It starts from the failure's subjects and
//! reports which node changed them, which messages replicated the changes, and why other nodes never received them.
//! It uses only the recorded history.

mod faults;
mod replication;
mod writes;

use std::collections::BTreeSet;

use super::{describe, skipped};
use crate::history::{DiskWrite, Entry, History, HistoryEvent, Index};

/// The maximum number of sentences in the story of a failure.
const MAX_SENTENCES: usize = 20;
/// The most changes that a story follows from node to node.
const MAX_ITEMS: usize = 4;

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

/// A sentence that may go into the story. If there are too many, those with the greatest weight are left out.
struct RankedSentence {
    at: (u64, Index),
    weight: u32,
    sentence: Sentence,
}

/// A story that is being written.
struct StoryBuilder<'a> {
    history: &'a History,
    failure: &'a Entry,
    /// The index of the failure's entry, at which the story ends.
    end: Index,
    /// The clients, tokens and so on that the failure is about.
    subjects: BTreeSet<Index>,
    /// The node at which the run failed, or the nodes that the failure names.
    nodes: BTreeSet<usize>,
    /// A penalty that is added to the weight of the next sentences, so that they are left out sooner. It is higher for
    /// changes that the failure does not name.
    penalty: u32,
    candidates: Vec<RankedSentence>,
}

/// The story of a run that failed. It is empty if the run passed.
pub fn story(history: &History) -> Vec<Sentence> {
    story_with_writes(history, &[])
}

/// The story of a run that failed, including the relevant writes that did not become durable.
pub(crate) fn story_with_writes(history: &History, writes: &[DiskWrite]) -> Vec<Sentence> {
    let Some(end) = history.entries.iter().rposition(|entry| matches!(entry.kind, HistoryEvent::Failed { .. }))
    else {
        return Vec::new();
    };
    let failure = &history.entries[end];
    let subjects = related_subjects(history, &failure.about);
    let nodes = affected_nodes(history, failure);
    let mut builder = StoryBuilder { history, failure, end, subjects, nodes, penalty: 0, candidates: Vec::new() };
    let items = builder.relevant_changes();
    for item in &items {
        let named = history.failed.is_empty() || history.failed.contains(item);
        builder.penalty = if named { 0 } else { 3 };
        builder.describe_replication(*item);
    }
    builder.penalty = 0;
    builder.add_responses();
    builder.add_faults(&items);
    if builder.candidates.len() < 3 {
        builder.add_last_entries();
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

impl StoryBuilder<'_> {
    /// The changes to follow: those that the failure names, then the latest others about the same subjects.
    fn relevant_changes(&self) -> Vec<Index> {
        let items = &self.history.items;
        let mut chosen: Vec<Index> = self.history.failed.clone();
        let about = |place: &Index| items[*place].about.iter().any(|subject| self.subjects.contains(subject));
        let mut others: Vec<Index> =
            (0..items.len()).filter(|place| about(place) && !chosen.contains(place)).collect();
        others.sort_by_key(|place| (items[*place].is_record, std::cmp::Reverse(items[*place].at_ms)));
        chosen.truncate(MAX_ITEMS);
        chosen.extend(others.into_iter().take(MAX_ITEMS.saturating_sub(chosen.len())));
        chosen.sort_by_key(|place| items[*place].at_ms);
        chosen
    }

    /// Adds a sentence about an event at this time to the story, and returns it so that entries and messages can be
    /// attached.
    fn add_sentence(&mut self, at: (u64, Index), weight: u32, what: &str) -> &mut Sentence {
        let text = format!("{}  {what}", describe::seconds(at.0));
        let sentence = Sentence { text, entries: Vec::new(), messages: Vec::new() };
        self.candidates.push(RankedSentence { at, weight: weight + self.penalty, sentence });
        &mut self.candidates.last_mut().expect("it was just pushed").sentence
    }

    /// Adds an entry to the story in its usual wording, after the name of its node.
    fn add_entry(&mut self, place: Index, weight: u32, node: &str) {
        let entry = &self.history.entries[place];
        let what = format!("{node}{}.", describe::entry(self.history, entry));
        self.add_sentence((entry.at_ms, place), weight, &what).entries.push(place);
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
    fn item_label(&self, place: Index) -> String {
        let item = &self.history.items[place];
        format!("“{}” from {}", item.what, self.history.node(item.author))
    }

    /// Adds to the story the last answers that callers got about the subjects.
    fn add_responses(&mut self) {
        let history = self.history;
        let about = |entry: &Entry| entry.about.iter().any(|subject| self.subjects.contains(subject));
        let answers = history.entries[..self.end].iter().enumerate();
        let mut answers: Vec<(Index, &Entry)> =
            answers.filter(|(_, entry)| matches!(entry.kind, HistoryEvent::Answer { .. }) && about(entry)).collect();
        let late = answers.split_off(answers.len().saturating_sub(4));
        for (place, entry) in late {
            self.add_entry(place, 2, &self.node_prefix(entry));
        }
    }

    /// Describes what happened last at the nodes of the failure, for a story that would otherwise be too short.
    fn add_last_entries(&mut self) {
        let history = self.history;
        let here = |entry: &Entry| match entry.node {
            Some(node) => self.nodes.is_empty() || self.nodes.contains(&node),
            None => true,
        };
        let hidden = history.redundant_entries();
        let entries = history.entries[..self.end].iter().enumerate().rev();
        let entries = entries.filter(|(place, entry)| here(entry) && !hidden.contains(place));
        let usual = entries.filter(|(_, entry)| super::timeline::is_shown_by_default(&entry.kind));
        let usual = usual.filter(|(_, entry)| skipped::reason(&entry.kind).is_none());
        let last: Vec<Index> = usual.take(8).map(|(place, _)| place).collect();
        for place in last {
            self.add_entry(place, 4, &self.node_prefix(&history.entries[place]));
        }
    }

    fn finish(mut self) -> Vec<Sentence> {
        self.candidates.sort_by_key(|candidate| (candidate.weight, candidate.at));
        // Reserve the last sentence for the failure itself.
        self.candidates.truncate(MAX_SENTENCES - 1);
        self.candidates.sort_by_key(|candidate| candidate.at);
        let mut sentences: Vec<Sentence> = Vec::new();
        for candidate in self.candidates {
            if !sentences.contains(&candidate.sentence) {
                sentences.push(candidate.sentence);
            }
        }
        let place = self.failure.node.map_or(String::new(), |node| format!("{}: ", self.history.node(node)));
        let what = describe::entry(self.history, self.failure);
        let text = format!("{}  {place}{what}", describe::seconds(self.failure.at_ms));
        sentences.push(Sentence { text, entries: vec![self.end], messages: Vec::new() });
        sentences
    }
}
