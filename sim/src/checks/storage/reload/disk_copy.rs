//! Runs a second replica on a copy of a node's disk, without a network, so that checks can try out a restart.

use std::collections::VecDeque;
use std::sync::Arc;

use anyhow::Context;
use symbolon_core::config::Config;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::envelope::Envelope;
use symbolon_core::replica::{
    BootError, CallId, Effect, Effects, Event, ExchangeId, Fact, IdentityKeys, RecoveredRows, Replica, Row, Table,
};
use symbolon_core::state::View;
use symbolon_core::testkit::{self, Disk};
use symbolon_core::time::{Now, Tick};

use crate::environment::disk::DiskContents;

const TICKS_ALONE: usize = 6;
/// A node contacts each peer once per heartbeat, which takes far fewer ticks than this.
const MAX_TICKS_UNTIL_REQUEST: usize = 1_000;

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

    /// The disk, as `symbolon restore` leaves it.
    pub(super) fn restored_disk(&self) -> anyhow::Result<Disk> {
        let mut disk = self.disk().clone();
        edit_meta_row(&mut disk, |meta| meta.mark_restored(self.now.wall))?;
        Ok(disk)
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

pub(super) fn edit_meta_row(disk: &mut Disk, edit: impl FnOnce(Row) -> Result<Row, BootError>) -> anyhow::Result<()> {
    let meta = testkit::disk_rows(disk).find(|row| row.table == Table::Meta).context("the disk has no meta row")?;
    testkit::write(disk, vec![edit(meta)?]);
    Ok(())
}

pub(super) fn read_rows(disk: &Disk) -> RecoveredRows {
    testkit::disk_rows(disk).collect()
}

/// A frame that a copy has sent to a peer.
pub(super) struct SentRequest {
    pub exchange: ExchangeId,
    pub to: NodeId,
    pub frame: Vec<u8>,
}

/// A replica whose writes complete at once, and whose peers respond only through the trial.
pub(super) struct ReplicaCopy {
    pub replica: Replica,
    pub now: Now,
    /// The batches that it has written.
    writes: Vec<Vec<Row>>,
    open_requests: Vec<SentRequest>,
    /// The frame with which it has answered the last request of a peer.
    reply: Option<Vec<u8>>,
    pub log: Vec<Fact>,
}

impl ReplicaCopy {
    pub(super) fn new((replica, effects): (Replica, Effects), now: Now) -> ReplicaCopy {
        let mut copy =
            ReplicaCopy { replica, now, writes: Vec::new(), open_requests: Vec::new(), reply: None, log: Vec::new() };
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
            for SentRequest { exchange, .. } in std::mem::take(&mut self.open_requests) {
                self.handle(Event::Failed { exchange, status: None, reason: None });
            }
            self.advance_to(self.replica.deadline().0);
        }
    }

    /// Advances both clocks, unless that time has passed, and delivers a tick.
    pub(super) fn advance_to(&mut self, tick: Tick) {
        let tick = tick.max(self.now.tick);
        self.now = Now { tick, wall: self.now.wall.after(tick.since(self.now.tick)) };
        self.handle(Event::Tick);
    }

    /// Delivers a peer's request. Returns the reply, unless the request is refused without a frame.
    pub(super) fn receive_request(&mut self, bytes: Vec<u8>) -> Option<Vec<u8>> {
        self.handle(Event::Frame { call: CallId(0), bytes });
        self.reply.take()
    }

    /// Lets time pass until it has a request to this peer.
    pub(super) fn await_request(&mut self, peer: NodeId) -> Option<SentRequest> {
        for _ in 0..MAX_TICKS_UNTIL_REQUEST {
            if let Some(index) = self.open_requests.iter().position(|request| request.to == peer) {
                return Some(self.open_requests.remove(index));
            }
            self.advance_to(self.replica.deadline().0);
        }
        None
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
                Effect::Send { exchange, to, frame, .. } => {
                    self.open_requests.push(SentRequest { exchange, to: to.node, frame });
                }
                Effect::Reply { outcome, .. } => self.reply = outcome.ok(),
                Effect::Note(fact) => self.log.push(fact),
                _ => {}
            }
        }
    }
}
