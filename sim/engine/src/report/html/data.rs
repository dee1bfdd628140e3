//! Converts a run to the JSON that `model.js` reads. A large run has hundreds of thousands of events, so long lists use
//! arrays instead of objects, and refer to texts by index.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};

use super::events::{EventSequence, build_sequence};
use super::overview::OverviewData;
use crate::history::{
    DeliveryOutcome, DiskWrite, History, HistoryEvent, Index, LossReason, Message, MessagePurpose, RunDetails,
    WriteOutcome,
};
use crate::report::causes::{Causes, Tracer};
use crate::report::story::Sentence;
use crate::report::{describe, skipped, timeline};

/// Causes are traced for this many entries at the end of a history, because the cost grows faster than its length.
const MAX_TRACED_ENTRIES: usize = 20_000;

/// An index into the list of [`StringTable`].
pub(super) type StringId = usize;

/// The distinct texts of a page. Both runs share them, so equal texts have equal indices.
#[derive(Default)]
pub(super) struct StringTable(BTreeMap<String, StringId>);

impl StringTable {
    pub(super) fn intern(&mut self, text: &str) -> StringId {
        self.0.get(text).copied().unwrap_or_else(|| {
            self.0.insert(text.to_owned(), self.0.len());
            self.0.len() - 1
        })
    }

    pub(super) fn into_list(self) -> Vec<String> {
        let mut list = vec![String::new(); self.0.len()];
        self.0.into_iter().for_each(|(text, index)| list[index] = text);
        list
    }
}

#[derive(Serialize)]
pub(super) struct RunData<'a> {
    /// Time, type, index and count.
    events: Vec<(u64, u8, Index, usize)>,
    entries: Vec<EntryData<'a>>,
    messages: Vec<MessageData>,
    /// Node, description and outcome.
    writes: Vec<(usize, StringId, &'static str)>,
    changes: Vec<ChangeData>,
    /// The number of leading rows that each list omits, because the page's first run has the same.
    shared: BTreeMap<&'static str, usize>,
    story: Vec<Value>,
    /// The number of entries that belong to the cluster's startup.
    startup: usize,
    skipped: Option<String>,
    omitted: usize,
    overview: OverviewData,
}

/// Event, node, and each changed field with its new value.
type ChangeData = (Index, usize, Vec<(StringId, Option<StringId>)>);

/// Sender, receiver, purpose, outcome code, content, outcome description, and 1 for a duplicate.
type MessageData = (usize, usize, &'static str, &'static str, StringId, StringId, u8);

#[derive(Serialize)]
struct EntryData<'a> {
    kind: &'static str,
    text: StringId,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<usize>,
    /// The nodes whose state number differs from that in the previous entry.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    states: Vec<(usize, Option<usize>)>,
    /// Entries and messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    causes: Option<(Vec<Index>, Vec<Index>)>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    redundant: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    cut: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    links: Option<&'a [(usize, usize)]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    offset: Option<i64>,
}

impl<'a> RunData<'a> {
    pub(super) fn new(
        history: &'a History,
        details: &RunDetails,
        explanation: &[Sentence],
        texts: &mut StringTable,
    ) -> Self {
        let EventSequence { events, changes } = build_sequence(history, details);
        let changes = changes.into_iter().map(|(event, change)| {
            let change = &details.states[change];
            let fields = change.changed.iter();
            let fields =
                fields.map(|(name, value)| (texts.intern(name), value.as_ref().map(|new| texts.intern(new))));
            (event, change.node, fields.collect())
        });
        let sentence = |one: &Sentence| json!({ "text": one.text, "entries": one.entries, "messages": one.messages });
        RunData {
            changes: changes.collect(),
            events: events.iter().map(|event| (event.at_ms, event.kind as u8, event.index, event.count)).collect(),
            entries: entry_data(history, explanation, texts),
            messages: history.messages.iter().map(|one| message_data(one, texts)).collect(),
            writes: details
                .writes
                .iter()
                .map(|one| (one.node, texts.intern(&one.what), write_outcome_name(one)))
                .collect(),
            shared: BTreeMap::new(),
            story: explanation.iter().map(sentence).collect(),
            startup: timeline::startup_entry_count(history),
            skipped: skipped::history_summary(history),
            omitted: history.left_out,
            overview: OverviewData::new(history, details, texts),
        }
    }

    /// Omits the leading rows that `first` also has. A branch usually repeats most of the run that it is compared with.
    pub(super) fn without_rows_of(mut self, first: &Self) -> Self {
        self.shared = BTreeMap::from([
            ("events", remove_common_prefix(&mut self.events, &first.events)),
            ("messages", remove_common_prefix(&mut self.messages, &first.messages)),
            ("writes", remove_common_prefix(&mut self.writes, &first.writes)),
            ("changes", remove_common_prefix(&mut self.changes, &first.changes)),
        ]);
        self
    }
}

/// Returns the number of removed rows.
fn remove_common_prefix<T: PartialEq>(rows: &mut Vec<T>, others: &[T]) -> usize {
    let count = rows.iter().zip(others).take_while(|(row, other)| row == other).count();
    rows.drain(..count);
    count
}

fn entry_data<'a>(history: &'a History, explanation: &[Sentence], texts: &mut StringTable) -> Vec<EntryData<'a>> {
    let (redundant, tracer) = (history.redundant_entries(), Tracer::new(history));
    let mut previous: &[Option<usize>] = &[];
    let entries = history.entries.iter().enumerate().map(|(index, entry)| {
        let before = std::mem::replace(&mut previous, &entry.states);
        let states = entry.states.iter().copied().enumerate();
        let causes = match entry.kind {
            HistoryEvent::Failed { .. } => explanation_causes(explanation),
            _ if index + MAX_TRACED_ENTRIES < history.entries.len() => Causes::default(),
            _ => tracer.causes(index),
        };
        let (cut, links, offset) = match &entry.kind {
            HistoryEvent::Cut { cut, links } => (Some(*cut), Some(&links[..]), None),
            HistoryEvent::Mended { cut } => (*cut, None, None),
            HistoryEvent::Clock { offset_ms, .. } => (None, None, Some(*offset_ms)),
            _ => (None, None, None),
        };
        EntryData {
            kind: timeline::category(&entry.kind),
            text: texts.intern(&describe::entry(history, entry)),
            node: entry.node,
            states: states.filter(|(node, state)| before.get(*node).copied().flatten() != *state).collect(),
            causes: (causes != Causes::default())
                .then(|| (causes.entries.into_iter().collect(), causes.messages.into_iter().collect())),
            redundant: redundant.contains(&index),
            cut,
            links,
            offset,
        }
    });
    entries.collect()
}

/// All entries and messages that the failure's explanation refers to.
fn explanation_causes(explanation: &[Sentence]) -> Causes {
    let entries = explanation.iter().flat_map(|sentence| &sentence.entries);
    let messages = explanation.iter().flat_map(|sentence| &sentence.messages);
    Causes { entries: entries.copied().collect(), messages: messages.copied().collect() }
}

fn message_data(message: &Message, texts: &mut StringTable) -> MessageData {
    let outcome = match message.fate {
        DeliveryOutcome::Lost(LossReason::Weather | LossReason::Discarded) => "lost",
        DeliveryOutcome::Lost(LossReason::Cut) => "cut",
        DeliveryOutcome::Lost(LossReason::Down) => "down",
        DeliveryOutcome::Refused { .. } => "refused",
        DeliveryOutcome::UnderWay => "underway",
        DeliveryOutcome::Arrived { .. } => "arrived",
    };
    let purpose = match message.carried.cargo {
        MessagePurpose::Changes => "delta",
        MessagePurpose::Keys => "key",
        MessagePurpose::Question => "ask",
        MessagePurpose::Beat => "beat",
    };
    let content = texts.intern(&message.carried.what);
    let outcome_text = texts.intern(describe::outcome(message).trim_start_matches(", "));
    (message.from, message.to, purpose, outcome, content, outcome_text, message.again.into())
}

fn write_outcome_name(write: &DiskWrite) -> &'static str {
    match write.ended.map(|(_, outcome)| outcome) {
        None => "pending",
        Some(WriteOutcome::Durable) => "durable",
        Some(WriteOutcome::Lost) => "lost",
        Some(WriteOutcome::Torn) => "torn",
        Some(WriteOutcome::Failed) => "failed",
    }
}
