//! A few replicas in one process, with maps as disks, a queue as the network, and manual clocks. This is for scripted
//! tests, not for stress tests. All randomness comes from the seed.
#![allow(dead_code)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use symbolon_core::admin::{CreateClient, NewClientCredentials, PeerInfo, PutItem};
use symbolon_core::config::Config;
use symbolon_core::crdt::{NodeId, ReplicaId};
use symbolon_core::crypto::Crypto;
use symbolon_core::fault::Reject;
use symbolon_core::gossip::Stats;
use symbolon_core::replica::{
    BootError, CallId, Effect, Effects, Endpoint, Event, ExchangeId, Fact, IdentityKeys, RecoveredRows, Replica,
};
use symbolon_core::request::{
    Actor, AnyResponse, Change, Confirmations, Confirmed, Context, Outcome, Question, Receipt, Unavailable,
    WriteConcern, downcast_answer,
};
use symbolon_core::state::{
    Client, ClientAuthMethod, CollectionInfo, CollectionValue, DataKey, EntryId, Scope, View,
};
use symbolon_core::testkit;
pub use symbolon_core::testkit::Disk;
use symbolon_core::time::{Now, Tick, Wall};

pub use super::fast_crypto::fast_crypto;

/// The wall clock at the beginning.
pub const EPOCH_MS: u64 = 1_800_000_000_000;

/// An answer, with the receipt of which nodes hold its changes.
pub type CallResult = (Result<AnyResponse, Unavailable>, Receipt);

/// A question that revokes many entries at once.
pub struct RevokeAll(pub Vec<(EntryId, Wall)>);

impl Question for RevokeAll {
    type Answer = ();

    const NAME: &'static str = "void_all";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        let void =
            |(entry, expiry): &(EntryId, Wall)| Change::Invalidate { entry: *entry, expiry: *expiry, owner: None };
        Outcome::Done { answer: (), changes: self.0.iter().map(void).collect() }
    }
}

/// Makes changes without the checks of a request.
pub struct Write(pub Vec<Change>);

impl Question for Write {
    type Answer = ();

    const NAME: &'static str = "write";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        Outcome::Done { answer: (), changes: self.0.clone() }
    }
}

/// A question that reports something as missing, so that peers are asked for it before the answer.
pub struct ForceLookup(pub DataKey);

impl Question for ForceLookup {
    type Answer = ();

    const NAME: &'static str = "miss";

    fn decide(&self, on: &Context<'_>) -> Outcome<()> {
        let wanted = on.state.newer_lookup(self.0.clone());
        match &wanted.thing {
            DataKey::TokenKey(_) | DataKey::WrappingKey(_) | DataKey::Entry(_) if on.state.has_newer(&wanted) => {
                Outcome::answer(())
            }
            DataKey::Client(id) if on.state.get::<Client>(id).is_some() => Outcome::answer(()),
            _ => Outcome::Missing(wanted, ()),
        }
    }
}

/// One node.
pub struct Node {
    pub replica: Option<Replica>,
    pub keys: IdentityKeys,
    pub crypto: Crypto,
    pub config: Arc<Config>,
    pub disk: Disk,
    /// The position that is stored outside the database. Only tests set it.
    pub position_file: Option<symbolon_core::wire::position::WritePosition>,
    /// The wall clock's error, in milliseconds.
    pub skew_ms: i64,
    /// The disk accepts writes but does not acknowledge them.
    pub disk_blocked: bool,
    pub view: Arc<View>,
    pub facts: Vec<Fact>,
    /// How often it was woken.
    pub wakes: u64,
    blocked_writes: Vec<Effect>,
    boots: u8,
}

/// The faults of the simulated network, drawn from a seed.
pub struct FaultProfile {
    rng: ChaCha8Rng,
    /// How many of a thousand messages are silently dropped.
    pub lost_per_mille: u32,
    /// How many of a thousand requests are duplicated.
    pub doubled_per_mille: u32,
    /// The maximum delay of a message. Different delays reorder messages.
    pub delay_ms: u64,
    /// The minimum delay of a message.
    pub least_ms: u64,
}

impl FaultProfile {
    pub fn new(seed: u8, lost_per_mille: u32, doubled_per_mille: u32, delay_ms: u64) -> FaultProfile {
        let rng = ChaCha8Rng::from_seed([seed; 32]);
        FaultProfile { rng, lost_per_mille, doubled_per_mille, delay_ms, least_ms: 0 }
    }

    fn occurs(&mut self, per_mille: u32) -> bool {
        self.rng.next_u32() % 1000 < per_mille
    }

    fn delay(&mut self) -> u64 {
        self.least_ms + self.rng.next_u64() % (self.delay_ms + 1)
    }
}

/// A message in flight.
#[derive(Clone)]
enum NetworkMessage {
    ProbeAnswer { to: usize, peer: NodeId, sent: Tick },
    Request { from: usize, to: usize, exchange: ExchangeId, frame: Vec<u8> },
    Response { to: usize, exchange: ExchangeId, outcome: Result<Vec<u8>, Option<Reject>> },
}

/// The nodes and the network between them.
pub struct Cluster {
    pub nodes: Vec<Node>,
    pub elapsed_ms: u64,
    /// The side effects that every request confirms.
    pub confirmed: Confirmations,
    pub answers: BTreeMap<CallId, CallResult>,
    reports: BTreeMap<CallId, Stats>,
    /// Links that are cut, by (from, to).
    pub cut: BTreeSet<(usize, usize)>,
    /// Links on which frames are silently dropped, by (from, to): requests and replies alike.
    pub silent: BTreeSet<(usize, usize)>,
    /// Nodes that silently drop requests and probes, but receive replies.
    pub behind_nat: BTreeSet<usize>,
    /// Nodes at whose address another host rejects every request for this reason.
    pub rejecting: BTreeMap<usize, Reject>,
    pub faults: Option<FaultProfile>,
    /// The bandwidth of each connection, in bytes per millisecond.
    pub bandwidth: Option<u64>,
    /// Nodes that receive no requests for wrapping keys.
    pub withholding: BTreeSet<usize>,
    /// Every frame that was sent: (from, to, bytes).
    pub frames: Vec<(usize, usize, Vec<u8>)>,
    pub outcomes: Vec<Result<usize, Reject>>,
    /// Effects that wait for their turn: a driver carries them out in order.
    /// The sender and the target of each probe.
    pub probes: Vec<(usize, usize)>,
    effects: VecDeque<(usize, Effect)>,
    carrying_out: bool,
    /// The messages in flight, by arrival time and then in the order of sending.
    messages_in_flight: BTreeMap<(u64, u64), NetworkMessage>,
    sent: u64,
    open_exchanges: BTreeMap<CallId, (usize, usize, ExchangeId)>,
    next_call: u64,
}

pub fn config(name: &str) -> Config {
    Config { helper_group: "helpdesk".into(), ..testkit::config("test", name, "https") }
}

/// A confidential client.
pub fn shop_client() -> Client {
    Client {
        name: "shop".into(),
        auth_method: ClientAuthMethod::SecretPost,
        grants: ["client_credentials".to_owned()].into(),
        scopes: BTreeSet::new(),
        ..Client::default()
    }
}

/// Defines a scope of this name and description.
pub fn scope(name: &str) -> PutItem {
    let kind = CollectionInfo::lookup(Scope::COLLECTION).expect("scopes are in the table");
    PutItem { kind, id: name.into(), fields: serde_json::json!({ "description": name }) }
}

impl Cluster {
    /// Boots nodes `n1` to `n<count>`, which have not pinned each other.
    pub fn unpinned(count: usize) -> Cluster {
        let mut cluster = Cluster {
            nodes: Vec::new(),
            elapsed_ms: 0,
            confirmed: testkit::confirmations(),
            answers: BTreeMap::new(),
            reports: BTreeMap::new(),
            cut: BTreeSet::new(),
            silent: BTreeSet::new(),
            behind_nat: BTreeSet::new(),
            rejecting: BTreeMap::new(),
            faults: None,
            bandwidth: None,
            withholding: BTreeSet::new(),
            frames: Vec::new(),
            outcomes: Vec::new(),
            probes: Vec::new(),
            effects: VecDeque::new(),
            carrying_out: false,
            messages_in_flight: BTreeMap::new(),
            sent: 0,
            open_exchanges: BTreeMap::new(),
            next_call: 0,
        };
        for index in 0..count {
            cluster.add(&format!("n{}", index + 1));
        }
        cluster
    }

    /// Boots `count` nodes, pins each at all others, and lets them settle.
    pub fn with_nodes(count: usize) -> Cluster {
        let mut cluster = Cluster::unpinned(count);
        cluster.pin_all();
        cluster.run_ms(5_000);
        cluster
    }

    pub fn add(&mut self, name: &str) -> usize {
        let index = self.nodes.len();
        let crypto = fast_crypto(index as u8 + 1);
        let keys = IdentityKeys::generate(&crypto);
        let config = Arc::new(config(name));
        let view = {
            let (replica, _) = Replica::boot(
                config.clone(),
                crypto.clone(),
                keys.clone(),
                RecoveredRows::default(),
                [0; 32],
                self.now_with_skew(0),
            )
            .expect("an empty disk boots");
            replica.view()
        };
        self.nodes.push(Node {
            replica: None,
            keys,
            crypto,
            config,
            disk: Disk::new(),
            position_file: None,
            skew_ms: 0,
            disk_blocked: false,
            view,
            facts: Vec::new(),
            wakes: 0,
            blocked_writes: Vec::new(),
            boots: 0,
        });
        self.boot(index).expect("an empty disk boots");
        index
    }

    fn now_with_skew(&self, skew_ms: i64) -> Now {
        let wall = (EPOCH_MS + self.elapsed_ms).saturating_add_signed(skew_ms);
        Now { tick: Tick(self.elapsed_ms), wall: Wall(wall) }
    }

    pub fn now(&self, index: usize) -> Now {
        self.now_with_skew(self.nodes[index].skew_ms)
    }

    /// Begins a new incarnation on the disk as it is.
    pub fn boot(&mut self, index: usize) -> Result<(), BootError> {
        let now = self.now(index);
        let node = &mut self.nodes[index];
        node.boots += 1;
        node.blocked_writes.clear();
        let mut recovered: RecoveredRows = testkit::disk_rows(&node.disk).collect();
        node.position_file.into_iter().for_each(|position| recovered.record_external_position(position));
        let seed = [index as u8 ^ node.boots; 32];
        let (replica, effects) =
            Replica::boot(node.config.clone(), node.crypto.clone(), node.keys.clone(), recovered, seed, now)?;
        node.replica = Some(replica);
        self.apply_effects(index, effects);
        self.deliver();
        Ok(())
    }

    /// Kills a node's process. Its work in flight is lost.
    pub fn kill(&mut self, index: usize) {
        self.nodes[index].replica = None;
        self.nodes[index].blocked_writes.clear();
    }

    /// Kills a node's process, and starts another.
    pub fn reboot(&mut self, index: usize) {
        self.kill(index);
        self.boot(index).expect("the disk is intact");
    }

    /// The names of the reasons why a node is not ready.
    pub fn unready_reasons(&self, index: usize) -> Vec<&'static str> {
        self.nodes[index].view.readiness.reported().map(|(name, _)| *name).collect()
    }

    /// The names of a node's alarms.
    pub fn alarms(&self, index: usize) -> Vec<&'static str> {
        self.nodes[index].view.readiness.alarms.iter().map(|(name, _)| *name).collect()
    }

    /// Wipes the disk of a stopped node. Only its pins remain, since they are stored beside its identity.
    pub fn lose_disk(&mut self, index: usize) {
        self.nodes[index].disk = testkit::disk_after_loss(&self.nodes[index].disk);
    }

    pub fn peer_info(&self, index: usize) -> PeerInfo {
        testkit::peer_info(&self.nodes[index].keys, &self.nodes[index].config)
    }

    pub fn pin_all(&mut self) {
        for index in 0..self.nodes.len() {
            for other in (0..self.nodes.len()).filter(|other| *other != index) {
                self.pin(index, other);
            }
        }
    }

    /// Asks a question, and runs the cluster until the answer arrives, for at most ten seconds.
    pub fn ask<Q: Question>(&mut self, index: usize, question: Q) -> Q::Answer {
        self.try_ask(index, question).expect("the question is decided")
    }

    /// Like `ask`, for a node that may be unavailable.
    pub fn try_ask<Q: Question>(&mut self, index: usize, question: Q) -> Result<Q::Answer, Unavailable> {
        let call = self.begin_request(index, question, None);
        for _ in 0..10_000 {
            if let Some((answer, _)) = self.answers.remove(&call) {
                return answer.map(downcast_answer::<Q>);
            }
            self.run_ms(1);
        }
        panic!("no answer within ten seconds");
    }

    /// Asks a question without waiting. The answer appears in `answers` later.
    pub fn begin_request<Q: Question>(&mut self, index: usize, question: Q, concern: Option<WriteConcern>) -> CallId {
        self.begin_as(index, Actor::Operator, question, concern)
    }

    /// Like `begin`, for an actor other than the operator.
    pub fn begin_as<Q: Question>(
        &mut self,
        index: usize,
        actor: Actor,
        question: Q,
        concern: Option<WriteConcern>,
    ) -> CallId {
        let call = self.next_call_id();
        self.handle(
            index,
            Event::Request { call, actor, question: Box::new(Confirmed(self.confirmed, question)), concern },
        );
        self.deliver();
        call
    }

    /// The gossip counters of a node.
    pub fn stats(&mut self, index: usize) -> Stats {
        let call = self.next_call_id();
        self.handle(index, Event::Report { call });
        self.reports.remove(&call).expect("it is told at once")
    }

    fn next_call_id(&mut self) -> CallId {
        self.next_call += 1;
        CallId(self.next_call)
    }

    pub fn handle(&mut self, index: usize, event: Event) {
        let now = self.now(index);
        if let Some(replica) = self.nodes[index].replica.as_mut() {
            let effects = replica.handle(now, event);
            self.apply_effects(index, effects);
        }
    }

    /// Advances time, and wakes each node at its deadline.
    pub fn run_ms(&mut self, span_ms: u64) {
        let end = self.elapsed_ms + span_ms;
        self.deliver();
        loop {
            let deadlines = self.nodes.iter().filter_map(|node| Some(node.replica.as_ref()?.deadline().0.0));
            let arrival = self.messages_in_flight.keys().map(|(at, _)| *at).next();
            let next = deadlines.chain(arrival).min().unwrap_or(u64::MAX).max(self.elapsed_ms);
            if next > end {
                break;
            }
            self.elapsed_ms = next;
            for index in 0..self.nodes.len() {
                let due = self.nodes[index].replica.as_ref().is_some_and(|r| r.deadline().0.0 <= next);
                if due {
                    self.nodes[index].wakes += 1;
                    self.handle(index, Event::Tick);
                }
            }
            self.deliver();
            let stuck = self.nodes.iter().any(|n| n.replica.as_ref().is_some_and(|r| r.deadline().0.0 <= next));
            if stuck {
                self.elapsed_ms += 1;
            }
        }
        self.elapsed_ms = end;
    }

    /// The disk of a node answers again.
    pub fn unblock_disk(&mut self, index: usize) {
        self.nodes[index].disk_blocked = false;
        let blocked = std::mem::take(&mut self.nodes[index].blocked_writes);
        for effect in blocked {
            self.apply_effect(index, effect);
        }
        self.deliver();
    }

    /// Delivers a frame to a node as a peer would, and returns the reply.
    pub fn inject_frame(&mut self, index: usize, bytes: Vec<u8>) -> Result<Vec<u8>, Reject> {
        let call = self.next_call_id();
        let now = self.now(index);
        let replica = self.nodes[index].replica.as_mut().expect("the node is up");
        let effects = replica.handle(now, Event::Frame { call, bytes });
        let mut outcome = None;
        let mut queue: VecDeque<Effect> = effects.into_iter().collect();
        while let Some(effect) = queue.pop_front() {
            match effect {
                Effect::Reply { call: replied, outcome: came } if replied == call => outcome = Some(came),
                Effect::Write { id, batch } => {
                    testkit::write(&mut self.nodes[index].disk, batch);
                    let replica = self.nodes[index].replica.as_mut().expect("the node is up");
                    queue.extend(replica.handle(now, Event::Written(id)));
                }
                other => self.apply_effect(index, other),
            }
        }
        outcome.expect("every frame is answered")
    }

    fn apply_effects(&mut self, index: usize, effects: Effects) {
        self.effects.extend(effects.into_iter().map(|effect| (index, effect)));
        if std::mem::replace(&mut self.carrying_out, true) {
            return; // Effects are already being carried out; the new ones queue behind them.
        }
        while let Some((index, effect)) = self.effects.pop_front() {
            self.apply_effect(index, effect);
        }
        self.carrying_out = false;
    }

    fn apply_effect(&mut self, index: usize, effect: Effect) {
        match effect {
            Effect::Write { .. } if self.nodes[index].disk_blocked => self.nodes[index].blocked_writes.push(effect),
            Effect::Write { id, batch } => {
                testkit::write(&mut self.nodes[index].disk, batch);
                self.handle(index, Event::Written(id));
            }
            Effect::Publish(view) => self.nodes[index].view = view,
            Effect::Send { exchange, to, endpoint, frame } => {
                let Some(to) = self.index_of(to.node) else {
                    return self.handle(index, Event::Failed { exchange, status: None, reason: None }); // Nobody is there.
                };
                if endpoint == Endpoint::WrappingKey && self.withholding.contains(&to) {
                    return;
                }
                self.frames.push((index, to, frame.clone()));
                self.send((index, to), NetworkMessage::Request { from: index, to, exchange, frame });
            }
            Effect::Probe { to, sent } => self.probe(index, to.node, sent),
            Effect::Reply { call, outcome } => {
                if let Some((from, to, exchange)) = self.open_exchanges.remove(&call) {
                    self.outcomes.push(outcome.as_ref().map(Vec::len).map_err(|reject| *reject));
                    if let Ok(frame) = &outcome {
                        self.frames.push((to, from, frame.clone()));
                    }
                    let outcome = outcome.map_err(Some);
                    let outcome = if self.cut.contains(&(to, from)) { Err(None) } else { outcome };
                    self.send((to, from), NetworkMessage::Response { to: from, exchange, outcome });
                }
            }
            Effect::Answer { call, answer, receipt } => {
                self.answers.insert(call, (answer, receipt));
            }
            Effect::Report { call, stats } => {
                self.reports.insert(call, *stats);
            }
            Effect::Work { call, work } => {
                self.handle(index, Event::WorkFinished { call, outcome: Some(testkit::perform_work(work)) });
            }
            Effect::Note(fact) => self.nodes[index].facts.push(fact),
        }
    }

    fn probe(&mut self, from: usize, peer: NodeId, sent: Tick) {
        let Some(to) = self.index_of(peer) else { return };
        self.probes.push((from, to));

        let is_blocked = [(from, to), (to, from)].iter().any(|it| self.cut.contains(it) || self.silent.contains(it));
        if !is_blocked && !self.behind_nat.contains(&to) && self.nodes[to].replica.is_some() {
            self.send((to, from), NetworkMessage::ProbeAnswer { to: from, peer, sent });
        }
    }

    fn send(&mut self, link: (usize, usize), message: NetworkMessage) {
        let bytes = match &message {
            NetworkMessage::Request { frame, .. } | NetworkMessage::Response { outcome: Ok(frame), .. } => {
                frame.len() as u64
            }
            NetworkMessage::Response { .. } | NetworkMessage::ProbeAnswer { .. } => 0,
        };
        let mut arrivals = vec![self.elapsed_ms + self.bandwidth.map_or(0, |bandwidth| bytes / bandwidth)];
        if let Some(faults) = self.faults.as_mut() {
            if faults.occurs(faults.lost_per_mille) {
                return;
            }
            if matches!(message, NetworkMessage::Request { .. }) && faults.occurs(faults.doubled_per_mille) {
                arrivals.push(self.elapsed_ms);
            }
            arrivals.iter_mut().for_each(|at| *at += faults.delay());
        }
        if self.silent.contains(&link) {
            return;
        }
        for at in arrivals {
            self.sent += 1;
            self.messages_in_flight.insert((at, self.sent), message.clone());
        }
    }

    fn deliver(&mut self) {
        while let Some(message) =
            self.messages_in_flight.first_entry().filter(|first| first.key().0 <= self.elapsed_ms)
        {
            match message.remove() {
                NetworkMessage::ProbeAnswer { to, peer, sent } => {
                    self.handle(to, Event::ProbeAnswered { peer, sent });
                }
                NetworkMessage::Request { to, .. } if self.behind_nat.contains(&to) => {}
                NetworkMessage::Request { from, to, exchange, frame } => {
                    if let Some(reason) = self.rejecting.get(&to).copied() {
                        let status = Some(reason.status());
                        self.handle(from, Event::Failed { exchange, status, reason: Some(reason) });
                        continue;
                    }
                    if self.cut.contains(&(from, to)) || self.nodes[to].replica.is_none() {
                        self.handle(from, Event::Failed { exchange, status: None, reason: None });
                        continue;
                    }
                    let call = self.next_call_id();
                    self.open_exchanges.insert(call, (from, to, exchange));
                    self.handle(to, Event::Frame { call, bytes: frame });
                }
                NetworkMessage::Response { to, exchange, outcome: Ok(bytes) } => {
                    self.handle(to, Event::Returned { exchange, bytes });
                }
                NetworkMessage::Response { to, exchange, outcome: Err(reason) } => {
                    let status = reason.map(Reject::status);
                    self.handle(to, Event::Failed { exchange, status, reason });
                }
            }
        }
    }

    /// The replica id under which a node currently writes.
    pub fn replica_id(&self, index: usize) -> ReplicaId {
        let identity = &self.nodes[index].view.identity;
        ReplicaId { node: identity.node, incarnation: identity.incarnation }
    }

    /// Gives a node a new configuration, which later incarnations keep.
    pub fn reconfigure(&mut self, index: usize, config: Config) {
        self.edit_config(index, |own| {
            *own = Config { name: own.name.clone(), address: own.address.clone(), ..config }
        });
    }

    /// Changes the configuration of a running node. Later incarnations keep the change.
    pub fn edit_config(&mut self, index: usize, edit: impl FnOnce(&mut Config)) {
        edit(Arc::make_mut(&mut self.nodes[index].config));
        let config = self.nodes[index].config.clone();
        self.handle(index, Event::Reconfigure(config));
        self.deliver();
    }

    /// Creates a client on this node, and returns its id.
    pub fn create_client(&mut self, index: usize) -> String {
        let NewClientCredentials { id, .. } = self.ask(index, CreateClient(shop_client())).expect("a good client");
        id
    }

    pub fn define_scope(&mut self, index: usize, name: &str) {
        self.ask(index, scope(name)).expect("a good scope");
    }

    /// Asserts that all nodes have the same state, and that it is consistent.
    pub fn assert_converged(&self) {
        let up = self.nodes.iter().filter(|node| node.replica.is_some());
        let of = |node: &Node| {
            (
                node.view.cells.vector().clone(),
                node.view.cells.root(),
                node.view.entries.iter().map(|(e, i, v)| (e, *i, v.clone())).collect::<Vec<_>>(),
            )
        };
        let all: Vec<_> = up
            .map(|node| {
                node.view.cells.assert_invariants();
                of(node)
            })
            .collect();
        for pair in all.windows(2) {
            assert_eq!(pair[0], pair[1]);
        }
    }

    fn index_of(&self, node: NodeId) -> Option<usize> {
        let bears = |known: &Node| known.keys.node() == node && known.replica.is_some();
        let first = |known: &Node| known.keys.node() == node;
        self.nodes.iter().position(bears).or_else(|| self.nodes.iter().position(first))
    }

    /// Cuts or restores the link between two nodes, in both directions.
    pub fn set_partitioned(&mut self, one: usize, other: usize, is_cut: bool) {
        for link in [(one, other), (other, one)] {
            if is_cut {
                self.cut.insert(link);
            } else {
                self.cut.remove(&link);
            }
        }
    }

    /// Whether all nodes that are up hold the same cells.
    pub fn converged(&self) -> bool {
        let up: Vec<&Node> = self.nodes.iter().filter(|node| node.replica.is_some()).collect();
        up.windows(2).all(|pair| {
            let (a, b) = (&pair[0].view, &pair[1].view);
            a.cells.root() == b.cells.root()
                && a.cells.vector() == b.cells.vector()
                && a.entries.iter().eq(b.entries.iter())
        })
    }
}
