//! Tracks requests that wait for peers to send data that this node lacks. The data is fetched in ordinary gossip
//! rounds, and is available once it is merged.

use std::collections::{BTreeMap, BTreeSet};

use super::PendingRequests;
use crate::config::{MAX_PULLS, PULL_BURST, PULL_NEGATIVE_TTL, PULL_TIMEOUT};
use crate::crdt::NodeId;
use crate::mutants::{Mutant, enforce, trigger};
use crate::replica::CallId;
use crate::replica::requests::UndecidedRequest;
use crate::request::Actor;
use crate::state::{CellId, DataKey, LookupQuorum, MissingData, View, WrappingKeyId};
use crate::time::Tick;

/// A request that waits for data from peers.
pub struct PendingPull {
    /// Its caller.
    pub call: CallId,
    /// The waiting request.
    pub pending: UndecidedRequest,
    /// The data that it needs.
    pub wanted: MissingData,
    began: Tick,
    until: Tick,
    /// Peers that have not answered yet.
    awaited: BTreeSet<NodeId>,
    /// The number of peers that have answered.
    answered: usize,
    /// Peers that cannot be reached.
    lost: usize,
    /// True if one of the peers whose rounds failed had data that is still missing here.
    missed_updates: bool,
}

/// The result of a peer lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullResult {
    /// Something newer is here now.
    Newer,
    /// No peer knows more.
    NotFound,
    /// No peer could be asked, or not all whose answer is required.
    Inconclusive,
}

/// The waiting requests, and the recent lookups without a result.
#[derive(Default)]
pub(super) struct PullTracker {
    open: Vec<PendingPull>,
    /// The negative cache: items that no peer had, each with the time when that result expires.
    negative: BTreeMap<MissingData, Tick>,
    /// The remaining lookups of each anonymous address, and the time of that count.
    budgets: BTreeMap<String, (u32, Tick)>,
    /// True if a waiting request may be ready to be decided again.
    may_progress: bool,
}

impl PendingPull {
    /// Creates a pull that starts now and waits for these peers.
    pub fn new(
        call: CallId,
        pending: UndecidedRequest,
        wanted: MissingData,
        awaited: BTreeSet<NodeId>,
        now: Tick,
    ) -> PendingPull {
        let until = now.after(PULL_TIMEOUT);
        PendingPull { call, pending, wanted, began: now, until, awaited, answered: 0, lost: 0, missed_updates: false }
    }

    fn needs_response(&self) -> bool {
        enforce(Mutant::DeadPeerAwaited, self.wanted.of_all || self.wanted.quorum == LookupQuorum::AtLeastOne)
    }

    /// Stops waiting for a peer. `was_ahead` is true if it has data that is still missing here.
    fn stop_waiting_for(&mut self, node: NodeId, was_ahead: bool) {
        if self.awaited.remove(&node) {
            self.lost += 1;
            self.missed_updates |= was_ahead;
        }
    }

    /// Does not wait for these unreachable peers, unless the lookup cannot succeed without them.
    pub fn skip_peers(&mut self, peers: &[NodeId]) {
        let is_required = self.wanted.of_all || (self.needs_response() && peers.len() == self.awaited.len());
        if trigger(Mutant::DeadPeerAwaited, !is_required) {
            peers.iter().for_each(|node| self.stop_waiting_for(*node, false));
        }
    }

    /// The result of the lookup on this view, or `None` if peers may still answer.
    pub fn result(&self, view: &View, now: Tick) -> Option<PullResult> {
        if view.has_newer(&self.wanted) {
            return Some(PullResult::Newer);
        }
        if !self.awaited.is_empty() && self.until > now {
            return None;
        }
        let lacks_one = self.missed_updates || self.wanted.of_all && self.lost > 0;
        let is_complete = self.awaited.is_empty() && (self.answered > 0 || !self.needs_response()) && !lacks_one;
        Some(if is_complete { PullResult::NotFound } else { PullResult::Inconclusive })
    }
}

impl PullTracker {
    pub fn deadline(&self) -> Option<Tick> {
        self.open.iter().map(|pull| if pull.awaited.is_empty() { pull.began } else { pull.until }).min()
    }

    /// Returns true if one more lookup is allowed for this caller. Only anonymous callers are limited.
    fn try_charge(&mut self, actor: &Actor, now: Tick) -> bool {
        let Actor::Anonymous(address) = actor else {
            return true;
        };
        if self.budgets.len() >= MAX_PULLS * 16 {
            self.budgets.retain(|_, (_, since)| now.since(*since).as_secs() < u64::from(PULL_BURST));
        }
        if self.budgets.len() >= MAX_PULLS * 16 && !self.budgets.contains_key(address) {
            return false;
        }
        let (left, since) = self.budgets.entry(address.clone()).or_insert((PULL_BURST, now));
        let earned = now.since(*since).as_secs();
        if earned > 0 {
            *left = left.saturating_add(u32::try_from(earned).unwrap_or(u32::MAX)).min(PULL_BURST);
            *since = now;
        }
        let is_allowed = *left > 0;
        *left = left.saturating_sub(1);
        is_allowed
    }
}

impl PendingRequests {
    /// Returns true if peers may be queried for another request from this actor.
    pub fn may_look_up(&mut self, actor: &Actor, is_gossiped: bool, now: Tick) -> bool {
        self.pulls.open.len() < MAX_PULLS && (!is_gossiped || self.pulls.try_charge(actor, now))
    }

    /// Registers a request that waits for peers.
    pub fn look_up(&mut self, pull: PendingPull) {
        self.pulls.open.push(pull);
        self.pulls.may_progress = true;
    }

    /// Removes and returns all waiting requests if one of them may be able to resume. The caller returns those that
    /// must wait longer with [`PendingQuestions::requeue_pull`].
    pub fn take_due_pulls(&mut self, now: Tick) -> Vec<PendingPull> {
        let is_due = self.pulls.deadline().is_some_and(|at| at <= now);
        if std::mem::take(&mut self.pulls.may_progress) || is_due {
            std::mem::take(&mut self.pulls.open)
        } else {
            Vec::new()
        }
    }

    /// Requeues a request that must keep waiting for peers.
    pub fn requeue_pull(&mut self, pull: PendingPull) {
        self.pulls.open.push(pull);
    }

    /// Records that this peer has sent all of its data, in a round that started at `sent`. This counts as its
    /// response to all earlier requests.
    pub fn note_synced(&mut self, node: NodeId, sent: Tick) {
        for pull in self.pulls.open.iter_mut().filter(|pull| pull.began <= sent) {
            pull.answered += usize::from(pull.awaited.remove(&node));
        }
        self.pulls.may_progress = true;
    }

    /// Records that a round with this peer failed. `was_ahead` is true if the peer had data that is still missing
    /// here.
    pub fn note_round_failed(&mut self, node: NodeId, was_ahead: bool) {
        self.pulls.open.iter_mut().for_each(|pull| pull.stop_waiting_for(node, was_ahead));
        self.pulls.may_progress = true;
    }

    /// Records that the search for this wrapping key is over, whether or not the key was found.
    pub fn record_wrapping_key(&mut self, id: WrappingKeyId) {
        let key = DataKey::WrappingKey(id);
        let pulls = self.pulls.open.iter_mut().filter(|pull| pull.wanted.thing == key);
        pulls.for_each(|pull| pull.awaited.clear());
        self.pulls.may_progress = true;
    }

    /// Returns true if no peer had the wanted item a moment ago.
    pub fn is_cached_miss(&mut self, wanted: &MissingData, now: Tick) -> bool {
        self.pulls.negative.retain(|_, until| *until > now);
        self.pulls.negative.contains_key(wanted)
    }

    /// Caches the result that no peer has this item.
    pub fn cache_miss(&mut self, wanted: MissingData, now: Tick) {
        if self.pulls.negative.len() < MAX_PULLS * 16 {
            self.pulls.negative.insert(wanted, now.after(PULL_NEGATIVE_TTL));
        }
    }

    /// Forgets the negative results for cells that a merge has just brought.
    pub fn invalidate_misses(&mut self, created: &[CellId]) {
        if !created.is_empty() {
            self.pulls.negative.retain(|wanted, _| match &wanted.thing {
                DataKey::Client(id)
                | DataKey::User(id)
                | DataKey::Passkey(id)
                | DataKey::ApiToken(id)
                | DataKey::AppPassword(id)
                | DataKey::Consent(id)
                | DataKey::Invitation(id)
                | DataKey::Identity(id) => created.iter().all(|cell| *cell.id != **id),
                DataKey::Use { user, client } => {
                    created.iter().all(|cell| !cell.id.starts_with(user.as_str()) && *cell.id != **client)
                }
                DataKey::TokenKey(_) | DataKey::WrappingKey(_) | DataKey::Entry(_) => true,
            });
        }
    }
}
