//! A few replicas in one process, with maps as disks, a queue as the network, and manual clocks. This is for scripted
//! tests, not for stress tests. All randomness comes from the seed.
#![allow(dead_code)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use symbolon_core::admin::{CreateClient, Created, PeerInfo, PinPeer, PutPlain};
use symbolon_core::ask::{
    Actor, AnyAnswer, Change, Context, Outcome, Question, Receipt, Unavailable, WriteConcern, typed,
};
use symbolon_core::config::Config;
use symbolon_core::crdt::{NodeId, ReplicaId};
use symbolon_core::crypto::Crypto;
use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::fault::Reject;
use symbolon_core::gossip::Stats;
use symbolon_core::replica::{
    BootError, CallId, Effect, Effects, Endpoint, Event, ExchangeId, Fact, IdentityKeys, Recovered, Replica,
};
use symbolon_core::state::{Client, ClientAuthMethod, DataKey, EntryId, Kind, Member, Scope, View};
use symbolon_core::testkit;
pub use symbolon_core::testkit::Disk;
use symbolon_core::time::{Now, Tick, Wall};

/// The wall clock at the beginning.
pub const EPOCH_MS: u64 = 1_800_000_000_000;

/// An answer, with the receipt of which nodes hold its changes.
pub type Answered = (Result<AnyAnswer, Unavailable>, Receipt);

/// A question that revokes many entries at once.
pub struct VoidAll(pub Vec<(EntryId, Wall)>);

impl Question for VoidAll {
    type Answer = ();

    const NAME: &'static str = "void_all";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        let void = |(entry, expiry): &(EntryId, Wall)| Change::Void { entry: *entry, expiry: *expiry, owner: None };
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
pub struct Miss(pub DataKey);

impl Question for Miss {
    type Answer = ();

    const NAME: &'static str = "miss";

    fn decide(&self, on: &Context<'_>) -> Outcome<()> {
        let wanted = on.state.newer(self.0.clone());
        match &wanted.thing {
            DataKey::TokenKey(_) | DataKey::WrappingKey(_) | DataKey::Entry(_) if on.state.has(&wanted) => {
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
    /// The wall clock's error, in milliseconds.
    pub skew_ms: i64,
    /// The disk accepts writes but does not acknowledge them.
    pub disk_blocked: bool,
    pub view: Arc<View>,
    pub facts: Vec<Fact>,
    /// How often it was woken.
    pub wakes: u64,
    blocked: Vec<Effect>,
    boots: u8,
}

/// The faults of the simulated network, drawn from a seed.
pub struct Weather {
    rng: ChaCha8Rng,
    /// How many of a thousand messages are silently dropped.
    pub lost_per_mille: u32,
    /// So many requests arrive twice.
    pub doubled_per_mille: u32,
    /// The maximum delay of a message. Different delays reorder messages.
    pub delay_ms: u64,
    /// And at least so long.
    pub least_ms: u64,
}

impl Weather {
    pub fn new(seed: u8, lost_per_mille: u32, doubled_per_mille: u32, delay_ms: u64) -> Weather {
        let rng = ChaCha8Rng::from_seed([seed; 32]);
        Weather { rng, lost_per_mille, doubled_per_mille, delay_ms, least_ms: 0 }
    }

    fn strikes(&mut self, per_mille: u32) -> bool {
        self.rng.next_u32() % 1000 < per_mille
    }

    fn delay(&mut self) -> u64 {
        self.least_ms + self.rng.next_u64() % (self.delay_ms + 1)
    }
}

/// What travels.
#[derive(Clone)]
enum Parcel {
    Request { from: usize, to: usize, exchange: ExchangeId, frame: Vec<u8> },
    Response { to: usize, exchange: ExchangeId, outcome: Result<Vec<u8>, Option<Reject>> },
}

/// All of them.
pub struct Cluster {
    pub nodes: Vec<Node>,
    pub elapsed_ms: u64,
    pub answers: BTreeMap<CallId, Answered>,
    reports: BTreeMap<CallId, Stats>,
    /// Links that are cut, by (from, to).
    pub cut: BTreeSet<(usize, usize)>,
    /// Links on which frames are silently dropped, by (from, to): requests and replies alike.
    pub silent: BTreeSet<(usize, usize)>,
    pub weather: Option<Weather>,
    /// The bandwidth of each connection, in bytes per millisecond.
    pub bandwidth: Option<u64>,
    /// Nodes that receive no requests for wrapping keys.
    pub withholding: BTreeSet<usize>,
    /// Every frame that was sent: (from, to, bytes).
    pub frames: Vec<(usize, usize, Vec<u8>)>,
    pub outcomes: Vec<Result<usize, Reject>>,
    /// Effects that wait for their turn: a driver carries them out in order.
    effects: VecDeque<(usize, Effect)>,
    carrying_out: bool,
    /// The messages in flight, by arrival time and then in the order of sending.
    parcels: BTreeMap<(u64, u64), Parcel>,
    sent: u64,
    open: BTreeMap<CallId, (usize, usize, ExchangeId)>,
    next_call: u64,
}

pub fn config(name: &str) -> Config {
    Config { helper_group: "helpdesk".into(), ..testkit::config("test", name, "https") }
}

/// A confidential client.
pub fn shop() -> Client {
    Client {
        name: "shop".into(),
        auth_method: ClientAuthMethod::SecretPost,
        grants: ["client_credentials".to_owned()].into(),
        scopes: BTreeSet::new(),
        ..Client::default()
    }
}

/// Defines a scope of this name and description.
pub fn scope(name: &str) -> PutPlain {
    let kind = Kind::of(Scope::COLLECTION).expect("scopes are in the table");
    PutPlain { kind, id: name.into(), fields: serde_json::json!({ "description": name }) }
}

impl Cluster {
    /// Boots nodes `n1` to `n<count>`, which have not pinned each other.
    pub fn strangers(count: usize) -> Cluster {
        let mut cluster = Cluster {
            nodes: Vec::new(),
            elapsed_ms: 0,
            answers: BTreeMap::new(),
            reports: BTreeMap::new(),
            cut: BTreeSet::new(),
            silent: BTreeSet::new(),
            weather: None,
            bandwidth: None,
            withholding: BTreeSet::new(),
            frames: Vec::new(),
            outcomes: Vec::new(),
            effects: VecDeque::new(),
            carrying_out: false,
            parcels: BTreeMap::new(),
            sent: 0,
            open: BTreeMap::new(),
            next_call: 0,
        };
        for place in 0..count {
            cluster.add(&format!("n{}", place + 1));
        }
        cluster
    }

    /// Boots `count` nodes, pins each at all others, and lets them settle.
    pub fn of(count: usize) -> Cluster {
        let mut cluster = Cluster::strangers(count);
        cluster.seed_all();
        cluster.run_ms(5_000);
        cluster
    }

    pub fn add(&mut self, name: &str) -> usize {
        let place = self.nodes.len();
        let crypto = soft::crypto(Arc::new(SeededRandom::new([place as u8 + 1; 32])));
        let keys = IdentityKeys::generate(&crypto);
        let config = Arc::new(config(name));
        let view = {
            let (replica, _) = Replica::boot(
                config.clone(),
                crypto.clone(),
                keys.clone(),
                Recovered::default(),
                [0; 32],
                self.at(0),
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
            skew_ms: 0,
            disk_blocked: false,
            view,
            facts: Vec::new(),
            wakes: 0,
            blocked: Vec::new(),
            boots: 0,
        });
        self.boot(place).expect("an empty disk boots");
        place
    }

    fn at(&self, skew_ms: i64) -> Now {
        let wall = (EPOCH_MS + self.elapsed_ms).saturating_add_signed(skew_ms);
        Now { tick: Tick(self.elapsed_ms), wall: Wall(wall) }
    }

    pub fn now(&self, place: usize) -> Now {
        self.at(self.nodes[place].skew_ms)
    }

    /// Begins a new incarnation on the disk as it is.
    pub fn boot(&mut self, place: usize) -> Result<(), BootError> {
        let now = self.now(place);
        let node = &mut self.nodes[place];
        node.boots += 1;
        node.blocked.clear();
        let recovered = testkit::rows(&node.disk).collect();
        let seed = [place as u8 ^ node.boots; 32];
        let (replica, effects) =
            Replica::boot(node.config.clone(), node.crypto.clone(), node.keys.clone(), recovered, seed, now)?;
        node.replica = Some(replica);
        self.carry_out(place, effects);
        self.deliver();
        Ok(())
    }

    /// Kills a node's process. Its work in flight is lost.
    pub fn kill(&mut self, place: usize) {
        self.nodes[place].replica = None;
        self.nodes[place].blocked.clear();
    }

    /// Kills a node's process, and starts another.
    pub fn reboot(&mut self, place: usize) {
        self.kill(place);
        self.boot(place).expect("the disk is intact");
    }

    /// The names of the reasons why a node is not ready.
    pub fn reasons(&self, place: usize) -> Vec<&'static str> {
        self.nodes[place].view.readiness.reported().map(|(name, _)| *name).collect()
    }

    /// The names of a node's alarms.
    pub fn alarms(&self, place: usize) -> Vec<&'static str> {
        self.nodes[place].view.readiness.alarms.iter().map(|(name, _)| *name).collect()
    }

    /// Wipes the disk of a stopped node. Only its pins remain, since they are stored beside its identity.
    pub fn lose_disk(&mut self, place: usize) {
        self.nodes[place].disk = testkit::after_loss(&self.nodes[place].disk);
    }

    pub fn seed_of(&self, place: usize) -> PeerInfo {
        testkit::peer(&self.nodes[place].keys, &self.nodes[place].config)
    }

    pub fn seed_all(&mut self) {
        for place in 0..self.nodes.len() {
            for other in (0..self.nodes.len()).filter(|other| *other != place) {
                let seed = self.seed_of(other);
                self.ask(place, PinPeer(seed)).expect("it can be pinned");
            }
        }
    }

    /// Asks a question, and runs the cluster until the answer arrives, for at most ten seconds.
    pub fn ask<Q: Question>(&mut self, place: usize, question: Q) -> Q::Answer {
        self.try_ask(place, question).expect("the question is decided")
    }

    /// Like `ask`, for a node that may be unavailable.
    pub fn try_ask<Q: Question>(&mut self, place: usize, question: Q) -> Result<Q::Answer, Unavailable> {
        let call = self.begin(place, question, None);
        for _ in 0..10_000 {
            if let Some((answer, _)) = self.answers.remove(&call) {
                return answer.map(typed::<Q>);
            }
            self.run_ms(1);
        }
        panic!("no answer within ten seconds");
    }

    /// Asks a question without waiting. The answer appears in `answers` later.
    pub fn begin<Q: Question>(&mut self, place: usize, question: Q, concern: Option<WriteConcern>) -> CallId {
        self.begin_as(place, Actor::Operator, question, concern)
    }

    /// Like `begin`, for an actor other than the operator.
    pub fn begin_as<Q: Question>(
        &mut self,
        place: usize,
        actor: Actor,
        question: Q,
        concern: Option<WriteConcern>,
    ) -> CallId {
        let call = self.name_call();
        self.handle(place, Event::Ask { call, actor, question: Box::new(question), concern });
        self.deliver();
        call
    }

    /// The gossip counters of a node.
    pub fn stats(&mut self, place: usize) -> Stats {
        let call = self.name_call();
        self.handle(place, Event::Report { call });
        self.reports.remove(&call).expect("it is told at once")
    }

    fn name_call(&mut self) -> CallId {
        self.next_call += 1;
        CallId(self.next_call)
    }

    pub fn handle(&mut self, place: usize, event: Event) {
        let now = self.now(place);
        if let Some(replica) = self.nodes[place].replica.as_mut() {
            let effects = replica.handle(now, event);
            self.carry_out(place, effects);
        }
    }

    /// Advances time, and wakes each node at its deadline.
    pub fn run_ms(&mut self, span_ms: u64) {
        let end = self.elapsed_ms + span_ms;
        self.deliver();
        loop {
            let deadlines = self.nodes.iter().filter_map(|node| Some(node.replica.as_ref()?.deadline().0.0));
            let arrival = self.parcels.keys().map(|(at, _)| *at).next();
            let next = deadlines.chain(arrival).min().unwrap_or(u64::MAX).max(self.elapsed_ms);
            if next > end {
                break;
            }
            self.elapsed_ms = next;
            for place in 0..self.nodes.len() {
                let due = self.nodes[place].replica.as_ref().is_some_and(|r| r.deadline().0.0 <= next);
                if due {
                    self.nodes[place].wakes += 1;
                    self.handle(place, Event::Tick);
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
    pub fn unblock(&mut self, place: usize) {
        self.nodes[place].disk_blocked = false;
        let blocked = std::mem::take(&mut self.nodes[place].blocked);
        for effect in blocked {
            self.carry_out_one(place, effect);
        }
        self.deliver();
    }

    /// Delivers a frame to a node as a peer would, and returns the reply.
    pub fn inject(&mut self, place: usize, bytes: Vec<u8>) -> Result<Vec<u8>, Reject> {
        let call = self.name_call();
        let now = self.now(place);
        let replica = self.nodes[place].replica.as_mut().expect("the node is up");
        let effects = replica.handle(now, Event::Frame { call, bytes });
        let mut outcome = None;
        let mut queue: VecDeque<Effect> = effects.into_iter().collect();
        while let Some(effect) = queue.pop_front() {
            match effect {
                Effect::Reply { call: replied, outcome: came } if replied == call => outcome = Some(came),
                Effect::Write { id, batch } => {
                    testkit::write(&mut self.nodes[place].disk, batch);
                    let replica = self.nodes[place].replica.as_mut().expect("the node is up");
                    queue.extend(replica.handle(now, Event::Written(id)));
                }
                other => self.carry_out_one(place, other),
            }
        }
        outcome.expect("every frame is answered")
    }

    fn carry_out(&mut self, place: usize, effects: Effects) {
        self.effects.extend(effects.into_iter().map(|effect| (place, effect)));
        if std::mem::replace(&mut self.carrying_out, true) {
            return; // Effects are already being carried out; the new ones queue behind them.
        }
        while let Some((place, effect)) = self.effects.pop_front() {
            self.carry_out_one(place, effect);
        }
        self.carrying_out = false;
    }

    fn carry_out_one(&mut self, place: usize, effect: Effect) {
        match effect {
            Effect::Write { .. } if self.nodes[place].disk_blocked => self.nodes[place].blocked.push(effect),
            Effect::Write { id, batch } => {
                testkit::write(&mut self.nodes[place].disk, batch);
                self.handle(place, Event::Written(id));
            }
            Effect::Publish(view) => self.nodes[place].view = view,
            Effect::Send { exchange, to, endpoint, frame } => {
                let Some(to) = self.place(to.node) else {
                    return self.handle(place, Event::Failed { exchange, status: None, reason: None }); // Nobody is there.
                };
                if endpoint == Endpoint::WrappingKey && self.withholding.contains(&to) {
                    return;
                }
                self.frames.push((place, to, frame.clone()));
                self.send((place, to), Parcel::Request { from: place, to, exchange, frame });
            }
            Effect::Reply { call, outcome } => {
                if let Some((from, to, exchange)) = self.open.remove(&call) {
                    self.outcomes.push(outcome.as_ref().map(Vec::len).map_err(|reject| *reject));
                    if let Ok(frame) = &outcome {
                        self.frames.push((to, from, frame.clone()));
                    }
                    let outcome = outcome.map_err(Some);
                    let outcome = if self.cut.contains(&(to, from)) { Err(None) } else { outcome };
                    self.send((to, from), Parcel::Response { to: from, exchange, outcome });
                }
            }
            Effect::Answer { call, answer, receipt } => {
                self.answers.insert(call, (answer, receipt));
            }
            Effect::Report { call, stats } => {
                self.reports.insert(call, *stats);
            }
            Effect::Work { call, work } => {
                self.handle(place, Event::Worked { call, outcome: Some(testkit::work(work)) });
            }
            Effect::Note(fact) => self.nodes[place].facts.push(fact),
        }
    }

    fn send(&mut self, link: (usize, usize), parcel: Parcel) {
        let bytes = match &parcel {
            Parcel::Request { frame, .. } | Parcel::Response { outcome: Ok(frame), .. } => frame.len() as u64,
            Parcel::Response { .. } => 0,
        };
        let mut arrivals = vec![self.elapsed_ms + self.bandwidth.map_or(0, |bandwidth| bytes / bandwidth)];
        if let Some(weather) = self.weather.as_mut() {
            if weather.strikes(weather.lost_per_mille) {
                return;
            }
            if matches!(parcel, Parcel::Request { .. }) && weather.strikes(weather.doubled_per_mille) {
                arrivals.push(self.elapsed_ms);
            }
            arrivals.iter_mut().for_each(|at| *at += weather.delay());
        }
        if self.silent.contains(&link) {
            return;
        }
        for at in arrivals {
            self.sent += 1;
            self.parcels.insert((at, self.sent), parcel.clone());
        }
    }

    fn deliver(&mut self) {
        while let Some(parcel) = self.parcels.first_entry().filter(|first| first.key().0 <= self.elapsed_ms) {
            match parcel.remove() {
                Parcel::Request { from, to, exchange, frame } => {
                    if self.cut.contains(&(from, to)) || self.nodes[to].replica.is_none() {
                        self.handle(from, Event::Failed { exchange, status: None, reason: None });
                        continue;
                    }
                    let call = self.name_call();
                    self.open.insert(call, (from, to, exchange));
                    self.handle(to, Event::Frame { call, bytes: frame });
                }
                Parcel::Response { to, exchange, outcome: Ok(bytes) } => {
                    self.handle(to, Event::Returned { exchange, bytes });
                }
                Parcel::Response { to, exchange, outcome: Err(reason) } => {
                    let status = reason.map(Reject::status);
                    self.handle(to, Event::Failed { exchange, status, reason });
                }
            }
        }
    }

    /// The replica id under which a node currently writes.
    pub fn replica_id(&self, place: usize) -> ReplicaId {
        let identity = &self.nodes[place].view.identity;
        ReplicaId { node: identity.node, incarnation: identity.incarnation }
    }

    /// Gives a node a new configuration, which later incarnations keep.
    pub fn reconfigure(&mut self, place: usize, config: Config) {
        let config = Config {
            name: self.nodes[place].config.name.clone(),
            address: self.nodes[place].config.address.clone(),
            ..config
        };
        self.nodes[place].config = Arc::new(config);
        let config = self.nodes[place].config.clone();
        self.handle(place, Event::Reconfigure(config));
        self.deliver();
    }

    /// Creates a client on this node, and returns its id.
    pub fn create_client(&mut self, place: usize) -> String {
        let Created { id, .. } = self.ask(place, CreateClient(shop())).expect("a good client");
        id
    }

    pub fn define(&mut self, place: usize, name: &str) {
        self.ask(place, scope(name)).expect("a good scope");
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
                node.view.cells.assert_sound();
                of(node)
            })
            .collect();
        for pair in all.windows(2) {
            assert_eq!(pair[0], pair[1]);
        }
    }

    fn place(&self, node: NodeId) -> Option<usize> {
        let bears = |known: &Node| known.keys.node() == node && known.replica.is_some();
        let first = |known: &Node| known.keys.node() == node;
        self.nodes.iter().position(bears).or_else(|| self.nodes.iter().position(first))
    }

    /// Cuts, or mends, both directions between two nodes.
    pub fn split(&mut self, one: usize, other: usize, apart: bool) {
        for link in [(one, other), (other, one)] {
            if apart {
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
