//! The history of one node as the checks of HTTP responses need it: its boots, its writes, and the readiness that it
//! logged. Nothing is checked here.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_core::state::View;

use super::HttpExchange;
use super::causes::Exposure;
use crate::checks::replication::receipts::http::DurableChange;
use crate::environment::conditions::{ActivePeriod, FaultPeriods};
use crate::observation::{Observation, has_pending_notice};

/// The maximum number of changes that are remembered. A plan makes far fewer at one node while a request is open.
const MAX_CHANGES: usize = 4096;
/// Earlier views are kept for this long, which exceeds the timeouts of write concerns.
const VIEW_RETENTION_MS: u64 = 5000;
/// A node allows an address 20 lookups at peers at once, then one a second. The simulator cannot see the lookups of
/// requests that succeed or are still open, so it reserves half of the burst for them.
const LOOKUP_BURST: u64 = 10;
const LOOKUP_REFILL_MS: u64 = 1000;

#[derive(Default)]
pub(crate) struct NodeTimeline {
    /// The instants at which the replica booted.
    pub boot: ActivePeriod,
    /// From a boot until the first write is durable.
    pub unwritten: ActivePeriod,
    /// From a boot until the node is ready for the first time.
    pub startup: ActivePeriod,
    /// The time of the latest failed write, until the replica has booted again.
    pub awaits_reboot_since_ms: Option<u64>,
    /// The process in which the latest write failed.
    pub failed_process: u64,
    /// The instants at which the node met a later incarnation of itself.
    pub superseded: ActivePeriod,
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
    /// The node has the notice of a revocation, but not its write.
    pub awaits_revocation: ActivePeriod,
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
    pub(super) exposure: Exposure,
}

impl NodeTimeline {
    /// Records an event of the node. The record of its faults must include this event already.
    pub(crate) fn observe(&mut self, at_ms: u64, observation: &Observation<'_>, faults: &FaultPeriods) {
        let has_failed_disk = faults.disk_failed.is_active();
        match observation {
            Observation::Booted { view, .. } => {
                self.record_boot(at_ms);
                if !has_failed_disk {
                    self.record_view(at_ms, view);
                }
            }
            Observation::Ended => self.forget_replica(at_ms),
            Observation::Durable(rows) => {
                self.unwritten.set_active(false, at_ms);
                self.changes.extend(DurableChange::from_rows(rows, at_ms));
                self.changes.drain(..self.changes.len().saturating_sub(MAX_CHANGES));
            }
            Observation::Published { after, .. } if !has_failed_disk => self.record_view(at_ms, after),
            Observation::Noted(fact) => self.record_fact(at_ms, fact),
            _ => {}
        }
    }

    /// Records a write of this process that failed in the latest step of time.
    pub(crate) fn record_failed_write(&mut self, at_ms: u64, process: u64, faults: &FaultPeriods) {
        self.failed_process = process;
        self.awaits_reboot_since_ms = faults.disk_failed.is_active().then_some(at_ms);
    }

    fn record_boot(&mut self, at_ms: u64) {
        self.forget_replica(at_ms);
        self.boot.record_instant(at_ms);
        self.unwritten.set_active(true, at_ms);
        self.startup.set_active(true, at_ms);
        set_reasons(&mut self.not_serving, &["starting"], at_ms);
    }

    /// Ends the conditions that last only as long as one replica.
    fn forget_replica(&mut self, at_ms: u64) {
        self.clock_error_ms = None;
        self.awaits_reboot_since_ms = None;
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
        self.awaits_revocation.set_active(has_pending_notice(view), at_ms);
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
            Fact::Isolated { reason } => set_reasons(&mut self.apart, reason.as_slice(), at_ms),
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
