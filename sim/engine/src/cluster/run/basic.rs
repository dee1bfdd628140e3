//! Generates the random delays and faults of a [`Cluster`](crate::cluster::Cluster) run. Changing an RNG key here
//! changes the runs of users' saved seeds and plans.

use super::disk::PendingWrite;
use super::network::Delays;
use super::{CRASH_RNG_KEY, DISK_RNG_KEY, LINK_RNG_KEY, Run, ScheduledEvent};
use crate::cluster::{DiskOf, System};
use crate::faults::Link;
use crate::rng::KeyedRng;

impl<S: System> Run<'_, S> {
    pub(super) fn basic_delays(&self, (from, to): Link) -> Delays {
        let conditions = self.plan.conditions;
        let rng = self.rng.at(LINK_RNG_KEY).at((from * 1000 + to) as u64).at(self.sent);
        let happens = |key: u64, rate: u64| !self.is_healed && rng.at(key).permille(rate);
        Delays {
            first_ms: (!happens(1, conditions.lost)).then(|| rng.at(4).between(1, conditions.latency.ms())),
            duplicate_ms: happens(2, conditions.twice).then(|| rng.at(3).below(500)),
        }
    }

    pub(super) fn basic_timer_ms(&self, node: usize, reading_ms: u64) -> u64 {
        reading_ms.saturating_add_signed(-self.nodes[node].clock.step_ms).max(self.at_ms)
    }

    /// Each write has its own latency, and writes become durable in order.
    pub(super) fn basic_write(&mut self, node: usize, write: PendingWrite<DiskOf<S>>) {
        let rng = self.rng.at(DISK_RNG_KEY).at(node as u64).at(self.counts.events);
        let state = &mut self.nodes[node];
        let (writes, durable_ms) = &mut state.disk.sequence;
        writes.push_back(write);
        *durable_ms = (self.at_ms + rng.between(1, self.plan.conditions.commit.ms())).max(*durable_ms);
        self.event_queue
            .insert(*durable_ms, ScheduledEvent::Commit { node, incarnation: state.incarnation, number: 0 });
    }

    /// Moves the pending writes to the queue that a crash acts on, and returns the RNG for that crash.
    pub(super) fn prepare_basic_crash(&mut self, node: usize) -> KeyedRng {
        let state = &mut self.nodes[node];
        for write in std::mem::take(&mut state.disk.sequence).0 {
            state.disk.queue.push(write);
        }
        self.rng.at(CRASH_RNG_KEY).at(node as u64).at(u64::from(state.incarnation))
    }
}
