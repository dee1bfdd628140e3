//! Merges the entries, messages, disk writes and state changes of a run into the one sequence of events through which
//! the debugger steps.

use crate::history::{History, HistoryPosition, Index, RunDetails};

/// The type of an event, which determines the list that [`Event::index`] refers to. `model.js` uses the same numbers.
///
/// Within one [`HistoryPosition`], the history records no order. Events are then sorted by type: inputs of a node first, and
/// its outputs last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EventType {
    Delivery = 0,
    WriteEnd = 1,
    /// A state change that belongs to no other event, such as one that a timer caused.
    State = 2,
    WriteStart = 3,
    Send = 4,
    Entry = 5,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Event {
    pub at_ms: u64,
    pub node: Option<usize>,
    pub kind: EventType,
    pub index: Index,
    /// The number of consecutive messages that a [`EventType::Send`] sends; 1 for other events.
    pub count: usize,
}

/// The events of a run in order.
pub(super) struct EventSequence {
    pub events: Vec<Event>,
    /// Pairs of an event and a state change that takes effect with it, as indices.
    pub changes: Vec<(Index, Index)>,
}

/// Entries before the event, time, messages before the event, type, and a tiebreaker.
type SortKey = (Index, u64, Index, EventType, u8);

pub(super) fn build_sequence(history: &History, details: &RunDetails) -> EventSequence {
    let sorted = sorted_events(history, details);
    let mut sequence = EventSequence { events: Vec::with_capacity(sorted.len()), changes: Vec::new() };
    for (position, event) in sorted.iter().enumerate() {
        match event.kind {
            EventType::State => sequence.push_state(*event, sorted.get(position + 1)),
            _ => sequence.push(*event),
        }
    }
    sequence
}

fn sorted_events(history: &History, details: &RunDetails) -> Vec<Event> {
    let mut keyed: Vec<(SortKey, Event)> = Vec::new();
    let mut add = |key: SortKey, at_ms: u64, node: Option<usize>, kind: EventType, index: Index| {
        keyed.push((key, Event { at_ms, node, kind, index, count: 1 }));
    };
    let key = |at: HistoryPosition, kind: EventType| (at.entries, at.at_ms, at.messages, kind, 0);
    // Even without any latency, a delivery follows its send, and the end of a write follows its start.
    let not_before = |start: SortKey, end: SortKey| end.max((start.0, start.1, start.2, start.3, 1));
    for (index, entry) in history.entries.iter().enumerate() {
        // The maximum time sorts an entry after all other events that were recorded before it.
        add((index, u64::MAX, 0, EventType::Entry, 0), entry.at_ms, entry.node, EventType::Entry, index);
    }
    for (index, message) in history.messages.iter().enumerate() {
        let sent = (message.sent_after, message.sent_ms, index, EventType::Send, 0);
        add(sent, message.sent_ms, Some(message.from), EventType::Send, index);
        if let (Some(at_ms), Some(after)) = (message.fate.arrived_ms(), message.fate.arrived_after()) {
            let delivered = not_before(sent, (after, at_ms, 0, EventType::Delivery, 0));
            add(delivered, at_ms, Some(message.to), EventType::Delivery, index);
        }
    }
    for (index, write) in details.writes.iter().enumerate() {
        let started = key(write.requested, EventType::WriteStart);
        add(started, write.requested.at_ms, Some(write.node), EventType::WriteStart, index);
        if let Some((at, _)) = write.ended {
            add(
                not_before(started, key(at, EventType::WriteEnd)),
                at.at_ms,
                Some(write.node),
                EventType::WriteEnd,
                index,
            );
        }
    }
    for (index, change) in details.states.iter().enumerate() {
        add(key(change.at, EventType::State), change.at.at_ms, Some(change.node), EventType::State, index);
    }
    keyed.sort_by_key(|(key, _)| *key);
    keyed.into_iter().map(|(_, event)| event).collect()
}

impl Event {
    fn coincides_with(&self, other: &Event) -> bool {
        (self.at_ms, self.node) == (other.at_ms, other.node)
    }
}

impl EventSequence {
    /// A broadcast becomes one event.
    fn push(&mut self, event: Event) {
        let continues = |last: &Event| {
            (last.kind, event.kind) == (EventType::Send, EventType::Send)
                && last.coincides_with(&event)
                && last.index + last.count == event.index
        };
        match self.events.last_mut() {
            Some(last) if continues(last) => last.count += 1,
            _ => self.events.push(event),
        }
    }

    /// Attaches a state change to an event of its node in the same millisecond: to the entry that directly follows it,
    /// or else to the latest event, unless that already has a change.
    fn push_state(&mut self, state: Event, next: Option<&Event>) {
        let position = self.events.len();
        if next.is_some_and(|next| next.kind == EventType::Entry && next.coincides_with(&state)) {
            return self.changes.push((position, state.index));
        }
        let recent = self.events.iter().enumerate().rev().take_while(|(_, event)| event.at_ms == state.at_ms);
        let cause = recent.filter(|(_, event)| event.node == state.node).map(|(cause, _)| cause).next();
        let is_unused = |cause: &Index| {
            let mut later = self.changes.iter().rev().take_while(|(event, _)| event >= cause);
            later.all(|(event, _)| event != cause)
        };
        let cause = cause.filter(is_unused);
        if cause.is_none() {
            self.events.push(state);
        }
        let event = cause.unwrap_or(position);
        self.changes.insert(self.changes.partition_point(|(other, _)| *other <= event), (event, state.index));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{HistoryEvent, HistoryWriter, MessagePurpose, MessageSummary, WriteOutcome};

    fn send(scribe: &mut HistoryWriter, link: (usize, usize)) -> Index {
        scribe.record_send(
            link,
            MessageSummary { what: "ping".into(), cargo: MessagePurpose::Changes, items: Vec::new() },
            None,
        )
    }

    fn outline(sequence: &EventSequence) -> Vec<(EventType, Index, usize)> {
        sequence.events.iter().map(|event| (event.kind, event.index, event.count)).collect()
    }

    #[test]
    fn effects_follow_their_causes_within_one_millisecond() {
        let (mut scribe, mut details) = (HistoryWriter::new(vec!["a".into(), "b".into()]), RunDetails::default());
        let write = details.begin_write(0, scribe.moment(), "log".into());
        details.end_write(write, scribe.moment(), WriteOutcome::Durable);
        let request = send(&mut scribe, (0, 1));
        scribe.record_arrival(request);
        let reply = send(&mut scribe, (1, 0));
        scribe.record_arrival(reply);
        scribe.record(None, HistoryEvent::Heal, Vec::new());
        let expected = [
            (EventType::WriteStart, 0, 1),
            (EventType::WriteEnd, 0, 1),
            (EventType::Send, 0, 1),
            (EventType::Delivery, 0, 1),
            (EventType::Send, 1, 1),
            (EventType::Delivery, 1, 1),
            (EventType::Entry, 0, 1),
        ];
        assert_eq!(outline(&build_sequence(&scribe.history, &details)), expected);
    }

    #[test]
    fn a_state_change_joins_its_cause_or_becomes_an_event() {
        let (mut scribe, mut details) =
            (HistoryWriter::new(vec!["a".into(), "b".into(), "c".into()]), RunDetails::default());
        let mut set_term = |scribe: &HistoryWriter, node: usize, term: &str| {
            details.set_state(node, scribe.moment(), vec![("term".into(), term.into())]);
        };
        set_term(&scribe, 0, "1");
        let broadcast = [send(&mut scribe, (0, 1)), send(&mut scribe, (0, 2))];
        scribe.now_ms = 5;
        for (message, node) in broadcast.into_iter().zip([1, 2]) {
            scribe.record_arrival(message);
            set_term(&scribe, node, "1");
        }
        scribe.now_ms = 9;
        set_term(&scribe, 1, "2");
        scribe.record(Some(1), HistoryEvent::Up { kept: true }, Vec::new());
        let sequence = build_sequence(&scribe.history, &details);
        let expected = [
            (EventType::State, 0, 1),
            (EventType::Send, 0, 2),
            (EventType::Delivery, 0, 1),
            (EventType::Delivery, 1, 1),
            (EventType::Entry, 0, 1),
        ];
        assert_eq!(outline(&sequence), expected);
        assert_eq!(sequence.changes, [(0, 0), (2, 1), (3, 2), (4, 3)]);
    }
}
