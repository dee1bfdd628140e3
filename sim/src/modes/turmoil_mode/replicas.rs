//! Connects turmoil mode to the checks that follow each replica's events, as in core mode, and to those of its driver
//! and transport. They run after each step of time, on what the taps recorded during it.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};

use symbolon_core::crdt::NodeId;
use symbolon_core::envelope::{Cms, Envelope};
use symbolon_core::replica::{CallId, Destination, Effect, Fact};
use symbolon_core::state::View;
use symbolon_core::testkit::Disk;
use symbolon_core::time::{Now, Wall};

use super::disk::TurmoilDisk;
use super::event_loop::TurmoilWorld;
use super::host_state::HostState;
use super::record::TraceEvent;
use super::taps::{ReplicaStep, TapEvent};
use crate::checks::gossip::frames;
use crate::checks::gossip::monitor::{GossipMonitor, Input};
use crate::checks::replication::receipts::replica::OpenRequest;
use crate::checks::runtime::driver::{self, DriverCheck, PortEvent};
use crate::checks::runtime::transport::TransportCheck;
use crate::checks::storage::reload::{self, StoppedNode};
use crate::checks::{ReplicaHosts, Scene, Violation};
use crate::coverage::Situation;
use crate::environment::STEP_MS;
use crate::observation::{Moment, Observation, frame_hash};
use crate::plan::Plan;
use crate::runner::{Nodes, RunState, SimulatedCluster};

pub(super) struct ReplicaMonitor {
    /// The events of the current step of time, each with its time and its node.
    unchecked: Vec<(u64, usize, TapEvent)>,
    states: Vec<ReplicaState>,
    checks: ReplicaChecks,
}

struct ReplicaChecks {
    gossip: Option<Box<GossipMonitor>>,
    /// For each node whose replica runs.
    drivers: BTreeMap<usize, DriverCheck>,
    transport: TransportCheck,
    requests: BTreeMap<(usize, CallId), OpenRequest>,
}

/// A replica's state after the latest of its events that was checked. Its host is already at the end of the step.
#[derive(Default)]
struct ReplicaState {
    id: NodeId,
    view: Option<Arc<View>>,
    now: Option<Now>,
    started_at: Wall,
    peer_changes: u64,
    has_failed: bool,
    is_store_stalled: bool,
}

impl ReplicaState {
    fn record_step(&mut self, step: &ReplicaStep) {
        if let Some(before) = self.view.replace(step.view.clone()).filter(|before| !Arc::ptr_eq(before, &step.view)) {
            self.peer_changes += u64::from(before.pinned.keys().ne(step.view.pinned.keys()));
        }
        self.id = step.view.identity.node;
        self.now = Some(step.now);
        self.is_store_stalled = step.is_store_stalled;
        self.has_failed |= matches!(step.input, Input::WriteFailed)
            || step.effects.iter().any(|effect| matches!(effect, Effect::Note(Fact::DigestMismatch)));
    }
}

impl ReplicaMonitor {
    pub(super) fn new(plan: &Plan, hosts: &[Arc<HostState>]) -> ReplicaMonitor {
        let keys = Vec::from_iter(hosts.iter().map(|host| host.keys()));
        let envelope: Arc<dyn Envelope> = Arc::new(Cms);
        ReplicaMonitor {
            unchecked: Vec::new(),
            states: keys.iter().map(|keys| ReplicaState { id: keys.node(), ..ReplicaState::default() }).collect(),
            checks: ReplicaChecks {
                gossip: GossipMonitor::for_plan(plan, &envelope, &hosts[0].crypto, &Vec::from_iter(&keys)),
                drivers: BTreeMap::new(),
                transport: TransportCheck::default(),
                requests: BTreeMap::new(),
            },
        }
    }

    /// Queues what the disk and the process report about a driver.
    pub(super) fn record_host_event(&mut self, at_ms: u64, node: usize, event: &TraceEvent) {
        let event = match event {
            TraceEvent::Wrote(rows) => TapEvent::Port(PortEvent::Stored(rows.clone())),
            TraceEvent::Ended => TapEvent::Ended,
            _ => return,
        };
        self.unchecked.push((at_ms, node, event));
    }

    /// Records that an attacker sends a frame, which may be a copy of a node's request.
    pub(super) fn record_injected_frame(&mut self, to: usize, frame: &[u8]) {
        self.checks.transport.record_copy(to, frame_hash(frame));
    }

    fn check_event(
        &mut self,
        run: &RunState,
        machines: &Machines<'_>,
        (at_ms, node, event): (u64, usize, TapEvent),
    ) -> Result<(), Violation> {
        let checks = &mut self.checks;
        let step = match event {
            TapEvent::Handled(step) => step,
            TapEvent::Booted(step) => {
                self.states[node] = ReplicaState { started_at: step.now.wall, ..ReplicaState::default() };
                checks.record_boot(at_ms, node, &step.view);
                step
            }
            TapEvent::Ended => {
                checks.record_stop(node);
                return Ok(());
            }
            TapEvent::Port(event) => {
                let Some(driver) = checks.drivers.get_mut(&node) else { return Ok(()) };
                return driver.check_port_event(at_ms, event).map_err(|problem| driver::INVARIANT.violation(problem));
            }
            TapEvent::ExchangeStarted(number, exchange) => {
                checks.transport.record_start(node, number, at_ms, exchange);
                return Ok(());
            }
            TapEvent::ExchangeEnded(number, result) => {
                checks.transport.record_end(node, number, at_ms, result);
                return Ok(());
            }
        };

        // A request's record refers to the state before the request.
        let mut step = *step;
        if let Some(request) = step.request.take() {
            let hosts = Hosts { states: &self.states, machines };
            let open =
                OpenRequest::new(&run.scene(&hosts, node, step.now.tick.0), request.decisions, request.concern);
            checks.requests.insert((node, request.call), open);
        }

        self.states[node].record_step(&step);
        let hosts = Hosts { states: &self.states, machines };
        checks.check_step(&run.scene(&hosts, node, step.now.tick.0), at_ms, &step)
    }
}

impl ReplicaChecks {
    fn record_boot(&mut self, at_ms: u64, node: usize, view: &Arc<View>) {
        self.record_stop(node);
        self.requests.retain(|(at, _), _| *at != node);
        self.drivers.insert(node, DriverCheck::new(at_ms, view.config.gossip.round_timeout));
        self.gossip.iter_mut().for_each(|gossip| gossip.record_start(node, view));
    }

    fn record_stop(&mut self, node: usize) {
        self.drivers.remove(&node);
        self.transport.record_stop(node);
    }

    /// The scene has the time on the node's own clock, and `at_ms` is true time.
    fn check_step(&mut self, scene: &Scene<'_>, at_ms: u64, step: &ReplicaStep) -> Result<(), Violation> {
        let node = scene.node;
        if scene.hosts.has_failed_disk(node) {
            self.record_stop(node);
        } else {
            self.transport.record_step(node, at_ms, step.input, &step.effects);
        }

        if let Some(driver) = self.drivers.get_mut(&node) {
            let outcome = driver
                .check_progress(at_ms, step.progress)
                .and_then(|()| driver.check_step(at_ms, step.input, &step.effects, step.deadline_ms));
            outcome.map_err(|problem| driver::INVARIANT.violation(problem))?;
        }
        if let Some(gossip) = &mut self.gossip {
            gossip.observe(scene, step.input, &step.effects)?;
        }

        for response in &step.responses {
            if let Some(request) = self.requests.remove(&(node, response.call)).filter(|_| response.is_decided) {
                request.check_response(scene, &response.receipt)?;
            }
        }
        Ok(())
    }
}

impl TurmoilWorld {
    /// Reports the observations in a tap's event, and queues it for [`TurmoilWorld::check_replicas`].
    pub(super) fn observe_tap(&mut self, at_ms: u64, node: usize, event: TapEvent) {
        if let TapEvent::Booted(step) | TapEvent::Handled(step) = &event {
            self.observe_step(at_ms, node, step);
        }
        self.replicas.unchecked.push((at_ms, node, event));
    }

    fn observe_step(&mut self, at_ms: u64, node: usize, step: &ReplicaStep) {
        let wall = step.now.wall;
        if let Some(request) = &step.request {
            self.observe_at(at_ms, node, &Observation::Asked(request.call));
        }
        if let Input::Request { hash, .. } = step.input
            && frames::is_accepted(&step.effects)
        {
            let began = self.hosts[node].incarnation().began;
            self.observe_at(at_ms, node, &Observation::RequestAccepted { name: hash, wall, began });
        }

        for effect in &step.effects {
            if let Effect::Send { to, frame, .. } = effect {
                self.observe_at(at_ms, node, &Observation::Requested { name: frame_hash(frame), wall });
                self.observe_destination(at_ms, node, &step.view, to);
            }
        }
        for response in &step.responses {
            let changed = response.receipt.changed;
            self.observe_at(at_ms, node, &Observation::Answered { call: response.call, changed, view: &step.view });
        }
    }

    fn observe_destination(&mut self, at_ms: u64, node: usize, view: &View, to: &Destination) {
        let moved = self.network.node_at(&to.address).filter(|_| self.network.is_former_address(&to.address));
        let Some(peer) = moved else { return };

        let current = &self.hosts[peer].current_config().address;
        self.observe_at(at_ms, node, &Observation::Misaddressed { view, peer: to.node, used: &to.address, current });
    }

    fn observe_at(&mut self, at_ms: u64, node: usize, observation: &Observation<'_>) {
        let moment = Moment { at_ms, node, plan: &self.run.plan, conditions: &self.run.conditions };
        self.run.checks.observe(moment, observation);
    }

    /// Checks the step of time that has just ended. The record of faults must include it, unless it was idle.
    pub(super) fn check_replicas(&mut self, is_idle: bool) {
        if is_idle && self.replicas.unchecked.is_empty() {
            return;
        }

        if let Err(violation) = self.check_replica_events().and_then(|()| self.check_drivers()) {
            self.run.checks.record_violation(self.at_ms, violation);
        }
        if let Some(gossip) = &mut self.replicas.checks.gossip {
            self.run.coverage.hit_if(Situation::EntryBacklog, std::mem::take(&mut gossip.has_entry_backlog));
        }
    }

    fn check_replica_events(&mut self) -> Result<(), Violation> {
        let nodes = 0..self.hosts.len();
        let suspended = Vec::from_iter(nodes.filter(|node| self.is_paused(*node) || !self.is_active(*node)));
        let machines = Machines { hosts: &self.hosts, disks: self.hosts.iter().map(|host| host.disk()).collect() };
        let replicas = &mut self.replicas;

        let suspend = |replicas: &mut ReplicaMonitor| {
            let drivers = replicas.checks.drivers.iter_mut().filter(|(node, _)| suspended.contains(node));
            drivers.for_each(|(_, driver)| driver.record_suspension(self.at_ms));
        };
        suspend(replicas);
        for event in std::mem::take(&mut replicas.unchecked) {
            let node = event.1;
            replicas.check_event(&self.run, &machines, event).map_err(|violation| violation.on(node))?;
        }
        // A replica may have booted meanwhile.
        suspend(replicas);

        let hosts = Hosts { states: &replicas.states, machines: &machines };
        replicas.checks.transport.record_faults(self.at_ms, &self.run.conditions);
        replicas.checks.transport.check(&self.run.scene(&hosts, 0, self.at_ms))
    }

    fn check_drivers(&mut self) -> Result<(), Violation> {
        for node in 0..self.hosts.len() {
            let shown = self.shown(node);
            let is_disk_idle = self.disk_is_idle(node);
            let Some(driver) = self.replicas.checks.drivers.get_mut(&node) else { continue };

            let outcome = driver.check_state(self.at_ms, shown.as_ref(), is_disk_idle);
            self.run.tally.add_verdicts(driver::INVARIANT.name, driver.take_verdicts());
            outcome.map_err(|problem| driver::INVARIANT.violation(problem).on(node))?;
        }
        Ok(())
    }

    /// Passes one idle node to the invariant `reload`, at the end of a run.
    pub(super) fn check_reload(&mut self) {
        let is_idle = |node: usize| {
            self.is_active(node) && self.disk_is_idle(node) && self.replicas.checks.drivers.contains_key(&node)
        };
        let Some(node) = reload::choose_node(&self.run.plan, is_idle) else { return };
        let Some(view) = self.view(node).filter(|_| self.run.is_passing()) else { return };

        let host = self.hosts[node].clone();
        let envelope: Arc<dyn Envelope> = Arc::new(Cms);
        let stopped = StoppedNode {
            keys: &host.keys(),
            crypto: &host.crypto,
            envelope: &envelope,
            stored: &host.disk().stored,
            view: &view,
            // The replicated settings are part of a running node's configuration.
            config: view.config.clone(),
            now: self.now(node),
        };
        if let Err(violation) = reload::check(&self.run.plan, &stopped, &self.run.tally) {
            self.run.checks.record_violation(self.at_ms, violation.on(node));
        }
    }
}

/// The hosts at the end of a step of time, with their disks locked.
struct Machines<'a> {
    hosts: &'a [Arc<HostState>],
    disks: Vec<MutexGuard<'a, TurmoilDisk>>,
}

struct Hosts<'a, 'b> {
    states: &'a [ReplicaState],
    machines: &'a Machines<'b>,
}

impl ReplicaHosts for Hosts<'_, '_> {
    fn id(&self, node: usize) -> NodeId {
        self.states[node].id
    }

    fn view(&self, node: usize) -> Option<&View> {
        self.states[node].view.as_deref()
    }

    fn peer_changes(&self, node: usize) -> u64 {
        self.states[node].peer_changes
    }

    fn wall(&self, node: usize, at_ms: u64) -> Wall {
        let read = self.states[node].now.filter(|now| now.tick.0 == at_ms);
        read.unwrap_or_else(|| self.machines.hosts[node].clock().now(at_ms)).wall
    }

    fn started_at(&self, node: usize) -> Wall {
        self.states[node].started_at
    }

    fn rows(&self, node: usize) -> &Disk {
        &self.machines.disks[node].stored.rows
    }

    fn is_disk_idle(&self, node: usize) -> bool {
        self.machines.disks[node].is_idle()
    }

    fn has_failed_disk(&self, node: usize) -> bool {
        self.states[node].has_failed
    }

    fn is_store_stalled(&self, node: usize) -> bool {
        self.states[node].is_store_stalled
    }

    fn step_ms(&self) -> u64 {
        STEP_MS
    }
}
