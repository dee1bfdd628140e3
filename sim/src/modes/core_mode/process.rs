//! Simulates node processes and their disks in core mode: commits, crashes, restarts and pauses. A commit writes all
//! pending batches as one group. After a crash, only a prefix of the pending writes is on the disk.

use std::sync::Arc;

use symbolon_core::admin::{PeerInfo, PinPeer};
use symbolon_core::replica::{BootError, Effects, Event, Replica};
use symbolon_core::testkit::{self, Disk, disk_with_pins};
use symbolon_engine::faults::CommitOutcome;

use super::event_loop::{CoreWorld, WorldEvent};
use crate::active_mutant::ActiveMutant;
use crate::checks::gossip::monitor::Input;
use crate::environment;
use crate::history::{HistoryEvent, WriteOutcome};
use crate::modes::simulated;
use crate::observation::{DiskContinuity, Observation};
use crate::plan::{InitialMembership, StepAction};
use crate::runner::{anchors, conditions, responses, scheduler};

const DISK_RNG_STREAM: u64 = 200;
pub(super) const CRASH_RNG_STREAM: u64 = 201;
const BOOT_RNG_STREAM: u64 = 202;

impl CoreWorld<'_> {
    /// Begins to commit all waiting writes, unless a commit is under way.
    pub(super) fn begin_commit(&mut self, node: usize) {
        let rng = self.run.chance.at(DISK_RNG_STREAM).at(node as u64);
        let latency = self.run.plan.faults.commit;
        let Some(commit) = self.nodes[node].disk.writes.begin_commit(rng, (latency.min.ms(), latency.max.ms()))
        else {
            return;
        };
        if self.mutant == Some(ActiveMutant::SendBeforeDurable) {
            let last = self.nodes[node].disk.writes.pending().last().map(|(id, _)| *id);
            if let Some(id) = last {
                self.handle_event(node, Event::Written(id));
            }
        }
        self.schedule(self.at_ms + commit.duration_ms, WorldEvent::CommitDone { node, commit: commit.number });
    }

    pub(super) fn finish_commit(&mut self, node: usize, commit: u64) {
        let disk = &mut self.nodes[node].disk;
        if disk.is_stalled {
            // A commit of an earlier process may end after that of the current one.
            disk.blocked_commit = disk.blocked_commit.max(Some(commit));
            return;
        }

        let batches = match self.nodes[node].disk.writes.finish_commit(commit) {
            Some(CommitOutcome::Durable(batches)) => batches,
            Some(CommitOutcome::Failed(_)) => {
                self.nodes[node].disk.has_failed = true;
                conditions::update(self);
                self.with_recorder(|recorder| recorder.writes_failed(node));
                return self.handle_event(node, Event::WriteFailed { reason: "planned".into() });
            }
            None => return,
        };
        let last = batches.last().map(|(id, _)| *id);
        batches.into_iter().for_each(|(_, batch)| self.persist_batch(node, batch));

        // A step that waits for `durable` may end the process before it learns of the commit.
        let incarnation = self.nodes[node].incarnation;
        anchors::start_triggered_steps(self);
        if self.nodes[node].incarnation != incarnation {
            return;
        }

        if let Some(id) = last.filter(|_| self.mutant != Some(ActiveMutant::SendBeforeDurable)) {
            self.handle_event(node, Event::Written(id));
        }
        self.begin_commit(node);
    }

    fn persist_batch(&mut self, node: usize, batch: Vec<symbolon_core::replica::Row>) {
        if self.mutant == Some(ActiveMutant::LoseWrites)
            && self.run.chance.at(DISK_RNG_STREAM).at(self.at_ms).permille(100)
        {
            return self.with_recorder(|recorder| recorder.write_ended(node, WriteOutcome::Lost));
        }
        self.with_recorder(|recorder| recorder.write_ended(node, WriteOutcome::Durable));
        self.observe(node, &Observation::Durable(&batch));
        self.nodes[node].disk.stored.apply(batch);
    }

    /// Crashes the node's process. A random prefix of its pending writes reaches the disk, perhaps an empty one.
    pub(super) fn crash(&mut self, node: usize) {
        let incarnation = self.nodes[node].incarnation;
        let rng = self.run.chance.at(CRASH_RNG_STREAM).at(node as u64).at(incarnation);
        let host = &mut self.nodes[node];
        host.replica = None;
        host.paused.end_all();
        host.tick_at = None;
        host.disk.has_failed = false;
        host.incarnation += 1;
        let crash = host.disk.writes.crash(rng, 0); // Batches are atomic. The `tear-disk` step damages a stored row.
        crash.kept.into_iter().for_each(|(_, batch)| self.persist_batch(node, batch));
        self.effects.retain(|(at, _, _)| *at != node);
        self.pending.retain(|_, pending| pending.node != node);
        responses::cancel_calls(self, node);
        self.observe(node, &Observation::Ended);
        self.with_recorder(|recorder| recorder.record_stop(node));
        self.down.insert(node);
    }

    /// Starts the process with what its disk holds.
    pub(super) fn start(&mut self, node: usize) {
        if self.nodes[node].replica.is_some() {
            return;
        }
        let host = &mut self.nodes[node];
        host.clock.reset_on_boot(self.run.conditions.hosts[node].boot_error_ms.take());
        host.incarnation += 1;
        let incarnation = host.incarnation;
        let rng = self.run.chance.at(BOOT_RNG_STREAM).at(node as u64).at(incarnation);
        let Some((replica, effects)) = self.boot_replica(node, environment::random_bytes(rng)) else {
            return;
        };
        let host = &mut self.nodes[node];
        host.started_at = host.now(self.at_ms).wall;
        let continuity = std::mem::replace(&mut host.continuity, DiskContinuity::Kept);
        let view = replica.view();
        host.replica = Some(replica);
        host.view = Some(view.clone());
        self.down.remove(&node);
        self.abandoned.record_start(node);
        self.with_recorder(|recorder| recorder.record_start(node, &view, continuity == DiskContinuity::Kept));
        self.record_clock(node, false);
        self.observe(node, &Observation::Booted { view: &view, disk: continuity });
        let effects = Vec::from_iter(effects);
        self.monitor.iter_mut().for_each(|monitor| monitor.record_start(node, &view));
        self.monitor_effects(node, Input::Other, &effects);
        self.effects.extend(effects.into_iter().map(|effect| (node, incarnation, effect)));
        self.apply_effects();
        self.schedule_tick(node, self.at_ms);
        self.start_logout_task(node);
        if self.run.plan.start != InitialMembership::Strangers {
            self.pin_peers(node);
        }
    }

    /// Writes the pins of all peers to the disk of every node.
    pub(super) fn preload_pins(&mut self) {
        for node in 0..self.nodes.len() {
            self.nodes[node].disk.stored.rows =
                disk_with_pins(self.peers_to_pin(node).map(|other| self.peer_info(other)));
        }
    }

    /// Boots a replica. If a write was torn, the data is set aside, and the node comes back with nothing but its pinned
    /// peers.
    fn boot_replica(&mut self, node: usize, seed: [u8; 32]) -> Option<(Replica, Effects)> {
        let tears = self.run.plan.steps().any(|step| matches!(step.verb, StepAction::TearDisk(_)));
        loop {
            let host = &mut self.nodes[node];
            let (now, recovered) = (host.now(self.at_ms), host.disk.stored.recovered_rows());
            let config = simulated::config_on_disk(&host.config, host.lacks_cluster_key);
            let envelope = host.envelope.clone();
            let (crypto, keys) = (host.crypto.clone(), host.keys.clone());
            match Replica::boot_with((envelope, crypto), config, keys, recovered, seed, now) {
                Ok(booted) => return Some(booted),
                Err(BootError::Unsound | BootError::BadRow { .. }) if tears => {
                    self.with_recorder(|recorder| {
                        recorder.record_result(node, "the database is corrupt and is moved aside".into(), &[])
                    });
                    let pins = self.nodes[node].disk.stored.replacement_rows(None);
                    self.replace_disk(node, pins.unwrap_or_default());
                }
                Err(error) => {
                    self.run.trouble = Some(format!("{} failed to start: {error}", self.run.plan.nodes[node]));
                    return None;
                }
            }
        }
    }

    /// Ends the pause of a node, which then handles all events that waited for it.
    pub(super) fn resume(&mut self, node: usize) {
        let waiting = self.nodes[node].paused.end_all();
        if waiting.is_some() {
            self.with_recorder(|recorder| recorder.add_entry(Some(node), HistoryEvent::Resumed));
        }
        for event in waiting.unwrap_or_default() {
            self.handle_event(node, event);
        }
        self.nodes[node].tick_at = None;
        self.schedule_tick(node, self.at_ms);
    }

    /// Replaces the disk of a node whose process is down.
    pub(super) fn replace_disk(&mut self, node: usize, rows: Disk) {
        self.nodes[node].disk.stored.rows = rows;
        self.run.conditions.periods_mut(node).data_loss.record_instant(self.at_ms);
        self.nodes[node].continuity = DiskContinuity::Broken;
        if self.mutant == Some(ActiveMutant::RewindEntropy) {
            self.nodes[node].source.rewind();
        }
    }

    /// Pins every invited peer on a node.
    pub(super) fn pin_peers(&mut self, node: usize) {
        let known = self.view(node).map(|view| view.pinned.clone()).unwrap_or_default();
        let is_new = |other: &usize| !known.contains_key(&self.nodes[*other].keys.node());
        for other in self.peers_to_pin(node).filter(is_new).collect::<Vec<_>>() {
            self.pin_peer(node, other);
        }
    }

    pub(super) fn pin_peer(&mut self, node: usize, peer: usize) {
        let (number, question) = (self.run.next_call_number(), PinPeer(self.peer_info(peer)));
        scheduler::register_call(self, number);
        self.spawn_request(node, number, Box::new(question));
    }

    fn peer_info(&self, node: usize) -> PeerInfo {
        testkit::peer_info(&self.nodes[node].keys, &self.nodes[node].config)
    }

    /// The indices of the nodes that this node has to pin.
    fn peers_to_pin(&self, node: usize) -> impl Iterator<Item = usize> {
        let all = self.mutant == Some(ActiveMutant::PinStrangers);
        let invited =
            (0..self.nodes.len()).filter(move |other| *other != node && (all || self.run.plan.is_member(*other)));
        // A newcomer and the members learn of each other through the join, not from an operator.
        let invited =
            invited.filter(move |other| !self.run.plan.is_newcomer(node) && !self.run.plan.is_newcomer(*other));
        // A node with the same identity is a clone of this one, or its original.
        invited.filter(move |other| self.nodes[*other].keys.node() != self.nodes[node].keys.node())
    }

    pub(super) fn view(&self, node: usize) -> Option<Arc<symbolon_core::state::View>> {
        self.nodes[node].replica.as_ref().and(self.nodes[node].view.clone())
    }
}
