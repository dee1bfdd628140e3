//! Tracks requests that wait for peers to send data that this node lacks. The data is fetched in ordinary gossip
//! rounds, and is available once it is merged.

use std::collections::{BTreeMap, BTreeSet};

use super::PendingRequests;
use crate::config::{MAX_PULLS, PULL_BURST, PULL_NEGATIVE_TTL, PULL_TIMEOUT};
use crate::crdt::NodeId;
use crate::replica::CallId;
use crate::replica::requests::decide::UndecidedRequest;
use crate::request::Actor;
use crate::state::{CellId, DataKey, LookupQuorum, MissingData, View, WrappingKeyId};
use crate::time::Tick;

/// A request that waits for data from peers.
pub(crate) struct PendingPull {
    /// Its caller.
    pub call: CallId,
    /// The waiting request.
    pub pending: UndecidedRequest,
    /// The data that it needs.
    pub wanted: MissingData,
    started_at: Tick,
    deadline: Tick,
    /// Peers that have not answered yet.
    awaited_peers: BTreeSet<NodeId>,
    /// The number of peers that have answered.
    response_count: usize,
    /// Peers that cannot be reached.
    unreachable_count: usize,
    /// True if one of the peers whose rounds failed had data that is still missing here.
    missed_updates: bool,
}

/// The result of a peer lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PullResult {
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
    pending: Vec<PendingPull>,
    /// The negative cache: items that no peer had, each with the time when that result expires.
    negative_cache: BTreeMap<MissingData, Tick>,
    /// The remaining lookups of each anonymous address, and the time of that count.
    rate_limits: BTreeMap<String, (u32, Tick)>,
    /// True if a waiting request may be ready to be decided again.
    may_progress: bool,
}

impl PendingPull {
    /// Creates a pull that starts now and waits for these peers.
    pub(crate) fn new(
        call: CallId,
        pending: UndecidedRequest,
        wanted: MissingData,
        awaited: BTreeSet<NodeId>,
        now: Tick,
    ) -> PendingPull {
        let until = now.after(PULL_TIMEOUT);
        PendingPull {
            call,
            pending,
            wanted,
            started_at: now,
            deadline: until,
            awaited_peers: awaited,
            response_count: 0,
            unreachable_count: 0,
            missed_updates: false,
        }
    }

    fn needs_peer_response(&self) -> bool {
        self.wanted.of_all || self.wanted.quorum == LookupQuorum::AtLeastOne
    }

    /// Stops waiting for a peer. `was_ahead` is true if it has data that is still missing here.
    fn stop_waiting_for(&mut self, node: NodeId, was_ahead: bool) {
        if self.awaited_peers.remove(&node) {
            self.unreachable_count += 1;
            self.missed_updates |= was_ahead;
        }
    }

    /// Does not wait for these unreachable peers, unless the lookup cannot succeed without them.
    pub(crate) fn skip_peers(&mut self, peers: &[NodeId]) {
        let leaves_no_response = self.response_count == 0 && peers.len() == self.awaited_peers.len();
        let is_required = self.wanted.of_all || (self.needs_peer_response() && leaves_no_response);
        if !is_required {
            peers.iter().for_each(|node| self.stop_waiting_for(*node, false));
        }
    }

    /// The peers that have not answered by the deadline.
    pub(crate) fn overdue_peers(&self, now: Tick) -> impl Iterator<Item = NodeId> {
        self.awaited_peers.iter().copied().filter(move |_| self.deadline <= now)
    }

    /// The result of the lookup on this view, or `None` if peers may still answer.
    pub(crate) fn result(&self, view: &View, now: Tick) -> Option<PullResult> {
        if view.has_newer(&self.wanted) {
            return Some(PullResult::Newer);
        }
        if !self.awaited_peers.is_empty() && self.deadline > now {
            return None;
        }
        // An unreachable peer may have the data, so these cases must not be reported as "not found".
        let lacks_one = self.missed_updates || self.wanted.of_all && self.unreachable_count > 0;
        let is_complete =
            self.awaited_peers.is_empty() && (self.response_count > 0 || !self.needs_peer_response()) && !lacks_one;
        Some(if is_complete { PullResult::NotFound } else { PullResult::Inconclusive })
    }
}

impl PullTracker {
    pub fn deadline(&self) -> Option<Tick> {
        // A lookup that waits for no peer is due immediately.
        self.pending
            .iter()
            .map(|pull| if pull.awaited_peers.is_empty() { pull.started_at } else { pull.deadline })
            .min()
    }

    /// Returns true if one more lookup is allowed for this caller. Only anonymous callers are limited.
    fn try_consume_lookup(&mut self, actor: &Actor, now: Tick) -> bool {
        let Actor::Anonymous(address) = actor else {
            return true;
        };
        if self.rate_limits.len() >= MAX_PULLS * 16 {
            // The allowance refills by one lookup per second, so an entry this old is full again and can be dropped.
            self.rate_limits.retain(|_, (_, since)| now.since(*since).as_secs() < u64::from(PULL_BURST));
        }
        if self.rate_limits.len() >= MAX_PULLS * 16 && !self.rate_limits.contains_key(address) {
            // New addresses are refused, because evicting an active entry would reset its rate limit.
            return false;
        }
        let (left, since) = self.rate_limits.entry(address.clone()).or_insert((PULL_BURST, now));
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
    pub(crate) fn may_query_peers(&mut self, actor: &Actor, is_gossiped: bool, now: Tick) -> bool {
        self.pulls.pending.len() < MAX_PULLS && (!is_gossiped || self.pulls.try_consume_lookup(actor, now))
    }

    /// Registers a request that waits for peers.
    pub(crate) fn add_pull(&mut self, pull: PendingPull) {
        self.pulls.pending.push(pull);
        self.pulls.may_progress = true;
    }

    /// Removes and returns all waiting requests if one of them may be able to resume. The caller returns those that
    /// must wait longer with [`PendingRequests::requeue_pull`].
    pub(crate) fn take_due_pulls(&mut self, now: Tick) -> Vec<PendingPull> {
        let is_due = self.pulls.deadline().is_some_and(|at| at <= now);
        if std::mem::take(&mut self.pulls.may_progress) || is_due {
            std::mem::take(&mut self.pulls.pending)
        } else {
            Vec::new()
        }
    }

    /// Requeues a request that must keep waiting for peers.
    pub(crate) fn requeue_pull(&mut self, pull: PendingPull) {
        self.pulls.pending.push(pull);
    }

    /// Records that this peer has sent all of its data, in a round that started at `sent`. This counts as its
    /// response to all earlier requests.
    pub(crate) fn record_peer_synced(&mut self, node: NodeId, sent: Tick) {
        // A round that started before the lookup may lack a write that the peer made in between.
        for pull in self.pulls.pending.iter_mut().filter(|pull| pull.started_at <= sent) {
            pull.response_count += usize::from(pull.awaited_peers.remove(&node));
        }
        self.pulls.may_progress = true;
    }

    /// Returns true if a lookup waits for this peer's response.
    pub(crate) fn has_lookup_awaiting(&self, node: NodeId) -> bool {
        self.pulls.pending.iter().any(|pull| pull.awaited_peers.contains(&node))
    }

    /// Records that a round with this peer failed. `was_ahead` is true if the peer had data that is still missing
    /// here.
    pub(crate) fn note_round_failed(&mut self, node: NodeId, was_ahead: bool) {
        self.pulls.pending.iter_mut().for_each(|pull| pull.stop_waiting_for(node, was_ahead));
        self.pulls.may_progress = true;
    }

    /// Records that the search for this wrapping key is over, whether or not the key was found.
    pub(crate) fn end_wrapping_key_lookup(&mut self, id: WrappingKeyId) {
        let key = DataKey::WrappingKey(id);
        let pulls = self.pulls.pending.iter_mut().filter(|pull| pull.wanted.thing == key);
        pulls.for_each(|pull| pull.awaited_peers.clear());
        self.pulls.may_progress = true;
    }

    /// Returns true if no peer had the wanted item a moment ago.
    pub(crate) fn is_cached_miss(&mut self, wanted: &MissingData, now: Tick) -> bool {
        self.pulls.negative_cache.retain(|_, until| *until > now);
        self.pulls.negative_cache.contains_key(wanted)
    }

    /// Caches the result that no peer has this item.
    pub(crate) fn record_cache_miss(&mut self, wanted: MissingData, now: Tick) {
        if self.pulls.negative_cache.len() < MAX_PULLS * 16 {
            self.pulls.negative_cache.insert(wanted, now.after(PULL_NEGATIVE_TTL));
        }
    }

    /// Forgets the negative results for cells that a merge has just brought.
    pub(crate) fn invalidate_misses(&mut self, created: &[CellId]) {
        if !created.is_empty() {
            self.pulls.negative_cache.retain(|wanted, _| match &wanted.thing {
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
