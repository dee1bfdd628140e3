//! Runs a second replica on a copy of a node's disk, without a network, so that checks can try out a restart.

use std::collections::VecDeque;
use std::sync::Arc;

use symbolon_core::config::Config;
use symbolon_core::crypto::Crypto;
use symbolon_core::envelope::Envelope;
use symbolon_core::replica::{
    BootError, Effect, Effects, Event, ExchangeId, Fact, IdentityKeys, RecoveredRows, Replica, Row,
};
use symbolon_core::state::View;
use symbolon_core::testkit::{self, Disk};
use symbolon_core::time::Now;

use crate::environment::disk::DiskContents;

const TICKS_ALONE: usize = 6;

/// A node at the end of a run. Starting a replica draws from its entropy, which would change an unfinished run.
pub(crate) struct StoppedNode<'a> {
    pub keys: &'a IdentityKeys,
    pub crypto: &'a Crypto,
    pub envelope: &'a Arc<dyn Envelope>,
    pub stored: &'a DiskContents,
    /// The last view that it published.
    pub view: &'a View,
    pub config: Arc<Config>,
    pub now: Now,
}

impl StoppedNode<'_> {
    pub(super) fn disk(&self) -> &Disk {
        &self.stored.rows
    }

    pub(super) fn boot(&self, config: &Arc<Config>, rows: RecoveredRows) -> Result<(Replica, Effects), BootError> {
        let sealing = (self.envelope.clone(), self.crypto.clone());
        Replica::boot_with(sealing, config.clone(), self.keys.clone(), rows, [0; 32], self.now)
    }

    /// Boots a replica, and completes its first write.
    pub(super) fn start(&self, config: &Arc<Config>, rows: RecoveredRows) -> Result<ReplicaCopy, BootError> {
        Ok(ReplicaCopy::new(self.boot(config, rows)?, self.now))
    }
}

pub(super) fn read_rows(disk: &Disk) -> RecoveredRows {
    testkit::disk_rows(disk).collect()
}

/// A replica whose writes complete at once, and whose peers never respond.
pub(super) struct ReplicaCopy {
    pub replica: Replica,
    now: Now,
    /// The batches that it has written.
    writes: Vec<Vec<Row>>,
    open_requests: Vec<ExchangeId>,
    pub log: Vec<Fact>,
}

impl ReplicaCopy {
    pub(super) fn new((replica, effects): (Replica, Effects), now: Now) -> ReplicaCopy {
        let mut copy = ReplicaCopy { replica, now, writes: Vec::new(), open_requests: Vec::new(), log: Vec::new() };
        copy.apply_effects(effects);
        copy
    }

    pub(super) fn view(&self) -> Arc<View> {
        self.replica.view()
    }

    pub(super) fn handle(&mut self, event: Event) {
        let effects = self.replica.handle(self.now, event);
        self.apply_effects(effects);
    }

    /// Lets its requests fail for a few ticks, so that it finds its peers unreachable.
    pub(super) fn run_alone(&mut self) {
        for _ in 0..TICKS_ALONE {
            for exchange in std::mem::take(&mut self.open_requests) {
                self.handle(Event::Failed { exchange, status: None, reason: None });
            }
            let tick = self.replica.deadline().0.max(self.now.tick);
            self.now = Now { tick, wall: self.now.wall.after(tick.since(self.now.tick)) };
            self.handle(Event::Tick);
        }
    }

    /// Stops the replica, and applies its writes to the disk from which it started.
    pub(super) fn stop(self, mut disk: Disk) -> Disk {
        self.writes.into_iter().for_each(|batch| testkit::write(&mut disk, batch));
        disk
    }

    fn apply_effects(&mut self, effects: Effects) {
        let mut effects = VecDeque::from_iter(effects);
        while let Some(effect) = effects.pop_front() {
            match effect {
                Effect::Write { id, batch } => {
                    self.writes.push(batch);
                    effects.extend(self.replica.handle(self.now, Event::Written(id)));
                }
                Effect::Send { exchange, .. } => self.open_requests.push(exchange),
                Effect::Note(fact) => self.log.push(fact),
                _ => {}
            }
        }
    }
}
