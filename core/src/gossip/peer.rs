//! The gossip state for one peer: the data that it is known to have, the round in progress, and retry timing. The
//! peer may have more data than is recorded here, so this state can safely be discarded at any time.

use std::sync::Arc;
use std::time::Duration;

use super::PeerStats;
use super::compose::SentSummary;
use super::delta::{AbortedTransfer, OutgoingDelta};
use super::hedge::Hedge;
use super::knowledge::PeerKnowledge;
use super::one_way::LinkDirections;
use super::probe::ProbeState;
use super::reachability::Reachability;
use crate::config::MAX_PART_CELLS;
use crate::crdt::{ArrivalCursor, Digest, Incarnation, MAX_SEQ, NodeId, ReplicaId, VersionVector};
use crate::gossip::ExchangeId;
use crate::mutants::{mutate, perform};
use crate::state::{NodeRecord, View};
use crate::time::{Tick, Wall};
use crate::wire::message::Nonce;

/// The number of version vectors remembered for each peer. Messages of concurrent rounds refer to them by number.
pub(super) const REMEMBERED_VECTORS: usize = 4;

/// One peer, as this replica sees it.
pub struct Peer {
    /// The peer's node id.
    pub node: NodeId,
    /// The address to connect to.
    pub address: Arc<str>,
    /// The incarnation that sent the last message.
    pub(super) incarnation: Option<Incarnation>,
    /// What this replica knows about the peer's current incarnation.
    pub(super) known: PeerKnowledge,
    pub(super) audit: super::audit::AuditProgress,
    /// The number of cells in one part of a delta, adapted to what the peer's link can carry within a round.
    pub(super) part_cells: usize,
    /// The parameters of the last delta computed for this peer.
    pub(super) last_delta: LastDelta,
    /// The last delta transfer from this peer that was abandoned.
    pub(super) aborted_transfer: Option<AbortedTransfer>,
    /// The position at which the next offer of records starts, if they do not all fit into one message.
    pub(super) next_record_offset: usize,
    /// True if the peer's root digest differed from ours although the version vectors were equal.
    pub(super) diverged: bool,
    /// The open round that this replica started.
    pub(super) open_round: Option<OpenRound>,
    pub(super) hedge: Hedge,
    /// Until this time, the unanswered request of a hedged round may still reach the peer, which would presume that its
    /// reply is delivered. Our requests set `resync` meanwhile.
    pub(super) resync_until: Tick,
    pub(super) probe: ProbeState,
    pub(super) directions: LinkDirections,
    /// The time of the last message from the peer.
    pub last_exchange: Option<Tick>,
    /// No round starts before this time. It is set after a failure.
    pub(super) not_before: Tick,
    /// The end of the shortest pause after the latest failed round.
    pub(super) earliest_retry: Tick,
    /// Start a round as soon as none is open and `not_before` has passed.
    pub urgent: bool,
    /// True if something changed during the open round, so that another round must follow it.
    pub(super) push_again: bool,
    /// The number of consecutive rounds that made no progress although something was left to send.
    pub(super) rounds_without_progress: u32,
    /// Whether the peer can be reached, and takes part in rounds.
    pub(super) reachability: Reachability,
    /// The number of the peer's frames that were accepted and whose replies still wait for the disk.
    pub(super) pending_replies: u32,
    /// True if the peer's current incarnation has had the same expiring entries as this replica since our start.
    pub(super) has_matched_entries: bool,
    /// When this replica last had all the data of the peer, at a time when the peer's database was not marked as unconfirmed.
    pub(super) confirmed_at: Option<Tick>,
    /// Like `confirmed_at`, but also set by a peer that waits after a long absence.
    pub(super) has_synchronized: bool,
    /// True if this replica waits for a confirmation that the peer could give, but its last message did not.
    pub(super) is_confirmation_due: bool,
    /// True if that confirmation would clear this node's `unconfirmed` mark.
    pub(super) can_confirm_database: bool,
    /// Counters.
    pub stats: PeerStats,
}

/// A gossip round that this replica has started and that has not ended.
#[derive(Clone, Debug)]
pub struct OpenRound {
    /// The id of the exchange.
    pub exchange: ExchangeId,
    /// The time when the request was sent.
    pub sent: Tick,
    /// The time when the round counts as failed. It has no limit while a received reply waits for the disk.
    pub until: Tick,
    /// The nonce that the reply to this request must echo.
    pub nonce: Nonce,
    /// The data that the peer has once the round has succeeded.
    pub(super) contents: SentSummary,
    /// Our durable view when the request was sent.
    pub(super) view: Arc<View>,
    /// True if the peer may have answered a hedged request first, and omits the entries of that reply from this one.
    pub(super) may_be_overtaken: bool,
}

impl OpenRound {
    /// Returns true if the reply has arrived, and waits for the disk.
    pub(super) fn has_reply(&self) -> bool {
        self.until == Tick(u64::MAX)
    }
}

/// The parameters of the last delta computed for a peer. Deltas from one view differ if their base vectors or part
/// sizes do, so each needs its own number.
#[derive(Clone, Debug, Default)]
pub(super) struct LastDelta {
    view_number: u64,
    base: VersionVector,
    part_cells: usize,
    /// The limit on bytes for all of its parts, or `None` if that changed between them.
    part_bytes: Option<usize>,
    count: u64,
}

impl LastDelta {
    /// Bits of the number that distinguish the cuts of one view.
    const COUNTER_BITS: u32 = 12;

    /// The number under which messages currently refer to this view.
    pub(super) fn current_number(&self, view: u64) -> u64 {
        (view << LastDelta::COUNTER_BITS) | if self.view_number == view { self.count } else { 0 }
    }

    /// The number of a delta cut from `view` for `base`, in parts of this size. The number is reused if view, base and
    /// part size are those of the last cut.
    pub(super) fn assign_number(
        &mut self,
        view: u64,
        base: &VersionVector,
        part_cells: usize,
        part_bytes: usize,
    ) -> u64 {
        let part_bytes = Some(part_bytes);
        let is_same = (&self.base, self.part_cells, self.part_bytes) == (base, part_cells, part_bytes);
        let max_count = (1 << LastDelta::COUNTER_BITS) - 1;
        let count = match self.view_number == view {
            false => 0,
            true if is_same => self.count,
            true => (self.count + 1).min(max_count),
        };
        *self = LastDelta { view_number: view, base: base.clone(), part_cells, part_bytes, count };
        self.current_number(view)
    }

    /// Records the limit on bytes for the next part. A cut whose limit changed cannot be repeated, so its number is not
    /// reused.
    pub(super) fn record_part_bytes(&mut self, part_bytes: usize) {
        self.part_bytes = self.part_bytes.filter(|bytes| *bytes == part_bytes);
    }
}

impl Peer {
    /// A peer about which nothing is known yet.
    pub fn new(node: NodeId, address: Arc<str>, now: Tick) -> Peer {
        Peer {
            node,
            stats: PeerStats { address: address.clone(), ..PeerStats::default() },
            address,
            incarnation: None,
            known: PeerKnowledge::default(),
            audit: Default::default(),
            part_cells: MAX_PART_CELLS,
            last_delta: LastDelta::default(),
            aborted_transfer: None,
            next_record_offset: 0,
            diverged: false,
            open_round: None,
            hedge: Hedge::None,
            resync_until: now,
            probe: ProbeState::new(now),
            directions: LinkDirections::new(now),
            last_exchange: None,
            not_before: now,
            earliest_retry: now,
            urgent: true,
            push_again: false,
            rounds_without_progress: 0,
            reachability: Reachability::new(now),
            pending_replies: 0,
            has_matched_entries: false,
            confirmed_at: None,
            has_synchronized: false,
            is_confirmation_due: false,
            can_confirm_database: false,
        }
    }

    /// The version vector that the peer last sent, or `None` if it has not sent one yet.
    pub fn vector(&self) -> Option<&VersionVector> {
        mutate!(PresumedIsSaid, {
            if self.known.presumed_vector.is_some() {
                return self.known.presumed_vector.as_ref();
            }
        });
        self.known.received_vectors.back().map(|(_, vector)| vector)
    }

    /// Returns true if a delta from the peer is incomplete.
    pub(crate) fn is_staging(&self) -> bool {
        self.known.incoming.is_some()
    }

    /// The number of parts of that delta that have arrived.
    pub(crate) fn staged_parts(&self) -> u32 {
        self.known.incoming.as_ref().map_or(0, |staging| staging.next)
    }

    /// The vector of that delta.
    pub(crate) fn staged_vector(&self) -> Option<&VersionVector> {
        self.known.incoming.as_ref().map(|staging| &staging.vector)
    }

    /// The exchange of the open round.
    pub(crate) fn open_exchange(&self) -> Option<ExchangeId> {
        self.open_round.as_ref().map(|round| round.exchange)
    }

    /// The incarnation that sent the last message.
    pub fn incarnation(&self) -> Option<Incarnation> {
        self.incarnation
    }

    /// The version of this node's record that the peer last reported.
    pub(crate) fn our_record(&self) -> u64 {
        self.known.our_record_version
    }

    /// Returns true if the peer's root digest differed from ours although the version vectors were equal.
    pub(crate) fn has_diverged(&self) -> bool {
        self.diverged
    }

    /// Returns true if the peer has held the same expiring entries as this replica at some time since this incarnation of ours began.
    pub fn has_agreed(&self) -> bool {
        self.has_matched_entries
    }

    /// Forgets that the peer held the same expiring entries. Needed when entries were purged too early, because the peer may still
    /// hold them.
    pub(crate) fn forget_agreement(&mut self) {
        self.has_matched_entries = false;
        (self.confirmed_at, self.has_synchronized, self.urgent) = (None, false, true);
        // The comparison ignored entries below a purge mark that may have been lowered since.
        self.known.reconciled_digests = None;
    }

    /// Returns true if this replica had all the data of the peer since its own clock last jumped, while the peer was not
    /// marked as unconfirmed.
    pub(crate) fn has_synchronized(&self) -> bool {
        self.has_synchronized
    }

    /// The purge mark in the peer's last message.
    pub(crate) fn purge_mark(&self) -> Option<Wall> {
        self.known.purge_mark
    }

    /// Returns true if this replica had all the data of the peer at or after `since`, while the peer was not marked as
    /// unconfirmed.
    pub(crate) fn has_confirmed(&self, since: Tick) -> bool {
        self.confirmed_at.is_some_and(|at| at >= since)
    }

    /// Returns true if at least `count` of the peer's requests wait for their replies.
    pub(crate) fn has_pending_requests(&self, count: u32) -> bool {
        self.pending_replies >= count
    }

    /// Counts an accepted request whose reply is pending.
    pub fn record_request(&mut self) {
        self.pending_replies += 1;
    }

    /// Records that a pending request has been answered.
    pub fn record_response(&mut self) {
        self.pending_replies = self.pending_replies.saturating_sub(1);
    }

    /// Takes the last abandoned delta transfer from this peer, so that it is reported only once.
    pub(crate) fn take_aborted_transfer(&mut self) -> Option<AbortedTransfer> {
        self.aborted_transfer.take()
    }

    /// Returns true if the peer has sent a message since this replica started.
    pub(crate) fn has_sent_message(&self) -> bool {
        self.incarnation.is_some()
    }

    /// Returns true if the peer lacks cells, revocations or audit entries of this view. Data in our last reply counts as received.
    pub(crate) fn lacks_data(&self, view: &View) -> bool {
        let ours = view.cells.vector();
        let known = |vector: &VersionVector| vector.covers(ours);
        !(self.vector().is_some_and(known) || self.known.presumed_vector.as_ref().is_some_and(known))
            || self.known.arrivals < view.entries.arrivals_end()
            || self.lacks_audit_entries(view)
    }

    /// Returns true if the peer lacks records of this view. If the peer has not listed its records, only our own
    /// record is considered.
    pub(super) fn lacks_records(&self, view: &View) -> bool {
        if !self.known.records_listed {
            return view
                .nodes
                .get(&view.identity.node)
                .is_some_and(|own| self.known.our_record_version < own.version);
        }
        let mut current = view.nodes.values();
        current.any(|record| !self.has_record_or_newer(record))
            || view.former.values().any(|record| !self.has_record(record))
    }

    /// Returns true if the peer has a newer record of some node than this view.
    pub(super) fn has_newer_records(&self, view: &View) -> bool {
        let held = |node: NodeId| view.nodes.get(&node).map_or(0, |record| record.version);
        self.known.records.iter().any(|(node, version)| *version > held(*node))
    }

    /// Returns true if the peer has this record or a later one of the same node.
    pub(super) fn has_record_or_newer(&self, record: &NodeRecord) -> bool {
        let known = self.known.records.range((record.node, record.version)..).next();
        known.is_some_and(|(node, _)| *node == record.node)
    }

    /// Returns true if the peer has exactly this record.
    pub(super) fn has_record(&self, record: &NodeRecord) -> bool {
        self.known.records.contains(&(record.node, record.version))
    }

    /// Returns true if the peer has ops that this view lacks.
    pub fn is_ahead(&self, view: &View) -> bool {
        self.vector().is_some_and(|theirs| !view.cells.vector().covers(theirs))
    }

    /// Returns true if this view contains everything that the peer had when it sent its last message. Otherwise,
    /// missing data may still arrive.
    pub(crate) fn has_sent_all(&self, view: &View) -> bool {
        !self.is_ahead(view) && !self.known.has_more_arrivals
    }

    /// Returns true if the peer has not yet acknowledged all ops that this replica wrote.
    pub(super) fn lacks_local_ops(&self, view: &View) -> bool {
        let own = ReplicaId { node: view.identity.node, incarnation: view.identity.incarnation };
        let ours = view.cells.vector();
        self.vector().is_none_or(|theirs| theirs.get(own) < ours.get(own))
    }

    /// Returns true if neither side has anything left to send.
    pub fn is_equal(&self, view: &View, record_digest: Digest) -> bool {
        self.has_sent_message()
            && !self.lacks_data(view)
            && !self.is_ahead(view)
            && !self.known.needs_full_vector
            && self.known.incoming.is_none()
            && self.known.record_digest == Some(record_digest)
            && !self.known.compare_epochs
            && self.known.pending_epochs.is_empty()
    }

    /// Returns true if the peer's records have this digest.
    pub(crate) fn agrees_on_records(&self, digest: Digest) -> bool {
        self.known.record_digest == Some(digest)
    }

    /// Returns true if the last message from the peer is older than the heartbeat.
    pub(crate) fn is_quiet_for(&self, heartbeat: Duration, now: Tick) -> bool {
        self.last_exchange.is_none_or(|last| now.since(last) >= heartbeat)
    }

    /// Records that one of our messages has certainly arrived. Expiring entries before its start may have been in an earlier reply
    /// that is lost, so they are sent again unless the peer has confirmed them.
    pub(super) fn acknowledge_arrivals(&mut self, sent: &SentSummary) {
        if sent.since <= self.known.arrivals_acked {
            self.known.arrivals_acked = self.known.arrivals_acked.max(sent.arrivals);
            self.known.arrivals = self.known.arrivals.max(sent.arrivals);
        } else {
            self.known.arrivals = self.known.arrivals_acked;
        }
    }

    /// Returns true if the peer has acknowledged all ops of this vector and all revocations up to this cursor.
    pub(crate) fn has_acknowledged(&self, vector: &VersionVector, arrivals: ArrivalCursor) -> bool {
        let held = mutate!(SentCountsAsHeld, self.known.arrivals_acked, { self.known.arrivals });
        held >= arrivals && self.vector().is_some_and(|theirs| theirs.covers(vector))
    }

    /// Returns true if the peer's last message was full of expiring entries, so that more may follow.
    pub fn has_more_arrivals(&self) -> bool {
        self.known.has_more_arrivals
    }

    /// The number of our ops that the peer has not acknowledged.
    pub fn lag(&self, view: &View) -> u64 {
        let known = self.vector().cloned().unwrap_or_default();
        let ours = view.cells.vector().changes_since(&known);
        let written = ours.into_iter().filter(|(_, seq)| *seq < MAX_SEQ);
        written.map(|(replica, seq)| seq.saturating_sub(known.get(replica))).sum()
    }

    /// The number of changes to our expiring entries that the peer has not acknowledged.
    pub(crate) fn entry_lag(&self, view: &View) -> u64 {
        view.entries.arrivals_end().0.saturating_sub(self.known.arrivals_acked.0)
    }

    /// Returns true if the peer has acknowledged all ops and expiring entries of this view.
    pub(crate) fn has_acknowledged_view(&self, view: &View) -> bool {
        self.has_acknowledged(view.cells.vector(), view.entries.arrivals_end())
    }

    /// Returns true while the peer is receiving a full sync or a large delta from this node. A peer that has stopped
    /// responding, or has obtained the data elsewhere, is not, although its transfer is kept for a while.
    pub(crate) fn is_receiving_bulk_transfer(&self, round_timeout: Duration, now: Tick) -> bool {
        let is_needed = |outgoing: &&OutgoingDelta| !self.vector().is_some_and(|has| has.covers(outgoing.vector()));
        let outgoing = self.known.outgoing.as_ref().filter(is_needed);
        self.failures_since_contact() <= 1
            && outgoing.is_some_and(|outgoing| outgoing.is_bulk_transfer_under_way(round_timeout * 2, now))
    }

    /// Gives up deltas that make no progress or are no longer needed.
    pub(crate) fn abort_stuck_transfers(&mut self, held: &VersionVector, now: Tick) {
        if self.known.outgoing.as_ref().is_some_and(|outgoing| outgoing.is_stuck(now)) {
            self.known.outgoing = None;
        }
        if self.known.incoming.as_ref().is_some_and(|staging| staging.is_stuck(now) || staging.is_covered_by(held)) {
            self.discard_staged_delta();
        }
    }

    /// Discards the staged delta and remembers its loss.
    pub(super) fn discard_staged_delta(&mut self) {
        let staging = self.known.incoming.take();
        self.aborted_transfer = staging.and_then(|staging| staging.lost_progress()).or(self.aborted_transfer);
    }

    /// Discards everything known about the peer's former incarnation.
    pub(super) fn begin_incarnation(&mut self, incarnation: Incarnation) {
        self.incarnation = Some(incarnation);
        self.reachability.failures_despite_contact = 0;
        self.directions.reset_outbound();
        self.has_matched_entries = false;
        // A restarted peer may have lost data, for example by restoring a backup, so its earlier acknowledgements no
        // longer count.
        perform!(FormerIncarnationAcknowledges, {
            self.discard_staged_delta();
            self.known = PeerKnowledge::default();
        });
    }
}
