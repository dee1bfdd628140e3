//! Connects core mode to the checks that read the state of its replicas.

use symbolon_core::crdt::NodeId;
use symbolon_core::replica::{CallId, Effect, Event};
use symbolon_core::state::View;
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;

use super::event_loop::CoreWorld;
use super::node::CoreNode;
use crate::checks::gossip::monitor::{Input, reports};
use crate::checks::storage::reload::{self, StoppedNode};
use crate::checks::{ReplicaHosts, Scene};
use crate::coverage::Situation;

impl CoreWorld<'_> {
    /// Passes the effects of an event to the monitor. Now and then, it also requests the node's statistics.
    pub(super) fn monitor_event(&mut self, node: usize, input: Input, effects: &mut Vec<Effect>) {
        self.monitor_effects(node, input, effects);
        let is_due = self.monitor.as_ref().is_some_and(|monitor| monitor.is_report_due(&self.scene(node)));
        let now = self.nodes[node].now(self.at_ms);
        if let Some(replica) = self.nodes[node].replica.as_mut().filter(|it| is_due && reports::may_request(it, now))
        {
            let report = Vec::from_iter(replica.handle(now, Event::Report { call: CallId(0) }));
            self.monitor_effects(node, Input::Other, &report);
            effects.extend(report);
        }
    }

    pub(super) fn monitor_effects(&mut self, node: usize, input: Input, effects: &[Effect]) {
        let Some(mut monitor) = self.monitor.take() else { return };
        if let Err(violation) = monitor.observe(&self.scene(node), input, effects) {
            self.run.checks.record_violation(self.at_ms, violation.on(node));
        }
        self.run.coverage.hit_if(Situation::EntryBacklog, std::mem::take(&mut monitor.has_entry_backlog));
        self.monitor = Some(monitor);
    }

    pub(super) fn scene(&self, node: usize) -> Scene<'_> {
        self.run.scene(&self.nodes, node, self.at_ms)
    }

    /// Passes one idle node to the invariant `reload`, at the end of a run.
    pub(super) fn check_reload(&mut self) {
        let is_idle = |host: &CoreNode| host.replica.is_some() && host.disk.writes.is_idle() && !host.disk.has_failed;
        let Some(node) = reload::choose_node(&self.run.plan, |node| is_idle(&self.nodes[node])) else { return };

        let host = &self.nodes[node];
        let Some(view) = host.view.as_deref().filter(|_| self.run.is_passing()) else { return };
        let stopped = StoppedNode {
            keys: &host.keys,
            crypto: &host.crypto,
            envelope: &host.envelope,
            stored: &host.disk.stored,
            view,
            config: host.config.clone(),
            now: host.now(self.at_ms),
        };
        if let Err(violation) = reload::check(&self.run.plan, &stopped, &self.run.tally) {
            self.run.checks.record_violation(self.at_ms, violation.on(node));
        }
    }
}

impl ReplicaHosts for Vec<CoreNode> {
    fn id(&self, node: usize) -> NodeId {
        self[node].keys.node()
    }

    fn view(&self, node: usize) -> Option<&View> {
        self[node].view.as_deref()
    }

    fn peer_changes(&self, node: usize) -> u64 {
        self[node].peer_changes
    }

    fn wall(&self, node: usize, at_ms: u64) -> Wall {
        self[node].now(at_ms).wall
    }

    fn started_at(&self, node: usize) -> Wall {
        self[node].started_at
    }

    fn rows(&self, node: usize) -> &Disk {
        &self[node].disk.stored.rows
    }

    fn is_disk_idle(&self, node: usize) -> bool {
        self[node].disk.writes.is_idle()
    }

    fn has_failed_disk(&self, node: usize) -> bool {
        self[node].disk.has_failed
    }

    fn is_store_stalled(&self, node: usize) -> bool {
        self[node].replica.as_ref().is_some_and(|replica| replica.is_store_stalled())
    }
}
