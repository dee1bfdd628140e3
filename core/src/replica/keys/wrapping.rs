//! The cluster's wrapping keys, which encrypt session cookies. A node creates one, gets one from an administrator, or
//! fetches it from a peer. A wrapping key is only ever sent encrypted to one node's KEM key, and is never part of the
//! gossiped state.

use super::parts::{KeyFetch, encryption_key_index};
use crate::config::MAX_WRAPPING_KEYS;
use crate::crdt::NodeId;
use crate::crypto::Secret32;
use crate::envelope::{Packet, Purpose};
use crate::fault::Reject;
use crate::gossip::Peer;
use crate::mutants::{Mutant, trigger};
use crate::replica::readiness::parts::is_confirmed_by_majority;
use crate::replica::replication::parts::{Freshness, RejectedFrame};
use crate::replica::{CallId, Effect, Endpoint, ExchangeId, Fact, Replica};
use crate::state::{CellId, Value, WrappingKeyId, WrappingKeyMeta};
use crate::wire::{message, row};

impl Replica {
    /// Creates a wrapping key if this node has none, and no peer that may have one.
    pub(in crate::replica) fn mint_first_wrapping_key(&mut self) {
        if self.wrapping.must_create_key(&self.context()) {
            let secret = self.crypto.bytes::<32>();
            self.add_wrapping_key(secret, "minted");
        }
    }

    /// Adds a wrapping key to the cluster. Its id is replicated, but the key stays here until a peer asks for it. Returns
    /// whether the id was new to the cluster, and whether the key was new to this node.
    pub(in crate::replica) fn add_wrapping_key(&mut self, secret: Secret32, origin: &'static str) -> (bool, bool) {
        let id = WrappingKeyId::of(&secret);
        let known = self.journal.head().wrapping_keys().any(|(known, _)| known == id);
        if !known {
            let meta = WrappingKeyMeta { created: self.clock.wall() };
            let value = Value::of(&meta).expect("a time is within all bounds");
            self.write(CellId::of::<WrappingKeyMeta>(id.to_string()), value);
        }
        let fresh = !self.wrapping.contains(id);
        if fresh {
            self.store_wrapping_key(id, secret, origin);
            self.journal.rewrite_record(0);
        }
        (!known, fresh)
    }

    /// Replaces all wrapping keys by a new one.
    pub(in crate::replica) fn replace_wrapping_keys(&mut self) {
        let former: Vec<WrappingKeyId> = self.journal.head().wrapping_keys().map(|(id, _)| id).collect();
        self.add_wrapping_key(self.crypto.bytes::<32>(), "set");
        former.into_iter().for_each(|id| self.retire_wrapping_key(id));
        self.refresh_wrapping_keys();
    }

    /// Removes the id of a wrapping key from the replicated state.
    pub(in crate::replica) fn retire_wrapping_key(&mut self, id: WrappingKeyId) {
        self.remove(CellId::of::<WrappingKeyMeta>(id.to_string()));
        self.note(Fact::WrappingKey { id: id.to_string(), how: "retired" });
    }

    fn store_wrapping_key(&mut self, id: WrappingKeyId, secret: Secret32, origin: &'static str) {
        self.journal.put_secret(row::wrapping_secret_key(&id.0), Some(&secret[..]));
        self.wrapping.insert(id, secret);
        self.note(Fact::WrappingKey { id: id.to_string(), how: origin });
        self.refresh_wrapping_keys();
    }

    /// Updates the list of usable wrapping keys: those that the state names and this node has, newest first.
    pub(in crate::replica) fn refresh_wrapping_keys(&mut self) {
        let usable = self.wrapping.refresh_keys(self.journal.head());
        self.journal.set_wrapping_keys(usable);
        self.choose_encryption_key();
    }

    /// Chooses the key that encrypts new cookies.
    pub(in crate::replica) fn choose_encryption_key(&mut self) {
        let sealing = encryption_key_index(&self.context());
        self.journal.choose_sealing_key(sealing);
        if self.wrapping.unrecorded_late_use(self.journal.head(), self.clock.wall()).is_some() {
            self.journal.rewrite_record_lazily();
        }
    }

    /// Maintenance: fetches missing keys, and retires those that no cookie can need any more.
    pub(in crate::replica) fn maintain_wrapping_keys(&mut self) {
        let now = self.clock.tick();
        if self.journal.wrapping_keys_changed() {
            self.refresh_wrapping_keys(); // The current event has changed which keys are named.
        }
        self.wrapping.expire_fetches(now);
        if trigger(Mutant::WrappingKeyUnannounced, self.wrapping.take_due_announcement(now)) {
            self.journal.rewrite_record_lazily();
        }
        self.choose_encryption_key();
        self.retire_wrapping_keys();
        self.fetch_wrapping_keys(self.wrapping.keys_to_fetch(now));
        self.mint_first_wrapping_key();
        self.update_readiness();
    }

    /// Requests a key if this node lacks it. Returns true if a request for the key is open.
    pub(in crate::replica) fn fetch_wrapping_key(&mut self, id: WrappingKeyId) -> bool {
        if self.wrapping.should_fetch(id, self.clock.tick()) {
            self.fetch_wrapping_keys(vec![id]);
        }
        self.wrapping.is_in_flight(id)
    }

    /// Requests keys from peers. Each key is requested from one peer whose record names it or, if there is none, whose
    /// record is full. After concurrent rotations, a record names only the newest keys.
    fn fetch_wrapping_keys(&mut self, mut ids: Vec<WrappingKeyId>) {
        if ids.is_empty() {
            return;
        }
        let peers = self.gossip.select_peers_to_query(usize::MAX);
        let records = Vec::from_iter(peers.iter().filter_map(|node| self.journal.head().nodes.get(node).cloned()));
        let max_named = self.journal.head().config.gossip.thresholds.wrapping_keys;
        // A node whose record names a key may be gone for good, so only those that respond count.
        let is_serving = |node: &NodeId| self.gossip.peers.get(node).is_some_and(Peer::may_be_serving);
        let serving = Vec::from_iter(records.iter().filter(|record| is_serving(&record.node)));
        let is_named = |id: &WrappingKeyId| serving.iter().any(|record| record.wrapping.contains(id));

        let may_guess = |id: &&WrappingKeyId| !is_named(id) && self.wrapping.may_guess(**id, self.clock.tick());
        let unnamed = Vec::from_iter(ids.iter().filter(may_guess).copied());

        for record in &records {
            let is_full = record.wrapping.len() >= max_named;
            let (mut available, others): (Vec<_>, Vec<_>) =
                ids.into_iter().partition(|id| record.wrapping.contains(id) || (is_full && unnamed.contains(id)));
            ids = others;
            ids.extend(available.split_off(available.len().min(MAX_WRAPPING_KEYS)));
            if !available.is_empty() {
                self.request_wrapping_keys(record.node, available);
            }
        }
    }

    fn request_wrapping_keys(&mut self, node: NodeId, ids: Vec<WrappingKeyId>) {
        let now = self.clock.tick();
        let request = self.seal_frame(node, Purpose::WrappingKey, message::encode_wrapping_key_request(&ids));
        let (Some((frame, _)), Some(to)) = (request, self.destination(node)) else {
            return;
        };
        let exchange = self.gossip.next_exchange_id();
        let until = now.after(self.journal.durable().config.gossip.round_timeout);
        self.wrapping.begin_fetch(exchange, KeyFetch { ids, node, until }, now);
        self.out.push(Effect::Send { exchange, to, endpoint: Endpoint::WrappingKey, frame });
    }

    /// Answers a peer's request with the keys that this node has, encrypted to the peer's KEM key.
    pub(in crate::replica) fn on_wrapping_key_request(&mut self, call: CallId, from: NodeId, packet: &Packet) {
        let refuse = |reason| RejectedFrame { from: Some(from), reason, verified_nonce: Some(packet.nonce) };
        let mut ids = match message::decode_wrapping_key_request(&packet.body) {
            Ok(ids) => ids,
            Err(reason) => return self.refuse_frame(call, &refuse(reason)),
        };
        let allowed = self.wrapping.allowed_key_count(from, ids.len(), self.clock.tick());
        if allowed == 0 {
            return self.refuse_frame(call, &refuse(Reject::Busy));
        }
        ids.truncate(allowed);
        let durable = self.journal.durable().clone();
        let available: Vec<_> =
            ids.iter().filter_map(|id| durable.wrapping.get(*id)).map(|key| &key.secret).collect();
        let frame = self.seal_frame(from, Purpose::WrappingKey, message::encode_wrapping_key_response(&available));
        let frame = frame.map(|(frame, _)| frame);
        self.out.push(Effect::Reply { call, outcome: frame.ok_or(Reject::NotAdmitted) });
    }

    /// Handles the answer to a request. A key is accepted only if its id was requested.
    pub(in crate::replica) fn on_wrapping_key_reply(&mut self, exchange: ExchangeId, bytes: &[u8]) {
        let Some(KeyFetch { mut ids, node, .. }) = self.wrapping.end_fetch(exchange) else {
            return;
        };
        let opened = match self.open_frame(bytes, &[Purpose::WrappingKey], Freshness::Timestamp) {
            Ok(opened) if opened.from == node => opened,
            Ok(opened) => {
                let rejected =
                    RejectedFrame { from: Some(opened.from), reason: Reject::Mismatched, verified_nonce: None };
                self.wrapping_fetch_failed(&ids);
                return self.count_rejected_frame(&rejected);
            }
            Err(rejected) => {
                self.wrapping_fetch_failed(&ids);
                return self.count_rejected_frame(&rejected);
            }
        };
        for secret in message::decode_wrapping_key_response(&opened.packet.body).unwrap_or_default() {
            // The ID is a hash of the key, so a peer cannot substitute another key for the requested one.
            let id = WrappingKeyId::of(&secret);
            if let Some(requested) = ids.iter().position(|requested| *requested == id) {
                ids.swap_remove(requested);
                self.store_wrapping_key(id, secret, "fetched");
                self.wrapping.record_fetch(self.clock.tick());
                self.questions.end_wrapping_key_lookup(id);
            }
        }
        ids.iter().for_each(|id| self.wrapping.record_missing_key(*id, self.clock.tick()));
        self.wrapping_fetch_failed(&ids);
    }

    pub(in crate::replica) fn abort_wrapping_fetch(&mut self, exchange: ExchangeId) {
        if let Some(fetch) = self.wrapping.end_fetch(exchange) {
            self.wrapping_fetch_failed(&fetch.ids);
        }
    }

    /// Records that no peer delivered these keys.
    fn wrapping_fetch_failed(&mut self, ids: &[WrappingKeyId]) {
        self.gossip.stats.wrapping_key_pull_errors += ids.len() as u64;
        ids.iter().for_each(|id| self.questions.end_wrapping_key_lookup(*id));
    }

    /// Removes the keys that nothing needs any more, and their names.
    fn retire_wrapping_keys(&mut self) {
        // A node that boots with a fast clock does not doubt it yet, and would retire a key that is still needed.
        // One that has not caught up may lack a peer's report that the key is still in use.
        if is_confirmed_by_majority(&self.gossip) && self.journal.head().is_caught_up {
            let expired = self.wrapping.take_expired_keys(self.journal.head(), self.clock.wall());
            expired.into_iter().for_each(|id| self.retire_wrapping_key(id));
        }
        for id in self.wrapping.take_unreferenced_keys(self.journal.durable()) {
            self.journal.put_secret(row::wrapping_secret_key(&id.0), None);
        }
    }
}
