//! The history of one node as the liveness checks need it: its boots, its writes, its faults, and the readiness that
//! it logged. Nothing is checked here.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_core::state::View;

use super::super::record::TraceEvent;
use super::HttpExchange;
use super::period::ActivePeriod;
use super::receipts::DurableChange;
use crate::observation::DiskContinuity;

/// The maximum number of changes that are remembered. A plan makes far fewer at one node while a request is open.
const MAX_CHANGES: usize = 4096;
/// Earlier views are kept for this long, which exceeds the timeouts of write concerns.
const VIEW_RETENTION_MS: u64 = 5000;
/// A node allows an address 20 lookups at peers at once, then one a second. The simulator cannot see the lookups of
/// requests that succeed or are still open, so it reserves half of the burst for them.
const LOOKUP_BURST: u64 = 10;
const LOOKUP_REFILL_MS: u64 = 1000;

#[derive(Default)]
pub(super) struct NodeTimeline {
    /// The process does not run, or was asked to stop.
    pub down: ActivePeriod,
    /// Whether the process has ended, and no replica has booted since.
    has_ended: bool,
    pub paused: ActivePeriod,
    pub slow_disk: ActivePeriod,
    /// A stalled disk also counts as slow.
    pub stalled_disk: ActivePeriod,
    /// The database was lost, replaced or found damaged.
    pub data_loss: ActivePeriod,
    pub was_on_new_machine: bool,
    /// The instants at which the replica booted.
    pub boot: ActivePeriod,
    /// From a boot until the first write is durable.
    pub unwritten: ActivePeriod,
    /// From a boot until the node is ready for the first time.
    pub startup: ActivePeriod,
    /// From a failed write until the next durable one, or the end of the process.
    pub disk_failed: ActivePeriod,
    /// The time of the latest failed write, until the replica has booted again.
    pub awaits_reboot_since_ms: Option<u64>,
    /// The number of failed writes so far, and the process in which the latest one failed.
    pub disk_failures: u64,
    pub failed_process: u64,
    /// The instants at which the node met a later incarnation of itself.
    pub superseded: ActivePeriod,
    /// Whether the wall clock has ever been stepped, frozen or far from true time.
    pub had_wrong_clock: bool,
    /// The wall clock minus true time at the latest sample of this boot.
    pub clock_error_ms: Option<i64>,
    /// The wall clock has jumped far away from the clocks of all other nodes.
    pub clock_jumped: ActivePeriod,
    /// Whether another node has ever had this one as a peer.
    pub was_pinned: bool,
    /// No node has ever had this one as a peer, and one of them has refused its latest gossip round.
    pub refused: ActivePeriod,
    /// The node's durable state contains its expulsion.
    pub expelled: ActivePeriod,
    /// The node knows of a wrapping key that it has not fetched yet.
    pub lacks_wrapping_key: ActivePeriod,
    /// The instants at which the number of the node's peers changed.
    pub peers_changed: ActivePeriod,
    /// The reasons for which the replica logged that it does not serve.
    pub not_serving: BTreeMap<&'static str, ActivePeriod>,
    /// The reasons for which the replica logged that it serves, but takes no part in its cluster.
    pub apart: BTreeMap<&'static str, ActivePeriod>,
    /// The view of the node's durable state. While the disk has failed, it is that of the replica whose write failed.
    pub view: Option<Arc<View>>,
    /// The recent views, oldest first, each with the time of its publication.
    pub recent_views: VecDeque<(u64, Arc<View>)>,
    /// The latest changes that callers made here, oldest first.
    pub changes: VecDeque<DurableChange>,
    /// The peers that answered a gossip round with 503 in this step of time.
    pub unavailable_peers: Vec<NodeId>,
    /// The time of the latest failed round with each peer.
    pub failed_rounds_ms: BTreeMap<NodeId, u64>,
    /// The time at which the callers' allowance of lookups is full again.
    lookups_refilled_ms: u64,
    /// The instants at which the callers may have used up that allowance.
    pub lookup_limit: ActivePeriod,
}

impl NodeTimeline {
    pub(super) fn observe(&mut self, at_ms: u64, event: &TraceEvent) {
        match event {
            TraceEvent::Booted { view, disk } => self.record_boot(at_ms, view, *disk),
            TraceEvent::Ended => {
                self.has_ended = true;
                self.down.set_active(true, at_ms);
                self.disk_failed.set_active(false, at_ms);
                self.awaits_reboot_since_ms = None;
                self.forget_replica(at_ms);
            }
            TraceEvent::Persisted(rows) => {
                self.unwritten.set_active(false, at_ms);
                self.disk_failed.set_active(false, at_ms);
                self.changes.extend(DurableChange::from_rows(rows, at_ms));
                self.changes.drain(..self.changes.len().saturating_sub(MAX_CHANGES));
            }
            TraceEvent::Published { after, .. } if !self.disk_failed.is_active() => self.record_view(at_ms, after),
            TraceEvent::Logged(fact) => self.record_fact(at_ms, fact),
            _ => {}
        }
    }

    /// Records a write that failed in the latest step of time. A process that was stopping may have ended in the same
    /// step, and the next process does not inherit the failure.
    pub(super) fn write_failed(&mut self, at_ms: u64, process: u64) {
        self.failed_process = process;
        if self.has_ended {
            self.disk_failed.record_instant(at_ms);
        } else {
            self.disk_failed.set_active(true, at_ms);
            self.awaits_reboot_since_ms = Some(at_ms);
        }
    }

    fn record_boot(&mut self, at_ms: u64, view: &Arc<View>, disk: DiskContinuity) {
        self.forget_replica(at_ms);
        self.has_ended = false;
        self.boot.record_instant(at_ms);
        self.unwritten.set_active(true, at_ms);
        self.startup.set_active(true, at_ms);
        self.awaits_reboot_since_ms = None;
        set_reasons(&mut self.not_serving, &["starting"], at_ms);
        if disk == DiskContinuity::Broken {
            self.data_loss.record_instant(at_ms);
        }
        if !self.disk_failed.is_active() {
            self.record_view(at_ms, view);
        }
    }

    /// Ends the conditions that last only as long as one replica.
    fn forget_replica(&mut self, at_ms: u64) {
        self.clock_error_ms = None;
        for period in [&mut self.unwritten, &mut self.clock_jumped, &mut self.refused, &mut self.expelled] {
            period.set_active(false, at_ms);
        }
        set_reasons(&mut self.not_serving, &[], at_ms);
        set_reasons(&mut self.apart, &[], at_ms);
    }

    fn record_view(&mut self, at_ms: u64, view: &Arc<View>) {
        self.recent_views.push_back((at_ms, view.clone()));
        while self.recent_views.get(1).is_some_and(|(since_ms, _)| since_ms + VIEW_RETENTION_MS < at_ms) {
            self.recent_views.pop_front();
        }

        self.expelled.set_active(view.roster.is_removed(view.identity.node), at_ms);
        self.lacks_wrapping_key
            .set_active(view.wrapping_keys().any(|(id, _)| view.wrapping.get(id).is_none()), at_ms);
        if self.view.replace(view.clone()).is_some_and(|former| former.pinned.len() != view.pinned.len()) {
            self.peers_changed.record_instant(at_ms);
        }
    }

    fn record_fact(&mut self, at_ms: u64, fact: &Fact) {
        match fact {
            Fact::Readiness { reasons } => {
                set_reasons(&mut self.not_serving, reasons, at_ms);
                if reasons.is_empty() {
                    self.startup.set_active(false, at_ms);
                }
            }
            Fact::Apart { reason } => set_reasons(&mut self.apart, reason.as_slice(), at_ms),
            Fact::Superseded { .. } => self.superseded.record_instant(at_ms),
            Fact::RoundFailed { with, reason } => {
                self.failed_rounds_ms.insert(*with, at_ms);
                self.unavailable_peers.extend((*reason == Some(Reject::Unavailable)).then_some(*with));
            }
            _ => {}
        }
    }

    /// Every reason against readiness that the replica has logged, with its period.
    pub(super) fn unready_reasons(&self) -> impl Iterator<Item = (&'static str, ActivePeriod)> {
        self.not_serving.iter().chain(&self.apart).map(|(name, period)| (*name, *period))
    }

    /// Counts a request against the callers' allowance of lookups if its response suggests that the node asked peers.
    pub(super) fn count_lookup(&mut self, exchange: &HttpExchange) {
        let found_at_once = exchange.reply.as_ref().is_some_and(|reply| match exchange.route() {
            "/readyz" => true,
            "/introspect" => super::json_body(reply)["active"] == true,
            route => reply.status.is_success() && route != "/revoke" && !route.starts_with("/ui/"),
        });
        if !found_at_once {
            let at_ms = exchange.answered_ms;
            self.lookups_refilled_ms = self.lookups_refilled_ms.max(at_ms) + LOOKUP_REFILL_MS;
            if self.lookups_refilled_ms > at_ms + LOOKUP_BURST * LOOKUP_REFILL_MS {
                self.lookup_limit.record_instant(at_ms);
            }
        }
    }
}

/// Makes exactly these reasons active.
fn set_reasons(periods: &mut BTreeMap<&'static str, ActivePeriod>, active: &[&'static str], at_ms: u64) {
    for name in active {
        periods.entry(name).or_default();
    }
    for (name, period) in periods {
        period.set_active(active.contains(name), at_ms);
    }
}
