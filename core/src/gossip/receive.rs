//! Processes a gossip message from a peer: updates the per-peer state, and returns the data for the replica to merge.

use super::announcement::{Announcement, VectorAge};
use super::compose::{LocalState, SentSummary, expiring_digest};
use super::delta::{IncomingDelta, PartOutcome, ReceivedDelta};
use super::epochs::{ALL_SPANS, EpochPage};
use super::joint;
use super::peer::{OpenRound, Peer, REMEMBERED_VECTORS};
use crate::config::Thresholds;
use crate::crdt::{Digest, Incarnation, MAX_ARRIVALS_AT_ONCE, VersionVector};
use crate::fault::Reject;
use crate::state::{EntryId, EntryKind, TimedAuditEntry, View};
use crate::time::{Tick, Wall};
use crate::wire::message::{DeltaPart, Message, RawRecord, WireEntry};

/// A received message, with the incarnations of both sides.
pub struct IncomingMessage {
    /// The sender's incarnation.
    pub incarnation: Incarnation,
    /// This node's incarnation.
    pub own: Incarnation,
    /// The message.
    pub message: Message,
    /// The time of receipt.
    pub now: Tick,
}

/// The parts of a message that the replica has to merge before it replies or continues the round.
#[derive(Default)]
pub struct ReceivedData {
    /// A delta that is complete.
    pub complete: Option<ReceivedDelta>,
    /// Node records, not yet validated.
    pub records: Vec<RawRecord>,
    /// New or changed expiring entries.
    pub arrivals: Vec<WireEntry>,
    /// Audit entries to store.
    pub audit_entries: Vec<TimedAuditEntry>,
    /// The digests to compare after the merge.
    pub after: PeerDigests,
}

/// The sender's digests. They are compared with our state after the sender's data has been merged.
#[derive(Default)]
pub struct PeerDigests {
    /// The sender's incarnation. It can end while the message waits for the disk.
    incarnation: Incarnation,
    /// The digest of the sender's records.
    records: Digest,
    /// True if the message carried part of a delta. `root` then describes the state from which that delta was cut.
    has_part: bool,
    /// True if that delta was cut for a former incarnation of this node, so that `root` may be older than this boot.
    is_outdated: bool,
    /// The number of the message, or of that delta.
    number: u64,
    /// The sender's root digest, and the vector that it belongs to.
    root: Option<(VersionVector, Digest)>,
    /// The sender's digests by bucket, if it sent them.
    buckets: Vec<Digest>,
    /// The sender's digest of the expiring sets.
    expiring: Digest,
    /// The kinds of expiring entries that the sender knows.
    kinds: u64,
    /// True if the message contained no expiring entries.
    has_no_arrivals: bool,
    /// True if the message was a request that set `resync` or began an incarnation.
    requests_resync: bool,
    /// True if it waits after a long absence.
    is_absent: bool,
    /// Its purge mark.
    purge_mark: Wall,
    /// The sender's digests by epoch, if it sent them.
    epochs: Option<EpochPage>,
    /// The redemptions of codes in a request. The reply counts toward their quorum.
    redemptions: Vec<WireEntry>,
    /// The number of the message's last audit entry, to acknowledge once it is durable.
    audit: Option<u64>,
}

impl PeerDigests {
    fn vector_age(&self) -> VectorAge {
        if self.root.is_none() || self.is_outdated {
            VectorAge::Unreadable
        } else if self.has_part {
            VectorAge::Delta(self.number)
        } else {
            VectorAge::Current
        }
    }
}

impl Peer {
    /// Updates the peer's state from a message, and returns the data to merge.
    ///
    /// # Errors
    /// [`Reject::Forged`] if the message contradicts itself. What the message reported about
    /// the sender's own state is kept.
    pub fn receive(&mut self, incoming: IncomingMessage) -> Result<ReceivedData, Reject> {
        self.receive_with(incoming, &Thresholds::DEFAULT)
    }

    /// Like [`receive`](Self::receive), with the configured thresholds.
    pub(crate) fn receive_with(
        &mut self,
        incoming: IncomingMessage,
        thresholds: &Thresholds,
    ) -> Result<ReceivedData, Reject> {
        let IncomingMessage { incarnation, own, mut message, now } = incoming;
        // The peer is reachable, so the backoff ends. If it rejected this node before, it may admit it now.
        self.not_before = self.not_before.min(now);
        self.urgent |= self.rejects_us(now);
        let is_new_incarnation = self.incarnation != Some(incarnation);
        if is_new_incarnation {
            self.begin_incarnation(incarnation);
            self.discard_pending_acknowledgement(&message);
        }
        self.record_contact(now);
        self.last_exchange = Some(now);
        // The message reports the peer's actual vector, which replaces our assumption about it.
        self.known.presumed_vector = None;
        let mut is_outdated = false;
        if message.your_incarnation != own {
            // The message is addressed to a previous incarnation of this node, or to none. Its references to our
            // numbers are no longer valid, and its delta was computed for a disk that may have contained more data
            // than ours.
            message.heard = 0;
            message.want = None;
            is_outdated = message.part.take().is_some();
            (message.your_record, message.audit_stored) = (0, 0);
        }
        let may_lack_entries = self.may_lack_entries(&message);
        if may_lack_entries && message.part.is_some() {
            // Cells must not overtake the revocations that precede them. The next round fetches both.
            message.part = Some(DeltaPart::placeholder());
        }
        let audit_entries = self.receive_audit_entries(&message);
        self.receive_summaries(&message);
        let vector = self.receive_vector(&message);
        let carries_part = message.part.is_some();
        self.known.needs_full_vector = vector.is_none();
        self.receive_acknowledgement(&message, now);
        self.known.purge_mark = vector.as_ref().map(|_| message.purge_mark);
        let root = vector.clone().map(|vector| (vector, message.digest));
        let complete = match message.part.zip(vector) {
            Some((part, vector)) => self.stage_delta_part(message.number, &vector, part, thresholds, now)?,
            None => None, // If a part lacks its vector, our next message asks for the full vector.
        };
        if !carries_part && self.known.incoming.as_ref().is_some_and(|staging| staging.number <= message.number) {
            self.discard_staged_delta(); // The sender has abandoned the staged delta.
        }
        let is_redemption = |arrival: &&WireEntry| arrival.kind == EntryKind::REDEMPTION && message.answers.is_none();
        let range = message.epoch_range.unwrap_or(ALL_SPANS);
        let after = PeerDigests {
            incarnation,
            audit: message.audit_entries.last().map(|(number, _)| *number),
            redemptions: message.arrivals.iter().filter(is_redemption).cloned().collect(),
            records: message.record_digest,
            has_part: carries_part || is_outdated,
            is_outdated,
            number: message.number,
            root,
            buckets: message.buckets,
            expiring: message.expiring,
            kinds: message.kinds,
            has_no_arrivals: message.arrivals.is_empty() && !may_lack_entries,
            requests_resync: (message.resync || is_new_incarnation) && message.answers.is_none(),
            is_absent: message.is_absent,
            purge_mark: message.purge_mark,
            epochs: message.epochs.map(|digests| EpochPage { digests, range }),
        };
        Ok(ReceivedData { complete, records: message.records, arrivals: message.arrivals, audit_entries, after })
    }

    /// Handles the first message of a new incarnation. An earlier reply that still waits for the disk came from the
    /// former one, so it must acknowledge nothing when its round ends.
    fn discard_pending_acknowledgement(&mut self, first: &Message) {
        if let Some(round) = &mut self.open_round
            && round.has_reply()
            && first.answers != Some(round.nonce)
        {
            round.contents = SentSummary::default();
        }
    }

    /// Returns true if the peer has begun another incarnation since it sent these digests.
    fn has_restarted_since(&self, comparison: &PeerDigests) -> bool {
        self.incarnation != Some(comparison.incarnation)
    }

    /// Stores what a message reports about the peer's records and its backlog of expiring entries.
    fn receive_summaries(&mut self, message: &Message) {
        self.known.our_record_version = self.known.our_record_version.max(message.your_record);
        self.known.may_lack_address = false;
        // If the peer's records have changed, its last list of versions is no longer complete.
        self.known.records_listed &= self.known.record_digest == Some(message.record_digest);
        self.known.record_digest = Some(message.record_digest);
        self.stats.state = Some(joint(message.digest, message.record_digest, message.expiring));
        if !message.record_versions.is_empty() {
            self.known.records = message.record_versions.iter().copied().collect();
            self.known.records_listed = true;
        }
        // An overtaken message does not show that the backlog has ended. An idle peer's messages share one number.
        let round = self.open_round.as_ref().map(|round| round.nonce);
        let has_later_number = self.known.received_vectors.back().is_none_or(|(number, _)| *number < message.number);
        let answers_later_round = round.is_some() && message.answers == round && round != self.known.backlog_round;
        if message.has_more_arrivals || message.arrivals.len() >= MAX_ARRIVALS_AT_ONCE {
            (self.known.has_more_arrivals, self.known.backlog_round) = (true, round);
        } else if has_later_number || answers_later_round {
            self.known.has_more_arrivals = false;
        }
        self.record_backlog_progress(message);
    }

    /// After a failed round, the peer repeats its unacknowledged entries. Replies that advance through them count as
    /// progress although they add nothing, because the missing entries come last.
    fn record_backlog_progress(&mut self, message: &Message) {
        if message.has_more_arrivals && message.answers.is_some() {
            let position = message.arrivals.first().map(|entry| EntryId::new(entry.kind, entry.id));
            if std::mem::replace(&mut self.known.backlog_position, position) != position {
                self.record_progress();
            }
        }
    }

    /// Compares the digests after a merge. Returns true if the peer holds different cells under an equal version vector.
    pub fn compare_digests(&mut self, local: &LocalState<'_>, comparison: &PeerDigests) -> bool {
        self.compare_message(local, comparison);
        self.diverged
    }

    /// Compares the digests after a merge, and returns what the message has shown about the peer's data.
    pub(crate) fn compare_message(&mut self, local: &LocalState<'_>, comparison: &PeerDigests) -> Announcement {
        let view = local.view;
        if comparison.requests_resync {
            // While this request waited for the disk, the reply to a duplicate or to a former incarnation may have
            // advanced the cursor again.
            self.known.arrivals = self.known.arrivals_acked;
        }
        self.known.records_differ = self.known.record_digest.is_some_and(|theirs| theirs != local.record_digest);
        let redemptions = comparison.redemptions.iter().map(|it| (EntryId::new(it.kind, it.id), &it.value));
        let contested = redemptions.filter(|(id, value)| view.entries.get(id) != Some(*value));
        self.known.conflicting_redemptions = contested.map(|(id, _)| id).collect();
        if let Some(number) = comparison.audit
            && !self.has_restarted_since(comparison)
        {
            self.known.audit_stored = self.known.audit_stored.max(number);
        }
        let has_entries = self.compare_expiring(local, comparison);
        // Equal record digests prove that the peer's record in our view is the one it had when it sent this message.
        let has_records = comparison.records == local.record_digest;
        let has_cells = comparison.root.as_ref().is_some_and(|(vector, _)| view.cells.vector().covers(vector));
        // While the peer fetches a large delta, our messages carry that delta's vector and cannot acknowledge the peer's
        // cells. Another round would only make it repeat them.
        let is_round_useful = !self.is_pulling_the_rest(view, local.now);
        let is_unmarked = view.recovery_mark_of(self.node).is_none();
        // Entries are compared only above both purge marks, and a fast clock may have left the peer's in the future.
        let wall = view.read.wall.after(local.now.since(view.read.tick));
        let is_complete = comparison.purge_mark <= wall.after(view.config.gossip.max_clock_drift * 3);
        if has_entries && has_records && has_cells && is_unmarked && is_complete {
            match comparison.has_part {
                // The vector in such a message belongs to the delta's snapshot, which may be old. Confirmation needs
                // another round.
                true => self.urgent |= local.awaits_confirmation && is_round_useful,
                false if comparison.is_absent => self.has_synchronized = true,
                false => (self.confirmed_at, self.has_synchronized) = (Some(local.now), true),
            }
        }
        self.is_confirmation_due = local.awaits_confirmation && is_unmarked && !self.has_confirmed(local.now);
        self.can_confirm_database = self.is_confirmation_due && view.own_recovery_mark().is_some();
        self.compare_roots(view, comparison);

        Announcement {
            vector: comparison.root.as_ref().map(|(vector, _)| vector.clone()).unwrap_or_default(),
            age: comparison.vector_age(),
            has_entries,
            has_records: has_records || (self.known.records_listed && !self.has_newer_records(view)),
            has_backlog: self.known.has_more_arrivals && !has_entries,
        }
    }

    fn compare_roots(&mut self, view: &View, comparison: &PeerDigests) {
        // Root digests are comparable only if both sides have applied the same operations.
        if let Some((vector, root)) = &comparison.root
            && vector == view.cells.vector()
        {
            self.diverged = *root != view.cells.root();
            if !self.diverged {
                self.stats.diverging_buckets = None;
            } else if !comparison.buckets.is_empty() {
                let pairs = view.cells.buckets().into_iter().zip(&comparison.buckets);
                self.stats.diverging_buckets = Some(pairs.filter(|(ours, theirs)| ours != *theirs).count());
            }
        }
    }

    /// Compares the digests of the expiring entries. If they differ, and no entries on their way explain it, both sides send one
    /// digest for each epoch, and then the entries of the epochs that differ. Returns true if this node has all of
    /// the peer's entries.
    fn compare_expiring(&mut self, local: &LocalState<'_>, comparison: &PeerDigests) -> bool {
        let entries = &local.view.entries;
        let common = local.kinds & comparison.kinds;
        let is_common = |kind: u8| common & EntryKind(kind).bit() != 0;
        let ours = if common == local.kinds { local.expiring } else { expiring_digest(local.view, common) };
        let pair = (comparison.expiring, ours);
        if self.has_restarted_since(comparison) {
            // The peer may have lost these entries, so its former digest acknowledges nothing.
            return pair.0 == pair.1;
        }

        if common != comparison.kinds && comparison.epochs.is_none() {
            self.known.compare_epochs = false; // The peer knows more kinds than this node, so only the peer can compare.
            self.has_matched_entries |= comparison.has_no_arrivals;
            return comparison.has_no_arrivals;
        } else if pair.0 == pair.1 {
            // Equal digests prove that the peer has all of our entries, even without an acknowledgement.
            self.has_matched_entries = true;
            self.known.arrivals = entries.arrivals_end();
            self.known.arrivals_acked = self.known.arrivals;
            self.known.compare_epochs = false;
            self.known.next_epoch_page = None;
            self.known.pending_epochs.clear();
        } else if let Some(theirs) = &comparison.epochs {
            let differing = entries.differing_epochs(&theirs.digests, comparison.purge_mark, is_common);
            self.record_differing_epochs(local, &theirs.range, differing, pair);
        } else {
            // Entries that we have yet to send may explain the difference, so compare by epoch only after they are
            // sent.
            self.known.compare_epochs =
                self.known.arrivals >= entries.arrivals_end() && self.known.reconciled_digests != Some(pair);
        }
        self.known.compare_epochs |= self.known.next_epoch_page.is_some();
        pair.0 == pair.1 || self.known.reconciled_digests == Some(pair)
    }

    /// Decides whether another round with this peer must follow at once. It must if something changed here during this round, or if
    /// either side lacks data that was written here or was held here when the round was opened. Data that other nodes sent in the
    /// meantime can wait for its authors or for the next interval, unless `eager` is set. After a few rounds in a row without
    /// progress, no other follows.
    pub fn needs_another_round(
        &mut self,
        round: &OpenRound,
        view: &View,
        record_digest: Digest,
        eager: bool,
    ) -> bool {
        let has_updates = std::mem::take(&mut self.push_again);
        if self.is_equal(view, record_digest) && !self.known.has_more_arrivals {
            self.rounds_without_progress = 0;
            return false;
        }
        if !(has_updates || eager || self.has_more_to_sync(round, view)) {
            self.rounds_without_progress = 0;
            return false;
        }
        if !has_updates && self.is_pulling_the_rest(view, round.sent) && !self.has_changes_after_last_part(view) {
            return false;
        }
        // A sender that has replied with a part waits for the next request, even if that part arrived too early to be
        // staged. The earlier rounds may have made no progress only because the transfer was paused.
        let needed = self.known.incoming.as_mut().filter(|staging| !staging.is_covered_by(view.cells.vector()));
        if needed.is_some_and(|staging| std::mem::take(&mut staging.has_gap)) {
            self.record_progress();
        }
        self.rounds_without_progress = self.rounds_without_progress.saturating_add(1);
        has_updates || self.rounds_without_progress <= 3
    }

    /// Whether the peer's own rounds are fetching a large delta, and a round of this node would add nothing to them.
    fn is_pulling_the_rest(&self, view: &View, now: Tick) -> bool {
        let pulled = self.known.outgoing.as_ref().filter(|outgoing| outgoing.is_pulled(now));
        pulled.zip(self.vector()).is_some_and(|(outgoing, theirs)| !theirs.covers(outgoing.vector()))
            && self.known.arrivals_acked >= view.entries.arrivals_end()
            && self.known.incoming.is_none()
            && self.has_sent_all(view)
    }

    /// Whether a delta was sent completely, but lacks newer changes. They were not announced, so the peer stops pulling.
    fn has_changes_after_last_part(&self, view: &View) -> bool {
        let sent = self.known.outgoing.as_ref().filter(|outgoing| outgoing.is_sent());
        sent.is_some_and(|outgoing| !outgoing.vector().covers(view.cells.vector()))
    }

    /// Whether this round left something to send, in either direction.
    fn has_more_to_sync(&self, round: &OpenRound, view: &View) -> bool {
        self.known.needs_full_vector
            || self.known.incoming.is_some()
            || self.known.compare_epochs
            || !self.known.pending_epochs.is_empty()
            || self.known.has_more_arrivals
            || self.is_ahead(view)
            || self.lacks_local_ops(view)
            || self.lacks_data(&round.view)
            || self.lacks_records(&round.view)
            || (round.contents.listed && self.has_newer_records(view))
    }

    /// Returns true while our messages carry the vector of a large delta, and so cannot acknowledge the peer's cells.
    pub(crate) fn has_large_outgoing_delta(&self) -> bool {
        self.known.outgoing.as_ref().is_some_and(|outgoing| outgoing.is_large())
    }

    /// Records that data was merged. This distinguishes a long exchange from one that makes no progress.
    pub fn record_progress(&mut self) {
        self.rounds_without_progress = 0;
    }

    /// The sender's whole vector, or `None` if the message is relative to a vector that is not remembered here.
    fn receive_vector(&mut self, message: &Message) -> Option<VersionVector> {
        let mut vector = match message.base {
            0 => VersionVector::new(),
            base => self.known.received_vectors.iter().find(|(number, _)| *number == base)?.1.clone(),
        };
        vector.extend(message.changes.iter().copied());
        // Messages of concurrent rounds can arrive out of order, and an older vector must not become the latest.
        if self.known.received_vectors.back().is_none_or(|(number, _)| *number < message.number) {
            self.known.received_vectors.push_back((message.number, vector.clone()));
            if self.known.received_vectors.len() > REMEMBERED_VECTORS {
                self.known.received_vectors.pop_front();
            }
        }
        Some(vector)
    }

    fn receive_acknowledgement(&mut self, message: &Message, now: Tick) {
        // An expulsion notice completes the round, but its sender has discarded the data in the request.
        let is_notice = message.base == u64::MAX;
        if let Some(round) =
            self.open_round.as_mut().filter(|round| is_notice && message.answers == Some(round.nonce))
        {
            round.contents = SentSummary::default();
        }

        if self.known.sent_vectors.iter().any(|(sent_number, _)| *sent_number == message.heard) {
            self.known.acked_vector_number = self.known.acked_vector_number.max(message.heard);
        }
        // The peer has no vector to use as a base, so send the full vector and repeat the unacknowledged entries.
        if message.resync || message.heard == 0 {
            self.known.acked_vector_number = 0;
            self.known.arrivals = self.known.arrivals_acked;
        }
        let acknowledged = self.known.acked_vector_number;
        // Later messages are relative to the acknowledged vector, so older ones are no longer needed.
        self.known.sent_vectors.retain(|(sent_number, _)| *sent_number >= acknowledged);
        (self.known.wants_pause, self.known.may_miss_replies) = (message.wants_pause, message.resync);
        if self.known.outgoing.as_mut().is_some_and(|outgoing| outgoing.apply_want(message, now)) {
            self.known.window.record_ack(now);
            self.rounds_without_progress = 0;
        }
    }

    fn stage_delta_part(
        &mut self,
        number: u64,
        vector: &VersionVector,
        part: DeltaPart,
        thresholds: &Thresholds,
        now: Tick,
    ) -> Result<Option<ReceivedDelta>, Reject> {
        if self.known.incoming.as_ref().is_none_or(|staging| staging.number < number) {
            self.discard_staged_delta();
            self.known.incoming = Some(IncomingDelta::new(number, vector.clone(), now).with_thresholds(thresholds));
        }
        // A part of an earlier delta was overtaken, and must not restart the transfer that has replaced it.
        let Some(staging) = self.known.incoming.as_mut().filter(|staging| staging.number == number) else {
            return Ok(None);
        };
        match staging.stage_part(vector, part, now) {
            Ok(PartOutcome::Last) => Ok(self.known.incoming.take().map(IncomingDelta::into_delta)),
            Ok(PartOutcome::Part) => {
                self.rounds_without_progress = 0;
                Ok(None)
            }
            Ok(PartOutcome::Nothing) => Ok(None),
            Err(reject) => {
                self.discard_staged_delta();
                Err(reject)
            }
        }
    }
}
