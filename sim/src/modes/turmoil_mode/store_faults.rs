//! Connects the main loop of turmoil mode to the nodes' stores: ends the processes that crash at a fault point, and
//! runs the checks that depend on time or on the final state.

use super::event_loop::{RESPAWN_MS, TurmoilWorld};
use super::sqlite::{self, RunningReplica};
use crate::history::{HistoryEvent, Severity};
use crate::observation::Observation;
use crate::plan::Span;
use crate::plan::action::{StoreFault, StoreFaultEffect};
use crate::runner::{Nodes, SimulatedCluster, conditions};

impl TurmoilWorld {
    /// Kills each process whose store has reached a fatal fault in the latest step of time.
    pub(super) fn end_crashed_processes(&mut self) {
        for node in 0..self.hosts.len() {
            let Some(StoreFault { point, effect }) = self.hosts[node].disk().sqlite.fatal_fault else { continue };
            let (what, lasts) = match effect {
                StoreFaultEffect::Crash { lasts } => (format!("crashes at {point}"), lasts),
                StoreFaultEffect::Error => {
                    (format!("exits after an error at {point}"), Some(Span::from_ms(RESPAWN_MS)))
                }
            };

            self.with_recorder(|recorder| {
                recorder.add_entry(Some(node), HistoryEvent::Noted { what, weight: Severity::News });
            });
            conditions::with_fault_tracking(self, |cluster| cluster.kill(node));
            if let Some(lasts) = lasts {
                self.schedule(lasts, Box::new(move |nodes| nodes.start(node)));
            }
        }
    }

    /// Removes the fault that waits for a point in this node's store, if there is one.
    pub(super) fn disarm_store_fault(&mut self, node: usize) {
        let unreached = self.hosts[node].disk().sqlite.arm(None);
        if unreached.is_some() {
            self.run.record_unreached_fault(node);
        }
    }

    /// Checks that each running node keeps verifying its database.
    pub(super) fn check_scrubs(&self) {
        for (host, pause) in self.hosts.iter().zip(&self.pauses) {
            host.disk().check_scrub_is_timely(self.at_ms, pause.is_paused());
        }
    }

    /// Runs one trial on a copy of one node's files.
    pub(super) fn run_store_trial(&mut self) {
        let seed = self.run.plan.seed;
        let running = Vec::from_iter((0..self.hosts.len()).filter_map(|node| Some((node, self.view(node)?))));
        let index = self.run.chance.at(seed).below(running.len() as u64) as usize;
        let Some((node, view)) = running.into_iter().nth(index).filter(|_| self.run.is_passing()) else { return };

        let host = &self.hosts[node];
        let replica = RunningReplica { view, keys: host.keys(), crypto: host.crypto.clone(), now: self.now(node) };
        let result = host.disk().sqlite.run_trial(seed, &replica);
        if let Err(violation) = result {
            self.observe(node, &Observation::StoreMismatch(&sqlite::describe(&violation)));
        }
    }
}
