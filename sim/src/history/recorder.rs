//! Records a history from what a world observes of its nodes: facts, rows, views and frames. It changes none of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::crdt::{NodeId, ReplicaId};
use symbolon_core::replica::Row;
use symbolon_core::state::{CellId, View};
use symbolon_engine::Failure;
use symbolon_engine::history::{Cargo, Scribe};
use symbolon_engine::report::skipped;
use symbolon_engine::report::timeline::renumber_states;

use super::carried::Spreading;
use super::{
    Carried, Entry, Fate, Glossary, History, Holding, Item, Kind, Loss, Message, Opener, Place, Subject, names,
};
use crate::plan::Verb;

mod details;
mod facts;
mod items;
mod rows;
mod state;

pub use details::MAX_TEXT_CHARS;

pub struct Recorder {
    book: Scribe,
    names: Glossary,
    opener: Option<Opener>,
    /// Whether a merge is attributed only the items that a message of its peer contained. Otherwise it is attributed
    /// all new items of its replication channel.
    matches_senders: bool,
    ids: Vec<NodeId>,
    /// The step of the plan to which current events are attributed.
    step: Option<Place>,
    /// The last step that sent a request or a command to a node.
    asked: Option<Place>,
    patience_ms: u64,
    /// The message that is being delivered.
    arriving: Option<Place>,
    known: BTreeMap<Spreading, Place>,
    /// The subject of each cell that was written. It is kept only while details are recorded.
    cell_subjects: BTreeMap<CellId, Place>,
    nodes: Vec<RecordedNode>,
    /// Present if details are recorded.
    inspector: Option<details::Inspector>,
}

#[derive(Default)]
struct RecordedNode {
    /// The node's last step, and the time until which its writes are attributed to that step.
    lately: Option<(Place, u64)>,
    view: Option<Arc<View>>,
    incarnations: usize,
    /// Whether the present incarnation has requested a write.
    has_written: bool,
    /// The number of the node's signing keys that were seen.
    keys: usize,
    /// For each item, the messages that brought it: one of each sender, the latest at the end.
    brought: BTreeMap<Place, Vec<Place>>,
    /// The new items of the node's last view that no fact has been reported for.
    fresh: Vec<Place>,
    /// The new items of the node's last view that no merged message accounts for yet.
    unattributed: Vec<Place>,
}

impl Recorder {
    /// A recorder for nodes with these names and ids. Without an opener the content of messages is not recorded.
    pub fn new(nodes: Vec<String>, ids: Vec<NodeId>, opener: Option<Opener>) -> Recorder {
        let mut names = Glossary::default();
        for (id, name) in ids.iter().zip(&nodes) {
            names.replace(&format!("NodeId({id})"), name);
            names.replace(&id.to_string(), name);
        }
        Recorder {
            book: Scribe::new(nodes),
            names,
            matches_senders: opener.is_some(),
            opener,
            nodes: ids.iter().map(|_| RecordedNode::default()).collect(),
            ids,
            step: None,
            asked: None,
            patience_ms: 0,
            arriving: None,
            known: BTreeMap::new(),
            cell_subjects: BTreeMap::new(),
            inspector: None,
        }
    }

    /// Sets the true time of the next event. Events are no longer attributed to the previous step or message.
    pub fn at(&mut self, now_ms: u64) {
        self.book.now_ms = now_ms;
        self.step = None;
        self.arriving = None;
    }

    /// Sets how long after a step the writes of its node are attributed to it. Worlds need this if their calls take
    /// time.
    pub fn be_patient(&mut self, patience_ms: u64) {
        self.patience_ms = patience_ms;
    }

    /// Records the content of messages, without changing which items the entries of merges are about.
    pub fn summarize_messages(&mut self, opener: Opener) {
        self.opener = Some(opener);
    }

    /// Gives a random id this name, or a similar one if the name is taken.
    pub fn name(&mut self, id: &str, name: &str) -> Subject {
        let place = self.names.bind(id, name);
        self.names.name(place).to_owned()
    }

    /// The name of a random id, if it has one.
    pub fn known(&self, id: &str) -> Option<Subject> {
        self.names.known(id).map(|place| self.names.name(place).to_owned())
    }

    /// Replaces the ids in a text by names.
    pub fn translate(&self, text: &str) -> String {
        self.names.translate(text).0
    }

    pub fn entry(&mut self, node: Option<usize>, kind: Kind) {
        self.book.entry(node, kind, Vec::new());
    }

    /// Records a step of the plan, and its subjects. Writes are attributed to this step until something else happens.
    pub fn step(&mut self, node: Option<usize>, verb: &Verb, about: &[String]) {
        let about = about.iter().map(|name| self.names.subject(name)).collect();
        let (title, fault, asked) = (verb.title(), verb.is_fault(), verb.is_asked());
        self.step = asked.then_some(self.book.history.entries.len());
        self.asked = self.step.or(self.asked);
        // An operation can make several writes and still be refused, so only its result gets its title.
        self.step.take_if(|_| matches!(verb, Verb::Perform(_)));
        if let (Some(node), Some(step)) = (node, self.step) {
            self.nodes[node].lately = Some((step, self.book.now_ms + self.patience_ms));
        }
        self.book.entry(node, Kind::Step { title, fault, asked }, about);
    }

    /// The last step that sent a request or a command to a node.
    pub fn last_asked(&self) -> Option<Place> {
        self.asked
    }

    /// Marks that the answer to this step has arrived. Results that are recorded now belong to the step.
    pub fn resume(&mut self, step: Option<Place>) {
        self.step = step;
    }

    /// Records that a caller got what they asked for, unless the result of the step has an entry already.
    pub fn went_well(&mut self, node: usize) {
        let Some(step) = self.step else { return };
        let is_result = |entry: &Entry| match &entry.kind {
            Kind::Changed { step: of, .. } | Kind::Answer { step: of, .. } => *of == Some(step),
            _ => false,
        };
        let is_told = self.book.history.entries.iter().skip(step).any(is_result);
        if let Some(what) = self.title(step).filter(|_| !is_told).map(str::to_owned) {
            self.book.entry(Some(node), Kind::Answer { what, step: Some(step) }, Vec::new());
        }
    }

    /// Records the result of a step, and its subjects.
    pub fn answer(&mut self, node: usize, what: String, about: &[String]) {
        let about = about.iter().map(|name| self.names.subject(name)).collect();
        self.book.entry(Some(node), Kind::Answer { what, step: self.step.or(self.asked_lately(node)) }, about);
    }

    /// Records that a process started, and the view that it read from its disk.
    pub fn up(&mut self, node: usize, view: &Arc<View>, kept: bool) {
        let identity = &view.identity;
        let id = ReplicaId { node: identity.node, incarnation: identity.incarnation };
        self.nodes[node].incarnations += 1;
        let name = match self.nodes[node].incarnations {
            1 => self.book.history.node(node).to_owned(),
            incarnation => format!("{}/incarnation {incarnation}", self.book.history.node(node)),
        };
        self.names.replace(&id.to_string(), &name);
        self.nodes[node].has_written = false;
        self.inspect_start(node, id);
        self.lose(node, view);
        self.nodes[node].view = None;
        self.nodes[node].brought.clear();
        self.published(node, view);
        self.nodes[node].fresh.clear();
        self.entry(Some(node), Kind::Up { kept });
    }

    /// Records that a node has the identity of another one from now on.
    pub fn impersonates(&mut self, node: usize, id: NodeId) {
        if let (Some(opener), Some(of)) = (&mut self.opener, self.ids.iter().position(|known| *known == id)) {
            opener.impersonates(node, of);
        }
        self.ids[node] = id;
    }

    pub fn is_up(&self, node: usize) -> bool {
        self.book.is_up(node)
    }

    /// Records that a process ended. Nothing is recorded if the node was down already.
    pub fn down(&mut self, node: usize) {
        self.inspect_end(node);
        if self.book.holds(node, None) {
            self.entry(Some(node), Kind::Down);
        }
    }

    /// Records the digest of a node's state, for nodes whose views cannot be observed. `Some(None)` means that the node
    /// is down, and `None` records nothing.
    pub fn holds(&mut self, node: usize, digest: Option<Option<&str>>) {
        if let Some(digest) = digest {
            self.book.holds(node, digest.map(|digest| *blake3::hash(digest.as_bytes()).as_bytes()));
        }
    }

    pub fn sent(&mut self, from: usize, to: usize, frame: &[u8], answers: Option<Place>) -> Place {
        let opened = self.opener.as_ref().map(|opener| opener.open(from, to, frame));
        let unopened = || (Carried { what: "message".into(), cargo: Cargo::Question, items: Vec::new() }, Vec::new());
        let (mut carried, spreading) = opened.unwrap_or_else(unopened);
        carried.items = spreading.iter().flat_map(|one| self.items_in(*one)).collect();
        carried.items.sort_unstable();
        carried.items.dedup();
        self.book.sent((from, to), carried, answers)
    }

    /// Records that a message is sent once more, perhaps to another node.
    pub fn again(&mut self, message: Place, to: usize) -> Place {
        self.book.again(message, to)
    }

    /// Records that a byte of a message was altered.
    pub fn corrupt(&mut self, message: Place) {
        self.set_corrupt(message, true);
    }

    /// Records whether a message was altered.
    pub fn set_corrupt(&mut self, message: Place, corrupt: bool) {
        if let Some(message) = self.book.history.messages.get_mut(message) {
            message.corrupt = corrupt;
        }
    }

    /// A recorded message. `None` if the history was full when the message was sent.
    pub fn message(&self, message: Place) -> Option<&Message> {
        self.book.history.messages.get(message)
    }

    /// Records that the receiver rejected a message. This has no effect unless the message has arrived.
    pub fn refuse(&mut self, message: Place, reason: &'static str) {
        if let Some(message) = self.book.history.messages.get_mut(message)
            && let Fate::Arrived { at_ms, after } = message.fate
        {
            message.fate = Fate::Refused { at_ms, after, reason };
        }
    }

    /// Attributes a rejection to the last of these messages that `from` sent. If the receiver could not identify the
    /// sender, only a corrupted message qualifies.
    pub fn refuse_one_of(&mut self, arrived: &[Place], from: Option<NodeId>, reason: &'static str) {
        let qualifies = |message: &Message| {
            let is_sender = from.map_or(message.corrupt, |from| self.ids[message.from] == from);
            is_sender && matches!(message.fate, Fate::Arrived { .. })
        };
        if let Some(message) = arrived.iter().rfind(|message| self.message(**message).is_some_and(qualifies)) {
            self.refuse(*message, reason);
        }
    }

    pub fn lost(&mut self, message: Place, loss: Loss) {
        self.book.lost(message, loss);
    }

    /// Records that a message is delivered. It causes what happens until the next call of [`Recorder::at`].
    pub fn arrived(&mut self, message: Place) {
        self.book.arrived(message);
        let Some(arrived) = self.book.history.messages.get(message) else { return };
        self.arriving = Some(message);
        for item in arrived.carried.items.iter().filter(|_| !arrived.corrupt) {
            let brought = self.nodes[arrived.to].brought.entry(*item).or_default();
            brought.retain(|former| self.book.history.messages[*former].from != arrived.from);
            brought.push(message);
        }
    }

    /// Records that links are cut, each in one direction. Returns the number of the cut, for [`Recorder::mended`].
    pub fn cut(&mut self, node: Option<usize>, links: Vec<(usize, usize)>) -> u64 {
        self.book.cut(node, links)
    }

    /// Records that a cut ends. `None` ends all cuts.
    pub fn mended(&mut self, cut: Option<u64>) {
        self.entry(None, Kind::Mended { cut });
    }

    /// Records that the last request or command to a node failed, after the caller had waited for it.
    pub fn at_last_in_vain(&mut self, why: &str) {
        self.step = self.asked;
        self.in_vain(why);
    }

    /// Records that the step which has just begun was not attempted.
    pub fn skipped(&mut self, why: &str) {
        self.step = self.book.history.entries.iter().rposition(|entry| matches!(entry.kind, Kind::Step { .. }));
        self.in_vain(&format!("{}{why}", skipped::PREFIX));
    }

    /// Records that the current step had no effect.
    pub fn in_vain(&mut self, why: &str) {
        let Some((step, entry)) = self.step.and_then(|step| Some((step, self.book.history.entries.get(step)?)))
        else {
            return;
        };
        let again = |last: &Entry| matches!(&last.kind, Kind::Vain { step: known, .. } if *known == step);
        if self.book.history.entries.last().is_some_and(again) {
            return;
        }
        let (node, about) = (entry.node, entry.about.clone());
        let what = self.title(step).unwrap_or_default().to_owned();
        let why = self.translate(why);
        self.book.entry(node, Kind::Vain { what, why, step }, about);
    }

    fn title(&self, step: Place) -> Option<&str> {
        match &self.book.history.entries.get(step)?.kind {
            Kind::Step { title, .. } => Some(title),
            _ => None,
        }
    }

    /// Records how far a clock is from the true time.
    pub fn clock(&mut self, node: usize, offset_ms: i64, jumped: bool) {
        self.entry(Some(node), Kind::Clock { offset_ms, jumped });
    }

    /// Records what a node writes to its disk. Ops, revocations and records that are new in these rows were made by
    /// that node.
    pub fn wrote(&mut self, node: usize, rows: &[Row]) {
        self.step = self.step.or(self.asked_lately(node));
        items::wrote(self, node, rows);
        self.inspect_write(node, rows);
        self.nodes[node].has_written = true;
    }

    /// Records the failure that ended the run.
    pub fn failed(&mut self, failure: &Failure) {
        self.book.now_ms = failure.at_ms;
        let (what, items) = self.names.name_items(&failure.what);
        let (what, mut about) = self.names.translate(&what);
        let what = names::without_ids(&what);
        about.extend(items.iter().flat_map(|item| self.book.history.items[*item].about.iter().copied()));
        self.book.history.failed = items;
        if about.is_empty() {
            about = self.under_way();
        }
        if about.is_empty() {
            self.book.history.failed = self.unspread();
        }
        self.book.entry(failure.node, Kind::Failed { check: failure.check, what }, about);
    }

    /// The subjects of the last step that was no fault, if it happened at this very time.
    fn under_way(&self) -> Vec<Place> {
        let last =
            self.book.history.entries.iter().rfind(|entry| matches!(entry.kind, Kind::Step { fault: false, .. }));
        last.filter(|step| step.at_ms == self.book.now_ms).map_or(Vec::new(), |step| step.about.clone())
    }

    /// The last step at a node, as long as the writes of the node are attributed to it.
    fn asked_lately(&self, node: usize) -> Option<Place> {
        self.nodes[node].lately.filter(|(_, until_ms)| self.book.now_ms < *until_ms).map(|(step, _)| step)
    }

    /// The items that some running nodes hold and others lack.
    fn unspread(&self) -> Vec<Place> {
        let here = self.book.history.entries.len();
        let up: Vec<usize> = (0..self.ids.len()).filter(|node| self.is_up(*node)).collect();
        let holders = |item: &Item| up.iter().filter(|node| item.is_held(**node, here)).count();
        let partly = |item: &Item| !item.is_record && (1..up.len()).contains(&holders(item));
        (0..self.book.history.items.len()).filter(|place| partly(&self.book.history.items[*place])).collect()
    }

    pub fn finish(mut self) -> History {
        self.book.history.subjects = self.names.into_subjects();
        renumber_states(&mut self.book.history);
        self.book.history
    }

    /// The accepted messages that carried an item to a node: the latest of each sender, in order of arrival.
    fn carriers(&self, node: usize, item: Place) -> impl Iterator<Item = Place> + '_ {
        let messages = self.nodes[node].brought.get(&item).into_iter().flatten().copied();
        messages.filter(|message| !matches!(self.book.history.messages[*message].fate, Fate::Refused { .. }))
    }

    /// Attributes a node's new items to the messages of the peer whose data it has merged.
    fn attribute(&mut self, node: usize, from: usize, way: u8) {
        for place in std::mem::take(&mut self.nodes[node].unattributed) {
            let message =
                self.carriers(node, place).find(|message| self.book.history.messages[*message].from == from);
            let item = &mut self.book.history.items[place];
            let is_merged = message.is_some() && item.way == way && item.author != node && !item.is_record;
            match item.spread.iter_mut().rfind(|holding| holding.node == node) {
                Some(holding) if is_merged => holding.message = message,
                _ => self.nodes[node].unattributed.push(place),
            }
        }
    }

    fn hold(&mut self, node: usize, item: Place, held: bool) {
        let (at_ms, after) = (self.book.now_ms, self.book.history.entries.len());
        let message = self.carriers(node, item).next().filter(|_| held);
        if let Some(item) = self.book.history.items.get_mut(item) {
            // A record is applied on arrival. Other items get their message when the node reports the merge.
            let message = message.filter(|_| item.is_record && item.author != node);
            item.spread.push(Holding { node, at_ms, after, message, held });
        }
    }
}
