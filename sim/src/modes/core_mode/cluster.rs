//! Implements `Nodes` and `SimulatedCluster` for core mode, so that scenario steps can control its replicas and
//! inject faults.

use std::sync::Arc;

use symbolon_core::admin::{AcceptDatabase, ClearClone, ResumeWithoutPeers};
use symbolon_core::crypto::Crypto;
use symbolon_core::replica::Event;
use symbolon_core::state::View;
use symbolon_core::time::{Now, TimeSource};

use super::event_loop::{CoreWorld, WorldEvent};
use super::process::CRASH_RNG_STREAM;
use crate::client::{Admission, CallResult, ReplicaClient};
use crate::environment::conditions::NodeFaults;
use crate::history::{HistoryEvent, MAX_ENTRIES, Recorder};
use crate::modes::simulated;
use crate::observation::{Observation, frame_hash};
use crate::plan::action::TrustFile;
use crate::plan::{InitialMembership, KeyedRng, Plan, Span};
use crate::runner::byzantine::{ForgedFrame, MemberSecrets};
use crate::runner::{ConfigEdit, CoreCall, FaultEnd, HttpCall, Nodes, RunState, SimulatedCluster, scheduler};

impl Nodes for CoreWorld<'_> {
    fn plan(&self) -> &Plan {
        &self.run.plan
    }

    fn stage(&mut self) -> Option<&mut dyn SimulatedCluster> {
        Some(self)
    }

    fn schedule(&mut self, after: Span, end: FaultEnd) {
        CoreWorld::schedule(self, self.at_ms + after.ms(), WorldEvent::EndFault(end));
    }

    fn refuse(&mut self, reason: &str) {
        scheduler::handle_refusal(self, reason);
    }

    fn chance(&self, node: usize) -> KeyedRng {
        self.run.chance.at(500).at(self.at_ms).at(node as u64)
    }

    fn runs(&self, node: usize) -> bool {
        self.view(node).is_some()
    }

    fn answers(&self, node: usize) -> bool {
        self.runs(node) && !self.nodes[node].paused.is_paused()
    }

    fn incarnation(&self, node: usize) -> u64 {
        self.nodes[node].incarnation
    }

    fn kill(&mut self, node: usize) {
        self.crash(node);
    }

    /// Ends the process at once: in core mode a graceful stop has nothing to finish.
    fn stop(&mut self, node: usize) {
        self.crash(node);
    }

    fn start(&mut self, node: usize) {
        CoreWorld::start(self, node);
    }

    fn pause(&mut self, node: usize) -> bool {
        let host = &mut self.nodes[node];
        let pauses = host.replica.is_some() && !host.paused.is_paused();
        if pauses {
            host.paused.begin();
            self.with_recorder(|recorder| recorder.add_entry(Some(node), HistoryEvent::Paused));
        }
        pauses
    }

    fn resume(&mut self, node: usize) {
        CoreWorld::resume(self, node);
    }

    fn back_up(&mut self, node: usize, name: &str) {
        self.nodes[node].disk.stored.back_up(name);
    }

    fn exchange_disk(&mut self, node: usize, copy: Option<&str>) -> bool {
        let Some(rows) = self.nodes[node].disk.stored.replacement_rows(copy) else { return false };
        self.crash(node);
        self.replace_disk(node, rows);
        true
    }

    fn keep_write_position(&mut self, node: usize) -> bool {
        self.nodes[node].disk.stored.keep_write_position()
    }

    fn mark_restored(&mut self, node: usize) {
        self.nodes[node].disk.stored.mark_restored();
    }

    fn accept_database(&mut self, node: usize) {
        let number = self.run.next_call_number();
        scheduler::register_call(self, number);
        let accept =
            |client: ReplicaClient| async move { client.try_request(AcceptDatabase).await.map(|_| CallResult::Done) };
        self.start_call(node, number, Box::new(move |client| Box::pin(accept(client))));
    }

    fn lose_file(&mut self, node: usize, file: TrustFile, is_lost: bool) {
        self.crash(node);
        match file {
            TrustFile::Cluster => {
                let host = &mut self.nodes[node];
                host.lacks_cluster_key = is_lost && host.disk.stored.names_cluster_key();
            }
            TrustFile::Peers => {} // The database holds the same data, and the file is rebuilt from it.
        }
    }

    fn tear_disk(&mut self, node: usize) {
        self.crash(node);
        let host = &mut self.nodes[node];
        let torn = host
            .disk
            .stored
            .tear_row(self.run.chance.at(CRASH_RNG_STREAM).at(node as u64).at(host.incarnation).at(1));
        self.with_recorder(|recorder| torn.iter().for_each(|row| recorder.row_torn(node, row)));
    }

    fn slow_disk(&mut self, node: usize, by: Span) {
        self.nodes[node].disk.writes.slow_ms = by.ms();
    }

    fn stall_disk(&mut self, node: usize, is_stalled: bool) {
        let disk = &mut self.nodes[node].disk;
        disk.is_stalled = is_stalled;
        if let Some(commit) = disk.blocked_commit.take_if(|_| !is_stalled) {
            CoreWorld::schedule(self, self.at_ms + 1, WorldEvent::CommitDone { node, commit });
        }
    }

    fn fail_disk(&mut self, node: usize, fails: bool) {
        self.nodes[node].disk.writes.fails = fails;
    }

    fn step_clock(&mut self, node: usize, by_ms: i64) -> u64 {
        let step = self.nodes[node].clock.step(by_ms);
        self.record_clock(node, true);
        step
    }

    fn freeze_clock(&mut self, node: usize) -> u64 {
        self.nodes[node].clock.freeze(self.at_ms)
    }

    fn right_clock(&mut self, node: usize, step: Option<u64>) {
        if self.nodes[node].clock.clear_fault(step) {
            self.record_clock(node, true);
        }
    }

    fn verify_clock(&mut self, node: usize) {
        self.handle_event(node, Event::ClockVerified(TimeSource::Network));
    }

    fn accept_clock(&mut self, node: usize) {
        self.handle_event(node, Event::AcceptClock);
    }

    fn sever(&mut self, links: &[(usize, usize)]) -> u64 {
        self.cut.add(links);
        self.run.recorder.as_mut().map_or(0, |recorder| recorder.record_cut(None, links.to_vec()))
    }

    fn heal(&mut self, links: &[(usize, usize)], cut: u64) {
        if !self.run.healed {
            self.with_recorder(|recorder| recorder.record_heal(Some(cut)));
            self.cut.remove(links);
        }
    }

    fn clog(&mut self, links: &[(usize, usize)]) {
        self.clogged.add(links);
    }

    fn unclog(&mut self, links: &[(usize, usize)]) {
        self.clogged.remove(links);
        self.release_delayed();
    }

    fn has_link_faults(&self) -> bool {
        (0..self.nodes.len()).any(|node| !self.faults(node).blocked.is_empty())
    }

    fn heal_all(&mut self) {
        self.with_recorder(|recorder| recorder.record_heal(None));
        self.cut.clear();
        self.clogged.clear();
        self.release_delayed();
    }

    fn heard(&self, back: u64) -> Option<Vec<u8>> {
        let at = self.captured.len().checked_sub(1 + back as usize)?;
        self.captured.get(at).map(|(_, bytes, _)| bytes.clone())
    }

    fn replay(&mut self, to: usize, back: u64) {
        let old = self.captured.len().checked_sub(1 + back as usize).and_then(|at| self.captured.get(at)).cloned();
        if let Some((_, bytes, message)) = old {
            let message = self.record_duplicate(message, to);
            let event = WorldEvent::Request { from: to, to, bytes, name: None, reply_to: None, message };
            CoreWorld::schedule(self, self.at_ms + 1, event);
        }
    }

    fn throw(&mut self, to: usize, bytes: Vec<u8>) {
        let event = WorldEvent::Request { from: to, to, bytes, name: None, reply_to: None, message: MAX_ENTRIES };
        CoreWorld::schedule(self, self.at_ms + 1, event);
    }

    fn pin_peers(&mut self, node: usize) {
        CoreWorld::pin_peers(self, node);
    }
}

impl SimulatedCluster for CoreWorld<'_> {
    fn run(&self) -> &RunState {
        &self.run
    }

    fn run_mut(&mut self) -> &mut RunState {
        &mut self.run
    }

    fn observe(&mut self, node: usize, observation: &Observation<'_>) {
        CoreWorld::observe(self, node, observation);
    }

    fn recorder(&mut self) -> Option<&mut Recorder> {
        self.run.recorder.as_deref_mut()
    }

    fn at_ms(&self) -> u64 {
        self.at_ms
    }

    fn look_ms(&self) -> u64 {
        100
    }

    fn storm(&mut self) -> bool {
        let plan = self.run.plan.clone();
        if plan.start == InitialMembership::Acquainted {
            self.preload_pins();
        }
        for node in (0..plan.nodes.len()).filter(|node| plan.starts_first(*node)) {
            CoreWorld::schedule(self, 0, WorldEvent::Start { node });
        }
        SimulatedCluster::wake(self, 0);
        self.run_fault_phase()
    }

    fn pass_until(&mut self, end_ms: u64) -> bool {
        let passed = self.run_until(end_ms);
        self.with_recorder(|recorder| recorder.set_time(end_ms));
        passed
    }

    fn wake(&mut self, at_ms: u64) {
        CoreWorld::schedule(self, at_ms, WorldEvent::AdvancePlan);
    }

    fn faults(&self, node: usize) -> NodeFaults {
        let host = &self.nodes[node];
        let is_blocked = |to: &usize| self.cut.has_fault((node, *to)) || self.clogged.has_fault((node, *to));
        NodeFaults {
            process: host.replica.as_ref().map(|_| host.incarnation),
            is_paused: host.paused.is_paused(),
            has_slow_disk: host.disk.writes.slow_ms > 0,
            has_stalled_disk: host.disk.is_stalled,
            has_failing_disk: host.disk.writes.fails,
            has_failed_disk: host.disk.has_failed,
            clock_fault: host.clock.active_fault(),
            blocked: (0..self.nodes.len()).filter(is_blocked).collect(),
            reconnectable: Vec::new(),
        }
    }

    fn advance_calendar(&mut self, span_ms: u64) {
        self.nodes.iter_mut().for_each(|node| node.clock.skip_forward(span_ms));
    }

    fn retry_disk(&mut self, node: usize) {
        if self.nodes[node].disk.has_failed {
            self.crash(node);
            CoreWorld::start(self, node);
        }
    }

    fn restore_members(&mut self, node: usize, backup: &str) {
        let host = &mut self.nodes[node];
        host.disk.stored.restore_members(backup);
        host.lacks_cluster_key |= self.run.plan.late_cluster_key && !host.disk.stored.names_cluster_key();
    }

    fn edit_config(&mut self, node: usize, edit: ConfigEdit) {
        edit(Arc::make_mut(&mut self.nodes[node].config));

        let host = &self.nodes[node];
        if host.replica.is_some() {
            let config = simulated::config_on_disk(&host.config, host.lacks_cluster_key);
            self.handle_event(node, Event::Reconfigure(config));
        }
    }

    fn introduce(&mut self, node: usize, peer: usize) {
        self.pin_peer(node, peer);
    }

    fn clear_clone(&mut self, node: usize) {
        let number = self.run.next_call_number();
        scheduler::register_call(self, number);
        let clear =
            |client: ReplicaClient| async move { client.try_request(ClearClone).await.map(|_| CallResult::Done) };
        self.start_call(node, number, Box::new(move |client| Box::pin(clear(client))));
    }

    fn resume_node(&mut self, node: usize, peer: Option<String>) {
        let number = self.run.next_call_number();
        scheduler::register_call(self, number);
        let resume = |client: ReplicaClient| async move {
            client.try_request(ResumeWithoutPeers { peer }).await.map(|_| CallResult::Done)
        };
        self.start_call(node, number, Box::new(move |client| Box::pin(resume(client))));
    }

    fn member(&self, node: usize) -> MemberSecrets {
        let host = &self.nodes[node];
        MemberSecrets {
            keys: host.keys.clone(),
            config: host.config.clone(),
            crypto: host.crypto.clone(),
            envelope: host.envelope.clone(),
            view: host.view.clone(),
            wall: host.now(self.at_ms).wall,
        }
    }

    fn store_admission(&mut self, node: usize, admission: Admission) {
        let host = &mut self.nodes[node];
        Arc::make_mut(&mut host.config).cluster_key = Some(admission.cluster_file);
        host.disk.stored.rows.extend(admission.pins);
    }

    fn view(&self, node: usize) -> Option<Arc<View>> {
        CoreWorld::view(self, node)
    }

    fn now(&self, node: usize) -> Now {
        self.nodes[node].now(self.at_ms)
    }

    fn crypto(&self, node: usize) -> &Crypto {
        &self.nodes[node].crypto
    }

    fn asked(&self, node: usize) -> u64 {
        self.nodes[node].requests_sent
    }

    fn disk_is_idle(&self, node: usize) -> bool {
        self.nodes[node].disk.writes.is_idle()
    }

    fn check_stored_state(&mut self) {
        self.check_reload();
    }

    fn bring(&mut self, ForgedFrame { from, to, frame, sent, lie }: ForgedFrame) {
        self.with_recorder(|recorder| recorder.record_forgery(from, lie.dot, &lie.key));
        CoreWorld::observe(self, to, &Observation::MessageForged { name: frame_hash(&frame), lie: &lie });
        let (message, name) = self.register_send_at(from, to, &frame, sent);
        let (bytes, name) = (frame, Some(name));
        let event = WorldEvent::Request { from, to, bytes, name, reply_to: None, message };
        CoreWorld::schedule(self, self.at_ms + 1, event);
    }

    fn begin_as(&mut self, node: usize, of: usize) -> bool {
        let rows = self.nodes[of].disk.stored.rows.clone();
        if self.nodes[node].replica.is_some() || rows.is_empty() {
            return false;
        }
        self.nodes[node].keys = self.nodes[of].keys.clone();
        let id = self.nodes[node].keys.node();
        self.replace_disk(node, rows);
        self.with_recorder(|recorder| recorder.record_impersonation(node, id));
        CoreWorld::observe(self, node, &Observation::Cloned);
        CoreWorld::start(self, node);
        true
    }

    fn ask(&mut self, node: usize, number: u64, (core_call, _): (CoreCall, HttpCall), _repeats: bool) {
        self.start_call(node, number, core_call);
    }
}
