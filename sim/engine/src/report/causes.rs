//! Traces the causes of a history entry back to the steps of the plan. An event is not a cause merely because it
//! happened earlier.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{DeliveryOutcome, Entry, History, HistoryEvent, Index, ItemEvent, LossReason, Message};

/// A full sync can bring hundreds of changes. Only this many, the latest, are followed.
const MAX_TRACED_CHANGES: usize = 8;
/// The maximum number of nodes through which one change is traced back.
const MAX_HOPS: usize = 12;

/// The entries and messages that caused an entry, by their indices in the history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Causes {
    /// The causes, as indices into [`History::entries`]. The entry that they caused is not included.
    pub entries: BTreeSet<Index>,
    /// The messages among the causes, as indices into [`History::messages`].
    pub messages: BTreeSet<Index>,
}

/// Finds causes in one history. Make it once, then ask [`Tracer::causes`] for each entry.
pub struct Tracer<'a> {
    history: &'a History,
    /// For each entry, the items that its node gained with that entry, and how they arrived.
    items_by_entry: BTreeMap<Index, Vec<(Index, ItemEvent)>>,
    /// Messages that arrived, by receiver and time.
    arrivals: BTreeMap<(usize, u64), Vec<Index>>,
}

impl<'a> Tracer<'a> {
    /// A tracer for this history.
    pub fn new(history: &'a History) -> Tracer<'a> {
        let mut gained: BTreeMap<Index, Vec<(Index, ItemEvent)>> = BTreeMap::new();
        for (index, item) in history.items.iter().enumerate() {
            for event in item.spread.iter().filter(|event| event.held) {
                if let Some(entry) = item_arrival_entry(history, index, *event) {
                    gained.entry(entry).or_default().push((index, *event));
                }
            }
        }
        let mut arrivals: BTreeMap<(usize, u64), Vec<Index>> = BTreeMap::new();
        for (index, message) in history.messages.iter().enumerate() {
            if let Some(at_ms) = message.fate.arrived_ms() {
                arrivals.entry((message.to, at_ms)).or_default().push(index);
            }
        }
        Tracer { history, items_by_entry: gained, arrivals }
    }

    /// All causes of the entry with this index.
    pub fn causes(&self, index: Index) -> Causes {
        let mut causes = Causes::default();
        self.collect_causes(index, &mut causes);
        causes.entries.remove(&index);
        causes
    }

    fn collect_causes(&self, index: Index, causes: &mut Causes) {
        let entry = &self.history.entries[index];
        match &entry.kind {
            HistoryEvent::Changed { step, .. } | HistoryEvent::Answer { step, .. } => causes.entries.extend(step),
            HistoryEvent::Vain { step, .. } => drop(causes.entries.insert(*step)),
            HistoryEvent::Merged { .. } => self.trace_merge(index, causes),
            HistoryEvent::Refused { .. } => causes.messages.extend(self.trigger_message(index)),
            HistoryEvent::Noted { .. } => self.trace_log_event(index, causes),
            HistoryEvent::RoundFailed { with: peer, .. } => self.trace_failed_round(index, *peer, causes),
            HistoryEvent::Up { .. } => self
                .add_cause(self.last_matching_entry(index, entry.node, |kind| *kind == HistoryEvent::Down), causes),
            HistoryEvent::Resumed => self
                .add_cause(self.last_matching_entry(index, entry.node, |kind| *kind == HistoryEvent::Paused), causes),
            HistoryEvent::Down
            | HistoryEvent::Paused
            | HistoryEvent::Cut { .. }
            | HistoryEvent::Clock { jumped: true, .. } => {
                causes.entries.extend(self.causing_fault(index));
            }
            HistoryEvent::Mended { cut: Some(cut) } => {
                let is_match =
                    |kind: &HistoryEvent| matches!(kind, HistoryEvent::Cut { cut: known, .. } if known == cut);
                self.add_cause(self.last_matching_entry(index, None, is_match), causes);
            }
            HistoryEvent::Mended { cut: None } => causes.entries.extend(self.causing_fault(index)),
            HistoryEvent::Converged { .. } => {
                causes.entries.extend(self.last_matching_entry(index, None, |kind| *kind == HistoryEvent::Heal))
            }
            HistoryEvent::Expected { title, .. } => {
                self.trace_subjects(&self.mentioned_subjects(title), index, causes)
            }
            HistoryEvent::Failed { .. } => self.trace_subjects(&entry.about, index, causes),
            HistoryEvent::Step { .. }
            | HistoryEvent::Clock { .. }
            | HistoryEvent::Scene { .. }
            | HistoryEvent::Heal => {}
        }
    }

    /// Adds an entry to the causes, together with its own causes.
    fn add_cause(&self, cause: Option<Index>, causes: &mut Causes) {
        if let Some(cause) = cause.filter(|cause| causes.entries.insert(*cause)) {
            self.collect_causes(cause, causes);
        }
    }

    /// Adds the changes that arrived with an entry to the causes: the origin of each change, and its route.
    fn trace_merge(&self, index: Index, causes: &mut Causes) {
        let gained = self.items_by_entry.get(&index).map_or(&[][..], Vec::as_slice);
        let is_change = |item: Index| !self.history.items[item].is_record;
        let only_records = !gained.iter().any(|(item, _)| is_change(*item));
        let mut wanted: Vec<_> = gained.iter().filter(|(item, _)| only_records || is_change(*item)).collect();
        wanted.sort_by_key(|(item, _)| std::cmp::Reverse(self.history.items[*item].at_ms));
        for (item, event) in wanted.into_iter().take(MAX_TRACED_CHANGES) {
            self.trace_change(*item, *event, causes);
        }
        if gained.is_empty() {
            causes.messages.extend(self.trigger_message(index));
        }
    }

    /// Follows a change back from node to node, until the one that made it.
    fn trace_change(&self, item: Index, event: ItemEvent, causes: &mut Causes) {
        let change = &self.history.items[item];
        let mut event = event;
        for _ in 0..MAX_HOPS {
            causes.entries.extend(item_arrival_entry(self.history, item, event));
            let Some(index) = event.message else { break };
            causes.messages.insert(index);
            let message = &self.history.messages[index];
            let before = |one: &&ItemEvent| one.node == message.from && one.held && one.after <= message.sent_after;
            let Some(sender) = change.spread.iter().rfind(before) else { break };
            event = *sender;
        }
        causes.entries.extend(change.step);
    }

    /// Adds the latest change to each of these subjects to the causes, with its route to every node that had it at
    /// the given entry.
    fn trace_subjects(&self, subjects: &[Index], index: Index, causes: &mut Causes) {
        for subject in subjects {
            let is_match = |item: &Index| {
                let item = &self.history.items[*item];
                let exists = item.spread.iter().any(|event| event.after <= index);
                !item.is_record && exists && item.about.contains(subject)
            };
            let Some(item) = (0..self.history.items.len()).rfind(is_match) else { continue };
            for event in &self.history.items[item].spread {
                if event.held && event.after <= index {
                    self.trace_change(item, *event, causes);
                }
            }
        }
    }

    /// The subjects that a text names.
    fn mentioned_subjects(&self, text: &str) -> Vec<Index> {
        let names = |name: &str| {
            text.match_indices(name).any(|(at, _)| {
                let next = text[at + name.len()..].chars().next();
                // A name must end at a word boundary, so that `t1` does not match `t12`.
                !next.is_some_and(|next| next.is_alphanumeric() || "#-_.".contains(next))
            })
        };
        let subjects = self.history.subjects.iter().enumerate();
        subjects.filter(|(_, name)| names(name)).map(|(index, _)| index).collect()
    }

    /// Adds the causes of a log event: anything that its node did or received at the same moment.
    fn trace_log_event(&self, index: Index, causes: &mut Causes) {
        let entry = &self.history.entries[index];
        let same_moment = |other: &Entry| other.at_ms == entry.at_ms && other.node == entry.node;
        let before = index.checked_sub(1).filter(|before| same_moment(&self.history.entries[*before]));
        match before {
            Some(_) => self.add_cause(before, causes),
            None => causes.messages.extend(self.trigger_message(index)),
        }
    }

    /// The message whose arrival led to an entry: the last one that came to its node at that time, before the entry.
    fn trigger_message(&self, index: Index) -> Option<Index> {
        let entry = &self.history.entries[index];
        let arrived = self.arrivals.get(&(entry.node?, entry.at_ms))?;
        let before =
            |message: &&Index| self.message(**message).fate.arrived_after().is_some_and(|after| after <= index);
        arrived.iter().rfind(before).copied()
    }

    /// Adds the causes of a failed gossip round: the last lost message between the two nodes, and the partition or
    /// the crash that lost it.
    fn trace_failed_round(&self, index: Index, peer: usize, causes: &mut Causes) {
        let Some(node) = self.history.entries[index].node else { return };
        let is_between = |message: &Message| [(node, peer), (peer, node)].contains(&(message.from, message.to));
        let sent = self.history.messages.partition_point(|message| message.sent_after <= index);
        let mut lost = self.history.messages[..sent].iter().enumerate().filter(|(_, message)| is_between(message));
        let Some((lost, message)) = lost.rfind(|(_, message)| matches!(message.fate, DeliveryOutcome::Lost(_)))
        else {
            return;
        };
        causes.messages.insert(lost);
        let link = (message.from, message.to);
        let cuts_link =
            |kind: &HistoryEvent| matches!(kind, HistoryEvent::Cut { links, .. } if links.contains(&link));
        match message.fate {
            DeliveryOutcome::Lost(LossReason::Cut) => {
                self.add_cause(self.last_matching_entry(message.sent_after, None, cuts_link), causes)
            }
            DeliveryOutcome::Lost(LossReason::Down) => {
                self.add_cause(
                    self.last_matching_entry(index, Some(message.to), |kind| *kind == HistoryEvent::Down),
                    causes,
                );
            }
            DeliveryOutcome::Lost(LossReason::Weather | LossReason::Discarded)
            | DeliveryOutcome::UnderWay
            | DeliveryOutcome::Arrived { .. }
            | DeliveryOutcome::Refused { .. } => {}
        }
    }

    /// The last matching entry before the given index, optionally restricted to one node.
    fn last_matching_entry(
        &self,
        index: Index,
        node: Option<usize>,
        is_match: impl Fn(&HistoryEvent) -> bool,
    ) -> Option<Index> {
        let entries = &self.history.entries[..index.min(self.history.entries.len())];
        entries.iter().rposition(|entry| (node.is_none() || entry.node == node) && is_match(&entry.kind))
    }

    /// The fault of the plan that caused an entry: the last fault at the entry's time, at its node or at no single
    /// node.
    fn causing_fault(&self, index: Index) -> Option<Index> {
        let entry = &self.history.entries[index];
        let near = self.history.entries[..index].iter().enumerate().rev();
        let mut near = near.take_while(|(_, other)| other.at_ms == entry.at_ms);
        let is_here = |other: &Entry| entry.node.is_none() || other.node.is_none() || other.node == entry.node;
        near.find(|(_, other)| matches!(other.kind, HistoryEvent::Step { fault: true, .. }) && is_here(other))
            .map(|(at, _)| at)
    }

    fn message(&self, index: Index) -> &Message {
        &self.history.messages[index]
    }
}

/// The entry at which a node gained an item: its own change, a key that it created, or the merge that delivered the
/// item.
fn item_arrival_entry(history: &History, item: Index, event: ItemEvent) -> Option<Index> {
    let item = &history.items[item];
    let is_author = item.author == event.node;
    let is_about_it = |entry: &Entry| entry.about.iter().any(|subject| item.about.contains(subject));
    let is_match = |entry: &Entry| {
        entry.node == Some(event.node)
            && match entry.kind {
                HistoryEvent::Changed { .. } => is_author,
                HistoryEvent::Noted { .. } => is_author && is_about_it(entry),
                HistoryEvent::Merged { way, .. } => !is_author && item.way == way,
                _ => false,
            }
    };
    let later = history.entries.get(event.after..)?.iter();
    let simultaneous = later.take_while(|entry| entry.at_ms == event.at_ms);
    simultaneous.enumerate().find(|(_, entry)| is_match(entry)).map(|(at, _)| event.after + at)
}
