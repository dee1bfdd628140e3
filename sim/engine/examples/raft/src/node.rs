//! Adapts raft-rs's `RawNode` to the engine's events and effects.

use std::collections::{BTreeSet, VecDeque};

use raft::prelude::{ConfState, Entry, HardState, Message, MessageType};
use raft::storage::MemStorage;
use raft::{Config, RawNode, StateRole};
use symbolon_engine::KeyedRng;
use symbolon_engine::cluster::{Effect, Event, Machine};
use symbolon_engine::history::Fields;

use crate::Call;
use crate::storage::{Records, name};

const TICK_MS: u64 = 50;
const ELECTION_TICKS: usize = 8;
const HEARTBEAT_TICKS: usize = 2;

/// One member of the Raft group.
pub struct Node {
    pub(crate) raw: RawNode<MemStorage>,
    /// The replicated state.
    pub(crate) list: Vec<u32>,
    applied: u64,
    /// For each pending write, the number of its last `Ready` and the messages that wait for it.
    writes: VecDeque<(u64, Vec<Message>)>,
    /// The request numbers of appends that wait for their entry.
    appends: BTreeSet<u64>,
    /// Confirmed reads: the index that must be applied first, and the request number.
    reads: Vec<(u64, u64)>,
    seed: u64,
    bug: Option<&'static str>,
}

impl Machine for Node {
    type Message = Message;
    type Call = Call;
    type Answer = Vec<u32>;
    type Disk = Records;
    type State = Vec<u32>;

    fn handle(&mut self, now_ms: u64, event: Event<Node>) -> Vec<Effect<Node>> {
        let mut effects = Vec::new();
        match event {
            Event::Begins | Event::Tick => {
                self.tick();
                effects.push(Effect::Wake { at_ms: now_ms + TICK_MS });
            }
            // raft-rs rejects a forwarded proposal while it has no leader. The client then gets no response.
            Event::Message { message, .. } => drop(self.raw.step(message)),
            Event::Call { number, call } => effects.extend(self.request(number, &call)),
            Event::Written => {
                let (ready, waiting) = self.writes.pop_front().expect("a write is pending");
                self.raw.on_persist_ready(ready);
                effects.extend(send(waiting));
            }
        }
        while self.raw.has_ready() {
            self.process_ready(&mut effects);
        }
        let due = self.reads.extract_if(.., |(index, _)| *index <= self.applied);
        effects.extend(due.map(|(_, number)| Effect::Answer { number, answer: self.list.clone() }));
        effects
    }

    fn state(&self) -> Vec<u32> {
        self.list.clone()
    }

    fn inspect(&self) -> Fields {
        let raft = &self.raw.raft;
        let fields = [
            ("role", format!("{:?}", raft.state).to_lowercase()),
            ("term", raft.term.to_string()),
            ("vote", name(raft.vote)),
            ("leader", name(raft.leader_id)),
            ("last index", raft.raft_log.last_index().to_string()),
            ("commit", raft.raft_log.committed.to_string()),
            ("list", format!("{:?}", self.list)),
        ];
        fields.into_iter().map(|(field, value)| (field.to_owned(), value)).collect()
    }

    fn describe_message(message: &Message) -> String {
        let Message { msg_type, term, index, .. } = message;
        let rejected = if message.reject { ", rejected" } else { "" };
        match msg_type {
            MessageType::MsgAppend => format!("MsgAppend(term {term}, {} after {index})", message.entries.len()),
            MessageType::MsgAppendResponse => format!("MsgAppendResponse(term {term}, index {index}{rejected})"),
            _ => format!("{msg_type:?}(term {term}{rejected})"),
        }
    }

    fn is_heartbeat(message: &Message) -> bool {
        matches!(message.msg_type, MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse)
    }

    fn describe_write(write: &Records) -> Option<String> {
        Some(write.describe())
    }

    fn export_answer(answer: &Vec<u32>) -> serde_json::Value {
        answer.as_slice().into()
    }

    fn apply_write(disk: Option<Records>, write: Records) -> Records {
        disk.unwrap_or_default().apply(write)
    }

    fn tear_write(write: Records, rng: KeyedRng) -> Option<Records> {
        write.tear(rng)
    }
}

impl Node {
    pub(crate) fn recover(
        (index, nodes): (usize, usize),
        disk: Records,
        seed: u64,
        bug: Option<&'static str>,
    ) -> Node {
        let vote = if bug == Some("forget-vote") { raft::INVALID_ID } else { disk.vote };
        let store = MemStorage::new_with_conf_state(ConfState::from((1..=nodes as u64, [])));
        store.wl().append(&disk.entries).expect("the log has no gap");
        store.wl().set_hardstate(HardState { term: disk.term, vote, ..HardState::default() });
        let config = Config {
            id: index as u64 + 1,
            election_tick: ELECTION_TICKS,
            heartbeat_tick: HEARTBEAT_TICKS,
            ..Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raw = RawNode::new(&config, store, &logger).expect("the configuration is valid");
        let (list, applied, writes, appends, reads) = Default::default();
        Node { raw, list, applied, writes, appends, reads, seed, bug }
    }

    fn tick(&mut self) {
        // raft-rs draws this timeout from `thread_rng`, which would make runs nondeterministic.
        let jitter = KeyedRng::new(self.seed, self.raw.raft.term).below(ELECTION_TICKS as u64);
        self.raw.raft.set_randomized_election_timeout(ELECTION_TICKS + jitter as usize);
        if self.bug != Some("never-tick") {
            self.raw.tick();
        }
    }

    fn request(&mut self, number: u64, call: &Call) -> Option<Effect<Node>> {
        let context = number.to_le_bytes().to_vec();
        match call {
            Call::Append(value) => {
                self.raw.propose(context, value.to_le_bytes().to_vec()).ok()?;
                self.appends.insert(number);
            }
            Call::Read if self.bug == Some("leader-reads-locally") && self.believes_it_is_current() => {
                return Some(Effect::Answer { number, answer: self.list.clone() });
            }
            Call::Read => self.raw.read_index(context),
        }
        None
    }

    fn believes_it_is_current(&self) -> bool {
        self.raw.raft.state == StateRole::Leader && self.raw.raft.commit_to_current_term()
    }

    /// Turns one `Ready` into effects. Most messages may be sent only after the `Ready` is durable.
    fn process_ready(&mut self, effects: &mut Vec<Effect<Node>>) {
        let mut ready = self.raw.ready();
        effects.extend(send(ready.take_messages()));
        let reads = ready.read_states().iter();
        self.reads.extend(reads.filter_map(|read| Some((read.index, request_number(&read.request_ctx)?))));
        for entry in ready.take_committed_entries() {
            effects.extend(self.apply(&entry));
        }
        let mut waiting = ready.take_persisted_messages();
        if self.bug == Some("send-before-persist") {
            effects.extend(send(std::mem::take(&mut waiting)));
        }
        let number = ready.number();
        if ready.must_sync() {
            self.raw.store().wl().append(ready.entries()).expect("the log has no gap");
            let (term, vote) = (self.raw.raft.term, self.raw.raft.vote);
            effects.push(Effect::Write(Records { term, vote, entries: ready.entries().clone() }));
            self.writes.push_back((number, Vec::new()));
        }
        self.raw.advance_append_async(ready);
        match self.writes.back_mut() {
            Some((last, messages)) => {
                *last = number;
                messages.append(&mut waiting);
            }
            None => {
                self.raw.on_persist_ready(number);
                effects.extend(send(waiting));
            }
        }
        self.raw.advance_apply();
    }

    /// Applies a committed entry, and responds if this node received its request. A new leader's entry is empty.
    fn apply(&mut self, entry: &Entry) -> Option<Effect<Node>> {
        self.applied = entry.index;
        let value = u32::from_le_bytes(entry.data[..].try_into().ok()?);
        if !self.list.contains(&value) {
            self.list.push(value);
        }
        let number = self.appends.take(&request_number(&entry.context)?)?;
        Some(Effect::Answer { number, answer: self.list.clone() })
    }
}

fn send(messages: Vec<Message>) -> impl Iterator<Item = Effect<Node>> {
    messages.into_iter().map(|message| Effect::Send { to: message.to as usize - 1, message })
}

fn request_number(context: &[u8]) -> Option<u64> {
    context.try_into().ok().map(u64::from_le_bytes)
}
