//! Turmoil mode: the simulation with its hosts, one for each node and one for all callers. Time passes in small
//! steps, and the checks see what happened in each. The acts of the plan are played as in any simulated world.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use symbolon_core::admin::PeerInfo;
use symbolon_core::envelope::Cms;
use symbolon_core::testkit::{self, pins};
use symbolon_engine::Failure;
use symbolon_engine::faults::{LinkFaults, Pause};
use symbolon_engine::{RunMode, panics};
use symbolon_server::runtime::node::NodeError;
use turmoil::Sim;

use super::answers::{Inbox, Uptime};
use super::caller::HttpCaller;
use super::capture::{self, Traffic};
use super::clock::{CALENDAR_START_MS, SKIPPED_MS};
use super::desk::{self, DESK, Desk};
use super::gateway::Errands;
use super::host;
use super::lies::LieReplies as Said;
use super::liveness::Liveness;
use super::messages::MessageTracker;
use super::place::Place;
use super::record::{Entry, Record, Seen};
use super::sessions::Register;
use super::weather::NetworkFaults;
use crate::checks::{Continuity, Moment, Observation, Way};
use crate::history::{Opener, Recorder};
use crate::model::Batch;
use crate::plan::{Plan, Start};
use crate::worlds::nodes::{FaultEnd, Nodes};
use crate::worlds::planted::Planted;
use crate::worlds::simulated::{self, EPOCH_MS};
use crate::worlds::stage::{Run, Stage, acts, conditions};

/// The most TCP segments in flight on one stream, and the most callers that wait to be accepted.
const TCP_CAPACITY: usize = 1024;
/// In the history, what a node writes within this time after a call is shown as caused by that call.
const CALL_MS: u64 = 200;
/// The length of a step of time. In each step the hosts run one after the other, and what they send arrives in a later
/// step.
pub(super) const STEP_MS: u64 = 4;
/// The longest run, in simulated time.
const MAX_RUN: Duration = Duration::from_secs(24 * 3600);
/// The plan begins at this time at the latest, even if some node is not up yet.
const BEGIN_MS: u64 = 1000;
/// A process that gave up is restarted after this time.
const RESPAWN_MS: u64 = 500;
/// While all nodes are stopped, a wait of at least this length is skipped instead of simulated step by step.
const SKIP_MS: u64 = 30_000;
/// The number of frames in an exchange: a request and its reply.
const EXCHANGE: u64 = 2;

/// The simulation, with the plan that runs in it.
pub(super) struct TurmoilWorld {
    pub run: Run,
    pub planted: Option<Planted>,
    pub sim: Sim<'static>,
    pub places: Vec<Arc<Place>>,
    pub weather: Arc<NetworkFaults>,
    pub register: Arc<Register>,
    pub record: Arc<Record>,
    messages: MessageTracker,
    pub desk: Desk,
    pub callers: Vec<HttpCaller>,
    pub answers: Inbox,
    pub errands: Errands,
    /// The time at which the plan's current act continues.
    pub wakes_ms: u64,
    /// For each open call, the node that was called, and its incarnation at that time.
    pub lives: BTreeMap<u64, (usize, Uptime)>,
    pub said: Said,
    pub liveness: Liveness,
    /// The number of the plan's calls that a node answered, with success or not.
    pub answered: u64,
    /// The number of frames that peers answered over a replica link, and not over HTTP.
    pub linked: u64,
    pub asked: Vec<u64>,
    pub cut: LinkFaults,
    /// The pauses of each node. They queue no events, because turmoil delays the messages of a paused node.
    pub pauses: Vec<Pause<()>>,
    /// The link state last set in turmoil for each pair of nodes: whether their messages are held, and whether those in
    /// each direction are lost.
    links: BTreeMap<(usize, usize), [bool; 3]>,
    pub at_ms: u64,
    has_begun: bool,
    /// The ends of faults, by their time and in the order in which they were scheduled.
    pub ends: BTreeMap<(u64, u64), FaultEnd>,
    pub scheduled: u64,
    /// Processes that gave up, each with its incarnation, and the time at which a supervisor restarts it.
    respawns: BTreeMap<usize, (u64, u64)>,
}

impl TurmoilWorld {
    /// The world of a plan at its beginning: its nodes are about to start, and none of its acts has begun.
    ///
    /// The world may have a planted bug. With `RunMode::WithHistory`, it keeps the steps of its trace as well as a history.
    pub(super) fn new(plan: &Plan, planted: Option<Planted>, how: RunMode) -> TurmoilWorld {
        SKIPPED_MS.set(0);
        CALENDAR_START_MS.set(EPOCH_MS);
        capture::begin(None);
        // Discards a panic of an earlier run on this thread.
        panics::take();
        let reseed = if let RunMode::Reseeded(reseed) = how { Some(reseed) } else { None };
        let recording = matches!(how, RunMode::WithHistory | RunMode::Stepwise);
        let (record, register) = (Arc::new(Record::new(recording)), Arc::new(Register::new(plan.nodes.clone())));
        let weather = Arc::new(NetworkFaults::new(plan, reseed));
        let (mut sim, mut run) = (simulation(plan), Run::new(plan));
        let place = |index| Place::new(plan, index, record.clone(), register.clone(), planted, reseed);
        let mut places: Vec<Place> = (0..plan.nodes.len()).map(place).collect();
        places.iter_mut().for_each(|place| place.app_outages = run.app_outages.clone());
        places.iter_mut().for_each(|place| place.tally = run.tally.clone());
        let crypto = places[0].crypto.clone();
        let configs = places.iter_mut().map(|place| (place.keys().node(), &mut place.config));
        simulated::found(plan, &crypto, configs, &mut run.names);
        let places: Vec<Arc<Place>> = places.into_iter().map(Arc::new).collect();
        places.iter().for_each(|place| settle(&mut sim, place, &places, &weather, (plan, planted)));
        let (desk, jobs) = Desk::new();
        sim.host(DESK, move || desk::sit(jobs.clone()));
        let liveness = Liveness::new(plan);
        let caller = |(node, name): (usize, &String)| HttpCaller::new(liveness.monitor(node, desk::api(name)));
        let mut world = TurmoilWorld {
            run,
            planted,
            sim,
            weather,
            register,
            record,
            messages: MessageTracker::default(),
            desk,
            callers: plan.nodes.iter().enumerate().map(caller).collect(),
            liveness,
            answers: Inbox::default(),
            errands: Errands::default(),
            wakes_ms: 0,
            lives: BTreeMap::new(),
            said: Said::default(),
            answered: 0,
            linked: 0,
            asked: vec![0; places.len()],
            cut: LinkFaults::default(),
            pauses: vec![Pause::default(); places.len()],
            links: BTreeMap::new(),
            at_ms: 0,
            has_begun: false,
            ends: BTreeMap::new(),
            scheduled: 0,
            respawns: BTreeMap::new(),
            places,
        };
        if recording {
            world.record_history();
        }
        (0..plan.nodes.len()).for_each(|node| world.entrusted(node));
        world
    }

    pub(super) fn record_history(&mut self) {
        let ids = self.places.iter().map(|place| place.keys().node()).collect();
        let mut recorder = Recorder::new(self.run.plan.nodes.clone(), ids, None);
        recorder.be_patient(CALL_MS);
        let keys: Vec<_> = self.places.iter().map(|place| place.keys()).collect();
        recorder.summarize_messages(Opener::new(Arc::new(Cms), &self.places[0].crypto, &keys));
        self.messages = MessageTracker::new(self.places.iter().map(|place| self.sim.lookup(place.name())).collect());
        capture::begin(Some(&self.record));
        self.run.recorder = Some(Box::new(recorder));
    }

    /// Lets one step of time pass. Returns false once something has failed.
    pub(super) fn pass(&mut self) -> bool {
        while let Some(entry) = self.ends.first_entry().filter(|entry| entry.key().0 <= self.at_ms) {
            let end = entry.remove();
            conditions::around(self, |stage| end(stage));
        }
        if !self.run.healed && self.are_up() {
            acts::go_on(self);
        }
        self.poll_errands();
        self.skip_downtime();
        self.weather.sky().hosts.clone_from(&self.run.conditions.hosts);
        let outcome = self.sim.step();
        self.at_ms += STEP_MS;
        // Tokio catches the panic of a task, and only passes it on to a caller that awaits the task.
        if let Some(message) = panics::take() {
            std::panic::resume_unwind(Box::new(message));
        }
        if let Err(problem) = outcome {
            self.run.trouble.get_or_insert(problem.to_string());
        }
        self.see_news();
        self.take_answers();
        self.hear_of_lies();
        self.check_liveness();
        self.respawn();
        conditions::update(self);
        self.run.holds()
    }

    /// Advances every clock to shortly before the next event, if the plan waits a long time while no node runs.
    fn skip_downtime(&mut self) {
        let next_ms = self.ends.keys().next().map_or(self.wakes_ms, |(at_ms, _)| self.wakes_ms.min(*at_ms));
        let is_stopped = |place: &Arc<Place>| !place.incarnation().runs;
        let is_idle = || self.lives.is_empty() && self.respawns.is_empty() && self.places.iter().all(is_stopped);
        if next_ms >= self.at_ms + SKIP_MS && is_idle() {
            // The last second is simulated, so the skip never passes the event.
            let span_ms = ((next_ms - self.at_ms) / 1000 - 1) * 1000;
            SKIPPED_MS.set(SKIPPED_MS.get() + span_ms);
            self.at_ms += span_ms;
        }
    }

    /// Whether the plan has begun. It begins once all nodes that run from the beginning are up, or their time for that
    /// is over.
    fn are_up(&mut self) -> bool {
        let is_up = |node: usize| self.incarnation(node) == 0 || self.runs(node);
        self.has_begun |= self.at_ms >= BEGIN_MS || (0..self.places.len()).all(is_up);
        self.has_begun
    }

    /// Restarts processes that gave up, as a supervisor does. A node that stopped because it has a clone stays down: a
    /// supervisor cannot know which of the two is to go on.
    fn respawn(&mut self) {
        for node in 0..self.places.len() {
            let why = self.places[node].incarnation().gave_up.take();
            if why.is_some_and(|why| !matches!(why, NodeError::Superseded)) {
                self.respawns.insert(node, (self.incarnation(node), self.at_ms + RESPAWN_MS));
            }
        }
        let due: Vec<_> =
            self.respawns.iter().filter(|(_, (_, at_ms))| *at_ms <= self.at_ms).map(|(n, i)| (*n, i.0)).collect();
        for (node, incarnation) in due {
            self.respawns.remove(&node);
            if self.incarnation(node) == incarnation {
                self.start(node);
            }
        }
    }

    /// Records something in the history, if there is one.
    pub(super) fn told(&mut self, tell: impl FnOnce(&mut Recorder)) {
        if let Some(recorder) = self.recorder() {
            tell(recorder);
        }
    }

    /// Reports to the checks which link secrets a node has.
    pub(super) fn entrusted(&mut self, node: usize) {
        let keyring = &self.places[node].keyring;
        if keyring.has_port() {
            let known = keyring.entrusted();
            self.see(node, &Observation::Entrusted(known));
        }
    }

    fn see_news(&mut self) {
        for Entry { at_ms, node, what } in self.record.take() {
            if let Seen::StorageViolation(what) = what {
                self.run.checks.fail(Failure { check: "storage", at_ms: self.at_ms, node: Some(node), what });
                continue;
            }
            if let Some(recorder) = self.run.recorder.as_deref_mut() {
                told(recorder, at_ms, node, &what);
                self.messages.observe(recorder, at_ms, node, &what);
            }
            if matches!(what, Seen::Traffic(_)) {
                continue;
            }
            self.liveness.observe(at_ms, node, &what);
            let observation = match &what {
                Seen::Booted { view, disk } => Observation::Booted { view, disk: *disk },
                Seen::Ended => Observation::Ended,
                Seen::WriteEnded(_) | Seen::WritesFailed | Seen::Torn(_) | Seen::Traffic(_) => continue,
                Seen::StorageViolation(_) => continue,
                Seen::Wrote(rows) => {
                    let place = &self.places[node];
                    Observation::Wrote(Batch::new(rows, &place.keys(), &place.crypto))
                }
                Seen::Landed(rows) => Observation::Landed(rows),
                Seen::Published { before, after, wall } => {
                    let waiting = self.run.open.values_mut().filter(|open| open.node == node);
                    waiting.for_each(|open| open.later.push(after.clone()));
                    Observation::Published { before, after, wall: *wall }
                }
                Seen::Sent(frame) => {
                    self.asked[node] += 1;
                    Observation::Sent(frame)
                }
                Seen::Returned(frame) => {
                    self.run.counts.delivered += EXCHANGE;
                    Observation::Sent(frame)
                }
                Seen::Query(frame) => Observation::Sent(frame),
                Seen::Refused => {
                    self.run.counts.delivered += EXCHANGE;
                    continue;
                }
                Seen::Noted(fact) => Observation::Noted(fact),
                Seen::LetIn { from, asked_ms, way } => {
                    self.linked += u64::from(*way == Way::Link);
                    Observation::LetIn { from: *from, asked_ms: *asked_ms, way: *way }
                }
                Seen::Secrets(secrets) => Observation::Secrets(secrets),
                Seen::Told { app, token } => Observation::Told { app, token },
            };
            self.run.counts.events += 1;
            self.run.cover(at_ms, node, &observation, &self.cut);
            self.run.checks.see(Moment { at_ms, node, plan: &self.run.plan }, &observation);
        }
    }

    /// Applies changed links to turmoil. In turmoil a link is either held or cut, so cuts are applied last.
    pub(super) fn tell_links(&mut self) {
        for one in 0..self.places.len() {
            for other in one + 1..self.places.len() {
                let holds = self.pauses[one].is_paused() || self.pauses[other].is_paused();
                let wanted = [holds, self.cut.has((one, other)), self.cut.has((other, one))];
                let before = self.links.insert((one, other), wanted).unwrap_or_default();
                if before == wanted {
                    continue;
                }
                for (link, is_cut) in [((one, other), wanted[1]), ((other, one), wanted[2])] {
                    capture::emit_at(self.at_ms, Traffic::LinkChanged { link, is_cut });
                }
                let (one, other) = (self.places[one].name(), self.places[other].name());
                match before[0] {
                    true => self.sim.release(one, other),
                    false => self.sim.repair(one, other),
                }
                if wanted[0] {
                    self.sim.hold(one, other);
                }
                if wanted[1] {
                    self.sim.partition_oneway(one, other);
                }
                if wanted[2] {
                    self.sim.partition_oneway(other, one);
                }
            }
        }
    }
}

fn simulation(plan: &Plan) -> Sim<'static> {
    turmoil::Builder::new()
        .epoch(UNIX_EPOCH + Duration::from_millis(EPOCH_MS))
        .rng_seed(plan.seed)
        .simulation_duration(MAX_RUN)
        .tick_duration(Duration::from_millis(STEP_MS))
        .min_message_latency(plan.weather.latency.min.0)
        .max_message_latency(plan.weather.latency.max.0)
        .tcp_capacity(TCP_CAPACITY)
        .build()
}

/// Registers a node's host with the simulation. Its peers are pinned on it unless the plan begins with strangers.
fn settle(
    sim: &mut Sim<'static>,
    place: &Arc<Place>,
    places: &[Arc<Place>],
    weather: &Arc<NetworkFaults>,
    (plan, planted): (&Plan, Option<Planted>),
) {
    let is_known = |other: usize| plan.invites(other) || planted == Some(Planted::PinStrangers);
    // A newcomer and the members learn of each other through the join, not from an operator.
    let are_founders = |other: usize| !plan.is_newcomer(place.index) && !plan.is_newcomer(other);
    let is_peer =
        |other: &&Arc<Place>| other.index != place.index && is_known(other.index) && are_founders(other.index);
    let peers: Arc<[PeerInfo]> = match plan.start {
        Start::Cluster | Start::Acquainted => {
            let peers = places.iter().filter(is_peer);
            peers.map(|other| testkit::peer(&other.keys(), &other.config)).collect()
        }
        Start::Strangers => Arc::default(),
    };
    if plan.start == Start::Acquainted {
        place.disk().stored.rows = pins(peers.iter().cloned());
    }
    if plan.starts_first(place.index) {
        let mut incarnation = place.incarnation();
        (incarnation.number, incarnation.runs) = (1, true);
    }
    let (place, weather) = (place.clone(), weather.clone());
    let name = place.name().to_owned();
    sim.host(name, move || host::live(place.clone(), weather.clone(), peers.clone(), planted));
}

/// Records what happened at a node in the history. [`MessageTracker`] records the messages.
fn told(recorder: &mut Recorder, at_ms: u64, node: usize, what: &Seen) {
    recorder.at(at_ms);
    match what {
        Seen::Booted { view, disk } => recorder.up(node, view, *disk == Continuity::Kept),
        Seen::Ended => recorder.down(node),
        Seen::Wrote(rows) => recorder.wrote(node, rows),
        Seen::WriteEnded(outcome) => recorder.write_ended(node, *outcome),
        Seen::WritesFailed => recorder.writes_failed(node),
        Seen::Torn(row) => recorder.row_torn(node, row),
        Seen::Published { after, .. } => recorder.published(node, after),
        Seen::Noted(fact) => recorder.fact(node, fact),
        _ => {}
    }
}
