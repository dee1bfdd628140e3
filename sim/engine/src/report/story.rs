//! What led to a failure, in sentences. The story starts from the things that the failure is about: who changed them, which
//! messages carried the changes to which nodes, and why other nodes never got them. It says only what the history holds.

mod faults;
mod spread;
mod writes;

use std::collections::BTreeSet;

use super::{skipped, words};
use crate::history::{DiskWrite, Entry, History, Kind, Place};

/// The maximum number of sentences in the story of a failure.
const MOST: usize = 20;
/// The most changes that a story follows from node to node.
const MOST_ITEMS: usize = 4;

/// One sentence, with the entries and messages that it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sentence {
    /// The sentence, with its time in front.
    pub text: String,
    /// The entries that the sentence is about, as indices into [`History::entries`].
    pub entries: Vec<Place>,
    /// The messages that the sentence is about, as indices into [`History::messages`].
    pub messages: Vec<Place>,
}

/// A sentence that may go into the story. If there are too many, those with the greatest weight are left out.
struct Told {
    at: (u64, Place),
    weight: u32,
    sentence: Sentence,
}

/// A story that is being written.
struct Tale<'a> {
    history: &'a History,
    failure: &'a Entry,
    /// The index of the failure's entry, at which the story ends.
    end: Place,
    /// The clients, tokens and so on that the failure is about.
    subjects: BTreeSet<Place>,
    /// The node at which the run failed, or the nodes that the failure names.
    nodes: BTreeSet<usize>,
    /// A penalty that is added to the weight of the next sentences, so that they are left out sooner. It is higher for
    /// changes that the failure does not name.
    beside: u32,
    told: Vec<Told>,
}

/// The story of a run that failed. It is empty if the run passed.
pub fn story(history: &History) -> Vec<Sentence> {
    story_with_writes(history, &[])
}

/// The story of a run that failed, including the relevant writes that did not become durable.
pub(crate) fn story_with_writes(history: &History, writes: &[DiskWrite]) -> Vec<Sentence> {
    let Some(end) = history.entries.iter().rposition(|entry| matches!(entry.kind, Kind::Failed { .. })) else {
        return Vec::new();
    };
    let failure = &history.entries[end];
    let subjects = widened(history, &failure.about);
    let nodes = concerned(history, failure);
    let mut tale = Tale { history, failure, end, subjects, nodes, beside: 0, told: Vec::new() };
    let items = tale.items();
    for item in &items {
        let named = history.failed.is_empty() || history.failed.contains(item);
        tale.beside = if named { 0 } else { 3 };
        tale.follow(*item);
    }
    tale.beside = 0;
    tale.answers();
    tale.faults(&items);
    if tale.told.len() < 3 {
        tale.last_entries();
    }
    tale.writes(writes);
    tale.finish()
}

/// The subjects of the failure, and other subjects that answers mention with them, such as the client of a token.
fn widened(history: &History, about: &[Place]) -> BTreeSet<Place> {
    let mut subjects: BTreeSet<Place> = about.iter().copied().collect();
    for entry in history.entries.iter().filter(|entry| matches!(entry.kind, Kind::Answer { .. })) {
        if entry.about.first().is_some_and(|first| subjects.contains(first)) {
            subjects.extend(&entry.about);
        }
    }
    subjects
}

/// The node at which the run failed, or the nodes that the text of the failure names.
fn concerned(history: &History, failure: &Entry) -> BTreeSet<usize> {
    if let Some(node) = failure.node {
        return [node].into();
    }
    let text = words::entry(history, failure);
    let spoken: BTreeSet<&str> = text.split(|c: char| !c.is_alphanumeric() && c != '-').collect();
    (0..history.nodes.len()).filter(|node| spoken.contains(history.node(*node))).collect()
}

impl Tale<'_> {
    /// The changes to follow: those that the failure names, then the latest others about the same subjects.
    fn items(&self) -> Vec<Place> {
        let items = &self.history.items;
        let mut chosen: Vec<Place> = self.history.failed.clone();
        let about = |place: &Place| items[*place].about.iter().any(|subject| self.subjects.contains(subject));
        let mut others: Vec<Place> =
            (0..items.len()).filter(|place| about(place) && !chosen.contains(place)).collect();
        others.sort_by_key(|place| (items[*place].is_record, std::cmp::Reverse(items[*place].at_ms)));
        chosen.truncate(MOST_ITEMS);
        chosen.extend(others.into_iter().take(MOST_ITEMS.saturating_sub(chosen.len())));
        chosen.sort_by_key(|place| items[*place].at_ms);
        chosen
    }

    /// Adds a sentence about an event at this time to the story, and returns it so that entries and messages can be
    /// attached.
    fn tell(&mut self, at: (u64, Place), weight: u32, what: &str) -> &mut Sentence {
        let text = format!("{}  {what}", words::seconds(at.0));
        let sentence = Sentence { text, entries: Vec::new(), messages: Vec::new() };
        self.told.push(Told { at, weight: weight + self.beside, sentence });
        &mut self.told.last_mut().expect("it was just pushed").sentence
    }

    /// Adds an entry to the story in its usual wording, after the name of its node.
    fn repeat(&mut self, place: Place, weight: u32, node: &str) {
        let entry = &self.history.entries[place];
        let what = format!("{node}{}.", words::entry(self.history, entry));
        self.tell((entry.at_ms, place), weight, &what).entries.push(place);
    }

    /// The name of an entry's node, as the prefix of a sentence.
    fn at_node(&self, entry: &Entry) -> String {
        entry.node.map_or(String::new(), |node| format!("{}: ", self.history.node(node)))
    }

    fn nodes_named(&self, nodes: impl IntoIterator<Item = usize>) -> String {
        let names: Vec<&str> = nodes.into_iter().map(|node| self.history.node(node)).collect();
        match names.split_last() {
            Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
            _ => names.concat(),
        }
    }

    /// A change, as sentences name it: what was done, and on which node.
    fn quoted(&self, place: Place) -> String {
        let item = &self.history.items[place];
        format!("“{}” from {}", item.what, self.history.node(item.author))
    }

    /// Adds to the story the last answers that callers got about the subjects.
    fn answers(&mut self) {
        let history = self.history;
        let about = |entry: &Entry| entry.about.iter().any(|subject| self.subjects.contains(subject));
        let answers = history.entries[..self.end].iter().enumerate();
        let mut answers: Vec<(Place, &Entry)> =
            answers.filter(|(_, entry)| matches!(entry.kind, Kind::Answer { .. }) && about(entry)).collect();
        let late = answers.split_off(answers.len().saturating_sub(4));
        for (place, entry) in late {
            self.repeat(place, 2, &self.at_node(entry));
        }
    }

    /// Describes what happened last at the nodes of the failure, for a story that would otherwise be too short.
    fn last_entries(&mut self) {
        let history = self.history;
        let here = |entry: &Entry| match entry.node {
            Some(node) => self.nodes.is_empty() || self.nodes.contains(&node),
            None => true,
        };
        let hidden = history.told_by_others();
        let entries = history.entries[..self.end].iter().enumerate().rev();
        let entries = entries.filter(|(place, entry)| here(entry) && !hidden.contains(place));
        let usual = entries.filter(|(_, entry)| super::timeline::is_usual(&entry.kind));
        let usual = usual.filter(|(_, entry)| skipped::reason(&entry.kind).is_none());
        let last: Vec<Place> = usual.take(8).map(|(place, _)| place).collect();
        for place in last {
            self.repeat(place, 4, &self.at_node(&history.entries[place]));
        }
    }

    fn finish(mut self) -> Vec<Sentence> {
        self.told.sort_by_key(|told| (told.weight, told.at));
        self.told.truncate(MOST - 1);
        self.told.sort_by_key(|told| told.at);
        let mut sentences: Vec<Sentence> = Vec::new();
        for told in self.told {
            if !sentences.contains(&told.sentence) {
                sentences.push(told.sentence);
            }
        }
        let place = self.failure.node.map_or(String::new(), |node| format!("{}: ", self.history.node(node)));
        let what = words::entry(self.history, self.failure);
        let text = format!("{}  {place}{what}", words::seconds(self.failure.at_ms));
        sentences.push(Sentence { text, entries: vec![self.end], messages: Vec::new() });
        sentences
    }
}
