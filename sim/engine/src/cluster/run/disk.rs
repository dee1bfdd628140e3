//! A node's disk: writes take time, may fail, and are lost or torn in a crash.

use super::{CRASH_RNG_KEY, DISK_RNG_KEY, InputOrigin, MachineInput, Run, ScheduledEvent};
use crate::cluster::{DiskOf, Event, Machine, System};
use crate::faults::{CommitOutcome, Store, WriteQueue};
use crate::history::{Index, WriteOutcome};

pub(super) struct Disk<D> {
    pub store: Store<Option<D>>,
    pub queue: WriteQueue<PendingWrite<D>>,
    /// The index of the latest step that makes writes fail, and the true time until which they do.
    pub failing: (usize, u64),
    /// The longest delay of each active slow-disk fault.
    pub delays_ms: Vec<u64>,
    /// The number of the latest commit.
    latest_commit: u64,
    /// Whether the disk was lost or restored since the process last ran.
    pub is_replaced: bool,
}

/// A write that is not durable yet.
pub(super) struct PendingWrite<D> {
    data: D,
    origin: InputOrigin,
    /// The index among the recorded writes.
    log_index: Option<Index>,
}

impl<D> Default for Disk<D> {
    fn default() -> Disk<D> {
        let (store, queue) = Default::default();
        Disk { store, queue, failing: (0, 0), delays_ms: Vec::new(), latest_commit: 0, is_replaced: false }
    }
}

impl<D> Disk<D> {
    pub(super) fn is_idle(&self) -> bool {
        self.queue.is_idle()
    }

    /// Accepts writes again after the machine has handled an error.
    pub(super) fn reopen(&mut self) {
        if self.queue.is_idle() {
            self.queue.reopen();
        }
    }
}

impl<S: System> Run<'_, S> {
    pub(super) fn write(&mut self, node: usize, data: DiskOf<S>) {
        self.add_to_trace(node, format_args!("writes"));
        self.cover_write(node);
        let recorded = self.recorder.as_mut().map(|log| log.record_write(node, S::Machine::describe_write(&data)));
        let origin =
            InputOrigin { cause: self.recorder.as_ref().and_then(|log| log.current), ..InputOrigin::default() };
        let write = PendingWrite { data, origin, log_index: recorded };
        if self.nodes[node].disk.queue.push(write) {
            return self.begin_commit(node);
        }
        self.end_write(recorded, WriteOutcome::Failed);
        self.nodes[node].inbox.push_back(MachineInput { event: None, origin });
    }

    fn begin_commit(&mut self, node: usize) {
        let rng = self.rng_at(DISK_RNG_KEY, node);
        let state = &mut self.nodes[node];
        // The latency is generated here, because the queue would derive it from the number of earlier commits, which
        // changes when a step is deleted.
        let slow_ms = rng.at(0).between(0, state.disk.delays_ms.iter().copied().max().unwrap_or(0));
        let latency_ms = rng.between(1, self.plan.conditions.commit.ms()) + slow_ms;
        if let Some(commit) = state.disk.queue.begin_commit(rng, (latency_ms, latency_ms)) {
            state.disk.latest_commit = commit.number;
            let event = ScheduledEvent::Commit { node, incarnation: state.incarnation, number: commit.number };
            self.event_queue.insert(self.at_ms + commit.duration_ms, event);
        }
    }

    /// Ends the faults of a disk. A slow commit that is in progress finishes within the normal latency.
    pub(super) fn heal_disk(&mut self, node: usize) {
        let state = &mut self.nodes[node];
        state.disk.failing.1 = 0;
        state.disk.delays_ms.clear();
        if !state.disk.queue.is_idle() {
            // The queue ignores the later of the two events for this commit.
            let event =
                ScheduledEvent::Commit { node, incarnation: state.incarnation, number: state.disk.latest_commit };
            self.event_queue.insert(self.at_ms + self.plan.conditions.commit.ms().max(1), event);
        }
    }

    pub(super) fn finish_commit(&mut self, node: usize, number: u64) {
        let disk = &mut self.nodes[node].disk;
        disk.queue.fails = self.at_ms < disk.failing.1;
        let outcome = disk.queue.finish_commit(number);
        let mut inputs = Vec::new();
        match outcome {
            Some(CommitOutcome::Durable(writes)) => {
                for write in writes {
                    inputs.push(MachineInput { event: Some(Event::Written), origin: write.origin });
                    self.persist_write(node, write);
                }
            }
            Some(CommitOutcome::Failed(writes)) => {
                for write in writes {
                    inputs.push(MachineInput { event: None, origin: write.origin });
                    self.end_write(write.log_index, WriteOutcome::Failed);
                }
            }
            None => return,
        }
        self.begin_commit(node);
        self.deliver_inputs(node, inputs);
    }

    fn persist_write(&mut self, node: usize, write: PendingWrite<DiskOf<S>>) {
        self.apply_to_disk(node, write.data);
        self.end_write(write.log_index, WriteOutcome::Durable);
    }

    fn apply_to_disk(&mut self, node: usize, data: DiskOf<S>) {
        let durable = &mut self.nodes[node].disk.store.data;
        *durable = Some(S::Machine::apply_write(durable.take(), data));
    }

    /// Ends a process that does not handle write errors. It restarts when the disk works again.
    pub(super) fn exit_on_write_error(&mut self, node: usize) {
        let (step, until_ms) = self.nodes[node].disk.failing;
        self.crash(node, step, until_ms.saturating_sub(self.at_ms).max(1));
    }

    /// Applies a crash to the pending writes: a prefix of them is durable, and the next one may be torn.
    pub(super) fn crash_disk(&mut self, node: usize) {
        let rng = self.rng_at(CRASH_RNG_KEY, node);
        let crash = self.nodes[node].disk.queue.crash(rng, self.plan.conditions.torn);
        crash.kept.into_iter().for_each(|write| self.persist_write(node, write));
        if let Some(write) = crash.torn {
            let part = S::Machine::tear_write(write.data, rng.at(2));
            self.end_write(write.log_index, if part.is_some() { WriteOutcome::Torn } else { WriteOutcome::Lost });
            part.into_iter().for_each(|part| self.apply_to_disk(node, part));
        }
        crash.lost.into_iter().for_each(|write| self.end_write(write.log_index, WriteOutcome::Lost));
    }

    fn end_write(&mut self, recorded: Option<Index>, outcome: WriteOutcome) {
        if let Some((log, write)) = self.recorder.as_mut().zip(recorded) {
            log.write_ended(write, outcome);
        }
    }
}
