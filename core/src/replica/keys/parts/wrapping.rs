//! Tracks, in memory, the wrapping keys (which encrypt session cookies) that this node has, and its pending requests
//! for missing ones.

use std::collections::BTreeMap;
use std::time::Duration;

use super::ReplicaContext;
use crate::compact::CompactSort;
use crate::config::{MAX_CREDENTIAL_TTL, MAX_WRAPPING_KEYS};
use crate::crdt::NodeId;
use crate::crypto::Secret32;
use crate::gossip::{ExchangeId, Peer};
use crate::state::{View, WrappingKey, WrappingKeyId};
use crate::time::{Tick, Wall};

/// The pause between two attempts to fetch the same key.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The longest pause between two requests for a key that no record names.
const MAX_GUESS_INTERVAL: Duration = Duration::from_secs(64);
/// The delay before our record names a fetched key, so that one new version can name several.
const ANNOUNCE_DELAY: Duration = Duration::from_millis(500);
/// A node without a wrapping key waits this long for a peer with a lower id to create one.
const KEY_CREATION_DELAY: Duration = Duration::from_secs(2);
/// A node that still encrypts with an older key this long after a newer one was created reports that in its record.
const LATE_USE_DELAY: Duration = Duration::from_secs(3600);
/// It renews the report at this interval.
const LATE_USE_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// Each node may request one key in `RATE_LIMIT_REFILL_INTERVAL`, and up to `RATE_LIMIT_BURST` at once.
const RATE_LIMIT_REFILL_INTERVAL: Duration = Duration::from_millis(500);
const RATE_LIMIT_BURST: u32 = 2 * MAX_WRAPPING_KEYS as u32;

/// The wrapping keys that this node has, and the open requests for others.
#[derive(Default)]
pub(crate) struct WrappingState {
    secrets: BTreeMap<WrappingKeyId, Secret32>,
    /// The keys that the replicated state names, oldest first, including those that this node does not have.
    listed_keys: Vec<(Wall, WrappingKeyId)>,
    in_flight: BTreeMap<ExchangeId, KeyFetch>,
    /// The time since which this node has keys that its record does not name.
    unannounced_since: Option<Tick>,
    next_fetch_at: BTreeMap<WrappingKeyId, Tick>,
    /// For each key that a peer did not have: when it last responded so, and how long to wait from then.
    guess_pauses: BTreeMap<WrappingKeyId, (Tick, Duration)>,
    rate_limits: BTreeMap<NodeId, (u32, Tick)>,
}

/// An open request to one node for some keys.
pub(crate) struct KeyFetch {
    /// The keys.
    pub ids: Vec<WrappingKeyId>,
    /// The node.
    pub node: NodeId,
    /// When it is given up.
    pub until: Tick,
}

impl WrappingState {
    /// Adds a wrapping key to those that this node holds.
    pub(crate) fn insert(&mut self, id: WrappingKeyId, secret: Secret32) {
        self.secrets.insert(id, secret);
        self.guess_pauses.remove(&id);
    }

    /// Returns true if this node has the key.
    pub(crate) fn contains(&self, id: WrappingKeyId) -> bool {
        self.secrets.contains_key(&id)
    }

    /// Returns true if this node has every named key, and its record names all of them.
    pub(crate) fn is_idle(&self) -> bool {
        self.unannounced_since.is_none() && self.listed_keys.iter().all(|(_, id)| self.secrets.contains_key(id))
    }

    /// Returns true if this node has to create a wrapping key, because it has none and cannot serve without one.
    ///
    /// Every node must fetch each additional key, so a needless one is expensive. For up to two heartbeats, the node
    /// waits for reachable peers that may have a key. If none of them has one, as in a new cluster, the node with the
    /// lowest id creates it, and the others give it a head start of [`KEY_CREATION_DELAY`].
    pub(crate) fn must_create_key(&self, context: &ReplicaContext<'_>) -> bool {
        let &ReplicaContext { now, head, gossip, .. } = context;
        let age = now.tick.since(context.started_at);
        let may_wait = age < head.config.gossip.heartbeat * 2;
        let has_key = |peer: &Peer| {
            let record = head.nodes.get(&peer.node);
            record.is_some_and(|record| head.wrapping_keys().any(|(id, _)| record.wrapping.contains(&id)))
        };
        let may_hold = |peer: &Peer| !peer.has_sent_message() || peer.is_ahead(head) || has_key(peer);
        let goes_first = |peer: &Peer| age < KEY_CREATION_DELAY && peer.node < context.node_id();
        let expects_key =
            || gossip.peers.values().any(|peer| peer.is_reachable() && (may_hold(peer) || goes_first(peer)));
        // All keys were replaced a moment ago, and the new one is on its way.
        let is_coming = self.listed_keys.last().is_some_and(|(created, id)| {
            let is_fetching = !self.in_flight.is_empty() && created.after(KEY_CREATION_DELAY) > now.wall;
            // A relay can deliver the ID before the record that shows which node to request the key from.
            let awaits_record = created.distance(now.wall) < KEY_CREATION_DELAY
                && !head.nodes.values().any(|record| record.wrapping.contains(id));
            is_fetching || awaits_record
        });
        head.wrapping.keys.is_empty() && !is_coming && !(may_wait && expects_key())
    }

    /// Reads which keys the replicated state names. Returns those that this node also has, newest first.
    pub(crate) fn refresh_keys(&mut self, view: &View) -> Vec<WrappingKey> {
        self.listed_keys = view.wrapping_keys().map(|(id, meta)| (meta.created, id)).collect();
        self.listed_keys.compact_sort();
        let available = self.listed_keys.iter().rev().filter_map(|(created, id)| {
            let secret = self.secrets.get(id)?;
            let known = view.wrapping.get(*id).filter(|known| known.created == *created);
            Some(known.cloned().unwrap_or_else(|| WrappingKey::new(*id, *created, secret.clone())))
        });
        available.collect()
    }

    /// Returns true once if, a while ago, this node fetched keys that its record does not name yet. Every new version of the record
    /// goes to all nodes, so it names several keys at once.
    pub(crate) fn take_due_announcement(&mut self, now: Tick) -> bool {
        self.unannounced_since.take_if(|since| now.since(*since) >= ANNOUNCE_DELAY).is_some()
    }

    /// Records that this node's record names all wrapping keys that it has.
    pub(crate) fn mark_announced(&mut self) {
        self.unannounced_since = None;
    }

    /// Records that a wrapping key was fetched that this node's record does not name.
    pub(crate) fn record_fetch(&mut self, now: Tick) {
        self.unannounced_since.get_or_insert(now);
    }

    /// The number of keys that a node may get now, if it requests `keys` of them.
    pub(crate) fn allowed_key_count(&mut self, node: NodeId, keys: usize, now: Tick) -> usize {
        let (left, since) = self.rate_limits.entry(node).or_insert((RATE_LIMIT_BURST, now));
        let earned = now.since(*since).as_millis() / RATE_LIMIT_REFILL_INTERVAL.as_millis();
        if earned > 0 {
            *left = left.saturating_add(u32::try_from(earned).unwrap_or(u32::MAX)).min(RATE_LIMIT_BURST);
            *since = now;
        }
        let allowed = u32::try_from(keys).unwrap_or(u32::MAX).min(*left);
        *left -= allowed;
        allowed as usize
    }

    /// Records a request for keys that is being sent.
    pub(crate) fn begin_fetch(&mut self, exchange: ExchangeId, fetch: KeyFetch, now: Tick) {
        self.next_fetch_at.extend(fetch.ids.iter().map(|id| (*id, now.after(RETRY_INTERVAL))));
        self.in_flight.insert(exchange, fetch);
    }

    /// Removes and returns the request for wrapping keys that this exchange carried.
    pub(crate) fn end_fetch(&mut self, exchange: ExchangeId) -> Option<KeyFetch> {
        self.in_flight.remove(&exchange)
    }

    /// Records that a peer has responded without a requested key. Its last copy may be lost, so the pause doubles.
    pub(crate) fn record_missing_key(&mut self, id: WrappingKeyId, now: Tick) {
        self.guess_pauses.retain(|id, _| self.listed_keys.iter().any(|(_, listed)| listed == id));
        let pause =
            self.guess_pauses.get(&id).map_or(RETRY_INTERVAL, |(_, pause)| MAX_GUESS_INTERVAL.min(*pause * 2));
        self.guess_pauses.insert(id, (now, pause));
    }

    /// Returns true if the key may now be requested from a peer whose record does not name it.
    pub(crate) fn may_guess(&self, id: WrappingKeyId, now: Tick) -> bool {
        self.guess_pauses.get(&id).is_none_or(|(since, pause)| since.after(*pause) <= now)
    }

    /// Gives up the requests that take too long.
    pub(crate) fn expire_fetches(&mut self, now: Tick) {
        self.in_flight.retain(|_, fetch| fetch.until > now);
    }

    /// Returns true if the exchange is a request for keys.
    pub(crate) fn is_key_fetch(&self, exchange: ExchangeId) -> bool {
        self.in_flight.contains_key(&exchange)
    }

    /// Returns true if a request for the key is open.
    pub(crate) fn is_in_flight(&self, id: WrappingKeyId) -> bool {
        self.in_flight.values().any(|fetch| fetch.ids.contains(&id))
    }

    /// The named keys that this node lacks and may request now.
    pub(crate) fn keys_to_fetch(&self, now: Tick) -> Vec<WrappingKeyId> {
        self.listed_keys.iter().map(|(_, id)| *id).filter(|id| self.should_fetch(*id, now)).collect()
    }

    /// Returns true if this node lacks the key and may request it now.
    pub(crate) fn should_fetch(&self, id: WrappingKeyId, now: Tick) -> bool {
        let early = || self.next_fetch_at.get(&id).is_some_and(|at| *at > now);
        !self.secrets.contains_key(&id) && !self.is_in_flight(id) && !early()
    }

    /// The key that encrypts new cookies, if a newer one should have replaced it and this node's record lacks a recent
    /// report of that.
    pub(crate) fn unrecorded_late_use(&self, view: &View, now: Wall) -> Option<WrappingKeyId> {
        let current = encryption_key(view)?.id;
        let (created, _) = self.listed_keys.iter().skip_while(|(_, id)| *id != current).nth(1)?;
        let is_recent = |&(id, at): &(WrappingKeyId, Wall)| id == current && at.distance(now) < LATE_USE_INTERVAL;
        let is_recorded = view.nodes.get(&view.identity.node)?.wrapping_used.iter().any(is_recent);
        (created.after(LATE_USE_DELAY) <= now && !is_recorded).then_some(current)
    }

    /// The late uses of keys that the next version of this node's record reports, latest first.
    pub(crate) fn late_uses(&self, view: &View, now: Wall) -> Vec<(WrappingKeyId, Wall)> {
        let renewed = self.unrecorded_late_use(view, now);
        let recorded = view.nodes.get(&view.identity.node).into_iter().flat_map(|own| &own.wrapping_used);
        let kept = recorded.filter(|(id, _)| Some(*id) != renewed && view.wrapping.get(*id).is_some());
        renewed.map(|id| (id, now)).into_iter().chain(kept.copied()).take(MAX_WRAPPING_KEYS).collect()
    }

    /// Removes and returns the names of keys that nothing valid is encrypted with any more, because a newer key has
    /// replaced them for longer than sessions and refresh tokens last.
    pub(crate) fn take_expired_keys(&mut self, view: &View, now: Wall) -> Vec<WrappingKeyId> {
        let config = &view.config;
        let slack = config.tokens.session_ttl.max(MAX_CREDENTIAL_TTL) + config.gossip.max_clock_drift * 2;
        let Some(current) = encryption_key(view) else { return Vec::new() };

        // A newer key counts only if this node has it. If all nodes that had it are lost, nothing is encrypted with it.
        // Nor does one count that a reachable peer lacks, because that peer may not have learned of it yet.
        let is_mature = |&(created, id): &(Wall, WrappingKeyId)| {
            created.after(slack) <= now
                && self.secrets.contains_key(&id)
                && (created, id) <= (current.created, current.id)
        };
        let newest = self.listed_keys.iter().rposition(is_mature).unwrap_or(0);

        // A report from a clock that was far ahead must not keep a key for years.
        let was_used_recently = |id: WrappingKeyId| {
            let mut uses = view.nodes.values().flat_map(|record| &record.wrapping_used);
            uses.any(|&(used, at)| used == id && at.distance(now) < slack + LATE_USE_INTERVAL)
        };
        self.listed_keys.extract_if(..newest, |(_, id)| !was_used_recently(*id)).map(|(_, id)| id).collect()
    }

    /// Removes and returns the keys that neither the pending nor the durable state names.
    pub(crate) fn take_unreferenced_keys(&mut self, durable: &View) -> Vec<WrappingKeyId> {
        let is_named = |id: &WrappingKeyId| self.listed_keys.iter().any(|(_, named)| named == id);
        let mut gone: Vec<WrappingKeyId> = self.secrets.keys().filter(|id| !is_named(id)).copied().collect();
        if !gone.is_empty() {
            // Until the removal is on disk, a crash would restore a state that still needs the key.
            let durable: Vec<WrappingKeyId> = durable.wrapping_keys().map(|(id, _)| id).collect();
            gone.retain(|id| !durable.contains(id));
        }
        gone.iter().for_each(|id| {
            self.secrets.remove(id);
        });
        gone
    }
}

fn encryption_key(view: &View) -> Option<&WrappingKey> {
    view.wrapping.keys.get(view.wrapping.sealing?)
}

/// The key that encrypts new cookies, by its index: the newest one that every reachable peer has, or else the newest.
pub(crate) fn encryption_key_index(context: &ReplicaContext<'_>) -> Option<usize> {
    let &ReplicaContext { head, gossip, .. } = context;
    let answering = gossip.peers.values().filter(|peer| peer.is_reachable() && peer.has_sent_message());
    let shared = |key: &WrappingKey| {
        let has_key = |peer: &Peer| head.nodes.get(&peer.node).is_none_or(|record| record.wrapping.contains(&key.id));
        answering.clone().all(has_key)
    };
    let keys = &head.wrapping.keys;
    keys.iter().position(shared).or(if keys.is_empty() { None } else { Some(0) })
}
