//! Tracks unanswered requests: those that wait for slow work, for data from peers, or for their changes to be
//! replicated. This module makes no decisions about them.

mod pulls;
mod quota;

pub use pulls::{Pull, PullResult};

use std::collections::BTreeMap;

use pulls::Pulls;
use quota::Quotas;

use super::journal::WaitingCaller;
use crate::config::MAX_WAITING;
use crate::gossip::{Gossip, WakeReason};
use crate::replica::CallId;
use crate::replica::requests::OpenQuestion;
use crate::state::EntryId;
use crate::time::Tick;

/// The most questions that may wait for slow work at one time.
const MAX_WORKING: usize = 1024;

/// All open questions.
#[derive(Default)]
pub struct PendingQuestions {
    /// Questions whose slow work is under way.
    working: BTreeMap<CallId, OpenQuestion>,
    /// Questions that wait for peers.
    pulls: Pulls,
    quotas: Quotas,
    /// Answers that wait until peers hold a change.
    waiting: Vec<WaitingCaller>,
}

impl PendingQuestions {
    /// Returns true if no more callers can wait.
    pub fn is_full(&self) -> bool {
        self.waiting.len() >= MAX_WAITING || self.working.len() >= MAX_WORKING
    }

    /// Records that the slow work of a question begins.
    pub fn begin_work(&mut self, call: CallId, pending: OpenQuestion) {
        self.working.insert(call, pending);
    }

    /// The question whose slow work is over.
    pub fn end_work(&mut self, call: CallId) -> Option<OpenQuestion> {
        self.working.remove(&call)
    }

    /// Counts one more entry against an owner's quota; false if it is beyond the quota.
    pub fn try_charge(&mut self, owner: EntryId, quota: u32, now: Tick) -> bool {
        self.quotas.try_charge(owner, quota, now)
    }

    /// Defers a response until its changes are replicated.
    pub fn wait(&mut self, waiting: WaitingCaller) {
        self.waiting.push(waiting);
    }

    /// Returns true if a response is waiting for replication.
    pub fn awaits_acks(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns true if an answer has waited for as long as it may.
    pub fn has_overdue(&self, now: Tick) -> bool {
        self.waiting.iter().any(|waiting| waiting.until <= now)
    }

    /// Removes and returns the answers that need not wait any longer: enough peers hold their changes, or their time is over.
    pub fn take_satisfied(&mut self, gossip: &Gossip, now: Tick) -> Vec<WaitingCaller> {
        let is_done = |waiting: &WaitingCaller| {
            waiting.until <= now || waiting.needed.acked_peers(gossip).len() >= waiting.wanted
        };
        let (done, open) = std::mem::take(&mut self.waiting).into_iter().partition(is_done);
        self.waiting = open;
        done
    }

    /// Removes and returns all answers that wait for peers.
    pub fn take_waiting(&mut self) -> Vec<WaitingCaller> {
        std::mem::take(&mut self.waiting)
    }

    /// The times at which waiting questions must go on, each with the reason.
    pub fn deadlines(&self) -> impl Iterator<Item = (Tick, WakeReason)> {
        let concerns = self.waiting.iter().map(|waiting| (waiting.until, WakeReason::ConcernTimeout));
        concerns.chain(self.pulls.deadline().map(|at| (at, WakeReason::PullTimeout)))
    }
}
