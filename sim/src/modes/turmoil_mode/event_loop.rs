//! The main loop of turmoil mode, which runs production nodes on the `turmoil` crate's simulated network, with one
//! host per node and one for all clients. Time advances in small steps, and the checks observe each step's events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use symbolon_core::admin::PeerInfo;
use symbolon_core::envelope::Cms;
use symbolon_core::testkit::{self, disk_with_pins};
use symbolon_engine::faults::{LinkFaults, Pause};
use symbolon_engine::{RunMode, panics};
use turmoil::Sim;

use super::byzantine::ForgeryReplies as Said;
use super::caller::HttpCaller;
use super::capture::{self, TrafficEvent};
use super::client_host::{self, CLIENT_HOST, ClientHost};
use super::clock::{CALENDAR_START_MS, SKIPPED_MS};
use super::gateway::RunningOperations;
use super::host;
use super::host_state::HostState;
use super::latency::LinkLatencies;
use super::messages::MessageTracker;
use super::monitoring::HttpMonitor;
use super::network_faults::NetworkFaults;
use super::record::{TraceEntry, TraceEvent, TraceLog};
use super::replicas::ReplicaMonitor;
use super::responses::{Inbox, Uptime};
use super::sessions::SessionRegistry;
use crate::active_mutant::ActiveMutant;
use crate::checks::availability::serving::DeliveredReply;
use crate::environment::{EPOCH_MS, STEP_MS};
use crate::history::{FrameDecoder, HistoryEvent, Recorder, Severity};
use crate::model::Batch;
use crate::modes::simulated;
use crate::observation::{DiskContinuity, Moment, Observation, PeerChannel};
use crate::plan::{InitialMembership, Plan};
use crate::runner::{
    FaultEnd, Nodes, RunState, SimulatedCluster, anchors, conditions, inspection, recording, scheduler,
};
use crate::workload::PeerExchange;

/// The maximum number of TCP segments in flight on one stream, and of connections that wait to be accepted.
const TCP_CAPACITY: usize = 1024;
/// In the history, what a node writes within this time after a call is shown as caused by that call.
const CALL_ATTRIBUTION_MS: u64 = 200;
/// The longest run, in simulated time.
const MAX_RUN: Duration = Duration::from_secs(24 * 3600);
/// The plan begins at this time at the latest, even if some node is not up yet.
const PLAN_START_DEADLINE_MS: u64 = 1000;
/// A process that gave up is restarted after this time.
pub(super) const RESPAWN_MS: u64 = 500;
/// After the last change of a fault, the faults are still sampled in every step for this long.
const IDLE_AFTER_MS: u64 = 1_000;
/// While all nodes are stopped, a wait of at least this length is skipped instead of simulated step by step.
const MIN_SKIPPED_WAIT_MS: u64 = 30_000;
/// The number of frames in an exchange: a request and its reply.
const FRAMES_PER_EXCHANGE: u64 = 2;

/// The simulation, with the plan that runs in it.
pub(super) struct TurmoilWorld {
    pub run: RunState,
    pub mutant: Option<ActiveMutant>,
    pub sim: Sim<'static>,
    pub hosts: Vec<Arc<HostState>>,
    pub network: Arc<NetworkFaults>,
    pub register: Arc<SessionRegistry>,
    pub record: Arc<TraceLog>,
    latencies: LinkLatencies,
    messages: MessageTracker,
    pub client_host: ClientHost,
    pub callers: Vec<HttpCaller>,
    pub answers: Inbox,
    pub operations: RunningOperations,
    /// The time at which the plan's current act continues.
    pub wakes_ms: u64,
    /// For each open call, the node that was called, and its incarnation at that time.
    pub call_uptimes: BTreeMap<u64, (usize, Uptime)>,
    pub forgery_replies: Said,
    pub monitor: HttpMonitor,
    pub replicas: ReplicaMonitor,
    /// The number of the plan's calls that a node answered, with success or not.
    pub answered: u64,
    /// The number of frames that peers answered over a replica link, and not over HTTP.
    pub linked: u64,
    pub requests_sent: Vec<u64>,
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
    /// Creates the simulation for a plan, with an optional mutant. No node or step has started yet.
    ///
    /// With `RunMode::WithHistory`, it records the trace's steps as well as a history.
    pub(super) fn new(plan: &Plan, mutant: Option<ActiveMutant>, run_mode: RunMode) -> TurmoilWorld {
        SKIPPED_MS.set(0);
        CALENDAR_START_MS.set(EPOCH_MS);
        capture::begin_capture(None);
        // Discards a panic of an earlier run on this thread.
        panics::take_first_panic();
        let reseed = if let RunMode::Reseeded(reseed) = run_mode { Some(reseed) } else { None };
        let recording = matches!(run_mode, RunMode::WithHistory | RunMode::Stepwise);
        let (record, register) =
            (Arc::new(TraceLog::new(recording)), Arc::new(SessionRegistry::new(plan.nodes.clone())));
        let network = Arc::new(NetworkFaults::new(plan, mutant, reseed));
        let (mut sim, mut run) = (build_simulation(plan), RunState::new(plan));
        run.names.workload.enable_audit_log();
        let host = |index| HostState::new(&run, index, record.clone(), register.clone(), mutant, reseed);
        let mut hosts: Vec<HostState> = (0..plan.nodes.len()).map(host).collect();
        hosts.iter_mut().for_each(|host| host.app_outages = run.app_outages.clone());
        hosts.iter_mut().for_each(|host| host.receivers = run.names.workload.receivers());
        hosts.iter_mut().for_each(|host| host.anchors = run.anchors.clone());
        hosts[0].incarnation().lacks_cluster_key = plan.late_cluster_key;
        let crypto = hosts[0].crypto.clone();
        let configs = hosts.iter_mut().map(|host| (host.keys().node(), &mut host.config));
        simulated::install_cluster_key(plan, &crypto, configs, &mut run.names);
        let hosts: Vec<Arc<HostState>> = hosts.into_iter().map(Arc::new).collect();
        hosts.iter().for_each(|host| register_host(&mut sim, host, &hosts, &network, (plan, mutant)));
        let (desk, jobs) = ClientHost::new();
        sim.host(CLIENT_HOST, move || client_host::run_jobs(jobs.clone()));
        let monitor = HttpMonitor::new(plan);
        let caller = |(node, name): (usize, &String)| {
            HttpCaller::new(monitor.monitor_client(node, client_host::node_api(name)))
        };
        let mut world = TurmoilWorld {
            run,
            mutant,
            latencies: LinkLatencies::new(&sim, &network, &plan.nodes),
            sim,
            network,
            register,
            record,
            messages: MessageTracker::default(),
            client_host: desk,
            callers: plan.nodes.iter().enumerate().map(caller).collect(),
            monitor,
            replicas: ReplicaMonitor::new(plan, &hosts),
            answers: Inbox::default(),
            operations: RunningOperations::default(),
            wakes_ms: 0,
            call_uptimes: BTreeMap::new(),
            forgery_replies: Said::default(),
            answered: 0,
            linked: 0,
            requests_sent: vec![0; hosts.len()],
            cut: LinkFaults::default(),
            pauses: vec![Pause::default(); hosts.len()],
            links: BTreeMap::new(),
            at_ms: 0,
            has_begun: false,
            ends: BTreeMap::new(),
            scheduled: 0,
            respawns: BTreeMap::new(),
            hosts,
        };
        world.run.serving.log.has_http = true;
        if recording {
            world.record_history();
        }
        (0..plan.nodes.len()).for_each(|node| world.report_secrets(node));
        world
    }

    pub(super) fn record_history(&mut self) {
        let ids = self.hosts.iter().map(|host| host.keys().node()).collect();
        let mut recorder = Recorder::new(self.run.plan.nodes.clone(), ids, None);
        recorder.set_attribution_window(CALL_ATTRIBUTION_MS);
        recorder.summarize_messages(frame_decoder(&self.hosts));
        self.messages = MessageTracker::new(self.hosts.iter().map(|host| self.sim.lookup(host.name())).collect());
        capture::begin_capture(Some(&self.record));
        self.run.recorder = Some(Box::new(recorder));
    }

    /// Lets one step of time pass. Returns false once something has failed.
    pub(super) fn advance_time(&mut self) -> bool {
        while let Some(entry) = self.ends.first_entry().filter(|entry| entry.key().0 <= self.at_ms) {
            let end = entry.remove();
            conditions::with_fault_tracking(self, |cluster| end(cluster));
        }
        if !self.run.healed && self.may_start_plan() {
            scheduler::advance_plan(self);
        }
        anchors::start_triggered_steps(self);
        self.poll_operations();
        self.skip_downtime();
        self.network.state().hosts.clone_from(&self.run.conditions.hosts);
        let stopped = (0..self.hosts.len()).filter(|node| !self.hosts[*node].incarnation().runs).collect();
        self.network.state().stopped = stopped;
        let outcome = self.sim.step();
        self.at_ms += STEP_MS;
        self.latencies.resample_busy_links(&self.sim, &self.network, self.at_ms);
        // Tokio catches the panic of a task, and only passes it on to a caller that awaits the task.
        if let Some(message) = panics::take_first_panic() {
            std::panic::resume_unwind(Box::new(message));
        }
        if let Err(problem) = outcome {
            self.run.trouble.get_or_insert(problem.to_string());
        }
        let is_idle = self.is_idle_step();
        self.record_message_faults();
        self.process_events();
        self.process_responses();
        self.check_forgery_replies();
        if !is_idle {
            self.record_failed_writes();
            conditions::record_faults(self);
            self.check_http();
            self.report_dead_links();
            self.check_scrubs();
        }
        self.check_replicas(is_idle);
        self.poll_readiness();
        self.end_crashed_processes();
        self.respawn_failed_nodes();
        if !is_idle {
            conditions::check_serving_if_due(self);
            inspection::sample_verdicts(self);
        }
        self.run.is_passing()
    }

    /// Whether the faults need not be sampled, because they have long ended and nothing happened in this step.
    /// Sampling costs more than such a step itself.
    fn is_idle_step(&self) -> bool {
        self.run.healed
            && self.at_ms > self.run.conditions.changed_ms + IDLE_AFTER_MS
            && !self.run.conditions.is_sample_due(self.at_ms)
            && self.respawns.is_empty()
            && !self.record.has_unchecked()
            && !self.monitor.has_completed_exchanges()
    }

    /// Advances every clock to shortly before the next event, if the plan waits a long time while no node runs.
    fn skip_downtime(&mut self) {
        let next_ms = self.ends.keys().next().map_or(self.wakes_ms, |(at_ms, _)| self.wakes_ms.min(*at_ms));
        let is_stopped = |host: &Arc<HostState>| !host.incarnation().runs;
        let is_idle =
            || self.call_uptimes.is_empty() && self.respawns.is_empty() && self.hosts.iter().all(is_stopped);
        if next_ms >= self.at_ms + MIN_SKIPPED_WAIT_MS && is_idle() {
            // The last second is simulated, so the skip never passes the event.
            let span_ms = ((next_ms - self.at_ms) / 1000 - 1) * 1000;
            SKIPPED_MS.set(SKIPPED_MS.get() + span_ms);
            self.at_ms += span_ms;
        }
    }

    /// Whether the plan has begun. It begins once all nodes that run from the beginning are up, or their time for that
    /// is over.
    fn may_start_plan(&mut self) -> bool {
        let is_up = |node: usize| self.incarnation(node) == 0 || self.runs(node);
        self.has_begun |= self.at_ms >= PLAN_START_DEADLINE_MS || (0..self.hosts.len()).all(is_up);
        self.has_begun
    }

    /// Restarts processes that exited with an error, as a supervisor would.
    fn respawn_failed_nodes(&mut self) {
        for node in 0..self.hosts.len() {
            let has_failed = self.hosts[node].incarnation().exit_error.take().is_some();
            if has_failed {
                self.respawns.insert(node, (self.incarnation(node), self.at_ms + RESPAWN_MS));
            }
        }
        let due: Vec<_> =
            self.respawns.iter().filter(|(_, (_, at_ms))| *at_ms <= self.at_ms).map(|(n, i)| (*n, i.0)).collect();
        for (node, incarnation) in due {
            self.respawns.remove(&node);
            if self.incarnation(node) == incarnation {
                self.start(node);
                conditions::record_faults(self);
            }
        }
    }

    /// Records something in the history, if there is one.
    pub(super) fn with_recorder(&mut self, record: impl FnOnce(&mut Recorder)) {
        if let Some(recorder) = self.recorder() {
            record(recorder);
        }
    }

    /// Reports to the checks which link secrets a node has.
    pub(super) fn report_secrets(&mut self, node: usize) {
        let keyring = &self.hosts[node].keyring;
        if keyring.has_link_port() {
            let known = keyring.secret_state();
            self.run.conditions.attacks.record_secrets(node, known.secrets);
            self.observe(node, &Observation::LinkSecretsSet(known));
        }
    }

    fn record_exchange(&mut self, request: &[u8], reply: DeliveredReply<'_>) {
        let DeliveredReply { node: sender, peer: receiver, requested_ms, at_ms: replied_ms, .. } = reply;
        let exchange = PeerExchange { sender, receiver, request, reply: reply.frame, requested_ms, replied_ms };
        self.run.names.workload.record_exchange(&exchange, &self.run.conditions, || frame_decoder(&self.hosts));

        self.run.anchors.observe_frame(sender, receiver, request, || frame_decoder(&self.hosts));
        self.run.anchors.observe_frame(receiver, sender, reply.frame, || frame_decoder(&self.hosts));

        self.run.record_reply(reply, || frame_decoder(&self.hosts));
        self.run.counts.delivered += FRAMES_PER_EXCHANGE;
    }

    fn process_events(&mut self) {
        for TraceEntry { at_ms, node, what } in self.record.take_unchecked() {
            if let TraceEvent::StorageViolation(what) = what {
                self.observe(node, &Observation::StoreMismatch(&what));
                continue;
            }
            if let TraceEvent::Tap(event) = what {
                self.observe_tap(at_ms, node, event);
                continue;
            }
            self.replicas.record_host_event(at_ms, node, &what);
            if let Some(recorder) = self.run.recorder.as_deref_mut() {
                record_event(recorder, at_ms, node, &what);
                self.messages.observe(recorder, at_ms, node, &what);
            }
            let observation = match &what {
                TraceEvent::Booted { view, disk } => Observation::Booted { view, disk: *disk },
                TraceEvent::Ended => Observation::Ended,
                TraceEvent::WriteEnded(_)
                | TraceEvent::WritesFailed
                | TraceEvent::Torn(_)
                | TraceEvent::LinkAttack(_)
                | TraceEvent::Traffic(_) => continue,
                TraceEvent::StorageViolation(_) | TraceEvent::Tap(_) => continue,
                TraceEvent::Wrote(rows) => {
                    let host = &self.hosts[node];
                    Observation::Wrote(Batch::new(rows, &host.keys(), &host.crypto))
                }
                TraceEvent::Persisted(rows) | TraceEvent::PersistedUnacknowledged(rows) => Observation::Durable(rows),
                TraceEvent::Published { before, after, wall } => {
                    let waiting = self.run.open.values_mut().filter(|open| open.node == node);
                    waiting.for_each(|open| open.later.push(after.clone()));
                    Observation::Published { before, after, wall: *wall }
                }
                TraceEvent::Sent(frame) => {
                    self.requests_sent[node] += 1;
                    Observation::Sent(frame)
                }
                TraceEvent::Returned { frame, request, peer, requested_ms } => {
                    let (peer, requested_ms, wall) = (*peer, *requested_ms, self.hosts[node].clock().now(at_ms).wall);
                    self.record_exchange(request, DeliveredReply { node, peer, requested_ms, at_ms, wall, frame });
                    Observation::Sent(frame)
                }
                TraceEvent::Query(frame) => Observation::Sent(frame),
                TraceEvent::Refused => {
                    self.run.counts.delivered += FRAMES_PER_EXCHANGE;
                    continue;
                }
                TraceEvent::Logged(fact) => Observation::Noted(fact),
                TraceEvent::Admitted { from, asked_ms, channel: way } => {
                    self.linked += u64::from(*way == PeerChannel::Link);
                    Observation::PeerAdmitted { from: *from, asked_ms: *asked_ms, way: *way }
                }
                TraceEvent::Secrets(secrets) => Observation::Secrets(secrets),
                TraceEvent::LogoutSent { app, token } => Observation::LogoutTokenSent { app, token },
            };
            self.run.counts.events += 1;
            // Only an acknowledged write ends a node's start or the failure of its disk.
            if !matches!(what, TraceEvent::PersistedUnacknowledged(_)) {
                self.monitor.observe(at_ms, node, &observation, self.run.conditions.periods_mut(node));
            }
            self.run.record_coverage(at_ms, node, &observation, &self.cut);
            self.run.anchors.observe(node, &observation);
            self.run.observe_convergence(at_ms, node, &observation);
            self.run.serving.observe(at_ms, node, &observation);
            let moment = Moment { at_ms, node, plan: &self.run.plan, conditions: &self.run.conditions };
            self.run.checks.observe(moment, &observation);
            if let TraceEvent::Published { after, .. } = &what {
                scheduler::check_period(self, node, after);
            }
        }
    }

    /// Applies changed links to turmoil. In turmoil a link is either held or cut, so cuts are applied last.
    pub(super) fn sync_links(&mut self) {
        self.network.state().cut.clone_from(&self.cut);
        for one in 0..self.hosts.len() {
            for other in one + 1..self.hosts.len() {
                let holds = self.pauses[one].is_paused() || self.pauses[other].is_paused();
                let wanted = [holds, self.cut.has_fault((one, other)), self.cut.has_fault((other, one))];
                let before = self.links.insert((one, other), wanted).unwrap_or_default();
                if before == wanted {
                    continue;
                }
                for (link, is_cut) in [((one, other), wanted[1]), ((other, one), wanted[2])] {
                    capture::emit_at(self.at_ms, TrafficEvent::LinkChanged { link, is_cut });
                }
                let (one, other) = (self.hosts[one].name(), self.hosts[other].name());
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

fn frame_decoder(hosts: &[Arc<HostState>]) -> FrameDecoder {
    let keys: Vec<_> = hosts.iter().map(|host| host.keys()).collect();
    FrameDecoder::new(Arc::new(Cms), &hosts[0].crypto, &keys)
}

fn build_simulation(plan: &Plan) -> Sim<'static> {
    turmoil::Builder::new()
        .epoch(UNIX_EPOCH + Duration::from_millis(EPOCH_MS))
        .rng_seed(plan.seed)
        .simulation_duration(MAX_RUN)
        .tick_duration(Duration::from_millis(STEP_MS))
        .min_message_latency(plan.faults.latency.min.0)
        .max_message_latency(plan.faults.latency.max.0)
        .tcp_capacity(TCP_CAPACITY)
        .build()
}

/// Registers a node's host with the simulation. Its peers are pinned unless the plan starts unpinned.
fn register_host(
    sim: &mut Sim<'static>,
    host: &Arc<HostState>,
    hosts: &[Arc<HostState>],
    network: &Arc<NetworkFaults>,
    (plan, mutant): (&Plan, Option<ActiveMutant>),
) {
    let is_known = |other: usize| plan.is_member(other) || mutant == Some(ActiveMutant::PinStrangers);
    // A newcomer and the members learn of each other through the join, not from an operator.
    let are_founders = |other: usize| !plan.is_newcomer(host.index) && !plan.is_newcomer(other);
    let is_peer =
        |other: &&Arc<HostState>| other.index != host.index && is_known(other.index) && are_founders(other.index);
    let peers: Arc<[PeerInfo]> = match plan.start {
        InitialMembership::Cluster | InitialMembership::Acquainted | InitialMembership::Converged => {
            let peers = hosts.iter().filter(is_peer);
            peers.map(|other| testkit::peer_info(&other.keys(), &other.config)).collect()
        }
        InitialMembership::Strangers => Arc::default(),
    };
    if plan.start == InitialMembership::Acquainted {
        host.disk().change_files(|files| files.add_pins(disk_with_pins(peers.iter().cloned())));
    }
    if plan.starts_first(host.index) {
        let mut incarnation = host.incarnation();
        (incarnation.number, incarnation.runs) = (1, true);
    }
    let (host, network) = (host.clone(), network.clone());
    let name = host.name().to_owned();
    sim.host(name, move || host::run_incarnation(host.clone(), network.clone(), peers.clone(), mutant));
}

/// Records what happened at a node in the history. [`MessageTracker`] records the messages.
fn record_event(recorder: &mut Recorder, at_ms: u64, node: usize, what: &TraceEvent) {
    recorder.set_time(at_ms);
    match what {
        TraceEvent::Booted { view, disk } => recorder.record_start(node, view, *disk == DiskContinuity::Kept),
        TraceEvent::Ended => recorder.record_stop(node),
        TraceEvent::Wrote(rows) => recorder.record_write(node, rows),
        TraceEvent::WriteEnded(outcome) => recorder.write_ended(node, *outcome),
        TraceEvent::WritesFailed => recorder.writes_failed(node),
        TraceEvent::Torn(row) => recorder.row_torn(node, row),
        TraceEvent::LogoutSent { app, .. } => recording::logout_sent(recorder, node, app),
        TraceEvent::LinkAttack(what) => {
            recorder.add_entry(Some(node), HistoryEvent::Noted { what: (*what).into(), weight: Severity::News })
        }
        TraceEvent::Published { after, .. } => recorder.record_view(node, after),
        TraceEvent::Logged(fact) => recorder.record_log_event(node, fact),
        _ => {}
    }
}
