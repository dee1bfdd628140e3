//! Tracks unanswered requests: those that wait for slow work, for data from peers, or for their changes to be
//! replicated. This module makes no decisions about them.

mod pulls;
mod quota;

pub(crate) use pulls::{PendingPull, PullResult};

use std::collections::BTreeMap;

use pulls::PullTracker;
use quota::Quotas;

use crate::config::MAX_WAITING;
use crate::crdt::NodeId;
use crate::gossip::{Gossip, WakeReason};
use crate::replica::CallId;
use crate::replica::replication::parts::WaitingCaller;
use crate::replica::requests::decide::UndecidedRequest;
use crate::state::CellId;
use crate::time::Tick;

/// The maximum number of requests that may wait for slow work at one time.
const MAX_AWAITING_WORK: usize = 1024;

/// All pending requests.
#[derive(Default)]
pub(crate) struct PendingRequests {
    /// Requests whose slow work is in progress.
    awaiting_work: BTreeMap<CallId, UndecidedRequest>,
    /// Requests that wait for peers.
    pulls: PullTracker,
    quotas: Quotas,
    /// Responses that wait until their changes have replicated to peers.
    awaiting_acks: Vec<WaitingCaller>,
}

impl PendingRequests {
    /// Returns true if no more callers can wait.
    pub(crate) fn is_full(&self) -> bool {
        self.awaiting_acks.len() >= MAX_WAITING || self.awaiting_work.len() >= MAX_AWAITING_WORK
    }

    /// Records that a request's slow work has started.
    pub(crate) fn begin_work(&mut self, call: CallId, pending: UndecidedRequest) {
        self.awaiting_work.insert(call, pending);
    }

    /// Returns the request whose slow work has finished.
    pub(crate) fn end_work(&mut self, call: CallId) -> Option<UndecidedRequest> {
        self.awaiting_work.remove(&call)
    }

    /// Counts one more entry against an owner's quota; false if it is beyond the quota.
    pub(crate) fn try_consume_quota(&mut self, owner: &CellId, quota: u32, now: Tick) -> bool {
        self.quotas.try_consume(owner, quota, now)
    }

    /// Defers a response until its changes are replicated.
    pub(crate) fn defer_response(&mut self, waiting: WaitingCaller) {
        self.awaiting_acks.push(waiting);
    }

    /// Stops waiting for the acknowledgments of former peers, and returns true if there were any. Required counts
    /// and quorums stay the same.
    pub(crate) fn retain_required_peers(&mut self, is_peer: impl Fn(&NodeId) -> bool) -> bool {
        let mut has_changed = false;
        for waiting in &mut self.awaiting_acks {
            let count = waiting.required_peers.len();
            waiting.required_peers.retain(&is_peer);
            has_changed |= waiting.required_peers.len() < count;
        }
        has_changed
    }

    /// Returns true if a response is waiting for replication.
    pub(crate) fn awaits_acks(&self) -> bool {
        !self.awaiting_acks.is_empty()
    }

    /// Returns true if an answer has waited for as long as it may.
    pub(crate) fn has_overdue_response(&self, now: Tick) -> bool {
        self.awaiting_acks.iter().any(|waiting| waiting.deadline <= now)
    }

    /// Removes and returns the responses whose changes have replicated to enough peers, or that have timed out.
    pub(crate) fn take_ready_responses(&mut self, gossip: &Gossip, now: Tick) -> Vec<WaitingCaller> {
        let is_done = |waiting: &WaitingCaller| {
            waiting.deadline <= now
                || waiting.is_concern_met(&waiting.requirement.acked_peers(gossip), gossip.peers.len())
        };
        let (done, open) = std::mem::take(&mut self.awaiting_acks).into_iter().partition(is_done);
        self.awaiting_acks = open;
        done
    }

    /// Removes and returns all responses that wait for peers.
    pub(crate) fn take_deferred_responses(&mut self) -> Vec<WaitingCaller> {
        std::mem::take(&mut self.awaiting_acks)
    }

    /// The times at which waiting requests must resume, each with the reason.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = (Tick, WakeReason)> {
        let concerns = self.awaiting_acks.iter().map(|waiting| (waiting.deadline, WakeReason::ConcernTimeout));
        concerns.chain(self.pulls.deadline().map(|at| (at, WakeReason::PullTimeout)))
    }
}
