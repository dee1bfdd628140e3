//! Fetches newer state from peers before rejecting a request whose data this node lacks, so that callers can read
//! their own writes on any node.
//!
//! A peer whose last round timed out is skipped. One that refused the connection is tried again.

use std::collections::BTreeSet;

use crate::compact::CollectTree;
use crate::config::PULL_PEERS;
use crate::crdt::{Hlc, NodeId};
use crate::mutants::mutate;
use crate::replica::requests::decide::UndecidedRequest;
use crate::replica::requests::parts::{PendingPull, PullResult};
use crate::replica::{CallId, Replica};
use crate::state::{DataKey, LookupQuorum, MissingData};

impl Replica {
    /// Queries some or all peers for the data that a request lacks.
    pub(in crate::replica) fn look_up_at_peers(
        &mut self,
        call: CallId,
        wanted: MissingData,
        pending: UndecidedRequest,
    ) {
        let now = self.clock.tick();
        // A client retries after a 503, but gives up if it is rejected. So a brief isolation must not make it unknown.
        let is_unknown_client = matches!(wanted.thing, DataKey::Client(_)) && wanted.seen == Hlc::default();
        let was_connected =
            self.gossip.peers.values().any(|peer| peer.has_recent_contact(self.journal.durable(), now));
        let wanted =
            if is_unknown_client && was_connected { wanted.with_quorum(LookupQuorum::AtLeastOne) } else { wanted };
        // Wrapping keys are fetched by a separate request, because gossip does not carry them.
        let is_gossiped = !matches!(wanted.thing, DataKey::WrappingKey(_));
        // `wanted` refers to the newest state. The durable one may still contain a cell that is being dropped.
        if self.newest_view().has_newer(&wanted) {
            return self.on_lookup_done(call, pending, wanted, PullResult::Newer);
        }
        if self.gossip.peers.is_empty() || (is_gossiped && self.questions.is_cached_miss(&wanted, now)) {
            return self.on_lookup_done(call, pending, wanted, PullResult::NotFound);
        }
        let is_offline = self.journal.has_failed() || self.journal.is_stalled() || self.recovery.is_cloned();
        if is_offline || !self.questions.may_query_peers(&pending.actor, is_gossiped, now) {
            return self.on_lookup_done(call, pending, wanted, PullResult::Inconclusive);
        }
        let awaited = self.choose_lookup_peers(&wanted);
        for node in awaited.iter().filter(|_| is_gossiped) {
            if let Some(peer) = self.gossip.peers.get_mut(node) {
                peer.schedule_urgent_round(matches!(wanted.thing, DataKey::TokenKey(_)), now);
                // The peer may presume that it has delivered the entry, such as in its reply to a duplicated request.
                // Unlike a missing cell, a missing entry does not show in this node's version vector.
                if matches!(wanted.thing, DataKey::Entry(_)) {
                    peer.request_unacknowledged_entries(now);
                }
            }
        }
        let is_dead = |node: &NodeId| {
            self.gossip.peers.get(node).is_some_and(|peer| peer.is_timing_out(now)) && !self.awaits_changes_of(*node)
        };
        let dead: Vec<NodeId> = awaited.iter().copied().filter(is_dead).collect();
        let mut pull = PendingPull::new(call, pending, wanted, awaited, now);
        pull.skip_peers(&dead);
        self.questions.add_pull(pull);
    }

    /// Returns true if a peer has announced changes that are missing here, and may still send them.
    pub(in crate::replica) fn awaits_changes_of(&self, node: NodeId) -> bool {
        let peer = self.gossip.peers.get(&node);
        peer.is_some_and(|peer| peer.has_pending_changes(self.journal.durable(), self.clock.tick()))
    }

    /// The nodes that have to answer before something counts as missing everywhere.
    fn choose_lookup_peers(&mut self, wanted: &MissingData) -> BTreeSet<NodeId> {
        match &wanted.thing {
            // The request waits for the key fetch, which is tracked under this node's own ID instead of a peer's.
            DataKey::WrappingKey(id) if self.fetch_wrapping_key(*id) => BTreeSet::from([self.keys.node()]),
            DataKey::WrappingKey(_) => BTreeSet::new(),
            DataKey::Client(_)
            | DataKey::User(_)
            | DataKey::Passkey(_)
            | DataKey::ApiToken(_)
            | DataKey::AppPassword(_)
            | DataKey::Use { .. }
            | DataKey::Consent(_)
            | DataKey::Invitation(_)
            | DataKey::Identity(_)
            | DataKey::TokenKey(_)
            | DataKey::Entry(_) => {
                let count = if wanted.of_all { usize::MAX } else { PULL_PEERS };
                self.gossip.select_peers_to_query(count).into_iter().collect_tree()
            }
        }
    }

    /// Resumes the requests whose missing data has arrived, whose peers have all responded, or that have timed out.
    pub(in crate::replica) fn resume_pulls(&mut self) {
        let now = self.clock.tick();
        for mut pull in self.questions.take_due_pulls(now) {
            // A peer whose last round failed quickly was asked again in case it has returned. If it is silent this
            // time, it is still known to be unreachable, and must not make the lookup inconclusive.
            let is_unreachable = |node: &NodeId| {
                self.gossip.peers.get(node).is_some_and(|peer| peer.failures_since_contact() > 0)
                    && !self.awaits_changes_of(*node)
            };
            let unreachable: Vec<NodeId> = pull.overdue_peers(now).filter(is_unreachable).collect();
            pull.skip_peers(&unreachable);
            match pull.result(&self.newest_view(), now) {
                None => self.questions.requeue_pull(pull),
                Some(result) => {
                    mutate!(CallerForgotten, {
                        if result != PullResult::Newer {
                            continue;
                        }
                    });
                    // An inconclusive result is not cached, because an unreachable peer may have the data.
                    if result == PullResult::NotFound {
                        self.questions.record_cache_miss(pull.wanted.clone(), now);
                    }
                    self.on_lookup_done(pull.call, pull.pending, pull.wanted, result);
                }
            }
        }
    }

    /// Resumes the requests and responses whose deadlines have passed.
    pub(in crate::replica) fn expire_waiters(&mut self) {
        if self.questions.has_overdue_response(self.clock.tick()) {
            self.send_replicated_responses();
        }
        self.resume_pulls();
    }
}
