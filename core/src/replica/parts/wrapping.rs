//! The cluster's wrapping keys, as far as this node has them, and its open requests for others. This module sends no
//! requests, and writes nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Situation;
use crate::config::{CUTOFF_TTL, MAX_WRAPPING_KEYS};
use crate::crdt::NodeId;
use crate::crypto::Secret32;
use crate::gossip::{ExchangeId, Peer};
use crate::mutants::{self, Mutant};
use crate::state::{View, WrappingKey, WrappingKeyId};
use crate::time::{Tick, Wall};

/// The pause between two attempts to fetch the same key.
const RETRY: Duration = Duration::from_secs(1);
/// The delay before our record names a fetched key, so that one new version can name several.
const ANNOUNCEMENT: Duration = Duration::from_millis(500);
/// A node without a wrapping key waits this long for a peer with a lower id to create one.
const PRECEDENCE: Duration = Duration::from_secs(2);
/// Each node may request one key in `QUESTION_REFILL`, and up to `QUESTION_BURST` at once.
const QUESTION_REFILL: Duration = Duration::from_millis(500);
const QUESTION_BURST: u32 = 2 * MAX_WRAPPING_KEYS as u32;

/// The wrapping keys that this node has, and the open requests for others.
#[derive(Default)]
pub struct Wrapping {
    held: BTreeMap<WrappingKeyId, Secret32>,
    /// The keys that the replicated state names, oldest first, including those that this node does not have.
    named: Vec<(Wall, WrappingKeyId)>,
    under_way: BTreeMap<ExchangeId, Fetch>,
    /// The time since which this node has keys that its record does not name.
    unannounced: Option<Tick>,
    not_before: BTreeMap<WrappingKeyId, Tick>,
    asked: BTreeMap<NodeId, (u32, Tick)>,
}

/// An open request to one node for some keys.
pub struct Fetch {
    /// The keys.
    pub ids: Vec<WrappingKeyId>,
    /// The node.
    pub node: NodeId,
    /// When it is given up.
    pub until: Tick,
}

impl Wrapping {
    /// Adds a wrapping key to those that this node holds.
    pub fn hold(&mut self, id: WrappingKeyId, secret: Secret32) {
        self.held.insert(id, secret);
    }

    /// Returns true if this node has the key.
    pub fn holds(&self, id: WrappingKeyId) -> bool {
        self.held.contains_key(&id)
    }

    /// Returns true if this node has every named key, and its record names all of them.
    pub fn rests(&self) -> bool {
        self.unannounced.is_none() && self.named.iter().all(|(_, id)| self.held.contains_key(id))
    }

    /// Returns true if this node has to create a wrapping key, because it has none and cannot serve without one.
    ///
    /// Every node must fetch each additional key, so a needless one is expensive. For up to two heartbeats, the node
    /// waits for reachable peers that may have a key. If none of them has one, as in a new cluster, the node with the
    /// lowest id creates it, and the others give it a head start of [`PRECEDENCE`].
    pub fn lacks_first(&self, situation: &Situation<'_>) -> bool {
        let &Situation { now, head, gossip, .. } = situation;
        let age = now.tick.since(situation.woke);
        let is_patient = age < head.config.gossip.heartbeat * 2;
        let holds = |peer: &Peer| {
            let record = head.nodes.get(&peer.node);
            record.is_some_and(|record| head.wrapping_keys().any(|(id, _)| record.wrapping.contains(&id)))
        };
        let may_hold = |peer: &Peer| !peer.has_spoken() || peer.is_ahead(head) || holds(peer);
        let goes_first = |peer: &Peer| age < PRECEDENCE && peer.node < situation.own();
        let hope = || gossip.peers.values().any(|peer| peer.is_reachable() && (may_hold(peer) || goes_first(peer)));
        // All keys were replaced a moment ago, and the new one is on its way.
        let is_new = |(created, _): &(Wall, WrappingKeyId)| created.after(PRECEDENCE) > now.wall;
        let is_coming = !self.under_way.is_empty() && self.named.last().is_some_and(is_new);
        head.wrapping.keys.is_empty() && !is_coming && !(is_patient && hope())
    }

    /// Reads which keys the replicated state names. Returns those that this node also has, newest first.
    pub fn refresh(&mut self, view: &View) -> Vec<WrappingKey> {
        self.named = view.wrapping_keys().map(|(id, meta)| (meta.created, id)).collect();
        self.named.sort_unstable();
        let held = self.named.iter().rev().filter_map(|(created, id)| {
            let secret = self.held.get(id)?;
            let known = view.wrapping.get(*id).filter(|known| known.created == *created);
            Some(known.cloned().unwrap_or_else(|| WrappingKey::new(*id, *created, secret.clone())))
        });
        held.take(MAX_WRAPPING_KEYS).collect()
    }

    /// Returns true once if, a while ago, this node fetched keys that its record does not name yet. Every new version of the record
    /// goes to all nodes, so it names several keys at once.
    pub fn take_announcement(&mut self, now: Tick) -> bool {
        self.unannounced.take_if(|since| now.since(*since) >= ANNOUNCEMENT).is_some()
    }

    /// Records that this node's record names all wrapping keys that it has.
    pub fn note_announced(&mut self) {
        self.unannounced = None;
    }

    /// Records that a wrapping key was fetched that this node's record does not name.
    pub fn note_fetched(&mut self, now: Tick) {
        self.unannounced.get_or_insert(now);
    }

    /// The number of keys that a node may get now, if it requests `keys` of them.
    pub fn allow(&mut self, node: NodeId, keys: usize, now: Tick) -> usize {
        let (left, since) = self.asked.entry(node).or_insert((QUESTION_BURST, now));
        let earned = now.since(*since).as_millis() / QUESTION_REFILL.as_millis();
        if earned > 0 {
            *left = left.saturating_add(u32::try_from(earned).unwrap_or(u32::MAX)).min(QUESTION_BURST);
            *since = now;
        }
        let allowed = u32::try_from(keys).unwrap_or(u32::MAX).min(*left);
        *left -= allowed;
        allowed as usize
    }

    /// Records a request for keys that is being sent.
    pub fn begin_fetch(&mut self, exchange: ExchangeId, fetch: Fetch, now: Tick) {
        self.not_before.extend(fetch.ids.iter().map(|id| (*id, now.after(RETRY))));
        self.under_way.insert(exchange, fetch);
    }

    /// Removes and returns the request for wrapping keys that this exchange carried.
    pub fn end_fetch(&mut self, exchange: ExchangeId) -> Option<Fetch> {
        self.under_way.remove(&exchange)
    }

    /// Gives up the requests that take too long.
    pub fn give_up_late(&mut self, now: Tick) {
        self.under_way.retain(|_, fetch| fetch.until > now);
    }

    /// Returns true if the exchange is a request for keys.
    pub fn owns(&self, exchange: ExchangeId) -> bool {
        self.under_way.contains_key(&exchange)
    }

    /// Returns true if a request for the key is open.
    pub fn is_under_way(&self, id: WrappingKeyId) -> bool {
        self.under_way.values().any(|fetch| fetch.ids.contains(&id))
    }

    /// The named keys that this node lacks and may request now.
    pub fn wanting(&self, now: Tick) -> Vec<WrappingKeyId> {
        self.named.iter().map(|(_, id)| *id).filter(|id| self.is_wanting(*id, now)).collect()
    }

    /// Returns true if this node lacks the key and may request it now.
    pub fn is_wanting(&self, id: WrappingKeyId, now: Tick) -> bool {
        let early = || self.not_before.get(&id).is_some_and(|at| *at > now);
        !self.held.contains_key(&id) && !self.is_under_way(id) && !early()
    }

    /// Removes and returns the names of keys that nothing valid is encrypted with any more, because a newer key has existed for
    /// longer than sessions and refresh tokens last.
    pub fn take_outlived(&mut self, view: &View, now: Wall) -> Vec<WrappingKeyId> {
        let config = &view.config;
        let refresh_ttl = if mutants::on(Mutant::WrappingKeyRetiredEarly) { Duration::ZERO } else { CUTOFF_TTL };
        let slack = config.tokens.session_ttl.max(refresh_ttl) + config.gossip.max_clock_drift * 2;
        // A newer key counts only if this node has it. If all nodes that had it are lost, nothing is encrypted with it.
        let is_mature =
            |(created, id): &(Wall, WrappingKeyId)| created.after(slack) <= now && self.held.contains_key(id);
        let newest = self.named.iter().rposition(is_mature).unwrap_or(0);
        self.named.drain(..newest).map(|(_, id)| id).collect()
    }

    /// Removes and returns the keys that neither the pending nor the durable state names.
    pub fn take_nameless(&mut self, durable: &View) -> Vec<WrappingKeyId> {
        let is_named = |id: &WrappingKeyId| self.named.iter().any(|(_, named)| named == id);
        let mut gone: Vec<WrappingKeyId> = self.held.keys().filter(|id| !is_named(id)).copied().collect();
        if !gone.is_empty() {
            let durable: Vec<WrappingKeyId> = durable.wrapping_keys().map(|(id, _)| id).collect();
            gone.retain(|id| !durable.contains(id));
        }
        gone.iter().for_each(|id| {
            self.held.remove(id);
        });
        gone
    }
}

/// The key that encrypts new cookies, by its index: the newest one that every reachable peer has, or else the newest.
pub fn sealing(situation: &Situation<'_>) -> Option<usize> {
    let &Situation { head, gossip, .. } = situation;
    let answering = gossip.peers.values().filter(|peer| peer.is_reachable() && peer.has_spoken());
    let shared = |key: &WrappingKey| {
        let holds = |peer: &Peer| head.nodes.get(&peer.node).is_none_or(|record| record.wrapping.contains(&key.id));
        answering.clone().all(holds)
    };
    let keys = &head.wrapping.keys;
    keys.iter().position(shared).or(if keys.is_empty() { None } else { Some(0) })
}
