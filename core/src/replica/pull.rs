//! Looks for newer state at peers when a question needs data that this node lacks, before its caller is refused. So
//! callers read their own writes on any node.

use std::collections::BTreeSet;

use super::ask::OpenQuestion;
use super::parts::{Pull, PullResult};
use super::{CallId, Replica};
use crate::config::PULL_PEERS;
use crate::crdt::{Hlc, NodeId};
use crate::mutants::{self, Mutant};
use crate::state::{DataKey, LookupQuorum, MissingData};

impl Replica {
    /// Asks a few peers, or all, for the data that a question lacks.
    pub(super) fn look_up(&mut self, call: CallId, wanted: MissingData, asked: OpenQuestion) {
        let now = self.clock.tick();
        // A client retries after a 503, but gives up if it is rejected. So a brief isolation must not make it unknown.
        let is_unknown_client = matches!(wanted.thing, DataKey::Client(_)) && wanted.seen == Hlc::default();
        let was_connected =
            self.gossip.peers.values().any(|peer| peer.has_recent_contact(self.journal.durable(), now));
        let wanted =
            if is_unknown_client && was_connected { wanted.with_quorum(LookupQuorum::AtLeastOne) } else { wanted };
        let is_bare = !matches!(wanted.thing, DataKey::WrappingKey(_));
        // `wanted` refers to the newest state. The durable one may still contain a cell that is being dropped.
        if self.newest().has(&wanted) {
            return self.looked_up(call, asked, wanted, PullResult::Newer);
        }
        if self.gossip.peers.is_empty() || (is_bare && self.questions.is_nowhere(&wanted, now)) {
            return self.looked_up(call, asked, wanted, PullResult::Nowhere);
        }
        if self.journal.has_failed() || !self.questions.may_look_up(&asked.actor, is_bare, now) {
            return self.looked_up(call, asked, wanted, PullResult::Unheard);
        }
        let awaited = self.choose_informants(&wanted);
        for node in awaited.iter().filter(|_| is_bare) {
            if let Some(peer) = self.gossip.peers.get_mut(node) {
                peer.ask_soon(matches!(wanted.thing, DataKey::TokenKey(_)), now);
            }
        }
        let is_dead = |node: &NodeId| {
            self.gossip.peers.get(node).is_some_and(|peer| peer.is_timing_out(now)) && !self.awaits_changes_of(*node)
        };
        let dead: Vec<NodeId> = awaited.iter().copied().filter(is_dead).collect();
        let mut pull = Pull::new(call, asked, wanted, awaited, now);
        pull.skip(&dead);
        self.questions.look_up(pull);
    }

    /// Returns true if a peer has announced changes that are missing here, and may still send them.
    pub(super) fn awaits_changes_of(&self, node: NodeId) -> bool {
        let peer = self.gossip.peers.get(&node).filter(|_| !mutants::on(Mutant::PartCountsAsAnswer));
        peer.is_some_and(|peer| peer.has_pending_changes(self.journal.durable(), self.clock.tick()))
    }

    /// The nodes that have to answer before something counts as missing everywhere.
    fn choose_informants(&mut self, wanted: &MissingData) -> BTreeSet<NodeId> {
        match &wanted.thing {
            // Here the question waits for the fetch of the key, which is tracked under this node's own id, and not for
            // a peer.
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
                self.gossip.ask_now(count).into_iter().collect()
            }
        }
    }

    /// Resumes the questions whose missing data has arrived, whose peers have all answered, or whose time is over.
    pub(super) fn settle_pulls(&mut self) {
        let now = self.clock.tick();
        for pull in self.questions.take_looked_up(now) {
            match pull.found(&self.newest(), now) {
                None => self.questions.keep_looking(pull),
                Some(found) if found != PullResult::Newer && mutants::on(Mutant::CallerForgotten) => {}
                Some(found) => {
                    if found == PullResult::Nowhere {
                        self.questions.note_nowhere(pull.wanted.clone(), now);
                    }
                    self.looked_up(pull.call, pull.asked, pull.wanted, found);
                }
            }
        }
    }

    /// Goes on with the questions and answers that have waited long enough.
    pub(super) fn expire(&mut self) {
        if self.questions.has_overdue(self.clock.tick()) {
            self.answer_satisfied();
        }
        self.settle_pulls();
    }
}
