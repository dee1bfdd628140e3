//! Implements `Nodes` and `SimulatedCluster` for turmoil mode, so that scenario steps can control its hosts and
//! inject faults.

use std::sync::Arc;

use symbolon_core::admin::{AcceptDatabase, ClearClone, ResumeWithoutPeers};
use symbolon_core::config::Config;
use symbolon_core::crypto::Crypto;
use symbolon_core::envelope::Cms;
use symbolon_core::link::Secrets;
use symbolon_core::request::Actor;
use symbolon_core::state::View;
use symbolon_core::time::{Now, TimeSource};
use symbolon_core::wire::audit_copy::AuditKey;

use super::client_host::CLIENT_HOST;
use super::clock::CALENDAR_START_MS;
use super::event_loop::TurmoilWorld;
use super::record::TraceEvent;
use super::sqlite::SqliteDisk;
use super::write_concerns::with_write_concern;
use super::{disk, sessions, socket};
use crate::active_mutant::ActiveMutant;
use crate::client::{Admission, CallResult};
use crate::environment::conditions::NodeFaults;
use crate::history::Recorder;
use crate::observation::{Moment, Observation};
use crate::plan::action::{LostSecret, StoreFault, TrustFile};
use crate::plan::{KeyedRng, Plan, Span};
use crate::runner::byzantine::{ForgedFrame, MemberSecrets};
use crate::runner::{
    ConfigEdit, CoreCall, FaultEnd, HttpCall, Nodes, ReplySlot, RunState, SimulatedCluster, scheduler,
};

const DAMAGE_STREAM: u64 = 203;

impl TurmoilWorld {
    /// Whether the process runs, and was not asked to end.
    pub(super) fn is_active(&self, node: usize) -> bool {
        let incarnation = self.hosts[node].incarnation();
        incarnation.runs && !incarnation.is_stopping
    }

    /// Ends the pause of a node. The messages that were held arrive.
    fn unpause(&mut self, node: usize) {
        if self.pauses[node].end_all().is_some() {
            self.hosts[node].suspension.end();
            self.wake_driver(node);
            self.sim.release(self.hosts[node].name(), CLIENT_HOST);
            self.sync_links();
        }
    }

    /// Makes the node's driver read its clock again, so that timers that became due during a pause expire at once.
    /// Any input has that effect, and a request for statistics has no other.
    fn wake_driver(&self, node: usize) {
        let Some(handle) = self.hosts[node].incarnation().handle.clone() else { return };
        self.client_host.spawn(async move {
            handle.gossip_stats().await;
        });
    }

    fn mark_disk_replaced(&mut self, node: usize) {
        self.run.conditions.periods_mut(node).data_loss.set_active(true, self.at_ms);

        let mut incarnation = self.hosts[node].incarnation();
        incarnation.disk_replaced = true;
        if self.mutant == Some(ActiveMutant::RewindEntropy) {
            self.hosts[node].source.rewind();
        }
    }

    /// Gives a running node the link secrets that it should have now, as after `SIGHUP`.
    fn reload_secrets(&self, node: usize) {
        let links = self.hosts[node].incarnation().links.clone();
        if let Some(links) = links {
            links.change_secrets(self.hosts[node].keyring.secrets());
        }
    }
}

impl Nodes for TurmoilWorld {
    fn plan(&self) -> &Plan {
        &self.run.plan
    }

    fn stage(&mut self) -> Option<&mut dyn SimulatedCluster> {
        Some(self)
    }

    fn schedule(&mut self, after: Span, end: FaultEnd) {
        self.scheduled += 1;
        self.ends.insert((self.at_ms + after.ms(), self.scheduled), end);
    }

    fn refuse(&mut self, why: &str) {
        scheduler::handle_refusal(self, why);
    }

    fn chance(&self, node: usize) -> KeyedRng {
        self.run.chance.at(500).at(self.at_ms).at(node as u64)
    }

    fn runs(&self, node: usize) -> bool {
        self.view(node).is_some()
    }

    fn answers(&self, node: usize) -> bool {
        self.runs(node) && !self.pauses[node].is_paused()
    }

    fn is_paused(&self, node: usize) -> bool {
        self.pauses[node].is_paused()
    }

    fn incarnation(&self, node: usize) -> u64 {
        self.hosts[node].incarnation().number
    }

    /// Crashes the node's host. A random prefix of its pending writes reaches the disk, perhaps an empty one.
    fn kill(&mut self, node: usize) {
        self.unpause(node);
        let host = self.hosts[node].clone();
        if !host.incarnation().runs {
            return;
        }
        socket::close_in_order(|| self.sim.crash(host.name()));
        disk::apply_crash(&host, self.at_ms);
        let mut incarnation = host.incarnation();
        (incarnation.runs, incarnation.handle) = (false, None);
        self.record.add(self.at_ms, node, TraceEvent::Ended);
    }

    /// Asks the node to shut down. It answers open requests first, and makes its last writes durable.
    fn stop(&mut self, node: usize) {
        let mut incarnation = self.hosts[node].incarnation();
        if let Some(stopper) = incarnation.stopper.take() {
            incarnation.is_stopping = true;
            stopper.send_replace(true);
        }
    }

    /// Starts the node, and ends any fault of its clock. A process that is still shutting down is killed first.
    fn start(&mut self, node: usize) {
        if self.is_active(node) {
            return;
        }
        self.kill(node);
        let host = &self.hosts[node];
        let mut incarnation = host.incarnation();
        incarnation.number += 1;
        (incarnation.runs, incarnation.is_stopping) = (true, false);
        (incarnation.exit_error, incarnation.stopper) = (None, None);
        drop(incarnation);
        host.clock().reset_on_boot(self.run.conditions.hosts[node].boot_error_ms.take());
        socket::close_in_order(|| self.sim.bounce(host.name()));
    }

    /// Freezes a node: its timers stop, nothing becomes durable, and messages from and to it wait.
    fn pause(&mut self, node: usize) -> bool {
        let pauses = self.hosts[node].incarnation().runs && !self.pauses[node].is_paused();
        if pauses {
            self.pauses[node].begin();
            self.hosts[node].suspension.begin(self.now(node));
            self.sim.hold(self.hosts[node].name(), CLIENT_HOST);
            self.sync_links();
        }
        pauses
    }

    fn resume(&mut self, node: usize) {
        self.unpause(node);
        // Requests from before the pause may arrive only now. So the checks receive the node's link secrets again, and
        // allow for such requests.
        self.report_secrets(node);
    }

    fn back_up(&mut self, node: usize, name: &str) {
        let verifier = self.hosts[node].store_verifier();
        let mut disk = self.hosts[node].disk();
        disk.stored.back_up(name);
        disk.with_files(|files| files.back_up(name, &verifier));
    }

    fn exchange_disk(&mut self, node: usize, copy: Option<&str>) -> bool {
        if self.hosts[node].disk().stored.replacement_rows(copy).is_none() {
            return false;
        }
        self.kill(node);
        let mut disk = self.hosts[node].disk();
        disk.stored.rows = disk.stored.replacement_rows(copy).unwrap_or_default();
        disk.change_files(|files| files.replace_database(copy));
        drop(disk);
        self.mark_disk_replaced(node);
        true
    }

    fn keep_write_position(&mut self, node: usize) -> bool {
        self.hosts[node].disk().with_files(SqliteDisk::keep_position_file) == Some(true)
    }

    fn mark_restored(&mut self, node: usize) {
        let verifier = self.hosts[node].store_verifier();
        self.hosts[node].disk().change_files(|files| files.restore_replacement(&verifier));
    }

    fn accept_database(&mut self, node: usize) {
        let Some(handle) = self.hosts[node].incarnation().handle.clone() else { return };
        let number = self.run.next_call_number();
        scheduler::register_call(self, number);
        self.send(node, number, |_| async move {
            handle.request(Actor::Operator, AcceptDatabase, None).await?.0?;
            Ok(CallResult::Done)
        });
    }

    fn lose_file(&mut self, node: usize, file: TrustFile, is_lost: bool) {
        self.kill(node);
        match file {
            TrustFile::Cluster => {
                let is_named = self.hosts[node].disk().stored.names_cluster_key();
                self.hosts[node].incarnation().lacks_cluster_key = is_lost && is_named;
            }
            TrustFile::Peers if is_lost => self.hosts[node].disk().sqlite.lose_peers_file(),
            TrustFile::Peers => {}
        }
    }

    fn tear_disk(&mut self, node: usize) {
        self.kill(node);
        let rng = self.hosts[node].rng.at_ms(self.at_ms).at(self.incarnation(node));
        let torn = self.hosts[node].disk().with_files(|files| files.tear_row(rng.at(DAMAGE_STREAM))).flatten();
        torn.into_iter().for_each(|row| self.record.add(self.at_ms, node, TraceEvent::Torn(row)));
    }

    fn slow_disk(&mut self, node: usize, by: Span) {
        self.hosts[node].disk().writes.slow_ms = by.ms();
    }

    fn stall_disk(&mut self, node: usize, is_stalled: bool) {
        self.hosts[node].disk().is_stalled = is_stalled;
    }

    fn fail_disk(&mut self, node: usize, fails: bool) {
        self.hosts[node].disk().writes.fails = fails;
    }

    fn step_clock(&mut self, node: usize, by_ms: i64) -> u64 {
        self.hosts[node].clock().step(by_ms)
    }

    fn freeze_clock(&mut self, node: usize) -> u64 {
        self.hosts[node].clock().freeze(self.at_ms)
    }

    fn right_clock(&mut self, node: usize, step: Option<u64>) {
        self.hosts[node].clock().clear_fault(step);
    }

    fn verify_clock(&mut self, node: usize) {
        if let Some(handle) = &self.hosts[node].incarnation().handle {
            handle.report_verified_clock(TimeSource::Network);
        }
    }

    fn accept_clock(&mut self, node: usize) {
        let handle = self.hosts[node].incarnation().handle.clone();
        if let Some(handle) = handle {
            let number = self.run.next_call_number();
            scheduler::register_call(self, number);
            self.send(node, number, |_| async move {
                handle.accept_clock().await;
                Ok(CallResult::Done)
            });
        }
    }

    fn sever(&mut self, links: &[(usize, usize)]) -> u64 {
        self.cut.add(links);
        self.sync_links();
        self.recorder().map_or(0, |recorder| recorder.record_cut(None, links.to_vec()))
    }

    fn heal(&mut self, links: &[(usize, usize)], cut: u64) {
        if !self.run.healed {
            self.with_recorder(|recorder| recorder.record_heal(Some(cut)));
            self.cut.remove(links);
            self.sync_links();
        }
    }

    fn clog(&mut self, links: &[(usize, usize)]) {
        self.network.state().clogged.add(links);
    }

    fn unclog(&mut self, links: &[(usize, usize)]) {
        self.network.state().clogged.remove(links);
    }

    fn has_link_faults(&self) -> bool {
        self.register.has_interception() || (0..self.hosts.len()).any(|node| !self.faults(node).blocked.is_empty())
    }

    /// Ends all cuts and clogs, and removes all attackers from links.
    fn heal_all(&mut self) {
        self.with_recorder(|recorder| recorder.record_heal(None));
        self.cut.clear();
        self.network.state().clogged.clear();
        self.register.clear();
        self.sync_links();
    }

    fn heard(&self, back: u64) -> Option<Vec<u8>> {
        self.network.captured_frame(back)
    }

    fn replay(&mut self, to: usize, back: u64) {
        if let Some(frame) = self.heard(back) {
            self.throw(to, frame);
        }
    }

    fn throw(&mut self, to: usize, bytes: Vec<u8>) {
        if self.runs(to) {
            self.replicas.record_injected_frame(to, &bytes);
            let number = self.run.next_call_number();
            self.send(to, number, |caller| async move {
                caller.api.post_frame(Vec::new(), bytes).await.map(|_| CallResult::Done)
            });
        }
    }

    fn pin_peers(&mut self, node: usize) {
        let others = (0..self.callers.len()).filter(|other| *other != node);
        let others = others.map(|other| self.callers[other].api.clone()).collect();
        let number = self.run.next_call_number();
        scheduler::register_call(self, number);
        self.send(node, number, |caller| caller.pin_peers(others));
    }

    fn roll_secret(&mut self, node: usize) {
        self.hosts[node].keyring.advance_rotation();
        self.reload_secrets(node);
        self.report_secrets(node);
    }

    /// Takes the link secret from a node. If it gets no wrong one instead, the node is restarted, because it would
    /// otherwise keep the connections that the secret has opened.
    fn lose_secret(&mut self, node: usize, what: LostSecret) -> u64 {
        let loss = self.hosts[node].keyring.lose_secret(what);
        if what == LostSecret::Absent && self.is_active(node) {
            self.kill(node);
            self.start(node);
        } else {
            self.reload_secrets(node);
        }
        self.report_secrets(node);
        loss
    }

    fn find_secret(&mut self, node: usize, loss: Option<u64>) {
        let furthest = self.hosts.iter().map(|host| host.keyring.rotation_steps()).max().unwrap_or_default();
        if self.hosts[node].keyring.restore_secret(loss, furthest) {
            self.reload_secrets(node);
        }
        self.report_secrets(node);
    }

    fn relay(&mut self, links: &[(usize, usize)], stays: bool) {
        self.register.set_interception(links, stays);
    }

    fn intrude(&mut self, from: usize, to: usize, swapped: bool) {
        self.client_host.spawn(sessions::impersonate_node(self.hosts[from].clone(), self.hosts[to].clone(), swapped));
    }
}

impl SimulatedCluster for TurmoilWorld {
    fn run(&self) -> &RunState {
        &self.run
    }

    fn run_mut(&mut self) -> &mut RunState {
        &mut self.run
    }

    fn observe(&mut self, node: usize, observation: &Observation<'_>) {
        self.run.checks.observe(
            Moment { at_ms: self.at_ms, node, plan: &self.run.plan, conditions: &self.run.conditions },
            observation,
        );
    }

    fn recorder(&mut self) -> Option<&mut Recorder> {
        let recorder = self.run.recorder.as_deref_mut()?;
        recorder.set_time(self.at_ms);
        Some(recorder)
    }

    fn at_ms(&self) -> u64 {
        self.at_ms
    }

    fn look_ms(&self) -> u64 {
        20
    }

    fn storm(&mut self) -> bool {
        while !self.run.healed {
            if !self.advance_time() {
                return false;
            }
        }
        true
    }

    fn pass_until(&mut self, end_ms: u64) -> bool {
        while self.at_ms < end_ms {
            if !self.advance_time() {
                return false;
            }
        }
        true
    }

    /// This mode polls the plan at every time step, and needs the wake-up time only to skip idle time.
    fn wake(&mut self, at_ms: u64) {
        self.wakes_ms = at_ms;
    }

    fn has_sockets(&self) -> bool {
        true
    }

    fn faults(&self, node: usize) -> NodeFaults {
        let process = self.is_active(node).then(|| self.incarnation(node));
        let (disk, network) = (self.hosts[node].disk(), self.network.state());
        let is_blocked = |to: &usize| self.cut.has_fault((node, *to)) || network.clogged.has_fault((node, *to));
        let dead_links = self.dead_link_peers(node);
        NodeFaults {
            process,
            is_paused: self.pauses[node].is_paused(),
            has_slow_disk: disk.writes.slow_ms > 0,
            has_stalled_disk: disk.is_stalled,
            has_failing_disk: disk.writes.fails,
            has_failed_disk: self.run.conditions.periods(node).disk_failed.is_active(),
            clock_fault: self.hosts[node].clock().active_fault(),
            blocked: (0..self.hosts.len()).filter(is_blocked).chain(dead_links.iter().copied()).collect(),
            reconnectable: (0..self.hosts.len())
                .filter(|peer| !is_blocked(peer) && dead_links.contains(peer))
                .collect(),
        }
    }

    fn advance_calendar(&mut self, span_ms: u64) {
        CALENDAR_START_MS.set(CALENDAR_START_MS.get() + span_ms);
        self.hosts.iter().for_each(|host| host.clock().skip_forward(span_ms));
    }

    fn arm_store_fault(&mut self, node: usize, fault: StoreFault) -> bool {
        self.disarm_store_fault(node);
        self.hosts[node].disk().sqlite.arm(Some(fault));
        self.run.record_armed_fault(node);
        true
    }

    fn damage_open_database(&mut self, node: usize) -> bool {
        let rng = self.hosts[node].rng.at_ms(self.at_ms).at(self.at_ms).at(DAMAGE_STREAM);
        self.hosts[node].disk().with_files(|files| files.damage_open_database(rng)).flatten().is_some()
    }

    fn restore_members(&mut self, node: usize, backup: &str) {
        self.hosts[node].disk().stored.restore_members(backup);
        self.hosts[node].disk().sqlite.move_to_new_machine();
        let is_named = self.hosts[node].disk().stored.names_cluster_key();
        self.hosts[node].incarnation().lacks_cluster_key |= self.run.plan.late_cluster_key && !is_named;
    }

    fn edit_config(&mut self, node: usize, edit: ConfigEdit) {
        let host = &self.hosts[node];
        let mut stored = host.current_config();
        edit(Arc::make_mut(&mut stored));
        host.incarnation().changed_config = Some(stored);

        let Some(handle) = host.incarnation().handle.clone() else { return };
        let reload = move |running: &Config| {
            let mut config = running.clone();
            edit(&mut config);
            config
        };
        self.client_host.spawn(async move { handle.reconfigure(reload).await });
    }

    fn blackhole_links(&mut self, node: usize) -> bool {
        self.blackhole_links_of(node)
    }

    fn introduce(&mut self, node: usize, peer: usize) {
        let (number, peer) = (self.run.next_call_number(), self.callers[peer].api.clone());
        scheduler::register_call(self, number);
        self.send(node, number, |caller| caller.pin_peers(vec![peer]));
    }

    fn clear_clone(&mut self, node: usize) {
        let Some(handle) = self.hosts[node].incarnation().handle.clone() else { return };
        let number = self.run.next_call_number();
        scheduler::register_call(self, number);
        self.send(node, number, |_| async move {
            handle.request(Actor::Operator, ClearClone, None).await?.0?;
            Ok(CallResult::Done)
        });
    }

    fn resume_node(&mut self, node: usize, peer: Option<String>) {
        let Some(handle) = self.hosts[node].incarnation().handle.clone() else { return };
        let number = self.run.next_call_number();
        scheduler::register_call(self, number);
        self.send(node, number, |_| async move {
            handle.request(Actor::Operator, ResumeWithoutPeers { peer }, None).await?.0?;
            Ok(CallResult::Done)
        });
    }

    fn member(&self, node: usize) -> MemberSecrets {
        let host = &self.hosts[node];
        MemberSecrets {
            keys: host.keys(),
            config: host.current_config(),
            crypto: host.crypto.clone(),
            envelope: Arc::new(Cms),
            view: host.incarnation().view.clone(),
            wall: self.now(node).wall,
        }
    }

    fn link_secrets(&self, node: usize) -> Secrets {
        self.hosts[node].keyring.secrets()
    }

    fn store_admission(&mut self, node: usize, admission: Admission) {
        let host = &self.hosts[node];
        let mut config = host.current_config();
        Arc::make_mut(&mut config).cluster_key = Some(admission.cluster_file);
        host.incarnation().changed_config = Some(config);
        host.disk().change_files(|files| files.add_pins(admission.pins));
    }

    fn view(&self, node: usize) -> Option<Arc<View>> {
        self.hosts[node].view()
    }

    /// The view from which the node answers callers. After a failure of its disk, this is the view of its former
    /// incarnation until the next one has made something durable.
    fn shown(&self, node: usize) -> Option<Arc<View>> {
        self.hosts[node].incarnation().handle.as_ref().map(|handle| Arc::clone(&handle.view()))
    }

    fn now(&self, node: usize) -> Now {
        self.hosts[node].clock().now(self.at_ms)
    }

    fn crypto(&self, node: usize) -> &Crypto {
        &self.hosts[node].crypto
    }

    fn asked(&self, node: usize) -> u64 {
        self.requests_sent[node]
    }

    fn disk_is_idle(&self, node: usize) -> bool {
        self.hosts[node].disk().is_idle()
    }

    fn audit_keys(&self, node: usize, since_ms: i64) -> Option<Vec<AuditKey>> {
        self.hosts[node].disk().audit_keys(since_ms)
    }

    fn check_stored_state(&mut self) {
        self.check_reload();
        self.run_store_trial();
    }

    fn clear_up(&mut self) {
        self.network.state().is_healed = true;
        (0..self.hosts.len()).for_each(|node| self.disarm_store_fault(node));
    }

    fn bring(&mut self, sealed: ForgedFrame) {
        self.post_forgery(sealed);
    }

    fn begin_as(&mut self, node: usize, of: usize) -> bool {
        let rows = self.hosts[of].disk().stored.rows.clone();
        if self.hosts[node].incarnation().runs || rows.is_empty() {
            return false;
        }
        let keys = self.hosts[of].keys();
        let id = keys.node();
        self.hosts[node].set_identity(keys);
        let verifier = self.hosts[of].store_verifier();
        let copy = self.hosts[of].disk().with_files(|files| files.snapshot(&verifier)).unwrap_or_default();
        self.hosts[node].disk().stored.rows = rows;
        self.hosts[node].disk().change_files(|files| files.install_backup(copy));
        self.mark_disk_replaced(node);
        self.start(node);
        self.with_recorder(|recorder| recorder.record_impersonation(node, id));
        self.observe(node, &Observation::Cloned);
        true
    }

    fn http_get(&mut self, node: usize, path: String) -> ReplySlot {
        let (slot, caller) = (ReplySlot::default(), self.callers[node].clone());
        let result = slot.clone();
        self.client_host.spawn(async move {
            let reply = caller.get(&path).await.map_err(|error| format!("{error:#}"));
            result.get_or_init(|| reply);
        });
        slot
    }

    fn ask(&mut self, node: usize, number: u64, (_, requests): (CoreCall, HttpCall), repeats: bool) {
        if self.begin_operation(node, number) {
            return;
        }
        let action = self.run.open.get(&number).map(|open| &open.verb);
        let concern = action.and_then(|action| with_write_concern(&self.run.plan, action, node, self.at_ms));
        let requests = requests.with_query(concern);
        self.send(node, number, |caller| caller.call_with_retries(requests, repeats));
    }
}
