//! Carries out the steps of a plan in turmoil mode.

use std::sync::Arc;

use symbolon_core::admin::{AcceptDatabase, Resume};
use symbolon_core::ask::Actor;
use symbolon_core::crypto::Crypto;
use symbolon_core::envelope::Cms;
use symbolon_core::link::Secrets;
use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_server::runtime::ports::Storage;

use super::clock::CALENDAR_START_MS;
use super::desk::DESK;
use super::record::Seen;
use super::world::TurmoilWorld;
use super::{disk, liveness, sessions, socket};
use crate::checks::{Moment, Observation};
use crate::history::Recorder;
use crate::plan::verb::{Admission, LostSecret, TrustFile};
use crate::plan::{KeyedRng, Plan, Span};
use crate::worlds::Heard;
use crate::worlds::calls::{Questions, Requests};
use crate::worlds::lies::{Member, Sealed};
use crate::worlds::nodes::{FaultEnd, Nodes};
use crate::worlds::planted::Planted;
use crate::worlds::stage::{NodeFaults, Run, Stage, acts};

impl TurmoilWorld {
    /// Whether the process runs, and was not asked to end.
    pub(super) fn stays(&self, node: usize) -> bool {
        let incarnation = self.places[node].incarnation();
        incarnation.runs && !incarnation.is_stopping
    }

    /// Ends the pause of a node. The messages that were held arrive.
    fn thaw(&mut self, node: usize) {
        if self.pauses[node].end_all().is_some() {
            self.places[node].disk().stands_still = false;
            self.sim.release(self.places[node].name(), DESK);
            self.tell_links();
        }
    }

    fn robbed(&self, node: usize) {
        let mut incarnation = self.places[node].incarnation();
        incarnation.disk_is_another = true;
        if self.planted == Some(Planted::RewindEntropy) {
            self.places[node].source.rewind();
        }
    }

    /// Gives a running node the link secrets that it should have now, as after `SIGHUP`.
    fn hand_out(&self, node: usize) {
        let links = self.places[node].incarnation().links.clone();
        if let Some(links) = links {
            links.change_secrets(self.places[node].keyring.secrets());
        }
    }
}

impl Nodes for TurmoilWorld {
    fn plan(&self) -> &Plan {
        &self.run.plan
    }

    fn stage(&mut self) -> Option<&mut dyn Stage> {
        Some(self)
    }

    fn schedule(&mut self, after: Span, end: FaultEnd) {
        self.scheduled += 1;
        self.ends.insert((self.at_ms + after.ms(), self.scheduled), end);
    }

    fn refuse(&mut self, why: &str) {
        acts::refused(self, why);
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

    fn incarnation(&self, node: usize) -> u64 {
        self.places[node].incarnation().number
    }

    /// Crashes the node's host. A random prefix of its pending writes reaches the disk, perhaps an empty one.
    fn kill(&mut self, node: usize) {
        self.thaw(node);
        let place = self.places[node].clone();
        if !place.incarnation().runs {
            return;
        }
        socket::close_in_order(|| self.sim.crash(place.name()));
        disk::crash(&place, self.at_ms);
        let mut incarnation = place.incarnation();
        (incarnation.runs, incarnation.handle) = (false, None);
        self.record.add(self.at_ms, node, Seen::Ended);
    }

    /// Asks the node to shut down. It answers open requests first, and makes its last writes durable.
    fn stop(&mut self, node: usize) {
        let mut incarnation = self.places[node].incarnation();
        if let Some(stopper) = incarnation.stopper.take() {
            incarnation.is_stopping = true;
            stopper.send_replace(true);
        }
    }

    /// Starts the node, and ends any fault of its clock. A process that is still shutting down is killed first.
    fn start(&mut self, node: usize) {
        if self.stays(node) {
            return;
        }
        self.kill(node);
        let place = &self.places[node];
        let mut incarnation = place.incarnation();
        incarnation.number += 1;
        (incarnation.runs, incarnation.is_stopping) = (true, false);
        (incarnation.gave_up, incarnation.stopper) = (None, None);
        drop(incarnation);
        place.clock().boot(self.run.conditions.hosts[node].boot_error_ms.take());
        socket::close_in_order(|| self.sim.bounce(place.name()));
    }

    /// Freezes a node, as far as others can see: messages from and to it are held, and nothing becomes durable. Its own
    /// timers run on.
    fn pause(&mut self, node: usize) -> bool {
        let pauses = self.places[node].incarnation().runs && !self.pauses[node].is_paused();
        if pauses {
            self.pauses[node].begin();
            self.places[node].disk().stands_still = true;
            self.sim.hold(self.places[node].name(), DESK);
            self.tell_links();
        }
        pauses
    }

    fn resume(&mut self, node: usize) {
        self.thaw(node);
        // Requests from before the pause may arrive only now. So the checks receive the node's link secrets again, and
        // allow for such requests.
        self.entrusted(node);
    }

    fn back_up(&mut self, node: usize, name: &str) {
        self.places[node].disk().stored.back_up(name);
    }

    fn exchange_disk(&mut self, node: usize, copy: Option<&str>) -> bool {
        if self.places[node].disk().stored.exchanged(copy).is_none() {
            return false;
        }
        self.kill(node);
        let mut disk = self.places[node].disk();
        disk.stored.rows = disk.stored.exchanged(copy).unwrap_or_default();
        drop(disk);
        self.robbed(node);
        true
    }

    fn mark_restored(&mut self, node: usize) {
        self.places[node].disk().stored.mark_restored();
    }

    fn accept_database(&mut self, node: usize) {
        let Some(handle) = self.places[node].incarnation().handle.clone() else { return };
        let number = self.run.name_call();
        acts::asked(self, number);
        self.send(node, number, |_| async move {
            handle.ask(Actor::Operator, AcceptDatabase, None).await?.0?;
            Ok(Heard::Done)
        });
    }

    fn lose_file(&mut self, node: usize, file: TrustFile, is_lost: bool) {
        self.kill(node);
        match file {
            TrustFile::Cluster => {
                let is_named = self.places[node].disk().stored.names_cluster_key();
                self.places[node].incarnation().lacks_cluster_key = is_lost && is_named;
            }
            TrustFile::Peers => {} // The database holds the same data, and the file is rebuilt from it.
        }
    }

    fn tear_disk(&mut self, node: usize) {
        self.kill(node);
        let chance = self.places[node].chance.at_ms(self.at_ms).at(self.incarnation(node));
        let torn = self.places[node].disk().tear(chance.at(disk::TEAR));
        torn.into_iter().for_each(|row| self.record.add(self.at_ms, node, Seen::Torn(row)));
    }

    fn slow_disk(&mut self, node: usize, by: Span) {
        self.places[node].disk().writes.slow_ms = by.ms();
    }

    fn fail_disk(&mut self, node: usize, fails: bool) {
        self.places[node].disk().writes.fails = fails;
    }

    fn step_clock(&mut self, node: usize, by_ms: i64) -> u64 {
        self.places[node].clock().step(by_ms)
    }

    fn freeze_clock(&mut self, node: usize) -> u64 {
        self.places[node].clock().freeze(self.at_ms)
    }

    fn right_clock(&mut self, node: usize, step: Option<u64>) {
        self.places[node].clock().right(step);
    }

    fn accept_clock(&mut self, node: usize) {
        let handle = self.places[node].incarnation().handle.clone();
        if let Some(handle) = handle {
            let number = self.run.name_call();
            acts::asked(self, number);
            self.send(node, number, |_| async move {
                handle.accept_clock().await;
                Ok(Heard::Done)
            });
        }
    }

    fn sever(&mut self, links: &[(usize, usize)]) -> u64 {
        self.cut.add(links);
        self.tell_links();
        self.recorder().map_or(0, |recorder| recorder.cut(None, links.to_vec()))
    }

    fn mend(&mut self, links: &[(usize, usize)], cut: u64) {
        if !self.run.healed {
            self.told(|recorder| recorder.mended(Some(cut)));
            self.cut.remove(links);
            self.tell_links();
        }
    }

    fn clog(&mut self, links: &[(usize, usize)]) {
        self.weather.sky().clogged.add(links);
    }

    fn unclog(&mut self, links: &[(usize, usize)]) {
        self.weather.sky().clogged.remove(links);
    }

    /// Ends all cuts and clogs, and removes all attackers from links.
    fn mend_all(&mut self) {
        self.told(|recorder| recorder.mended(None));
        self.cut.clear();
        self.weather.sky().clogged.clear();
        self.register.clear();
        self.tell_links();
    }

    fn heard(&self, back: u64) -> Option<Vec<u8>> {
        self.weather.heard(back)
    }

    fn replay(&mut self, to: usize, back: u64) {
        if let Some(frame) = self.heard(back) {
            self.throw(to, frame);
        }
    }

    fn throw(&mut self, to: usize, bytes: Vec<u8>) {
        if self.runs(to) {
            let number = self.run.name_call();
            self.send(
                to,
                number,
                |caller| async move { caller.api.frame(Vec::new(), bytes).await.map(|_| Heard::Done) },
            );
        }
    }

    fn pin_peers(&mut self, node: usize) {
        let others = (0..self.callers.len()).filter(|other| *other != node);
        let others = others.map(|other| self.callers[other].api.clone()).collect();
        let number = self.run.name_call();
        acts::asked(self, number);
        self.send(node, number, |caller| caller.pin(others));
    }

    fn roll_secret(&mut self, node: usize) {
        self.places[node].keyring.roll();
        self.hand_out(node);
        self.entrusted(node);
    }

    /// Takes the link secret from a node. If it gets no wrong one instead, the node is restarted, because it would
    /// otherwise keep the connections that the secret has opened.
    fn lose_secret(&mut self, node: usize, what: LostSecret) -> u64 {
        let loss = self.places[node].keyring.lose(what);
        if what == LostSecret::Absent && self.stays(node) {
            self.kill(node);
            self.start(node);
        } else {
            self.hand_out(node);
        }
        self.entrusted(node);
        loss
    }

    fn find_secret(&mut self, node: usize, loss: Option<u64>) {
        let furthest = self.places.iter().map(|place| place.keyring.steps()).max().unwrap_or_default();
        if self.places[node].keyring.find(loss, furthest) {
            self.hand_out(node);
        }
        self.entrusted(node);
    }

    fn relay(&mut self, links: &[(usize, usize)], stays: bool) {
        self.register.relay(links, stays);
    }

    fn intrude(&mut self, from: usize, to: usize, swapped: bool) {
        self.desk.begin(sessions::intrude(self.places[from].clone(), self.places[to].clone(), swapped));
    }
}

impl Stage for TurmoilWorld {
    fn run(&self) -> &Run {
        &self.run
    }

    fn run_mut(&mut self) -> &mut Run {
        &mut self.run
    }

    fn see(&mut self, node: usize, observation: &Observation<'_>) {
        self.run.checks.see(Moment { at_ms: self.at_ms, node, plan: &self.run.plan }, observation);
    }

    fn recorder(&mut self) -> Option<&mut Recorder> {
        let recorder = self.run.recorder.as_deref_mut()?;
        recorder.at(self.at_ms);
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
            if !self.pass() {
                return false;
            }
        }
        true
    }

    fn pass_until(&mut self, end_ms: u64) -> bool {
        while self.at_ms < end_ms {
            if !self.pass() {
                return false;
            }
        }
        true
    }

    /// This world polls the plan in every time step, and only has to know how much time it may skip.
    fn wake(&mut self, at_ms: u64) {
        self.wakes_ms = at_ms;
    }

    fn faults(&self, node: usize) -> NodeFaults {
        let process = self.stays(node).then(|| self.incarnation(node));
        let (disk, sky) = (self.places[node].disk(), self.weather.sky());
        let is_blocked = |to: &usize| self.cut.has((node, *to)) || sky.clogged.has((node, *to));
        NodeFaults {
            process,
            is_paused: self.pauses[node].is_paused(),
            has_slow_disk: disk.writes.slow_ms > 0,
            has_failing_disk: disk.writes.fails,
            has_failed_disk: self.liveness.has_failed_disk(node),
            clock_fault: self.places[node].clock().fault(),
            blocked: (0..self.places.len()).filter(is_blocked).collect(),
        }
    }

    fn advance_calendar(&mut self, span_ms: u64) {
        CALENDAR_START_MS.set(CALENDAR_START_MS.get() + span_ms);
        self.places.iter().for_each(|place| place.clock().skip(span_ms));
    }

    fn restore_members(&mut self, node: usize, backup: &str) {
        self.places[node].disk().stored.restore_members(backup);
    }

    fn upgrade(&mut self, node: usize) {
        let mut incarnation = self.places[node].incarnation();
        let config = incarnation.joined_config.get_or_insert_with(|| self.places[node].config.clone());
        Arc::make_mut(config).without = Default::default();
    }

    fn resume_node(&mut self, node: usize, peer: Option<String>) {
        let Some(handle) = self.places[node].incarnation().handle.clone() else { return };
        let number = self.run.name_call();
        acts::asked(self, number);
        self.send(node, number, |_| async move {
            handle.ask(Actor::Operator, Resume { peer }, None).await?.0?;
            Ok(Heard::Done)
        });
    }

    fn member(&self, node: usize) -> Member {
        let place = &self.places[node];
        Member {
            keys: place.keys(),
            config: place.config.clone(),
            crypto: place.crypto.clone(),
            envelope: Arc::new(Cms),
            view: place.incarnation().view.clone(),
            wall: self.now(node).wall,
        }
    }

    fn link_secrets(&self, node: usize) -> Secrets {
        self.places[node].keyring.secrets()
    }

    fn store_admission(&mut self, node: usize, admission: Admission) {
        let place = &self.places[node];
        let mut config = place.config.clone();
        Arc::make_mut(&mut config).cluster_key = Some(admission.cluster_file);
        place.incarnation().joined_config = Some(config);
        place.disk().stored.rows.extend(admission.pins);
    }

    fn view(&self, node: usize) -> Option<Arc<View>> {
        let incarnation = self.places[node].incarnation();
        incarnation.handle.as_ref().and(incarnation.view.clone())
    }

    /// The view from which the node answers callers. After a failure of its disk, this is the view of its former
    /// incarnation until the next one has made something durable.
    fn shown(&self, node: usize) -> Option<Arc<View>> {
        self.places[node].incarnation().handle.as_ref().map(|handle| Arc::clone(&handle.view()))
    }

    fn now(&self, node: usize) -> Now {
        self.places[node].clock().now(self.at_ms)
    }

    fn crypto(&self, node: usize) -> &Crypto {
        &self.places[node].crypto
    }

    fn asked(&self, node: usize) -> u64 {
        self.asked[node]
    }

    fn disk_is_idle(&self, node: usize) -> bool {
        self.places[node].disk().is_idle()
    }

    fn audit_keys(&self, node: usize, since_ms: i64) -> Option<Vec<AuditKey>> {
        let log = super::disk::MemoryStorage(self.places[node].clone()).audit_log().ok()??;
        log.keys(AuditKey(since_ms, [0; 16]), AuditKey::MAX, 1 << 30).ok()
    }

    fn clear_up(&mut self) {
        self.weather.sky().is_clear = true;
    }

    fn bring(&mut self, sealed: Sealed) {
        self.post(sealed);
    }

    fn begin_as(&mut self, node: usize, of: usize) -> bool {
        let rows = self.places[of].disk().stored.rows.clone();
        if self.places[node].incarnation().runs || rows.is_empty() {
            return false;
        }
        let keys = self.places[of].keys();
        let id = keys.node();
        self.places[node].take_identity(keys);
        self.places[node].disk().stored.rows = rows;
        self.robbed(node);
        self.start(node);
        self.told(|recorder| recorder.impersonates(node, id));
        self.see(node, &Observation::Cloned);
        true
    }

    fn ask(&mut self, node: usize, number: u64, (_, requests): (Questions, Requests), repeats: bool) {
        if self.begin_operation(node, number) {
            return;
        }
        let verb = self.run.open.get(&number).map(|open| &open.verb);
        let concern = verb.and_then(|verb| liveness::with_concern(&self.run.plan, verb, node, self.at_ms));
        let requests = requests.with_query(concern);
        self.send(node, number, |caller| caller.perform(requests, repeats));
    }
}
