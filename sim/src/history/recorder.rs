//! Builds a history from what the simulator observes of its nodes: log events, rows, views and frames. Recording
//! changes none of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use symbolon_core::crdt::{NodeId, ReplicaId};
use symbolon_core::replica::Row;
use symbolon_core::state::{CellId, View};
use symbolon_engine::Failure;
use symbolon_engine::history::{HistoryWriter, MessagePurpose};
use symbolon_engine::report::skipped;
use symbolon_engine::report::timeline::renumber_states;

use super::frames::ItemId;
use super::{
    DeliveryOutcome, Entry, FrameDecoder, History, HistoryEvent, Index, ItemEvent, LossReason, Message,
    MessageSummary, NameTable, ReplicatedItem, Subject, names,
};
use crate::plan::StepAction;

mod details;
mod facts;
mod items;
mod objects;
mod outcomes;
mod rows;
mod state;

pub use details::MAX_TEXT_CHARS;

pub struct Recorder {
    writer: HistoryWriter,
    names: NameTable,
    decoder: Option<FrameDecoder>,
    /// Whether a merge is attributed only the items that a message of its peer contained. Otherwise it is attributed
    /// all new items of its replication channel.
    matches_senders: bool,
    ids: Vec<NodeId>,
    /// The step of the plan to which current events are attributed.
    step: Option<Index>,
    /// The last step that sent a request or a command to a node.
    last_request: Option<Index>,
    /// The step whose response is being processed, and the time of that response.
    responding: Option<(Index, u64)>,
    /// The steps whose row is their response, so that the writes attributed to them are routine.
    response_steps: BTreeSet<Index>,
    /// The `perform` and `operation` steps that await their response.
    open_operations: BTreeSet<Index>,
    /// All steps whose request awaits its response.
    open_requests: BTreeSet<Index>,
    /// All steps that have sent a request, and whether each has received its response.
    requests: BTreeMap<Index, bool>,
    attribution_ms: u64,
    /// The message that is being delivered.
    arriving_message: Option<Index>,
    items_by_id: BTreeMap<ItemId, Index>,
    /// The subject of each cell that was written. It is kept only while details are recorded.
    cell_subjects: BTreeMap<CellId, Index>,
    catalog: objects::ObjectCatalog,
    nodes: Vec<RecordedNode>,
    /// Present if details are recorded.
    inspector: Option<details::Inspector>,
}

#[derive(Default)]
struct RecordedNode {
    /// The node's last step, and the time until which its writes are attributed to that step.
    recent_step: Option<(Index, u64)>,
    view: Option<Arc<View>>,
    incarnations: usize,
    /// Whether the present incarnation has requested a write.
    has_written: bool,
    /// The number of the node's signing keys that were seen.
    keys: usize,
    /// For each item, the messages that brought it: one of each sender, the latest at the end.
    delivered_by: BTreeMap<Index, Vec<Index>>,
    /// The new items of the node's last view that no fact has been reported for.
    new_items: Vec<Index>,
    /// The new items of the node's last view that no merged message accounts for yet.
    unattributed: Vec<Index>,
}

impl Recorder {
    /// Creates a recorder for nodes with these names and IDs. Without a frame decoder, message contents are not
    /// recorded.
    pub fn new(nodes: Vec<String>, ids: Vec<NodeId>, decoder: Option<FrameDecoder>) -> Recorder {
        let mut names = NameTable::default();
        for (id, name) in ids.iter().zip(&nodes) {
            names.add_replacement(&format!("NodeId({id})"), name);
            names.add_replacement(&id.to_string(), name);
        }
        Recorder {
            writer: HistoryWriter::new(nodes),
            names,
            matches_senders: decoder.is_some(),
            decoder,
            nodes: ids.iter().map(|_| RecordedNode::default()).collect(),
            ids,
            step: None,
            last_request: None,
            responding: None,
            response_steps: BTreeSet::new(),
            open_operations: BTreeSet::new(),
            open_requests: BTreeSet::new(),
            requests: BTreeMap::new(),
            attribution_ms: 0,
            arriving_message: None,
            items_by_id: BTreeMap::new(),
            cell_subjects: BTreeMap::new(),
            catalog: objects::ObjectCatalog::default(),
            inspector: None,
        }
    }

    /// Sets the true time of the next event. Events are no longer attributed to the previous step or message.
    ///
    /// A time before the last entry or message is raised to it. Turmoil runs its hosts one after the other within a
    /// step of time, so their timestamps overlap.
    pub(crate) fn set_time(&mut self, now_ms: u64) {
        self.writer.now_ms = now_ms.max(self.latest_ms());
        self.step = None;
        self.arriving_message = None;
    }

    /// The time of the last entry or message.
    fn latest_ms(&self) -> u64 {
        let History { entries, messages, .. } = &self.writer.history;
        entries.last().map_or(0, |entry| entry.at_ms).max(messages.last().map_or(0, |message| message.sent_ms))
    }

    /// Sets how long after a step the writes of its node are attributed to it. This is needed in modes where calls
    /// take time.
    pub(crate) fn set_attribution_window(&mut self, window_ms: u64) {
        self.attribution_ms = window_ms;
    }

    /// Records the content of messages, without changing which items the entries of merges are about.
    pub(crate) fn summarize_messages(&mut self, decoder: FrameDecoder) {
        self.decoder = Some(decoder);
    }

    /// Gives a random id this name, or a similar one if the name is taken.
    pub fn name(&mut self, id: &str, name: &str) -> Subject {
        let index = self.names.bind(id, name);
        self.names.name(index).to_owned()
    }

    /// The name of a random id, if it has one.
    pub(crate) fn lookup_name(&self, id: &str) -> Option<Subject> {
        self.names.lookup_id(id).map(|index| self.names.name(index).to_owned())
    }

    /// Replaces the ids in a text by names.
    pub(crate) fn translate(&self, text: &str) -> String {
        self.names.translate(text).0
    }

    pub(crate) fn entry_count(&self) -> usize {
        self.writer.history.entries.len()
    }

    pub(crate) fn add_entry(&mut self, node: Option<usize>, kind: HistoryEvent) {
        self.writer.record(node, kind, Vec::new());
    }

    /// Records a step of the plan, and its subjects. Writes are attributed to this step until something else happens.
    pub(crate) fn begin_step(&mut self, node: Option<usize>, action: &StepAction, title: String, about: &[String]) {
        let about = about.iter().map(|name| self.names.intern_subject(name)).collect();
        let (fault, asked) = (action.is_fault(), action.can_be_refused());
        self.step = asked.then_some(self.writer.history.entries.len());
        self.last_request = self.step.or(self.last_request);
        self.responding = None;
        let is_operation = matches!(action, StepAction::Perform(_) | StepAction::RunSequence(_));
        self.open_operations.extend(self.step.filter(|_| is_operation));
        if is_operation || matches!(action, StepAction::Token(_) | StepAction::Introspect(_)) {
            self.response_steps.extend(self.step);
        }
        // An operation can make several writes and still be refused, so only its result gets its title.
        self.step.take_if(|_| matches!(action, StepAction::Perform(_)));
        if let Some(node) = node.filter(|_| asked) {
            self.nodes[node].recent_step = self.step.map(|step| (step, self.writer.now_ms + self.attribution_ms));
        }
        self.writer.record(node, HistoryEvent::Step { title, fault, asked }, about);
    }

    /// Marks that the request of this step has been sent.
    pub(crate) fn await_response(&mut self, step: Option<Index>) {
        self.open_requests.extend(step);
        self.requests.extend(step.map(|step| (step, false)));
    }

    /// Those of these steps that run on a node.
    fn steps_on(&self, node: usize, steps: &BTreeSet<Index>) -> Vec<Index> {
        let is_on_node =
            |step: &Index| self.writer.history.entries.get(*step).is_some_and(|it| it.node == Some(node));
        steps.iter().copied().filter(is_on_node).collect()
    }

    /// Replaces the title of a step, once more is known about what it did. Returns the new title, which also lists the
    /// objects that the step has created.
    pub(crate) fn retitle_step(&mut self, step: Option<Index>, title: String) -> String {
        let title = self.with_new_objects(step, title);
        let entry = step.and_then(|step| self.writer.history.entries.get_mut(step));
        if let Some(Entry { kind: HistoryEvent::Step { title: known, .. }, .. }) = entry {
            known.clone_from(&title);
        }
        title
    }

    /// The last step that sent a request or a command to a node.
    pub(crate) fn last_requested(&self) -> Option<Index> {
        self.last_request
    }

    /// Marks that the response to this step has arrived. Results that are recorded now belong to the step.
    pub(crate) fn resume_step(&mut self, step: Option<Index>) {
        self.step = step;
        self.responding = step.map(|step| (step, self.writer.now_ms));
        self.open_operations.retain(|open| Some(*open) != step);
        self.open_requests.retain(|open| Some(*open) != step);
        if let Some(is_answered) = step.and_then(|step| self.requests.get_mut(&step)) {
            *is_answered = true;
        }
    }

    /// Records that the current step succeeded, unless its result already has an entry.
    pub(crate) fn record_success(&mut self, node: usize) {
        self.responding = None;
        let Some(step) = self.step else { return };
        let is_request = self.requests.contains_key(&step);
        let is_late = |entry: &Entry| entry.at_ms + outcomes::MAX_PROMPT_RESPONSE_MS < self.writer.now_ms;
        let is_result = |entry: &Entry| match &entry.kind {
            HistoryEvent::Changed { .. } if is_request && is_late(entry) => false,
            HistoryEvent::Changed { step: of, .. } | HistoryEvent::Answer { step: of, .. } => *of == Some(step),
            _ => false,
        };
        let is_recorded = self.writer.history.entries.iter().skip(step).any(is_result);
        if let Some(title) = self.step_title(step).filter(|_| !is_recorded) {
            let what = if is_request { format!("{title}: ok") } else { title.to_owned() };
            self.writer.record(Some(node), HistoryEvent::Answer { what, step: Some(step) }, Vec::new());
        }
    }

    /// Records the result of a step, and its subjects.
    pub fn record_result(&mut self, node: usize, description: String, about: &[String]) {
        let about = about.iter().map(|name| self.names.intern_subject(name)).collect();
        let responding =
            self.responding.take().filter(|(_, at_ms)| *at_ms == self.writer.now_ms).map(|(step, _)| step);
        let step = responding.or(self.step).or(self.recent_step(node));
        self.writer.record(Some(node), HistoryEvent::Answer { what: description, step }, about);
    }

    /// Records that a process started, and the view that it read from its disk.
    pub(crate) fn record_start(&mut self, node: usize, view: &Arc<View>, kept: bool) {
        let identity = &view.identity;
        let id = ReplicaId { node: identity.node, incarnation: identity.incarnation };
        self.nodes[node].incarnations += 1;
        let name = match self.nodes[node].incarnations {
            1 => self.writer.history.node(node).to_owned(),
            incarnation => format!("{}/incarnation {incarnation}", self.writer.history.node(node)),
        };
        self.names.add_replacement(&id.to_string(), &name);
        self.nodes[node].has_written = false;
        self.inspect_start(node, id);
        self.record_lost_items(node, view);
        self.nodes[node].view = None;
        self.nodes[node].delivered_by.clear();
        self.record_view(node, view);
        self.nodes[node].new_items.clear();
        self.add_entry(Some(node), HistoryEvent::Up { kept });
    }

    /// Records that a node has the identity of another one from now on.
    pub(crate) fn record_impersonation(&mut self, node: usize, id: NodeId) {
        if let (Some(decoder), Some(of)) = (&mut self.decoder, self.ids.iter().position(|known| *known == id)) {
            decoder.use_keys_of(node, of);
        }
        self.ids[node] = id;
    }

    pub(crate) fn is_up(&self, node: usize) -> bool {
        self.writer.is_up(node)
    }

    /// Records that a process ended. Nothing is recorded if the node was down already.
    pub(crate) fn record_stop(&mut self, node: usize) {
        self.inspect_end(node);
        let is_elsewhere =
            |step: &Index| self.writer.history.entries.get(*step).is_some_and(|it| it.node != Some(node));
        self.open_operations.retain(is_elsewhere);
        self.open_requests.retain(is_elsewhere);
        if self.writer.set_state(node, None) {
            self.add_entry(Some(node), HistoryEvent::Down);
        }
    }

    /// Records the digest of a node's state, for nodes whose views cannot be observed. `Some(None)` means that the node
    /// is down, and `None` records nothing.
    pub(crate) fn set_digest(&mut self, node: usize, digest: Option<Option<&str>>) {
        if let Some(digest) = digest {
            self.writer.set_state(node, digest.map(|digest| *blake3::hash(digest.as_bytes()).as_bytes()));
        }
    }

    pub(crate) fn record_send(&mut self, from: usize, to: usize, frame: &[u8], in_reply_to: Option<Index>) -> Index {
        let opened = self.decoder.as_ref().map(|decoder| decoder.decrypt_and_summarize(from, to, frame));
        let unopened = || {
            (
                MessageSummary { what: "message".into(), cargo: MessagePurpose::Question, items: Vec::new() },
                Vec::new(),
            )
        };
        let (mut carried, item_ids) = opened.unwrap_or_else(unopened);
        carried.items = item_ids.iter().filter_map(|one| self.items_by_id.get(one).copied()).collect();
        carried.items.sort_unstable();
        carried.items.dedup();
        self.writer.record_send((from, to), carried, in_reply_to)
    }

    /// Records that a message is sent once more, perhaps to another node.
    pub(crate) fn record_duplicate(&mut self, message: Index, to: usize) -> Index {
        self.writer.record_duplicate(message, to)
    }

    /// Records that a byte of a message was altered.
    pub(crate) fn record_corruption(&mut self, message: Index) {
        self.set_corrupt(message, true);
    }

    /// Records whether a message was altered.
    pub(crate) fn set_corrupt(&mut self, message: Index, corrupt: bool) {
        if let Some(message) = self.writer.history.messages.get_mut(message) {
            message.corrupt = corrupt;
        }
    }

    /// A recorded message. `None` if the history was full when the message was sent.
    pub fn message(&self, message: Index) -> Option<&Message> {
        self.writer.history.messages.get(message)
    }

    /// Records that the receiver rejected a message. This has no effect unless the message has arrived.
    pub(crate) fn record_rejection(&mut self, message: Index, reason: &'static str) {
        if let Some(message) = self.writer.history.messages.get_mut(message)
            && let DeliveryOutcome::Arrived { at_ms, after } = message.fate
        {
            message.fate = DeliveryOutcome::Refused { at_ms, after, reason };
        }
    }

    /// Attributes a rejection to the last of these messages that `from` sent. If the receiver could not identify the
    /// sender, only a corrupted message qualifies.
    pub(crate) fn attribute_rejection(&mut self, arrived: &[Index], from: Option<NodeId>, reason: &'static str) {
        let qualifies = |message: &Message| {
            let is_sender = from.map_or(message.corrupt, |from| self.ids[message.from] == from);
            is_sender && matches!(message.fate, DeliveryOutcome::Arrived { .. })
        };
        if let Some(message) = arrived.iter().rfind(|message| self.message(**message).is_some_and(qualifies)) {
            self.record_rejection(*message, reason);
        }
    }

    pub(crate) fn record_loss(&mut self, message: Index, loss: LossReason) {
        self.writer.record_loss(message, loss);
    }

    /// Records that a message is delivered. It causes what happens until the next call of [`Recorder::set_time`].
    pub(crate) fn record_arrival(&mut self, message: Index) {
        self.writer.record_arrival(message);
        let Some(arrived) = self.writer.history.messages.get(message) else { return };
        self.arriving_message = Some(message);
        for item in arrived.carried.items.iter().filter(|_| !arrived.corrupt) {
            let brought = self.nodes[arrived.to].delivered_by.entry(*item).or_default();
            brought.retain(|former| self.writer.history.messages[*former].from != arrived.from);
            brought.push(message);
        }
    }

    /// Records that links are cut, each in one direction. Returns the number of the cut, for [`Recorder::record_heal`].
    pub fn record_cut(&mut self, node: Option<usize>, links: Vec<(usize, usize)>) -> u64 {
        self.writer.record_cut(node, links)
    }

    /// Records that a cut ends. `None` ends all cuts.
    pub(crate) fn record_heal(&mut self, cut: Option<u64>) {
        self.add_entry(None, HistoryEvent::Mended { cut });
    }

    /// Records that the last request or command to a node failed, after the caller had waited for it.
    pub(crate) fn last_request_failed(&mut self, reason: &str) {
        self.step = self.last_request;
        self.record_no_effect(reason);
    }

    /// Records that the step which has just begun was not attempted.
    pub(crate) fn record_skip(&mut self, reason: &str) {
        self.step = self.last_step();
        self.record_no_effect(&format!("{}{reason}", skipped::PREFIX));
    }

    /// Replaces the title of the step which has just begun.
    pub(crate) fn retitle_last_step(&mut self, title: String) {
        self.retitle_step(self.last_step(), title);
    }

    /// The entry of the step which has just begun.
    pub(crate) fn last_step(&self) -> Option<Index> {
        self.writer.history.entries.iter().rposition(|entry| matches!(entry.kind, HistoryEvent::Step { .. }))
    }

    /// Records that an earlier step has turned out to have no effect.
    pub(crate) fn record_earlier_no_effect(&mut self, step: Option<Index>, reason: &str) {
        let current = std::mem::replace(&mut self.step, step);
        self.record_no_effect(reason);
        self.step = current;
    }

    /// Records that the current step had no effect.
    pub(crate) fn record_no_effect(&mut self, reason: &str) {
        let Some((step, entry)) = self.step.and_then(|step| Some((step, self.writer.history.entries.get(step)?)))
        else {
            return;
        };
        self.responding = None;
        self.open_operations.remove(&step);
        let again = |last: &Entry| matches!(&last.kind, HistoryEvent::Vain { step: known, .. } if *known == step);
        if self.writer.history.entries.last().is_some_and(again) {
            return;
        }
        let (node, about) = (entry.node, entry.about.clone());
        let description = self.step_title(step).unwrap_or_default().to_owned();
        let reason = names::tidy_quoted_ids(&self.translate(reason));
        self.writer.record(node, HistoryEvent::Vain { what: description, why: reason, step }, about);
    }

    fn step_title(&self, step: Index) -> Option<&str> {
        match &self.writer.history.entries.get(step)?.kind {
            HistoryEvent::Step { title, .. } => Some(title),
            _ => None,
        }
    }

    /// Records how far a clock is from the true time.
    pub(crate) fn record_clock(&mut self, node: usize, offset_ms: i64, jumped: bool) {
        self.add_entry(Some(node), HistoryEvent::Clock { offset_ms, jumped });
    }

    /// Records what a node writes to its disk. Ops, revocations and records that are new in these rows were made by
    /// that node.
    pub(crate) fn record_write(&mut self, node: usize, rows: &[Row]) {
        self.step = self.step.or(self.recent_step(node));
        items::record_write(self, node, rows);
        self.inspect_write(node, rows);
        self.nodes[node].has_written = true;
    }

    /// Records the failure that ended the run.
    pub fn record_failure(&mut self, failure: &Failure) {
        self.writer.now_ms = failure.at_ms;
        let (description, items) = self.names.name_items(&failure.what);
        let (description, mut about) = self.names.translate(&description);
        let description = names::without_ids(&description);
        about.extend(items.iter().flat_map(|item| self.writer.history.items[*item].about.iter().copied()));
        self.writer.history.failed = items;
        // The objects that the check names take precedence over these guesses.
        if about.is_empty() && self.writer.history.failed.is_empty() {
            about = self.current_subjects();
            if about.is_empty() {
                self.writer.history.failed = self.partly_replicated();
            }
        }
        self.writer.now_ms = failure.at_ms.max(self.latest_ms());
        self.writer.record(failure.node, HistoryEvent::Failed { check: failure.check, what: description }, about);
    }

    /// The subjects of the last step that was not a fault, if that step happened at the current time.
    fn current_subjects(&self) -> Vec<Index> {
        let last = self
            .writer
            .history
            .entries
            .iter()
            .rfind(|entry| matches!(entry.kind, HistoryEvent::Step { fault: false, .. }));
        last.filter(|step| step.at_ms == self.writer.now_ms).map_or(Vec::new(), |step| step.about.clone())
    }

    /// The last step at a node, as long as the writes of the node are attributed to it.
    fn recent_step(&self, node: usize) -> Option<Index> {
        self.nodes[node].recent_step.filter(|(_, until_ms)| self.writer.now_ms < *until_ms).map(|(step, _)| step)
    }

    /// The items that some running nodes hold and others lack.
    fn partly_replicated(&self) -> Vec<Index> {
        let here = self.writer.history.entries.len();
        let up: Vec<usize> = (0..self.ids.len()).filter(|node| self.is_up(*node)).collect();
        let holders = |item: &ReplicatedItem| up.iter().filter(|node| item.is_stored_on(**node, here)).count();
        let partly = |item: &ReplicatedItem| !item.is_record && (1..up.len()).contains(&holders(item));
        (0..self.writer.history.items.len()).filter(|index| partly(&self.writer.history.items[*index])).collect()
    }

    pub fn finish(mut self) -> History {
        self.writer.history.subjects = self.names.into_subjects();
        outcomes::add_outcomes(&mut self.writer.history, &self.requests);
        renumber_states(&mut self.writer.history);
        self.writer.history
    }

    /// The accepted messages that carried an item to a node: the latest of each sender, in order of arrival.
    fn carrying_messages(&self, node: usize, item: Index) -> impl Iterator<Item = Index> + '_ {
        let messages = self.nodes[node].delivered_by.get(&item).into_iter().flatten().copied();
        messages
            .filter(|message| !matches!(self.writer.history.messages[*message].fate, DeliveryOutcome::Refused { .. }))
    }

    /// Attributes a node's new items to the messages of the peer whose data it has merged.
    fn attribute_items(&mut self, node: usize, from: usize, channel: u8) {
        for index in std::mem::take(&mut self.nodes[node].unattributed) {
            let message = self
                .carrying_messages(node, index)
                .find(|message| self.writer.history.messages[*message].from == from);
            let item = &mut self.writer.history.items[index];
            let is_merged = message.is_some() && item.way == channel && item.author != node && !item.is_record;
            match item.spread.iter_mut().rfind(|event| event.node == node) {
                Some(event) if is_merged => event.message = message,
                _ => self.nodes[node].unattributed.push(index),
            }
        }
    }

    fn record_item_event(&mut self, node: usize, item: Index, held: bool) {
        let (at_ms, after) = (self.writer.now_ms, self.writer.history.entries.len());
        let message = self.carrying_messages(node, item).next().filter(|_| held);
        if let Some(item) = self.writer.history.items.get_mut(item) {
            // A record is applied on arrival. Other items get their message when the node reports the merge.
            let message = message.filter(|_| item.is_record && item.author != node);
            item.spread.push(ItemEvent { node, at_ms, after, message, held });
        }
    }
}
