//! Records a cluster run: its history, the details for the debugger, and the causal links between events.

use std::collections::BTreeMap;
use std::fmt::Debug;

use serde::Serialize;
use serde_json::Value;

use super::InputOrigin;
use crate::cluster::{Event, Machine};
use crate::faults::Link;
use crate::history::{
    Entry, Fields, HistoryEvent, HistoryWriter, Index, MAX_ENTRIES, MessagePurpose, MessageSummary, RunDetails,
    Severity, WriteOutcome,
};

/// The maximum length of a value in a sentence, in characters.
const MAX_VALUE_CHARS: usize = 60;

pub(in crate::cluster) struct RunRecorder {
    pub scribe: HistoryWriter,
    pub details: RunDetails,
    /// The events that machines handled, except those without consequences.
    pub handled: Vec<HandledEvent>,
    /// The index of the event that is being handled. `None` once the list is full.
    pub current: Option<usize>,
    pub outages: Vec<Outage>,
    /// The history entry of each step that was performed, by its index in the plan.
    pub steps: BTreeMap<usize, Index>,
    /// The latest fields of each node. They are kept while the node is down.
    pub fields: Vec<Fields>,
    /// The number of timers that each node has set and not yet handled.
    pub timers: Vec<u64>,
    /// The present event, as in "after receiving Vote from n2", and that sender.
    current_event_context: (String, Option<usize>),
}

/// An event that a machine handled.
pub(in crate::cluster) struct HandledEvent {
    pub node: usize,
    pub at_ms: u64,
    /// The number of history entries before the event.
    pub position: Index,
    /// The event that sent the message or requested the write.
    pub cause: Option<usize>,
    pub message: Option<Index>,
    /// The event, as in "receives Vote from n2".
    pub event: String,
    /// The fields that changed, with the entry that lists them.
    pub changes: Option<(String, Index)>,
    pub sent: Vec<Index>,
    /// Writes and responses, as in "writes term 2".
    pub effects: Vec<String>,
    pub has_responded: bool,
}

/// The time from a crash to the restart.
pub(in crate::cluster) struct Outage {
    pub node: usize,
    /// The index of the step that caused the crash.
    pub step: usize,
    /// The number of handled events before the crash.
    pub handled: usize,
    /// The entries about the crash, lost writes, the restart and the state after it.
    pub entries: Vec<Index>,
    is_over: bool,
}

impl RunRecorder {
    pub(super) fn new(nodes: Vec<String>) -> RunRecorder {
        let (details, handled, current, outages, steps, occasion) = Default::default();
        let (fields, timers) = (vec![Fields::new(); nodes.len()], vec![0; nodes.len()]);
        RunRecorder {
            scribe: HistoryWriter::new(nodes),
            details,
            handled,
            current,
            outages,
            steps,
            fields,
            timers,
            current_event_context: occasion,
        }
    }

    pub(super) fn record_start<M: Machine>(&mut self, node: usize, machine: &M, is_replaced: bool) {
        let (changes, _) = self.record_state(node, machine);
        self.record_outage_entry(node, HistoryEvent::Up { kept: !is_replaced });
        if let Some(changes) = changes.filter(|_| self.current_outage(node).is_some()) {
            let description = format!("the restart changed {changes}");
            self.record_outage_entry(node, HistoryEvent::Noted { what: description, weight: Severity::News });
        }
        self.current_outage(node).into_iter().for_each(|outage| outage.is_over = true);
    }

    pub(super) fn record_crash(&mut self, node: usize, step: usize) {
        self.scribe.set_state(node, None);
        self.timers[node] = 0;
        self.details.set_state(node, self.scribe.moment(), Fields::new());
        // The writes that have just failed, if the process exits because of them.
        let is_failed_write = |(_, entry): &(Index, &Entry)| {
            let is_alarm = matches!(entry.kind, HistoryEvent::Noted { weight: Severity::Alarm, .. });
            is_alarm && entry.node == Some(node) && entry.at_ms == self.scribe.now_ms
        };
        let recent = self.scribe.history.entries.iter().enumerate().rev();
        let entries = recent.take_while(is_failed_write).map(|(index, _)| index).collect();
        self.outages.push(Outage { node, step, handled: self.handled.len(), entries, is_over: false });
        self.record_outage_entry(node, HistoryEvent::Down);
    }

    /// The outage that the node is in.
    fn current_outage(&mut self, node: usize) -> Option<&mut Outage> {
        self.outages.iter_mut().rfind(|outage| outage.node == node).filter(|outage| !outage.is_over)
    }

    fn record_outage_entry(&mut self, node: usize, kind: HistoryEvent) {
        let entry = self.scribe.record(Some(node), kind, Vec::new());
        self.current_outage(node).into_iter().for_each(|outage| outage.entries.push(entry));
    }

    /// Records that a machine is about to handle an event; `None` is a failed write.
    pub(super) fn begin_event<M: Machine>(&mut self, node: usize, event: Option<&Event<M>>, origin: InputOrigin) {
        self.timers[node] -= u64::from(matches!(event, Some(Event::Tick)));
        let history = &self.scribe.history;
        let mut sender = None;
        let (event, occasion) = match event {
            Some(Event::Begins) => ("starts".into(), "at startup".into()),
            Some(Event::Tick) => ("handles a timer".into(), "after a timer fired".into()),
            Some(Event::Written) => ("completes its write".into(), "after a write".into()),
            None => ("gets a write error".into(), "after a write error".into()),
            Some(Event::Call { call, .. }) => (format!("receives the request {call:?}"), format!("after {call:?}")),
            Some(Event::Message { from, message }) => {
                sender = Some(*from);
                let text = truncate_text(&M::describe_message(message), 2 * MAX_VALUE_CHARS);
                (format!("receives {text} from {}", history.node(*from)), format!("after receiving {text}"))
            }
        };
        self.current_event_context = (occasion, sender);
        // Events without consequences are dropped to save space, unless an outage's position already counts them.
        if self.outages.last().is_none_or(|outage| outage.handled < self.handled.len()) {
            self.handled.pop_if(|last| last.changes.is_none() && last.sent.is_empty() && last.effects.is_empty());
        }
        self.current = (self.handled.len() < MAX_ENTRIES).then_some(self.handled.len());
        let (at_ms, position, InputOrigin { cause, message, .. }) =
            (self.scribe.now_ms, history.entries.len(), origin);
        let (changes, sent, effects, has_responded) = Default::default();
        let handled =
            HandledEvent { node, at_ms, position, cause, message, event, changes, sent, effects, has_responded };
        self.handled.extend(self.current.map(|_| handled));
    }

    /// Records what the event changed in the machine.
    pub(super) fn end_event<M: Machine>(&mut self, node: usize, machine: &M) {
        let (Some(changes), has_new_state) = self.record_state(node, machine) else { return };
        let description = format!("{changes}, {}", self.current_event_context.0);
        let kind = match self.current_event_context.1 {
            Some(from) if has_new_state => HistoryEvent::Merged { from, what: description, full: false, way: 0 },
            Some(from) => HistoryEvent::Noted {
                what: format!("{description} from {}", self.scribe.history.node(from)),
                weight: Severity::News,
            },
            None => HistoryEvent::Noted { what: description, weight: Severity::News },
        };
        let entry = self.scribe.record(Some(node), kind, Vec::new());
        self.current_event().into_iter().for_each(|handled| handled.changes = Some((changes.clone(), entry)));
    }

    /// Records a machine's state. Returns the changes to its fields, and whether its replicated state changed.
    fn record_state<M: Machine>(&mut self, node: usize, machine: &M) -> (Option<String>, bool) {
        let state = blake3::hash(format!("{:?}", machine.state()).as_bytes());
        let has_new_state = self.scribe.set_state(node, Some(*state.as_bytes()));
        let fields = machine.inspect();
        let changes = describe_changes(&self.fields[node], &fields);
        self.details.set_state(node, self.scribe.moment(), fields.clone());
        self.fields[node] = fields;
        (changes, has_new_state)
    }

    fn current_event(&mut self) -> Option<&mut HandledEvent> {
        self.handled.get_mut(self.current?)
    }

    pub(super) fn record_send(&mut self, link: Link, description: String, is_heartbeat: bool) -> Index {
        let purpose = if is_heartbeat { MessagePurpose::Beat } else { MessagePurpose::Changes };
        let message = self.scribe.record_send(
            link,
            MessageSummary { what: description, cargo: purpose, items: Vec::new() },
            None,
        );
        self.current_event().into_iter().for_each(|handled| handled.sent.push(message));
        message
    }

    pub(super) fn record_write(&mut self, node: usize, description: Option<String>) -> Index {
        let effect = format!("writes {}", description.as_deref().unwrap_or("to its disk"));
        self.current_event().into_iter().for_each(|handled| handled.effects.push(effect.clone()));
        let what = description.unwrap_or_else(|| format!("the state {}", self.current_event_context.0));
        self.details.begin_write(node, self.scribe.moment(), what)
    }

    pub(super) fn write_ended(&mut self, index: Index, outcome: WriteOutcome) {
        self.details.end_write(index, self.scribe.moment(), outcome);
        let Some(write) = self.details.writes.get(index) else { return };
        let description = match outcome {
            WriteOutcome::Durable => return,
            WriteOutcome::Lost => format!("write lost in the crash: {}", write.what),
            WriteOutcome::Torn => format!("write torn by the crash: {}", write.what),
            WriteOutcome::Failed => format!("write failed: {}", write.what),
        };
        self.record_outage_entry(write.node, HistoryEvent::Noted { what: description, weight: Severity::Alarm });
    }

    pub(super) fn record_request(&mut self, node: usize, call: &(impl Serialize + Debug)) -> Index {
        let input = serde_json::to_value(call).unwrap_or_else(|_| Value::String(format!("{call:?}")));
        self.details.begin_operation(node, self.scribe.moment(), input)
    }

    pub(super) fn record_response(
        &mut self,
        operation: Index,
        call: &impl Debug,
        response: &impl Debug,
        output: Value,
    ) {
        self.details.end_operation(operation, self.scribe.moment(), output);
        let effect = format!("answers {call:?} with {}", truncate_text(&format!("{response:?}"), MAX_VALUE_CHARS));
        if let Some(handled) = self.current_event() {
            handled.effects.push(effect);
            handled.has_responded = true;
        }
    }
}

/// The differences between two sets of fields, as in `term 1 → 2, vote none → n1`.
fn describe_changes(before: &Fields, after: &Fields) -> Option<String> {
    let value =
        |fields: &Fields, name: &str| fields.iter().find(|field| field.0 == name).map(|field| field.1.clone());
    let removed = before.iter().filter(|(name, _)| value(after, name).is_none());
    let changed = after.iter().filter(|field| !before.contains(field)).chain(removed).map(|(name, _)| {
        let [old, new] = [before, after].map(|fields| value(fields, name).unwrap_or_else(|| "unset".into()));
        let [old, new] = differing_parts(&old, &new);
        format!("{name} {old} → {new}")
    });
    Some(changed.collect::<Vec<_>>().join(", ")).filter(|text| !text.is_empty())
}

/// Shortens two long values so that their first difference remains visible.
fn differing_parts(old: &str, new: &str) -> [String; 2] {
    let is_long = old.chars().count().max(new.chars().count()) > MAX_VALUE_CHARS;
    let common = old.chars().zip(new.chars()).take_while(|(one, other)| one == other).count();
    let skipped = if is_long { common.saturating_sub(MAX_VALUE_CHARS / 4) } else { 0 };
    let prefix = if skipped > 0 { "…" } else { "" };
    [old, new].map(|text| {
        format!("{prefix}{}", truncate_text(&text.chars().skip(skipped).collect::<String>(), MAX_VALUE_CHARS))
    })
}

pub(in crate::cluster) fn truncate_text(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
