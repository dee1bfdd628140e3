//! The gossip schedule: intervals, heartbeats, pushes after a change, and backoff. It decides when to contact which
//! peer and opens no rounds itself.
//!
//! With at most `PUSH_PEERS` peers, an author pushes to all of them, so relaying would only multiply frames. A node
//! that the author cannot reach receives the change within one interval. In larger clusters, immediate relaying lets a
//! hundred nodes that start together learn all records in half a minute.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

use super::compose::SentSummary;
use super::peer::{OpenRound, Peer};
use super::probe::ProbeBudget;
use super::{ExchangeId, Stats};
use crate::compact::CompactSort;
use crate::config::GossipConfig;
use crate::crdt::{Digest, NodeId};
use crate::state::{Activity, View};
use crate::time::Tick;
use crate::wire::message::Nonce;

/// A local change is pushed to at most this many peers at once. In a larger cluster, nodes that receive the change
/// push it on.
pub const PUSH_PEERS: usize = 8;
/// Changes that no caller waits for are batched, and pushed within this time.
pub const BATCHED_PUSH_DELAY: Duration = Duration::from_secs(2);
/// While the cluster status is being viewed, each peer is contacted at least this often.
const WATCH_INTERVAL: Duration = Duration::from_secs(4);
/// The maximum number of concurrent rounds.
pub(crate) const MAX_OPEN_ROUNDS: usize = 64;

/// The reason why the replica wants to be woken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WakeReason {
    /// The next gossip interval begins.
    Interval,
    /// A change must be pushed.
    Push,
    /// An open round times out.
    RoundTimeout,
    /// A caller has waited long enough for data from peers.
    PullTimeout,
    /// A write concern times out.
    ConcernTimeout,
    /// A forwarded claim of an authorization code has to be repeated or given up.
    ClaimTimeout,
    /// Periodic maintenance is due, such as key rotation and purging.
    Upkeep,
    /// A peer that does not respond must be probed.
    Probe,
}

/// All peers, and the schedule of rounds with them.
pub struct Gossip {
    /// The peers.
    pub peers: BTreeMap<NodeId, Peer>,
    /// Counters for all peers together.
    pub stats: Stats,
    pub(super) probe_budget: ProbeBudget,
    next_interval: Tick,
    push_at: Option<Tick>,
    next_exchange: u64,
    rng: ChaCha8Rng,
}

impl Gossip {
    /// A schedule without peers. The seed determines all of its random choices.
    pub fn new(seed: [u8; 32], config: &GossipConfig, now: Tick) -> Gossip {
        let mut gossip = Gossip {
            peers: BTreeMap::new(),
            stats: Stats::default(),
            probe_budget: ProbeBudget::default(),
            next_interval: now,
            push_at: None,
            next_exchange: 0,
            rng: ChaCha8Rng::from_seed(seed),
        };
        gossip.next_interval = now.after(gossip.add_jitter(config.interval / 2));
        gossip
    }

    /// Adds a peer, or updates its address.
    pub fn add_peer(&mut self, node: NodeId, address: &Arc<str>, now: Tick) {
        let peer = self.peers.entry(node).or_insert_with(|| Peer::new(node, address.clone(), now));
        if peer.address != *address {
            peer.address = address.clone();
            peer.stats.address = address.clone();
        }
    }

    /// Schedules a push to peers within `delay`, because something changed here.
    pub fn push_within(&mut self, delay: Duration, now: Tick) {
        let at = now.after(delay);
        // Keep the earlier deadline, so that a stream of changes cannot postpone the push indefinitely.
        self.push_at = Some(self.push_at.map_or(at, |earlier| earlier.min(at)));
    }

    /// Returns true if merged changes must be pushed on. With this many peers, the author of a change cannot push it
    /// to all of them.
    pub(crate) fn must_relay(&self) -> bool {
        self.peers.len() > PUSH_PEERS
    }

    /// The next time at which the replica must wake, and the reason.
    pub fn deadline(&self) -> (Tick, WakeReason) {
        let interval = (self.next_interval, WakeReason::Interval);
        let push = self.push_at.map(|at| (at, WakeReason::Push));
        let timeouts =
            self.peers.values().filter_map(|peer| Some((peer.open_round.as_ref()?.until, WakeReason::RoundTimeout)));
        let probe = self.next_probe().map(|(at, _)| (at, WakeReason::Probe));
        timeouts.chain(push).chain(probe).chain([interval]).min_by_key(|(at, _)| *at).unwrap_or(interval)
    }

    /// Returns true if no round has to be opened or ended now, which is the case after most events.
    pub fn is_idle(&self, now: Tick) -> bool {
        let needs_action = |peer: &Peer| match &peer.open_round {
            Some(round) => round.until <= now,
            None => peer.urgent && peer.not_before <= now,
        };
        self.next_interval > now && self.push_at.is_none_or(|at| at > now) && !self.peers.values().any(needs_action)
    }

    /// Returns the peers with which to open a round now, and counts skipped rounds.
    ///
    /// `awaited` means that a caller is waiting for a change to replicate. The result then includes peers that
    /// received the change only in a reply, because they would otherwise not acknowledge it until the next heartbeat.
    pub fn due_peers(&mut self, view: &View, record_digest: Digest, awaited: bool, now: Tick) -> Vec<NodeId> {
        let config = &view.config.gossip;
        let mut due = Vec::new();
        if self.push_at.is_some_and(|at| at <= now) {
            self.push_at = None;
            due = self.push_targets(view, record_digest, awaited, now);
            self.stats.pushes += due.len() as u64;
        }
        if self.next_interval <= now {
            self.next_interval = now.after(self.add_jitter(config.interval));
            for node in self.choose_peers(config.fanout, now) {
                if !self.can_skip_round(node, view, record_digest, now) {
                    due.push(node);
                }
            }
        }
        let urgent = self.peers.values().filter(|peer| peer.urgent && peer.can_open_round(now));
        due.extend(urgent.map(|peer| peer.node));
        due.sort_unstable();
        due.dedup();
        let open = self.peers.values().filter(|peer| peer.open_round.is_some()).count();
        due.truncate(MAX_OPEN_ROUNDS.saturating_sub(open));
        due
    }

    /// Records that a round with this peer was opened.
    pub fn start_round(
        &mut self,
        node: NodeId,
        mut contents: SentSummary,
        nonce: Nonce,
        view: &Arc<View>,
        now: Tick,
    ) -> ExchangeId {
        let exchange = self.next_exchange_id();
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.urgent = false;
            contents.is_bulk |= peer.hedge.has_failed();
            let until = now.after(view.config.gossip.round_timeout);
            peer.open_round = Some(OpenRound {
                exchange,
                sent: now,
                until,
                nonce,
                contents,
                view: view.clone(),
                may_be_overtaken: false,
            });
        }
        exchange
    }

    /// A new id for an exchange.
    pub(crate) fn next_exchange_id(&mut self) -> ExchangeId {
        self.next_exchange += 1;
        ExchangeId(self.next_exchange)
    }

    /// The peer of the open round with this exchange id.
    pub fn in_flight(&self, exchange: ExchangeId) -> Option<NodeId> {
        let is_match = |peer: &&Peer| peer.open_round.as_ref().is_some_and(|round| round.exchange == exchange);
        self.peers.values().find(is_match).map(|peer| peer.node)
    }

    /// Records that the reply to an open round has arrived. Returns the peer, the nonce of our request and the time when it was
    /// sent. From now on the round cannot time out, however long the disk takes.
    pub fn record_reply(&mut self, exchange: ExchangeId) -> Option<(NodeId, Nonce, Tick)> {
        self.peers.values_mut().for_each(|peer| peer.resolve_hedge(exchange));
        let node = self.in_flight(exchange)?;
        let round = self.peers.get_mut(&node)?.open_round.as_mut()?;
        round.until = Tick(u64::MAX);
        Some((node, round.nonce, round.sent))
    }

    /// Ends a round successfully.
    pub fn complete_round(&mut self, node: NodeId, exchange: ExchangeId, now: Tick) -> Option<OpenRound> {
        let peer = self.peers.get_mut(&node)?;
        let round = peer.open_round.take_if(|round| round.exchange == exchange)?;
        peer.acknowledge_arrivals(&round.contents);
        if !peer.known.records_listed {
            peer.assume_records_delivered(round.contents.records.iter().copied()); // Otherwise the peer lists its records.
        }
        if peer.known.outgoing.is_none() {
            peer.known.window.record_ack(now); // The parts of a delta are acknowledged individually.
        }
        peer.hedge.record_successful_round();
        peer.probe.record_successful_round(now.since(round.sent));
        peer.stats.failures = 0;
        peer.stats.round_trip = Some(now.since(round.sent));
        peer.not_before = now;
        self.stats.rounds_completed += 1;
        Some(round)
    }

    /// Ends a round that failed. The pause before the next one grows with each failure, up to the heartbeat.
    pub(crate) fn fail_round(&mut self, node: NodeId, config: &GossipConfig, now: Tick) {
        self.stats.rounds_failed += 1;
        let failures = self.peers.get(&node).map_or(0, |peer| peer.stats.failures);
        // A peer that has just restarted may reject a request as stale. Failures from before its last message must not delay the
        // confirmation of a marked database.
        let confirming = self.peers.get(&node).filter(|peer| peer.can_confirm_database);
        let doublings = confirming.map_or(failures, Peer::failures_since_contact);
        let backoff = config.interval.saturating_mul(1 << doublings.min(10)).min(config.heartbeat);
        let backoff = self.add_jitter(backoff);
        if let Some(peer) = self.peers.get_mut(&node) {
            let sent = peer.open_round.take().map_or(now, |round| round.sent);
            let waited = now.since(sent);
            peer.hedge.record_failed_round();
            peer.probe.record_failed_round(sent, waited > config.round_timeout / 2);
            peer.record_failure_duration(waited, now);
            // Only a slow failure suggests that the message was too large for the link.
            if waited > config.round_timeout / 2 {
                peer.known.window.shrink();
            }
            peer.urgent |= std::mem::take(&mut peer.push_again);
            peer.stats.failures = failures.saturating_add(1);
            (peer.not_before, peer.earliest_retry) = (now.after(backoff), now.after(config.interval));
            peer.assume_request_lost(now);
        }
    }

    /// Whether to ask this peer to pause its large delta. Peers usually offer a node that is catching up nearly the same
    /// cells, so only the peer that was fastest at first continues.
    pub(crate) fn should_pause_delta(&self, node: NodeId, view: &View, now: Tick) -> bool {
        // If the fastest peer stops, the pause must end well before this node gives up on the paused one.
        let timeout = view.config.gossip.round_timeout.min(view.config.gossip.heartbeat);
        let rank = |peer: &Peer| Some((peer.known.incoming.as_ref()?.active_large_since(timeout, now)?, peer.node));
        let staging = self.peers.get(&node).and_then(|peer| peer.known.incoming.as_ref());
        let Some(staging) = staging.filter(|staging| staging.may_pause(now) && !view.may(Activity::Validate)) else {
            return false;
        };

        // Peers on two sides of a partition can offer different cells. A pause would then only delay them.
        let missing_ops = staging.vector.count_ops_beyond(view.cells.vector());
        let fastest = self.peers.values().filter_map(rank).min().filter(|(_, first)| *first != node);
        fastest
            .and_then(|(_, first)| self.peers.get(&first)?.staged_vector())
            .is_some_and(|offered| staging.vector.count_ops_beyond(offered) <= missing_ops / 2)
    }

    /// The peers whose open round has timed out.
    pub(crate) fn timed_out_peers(&self, now: Tick) -> Vec<NodeId> {
        let is_overdue = |peer: &&Peer| peer.open_round.as_ref().is_some_and(|round| round.until <= now);
        self.peers.values().filter(is_overdue).map(|peer| peer.node).collect()
    }

    /// Schedules rounds with reachable peers for which `lags` returns true. It limits the number of open rounds and
    /// contacts no peer twice within `interval`.
    pub fn contact_lagging(&mut self, lags: impl Fn(&Peer) -> bool, interval: Duration, now: Tick) {
        let open = self.peers.values().filter(|peer| peer.open_round.is_some() || peer.urgent).count();
        let is_due =
            |peer: &&mut Peer| peer.can_open_round(now) && peer.is_reachable() && peer.is_quiet_for(interval, now);
        let due = self.peers.values_mut().filter(|peer| lags(peer)).filter(is_due);
        due.take(PUSH_PEERS.saturating_sub(open)).for_each(|peer| peer.urgent = true);
    }

    /// Contacts each peer at least once per [`WATCH_INTERVAL`], even if it is unreachable. Called while the cluster
    /// status is being viewed.
    pub(crate) fn poll_all_peers(&mut self, now: Tick) {
        for peer in self.peers.values_mut().filter(|peer| !peer.is_reachable()) {
            (peer.urgent, peer.not_before) = (true, peer.not_before.min(now.after(WATCH_INTERVAL)));
        }
        self.contact_lagging(|_| true, WATCH_INTERVAL, now);
    }

    /// Ends the backoff of peers that have returned, because a caller waits for their acknowledgments.
    pub(crate) fn retry_returned_peers(&mut self, now: Tick) {
        let returned = self.peers.values_mut().filter(|peer| peer.may_be_serving() && peer.not_before > now);
        returned.for_each(|peer| peer.schedule_urgent_round(false, now));
    }

    /// Shortens every backoff, because a caller may need a peer whose link has healed since its last round.
    pub(crate) fn retry_failed_peers(&mut self, now: Tick) {
        for peer in self.peers.values_mut().filter(|peer| peer.not_before > now) {
            (peer.urgent, peer.not_before) = (true, peer.not_before.min(peer.earliest_retry));
        }
    }

    /// Contacts all peers at once, because only they can confirm a clock that is in doubt.
    pub(crate) fn doubt_clock(&mut self) {
        self.peers.values_mut().for_each(Peer::request_clock_confirmation);
    }

    /// Drops the votes that peers have not renewed. Rounds are retried once per heartbeat, so one may be lost.
    pub(crate) fn expire_clock_votes(&mut self, config: &GossipConfig, now: Tick) {
        let lifetime = (config.heartbeat + config.interval + config.round_timeout) * 2;
        for peer in self.peers.values_mut() {
            let is_expired = peer.clock_vote().is_some_and(|vote| now.since(vote.received_at) > lifetime);
            if is_expired {
                peer.refuse_clock(false);
            }
        }
    }

    /// Selects random peers to ask now. Peers that have answered or sent a message since their last failure come first.
    pub(crate) fn select_peers_to_query(&mut self, count: usize) -> Vec<NodeId> {
        let rank = |peer: &Peer| (!peer.may_be_serving(), peer.stats.failures);
        let mut candidates = Vec::from_iter(self.peers.values().map(|peer| (rank(peer), peer.node)));
        self.shuffle(&mut candidates);
        // The sort is stable, so peers of equal rank stay in random order.
        candidates.compact_sort_by_key(|(rank, _)| *rank);
        candidates.into_iter().take(count).map(|(_, node)| node).collect()
    }

    fn push_targets(&mut self, view: &View, record_digest: Digest, awaited: bool, now: Tick) -> Vec<NodeId> {
        let mut targets: Vec<NodeId> = Vec::new();
        let owes_ack = |peer: &Peer| {
            !peer.has_acknowledged(view.cells.vector(), view.entries.arrivals_end())
                || !peer.has_audit_entries(view.recent_audit.last_number())
        };
        let lacks = |peer: &&mut Peer| {
            peer.lacks_data(view) || peer.known.record_digest != Some(record_digest) || (awaited && owes_ack(peer))
        };
        for peer in self.peers.values_mut().filter(lacks) {
            if peer.open_round.is_some() {
                // The open round may have been composed before this change, and only one round per peer can be open.
                peer.push_again = true;
            } else if peer.not_before <= now {
                targets.push(peer.node);
            }
        }
        self.shuffle(&mut targets);
        targets.truncate(PUSH_PEERS);
        targets
    }

    /// Selects random peers with which a round may be opened.
    fn choose_peers(&mut self, count: usize, now: Tick) -> Vec<NodeId> {
        let mut available: Vec<NodeId> =
            self.peers.values().filter(|peer| peer.can_open_round(now)).map(|peer| peer.node).collect();
        self.shuffle(&mut available);
        available.truncate(count.max(1));
        available
    }

    /// Returns true if this peer needs no round in this interval, because it has the same data and was in contact
    /// within the heartbeat.
    fn can_skip_round(&mut self, node: NodeId, view: &View, record_digest: Digest, now: Tick) -> bool {
        let heartbeat = view.config.gossip.heartbeat;
        let needs_round = |peer: &Peer| {
            peer.is_quiet_for(heartbeat, now)
                || peer.is_confirmation_due
                // Only a reply can show that an idle peer's backlog has ended.
                || peer.has_more_arrivals()
                // Data sent in a reply counts as lag, and a failure is reported, until a round succeeds.
                || !peer.has_acknowledged_view(view)
                || !peer.is_reachable()
                || !peer.has_contact_since_doubt()
                || peer.is_behind_one_way_link()
                || peer.needs_link_check(&view.config.gossip, now)
        };
        let equal = |peer: &&mut Peer| peer.is_equal(view, record_digest) && !needs_round(peer);
        let Some(peer) = self.peers.get_mut(&node).filter(equal) else {
            return false;
        };
        peer.stats.skips += 1;
        self.stats.skips += 1;
        true
    }

    /// Changes a duration by up to ten per cent, so that nodes that started together do not stay in step.
    fn add_jitter(&mut self, delay: Duration) -> Duration {
        let per_mille = 900 + self.rng.next_u32() % 201;
        delay * per_mille / 1000
    }

    fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = self.rng.next_u64() % (last as u64 + 1);
            items.swap(last, other as usize);
        }
    }
}

impl Peer {
    /// Contacts the peer as soon as possible, even after a failure. If `lacks_records` is set, the message lists our record
    /// versions, so that the peer sends the records that we lack.
    pub(crate) fn schedule_urgent_round(&mut self, lacks_records: bool, now: Tick) {
        self.urgent = true;
        self.not_before = now;
        self.known.record_list_sent &= !lacks_records;
    }

    /// Returns true if a round with this peer may be opened now.
    pub(crate) fn can_open_round(&self, now: Tick) -> bool {
        self.open_round.is_none() && self.not_before <= now
    }

    /// Makes the next request repeat the contents of the last one.
    pub(super) fn assume_request_lost(&mut self, now: Tick) {
        // The lost message may have carried the list of record versions.
        self.known.record_list_sent = false;
        if let Some(outgoing) = self.known.outgoing.as_mut().filter(|outgoing| !outgoing.is_pulled(now)) {
            outgoing.rewind_last_part();
        }
    }
}
