//! Builds the next gossip message for a peer from a durable snapshot of the state. Only the per-peer gossip state is
//! modified.
//!
//! A record is 1.5 KB, and a peer usually has it from its author already. Nodes therefore first exchange lists of
//! record versions, which cost 26 bytes per node.

use imbl::OrdMap;

use super::delta::OutgoingDelta;
use super::epochs::ALL_SPANS;
use super::peer::{Peer, REMEMBERED_VECTORS};
use crate::config::{MAX_ARRIVALS_PER_FRAME, MAX_FORMER_INCARNATIONS, MAX_PART_CELLS, MAX_RECORDS_PER_FRAME};
use crate::crdt::{ArrivalCursor, Digest, Entry, MAX_ARRIVAL_BYTES, NodeId, ReplicaId, VersionVector};
use crate::mutants::mutate;
use crate::state::{EntryId, EntryKind, EntryValue, NodeRecord, View};
use crate::time::{Tick, Wall};
use crate::wire::mark::Mark;
use crate::wire::message::{DeltaPart, MAX_RECORD_VERSIONS, Message, RawRecord, WireEntry};

/// The most records in a frame that also carries the list of record versions, so that the records, the list and a part of a delta
/// always fit into one frame.
const MAX_RECORDS_WITH_LIST: usize = MAX_RECORDS_PER_FRAME / 2;
/// The most bytes of records in a frame.
const MAX_RECORD_BYTES_PER_FRAME: usize = 192 << 10;

/// This replica's durable state, as the input to a gossip round.
pub struct LocalState<'a> {
    /// The durable view.
    pub view: &'a View,
    /// The view's sequence number.
    pub number: u64,
    /// The digest of the (node, version) pairs of all records, including those of former incarnations.
    pub record_digest: Digest,
    /// The kinds of expiring entries that this build knows, a bit each.
    pub kinds: u64,
    /// The digest of all entries of the kinds in `kinds` above the purge mark.
    pub expiring: Digest,
    /// A mark for every entry of the view's vector.
    pub marks: &'a OrdMap<ReplicaId, Mark>,
    /// True while there is a divergence alarm. No full sync is sent then.
    pub alarmed: bool,
    /// True while this node waits for a peer to confirm its state.
    pub awaits_confirmation: bool,
    /// The current monotonic time.
    pub now: Tick,
}

/// The contents of a sent message other than cells, used to track what the peer has received.
#[derive(Clone, Debug, Default)]
pub struct SentSummary {
    /// The peer's position in this node's log of added or changed expiring entries.
    pub arrivals: ArrivalCursor,
    /// The position at which this message starts. Earlier arrivals may still be on their way.
    pub since: ArrivalCursor,
    /// Records, by their versions.
    pub records: Vec<(NodeId, u64)>,
    /// True if the message listed our record versions, so that the peer can send the records that we lack.
    pub listed: bool,
    /// The number of the last audit entry in the message, or 0.
    pub audit: u64,
    /// True if the message is a request that belongs to a large transfer in either direction, so that it may be slow.
    pub is_bulk: bool,
}

/// The expiring entries of one message.
struct ComposedArrivals {
    items: Vec<WireEntry>,
    /// The peer's position in the log of arrivals once it has received them.
    cursor: ArrivalCursor,
    /// True if further entries did not fit.
    has_more: bool,
}

impl Peer {
    /// The next request. Cells must not overtake the revocations that precede them, so a request with cells repeats the
    /// entries whose delivery is only presumed.
    pub(crate) fn compose_request(&mut self, local: &LocalState<'_>) -> (Message, SentSummary) {
        let lacks_cells = self.vector().is_some_and(|theirs| !theirs.covers(local.view.cells.vector()));
        if lacks_cells {
            self.known.arrivals = self.known.arrivals_acked;
        }
        self.refresh_outgoing(local);
        let is_pulled = self.known.outgoing.as_ref().is_some_and(|outgoing| outgoing.is_pulled(local.now));
        let (mut message, mut sent) = self.compose_message(local, is_pulled);
        // Lookups must not restart a transfer in progress, or a stream of them could keep it from finishing.
        let is_receiving = self.is_staging() || self.known.has_more_arrivals;
        message.resync |= self.known.resync_due_since.take().is_some() && !is_receiving;
        message.resync |= local.now < self.resync_until && !is_receiving;
        message.resync |= std::mem::take(&mut self.known.has_missed_reply);

        let is_sending_delta = self.known.outgoing.as_ref().is_some_and(|delta| delta.is_large() || !delta.is_sent());
        sent.is_bulk = is_receiving || is_sending_delta || message.has_more_arrivals;
        (message, sent)
    }

    /// Makes the next request ask for the expiring entries whose delivery the peer only presumes.
    pub(crate) fn request_unacknowledged_entries(&mut self, now: Tick) {
        self.known.resync_due_since.get_or_insert(now);
    }

    /// The start of the oldest entry lookup that waits for the next request.
    pub(crate) fn resync_due_since(&self) -> Option<Tick> {
        self.known.resync_due_since
    }

    /// Builds the next reply to this peer, with a summary of its contents.
    pub fn compose(&mut self, local: &LocalState<'_>) -> (Message, SentSummary) {
        self.refresh_outgoing(local);
        if let Some(outgoing) = self.known.outgoing.as_mut().filter(|_| !self.known.may_miss_replies) {
            outgoing.expect_pull(local.now.after(local.view.config.gossip.round_timeout));
        }
        self.compose_message(local, false)
    }

    fn compose_message(&mut self, local: &LocalState<'_>, omits_cells: bool) -> (Message, SentSummary) {
        let omits_cells = omits_cells
            || (self.known.wants_pause && self.known.outgoing.as_ref().is_some_and(OutgoingDelta::is_large));
        let max_cells = local.view.config.gossip.part_cells.min(self.part_cells);
        let max_bytes = self.known.window.bytes();
        self.last_delta.record_part_bytes(max_bytes);
        let sending = self.known.outgoing.as_mut().filter(|_| !omits_cells);
        let part = sending.and_then(|outgoing| outgoing.next_part(local.marks, max_cells, max_bytes));
        // Without a delta in progress, the message describes the current view. With one, it describes the view from
        // which the delta was computed.
        let (number, vector, digest) = match self.known.outgoing.as_ref() {
            Some(outgoing) => (outgoing.number, outgoing.vector().clone(), outgoing.digest),
            None => {
                let number = self.last_delta.current_number(local.number);
                (number, local.view.cells.vector().clone(), local.view.cells.root())
            }
        };
        let (base, changes) = self.vector_changes(number, &vector);
        self.record_sent_vector(number, vector);
        let since = self.known.arrivals;
        let ComposedArrivals { items, cursor: arrivals, has_more: has_more_arrivals } = self.compose_arrivals(local);
        let (records, record_versions, sent) = self.compose_records(local);
        // Only a message that filled the send window measures the link's capacity, so only such a message can enlarge
        // the window.
        if has_more_arrivals || !self.known.pending_epochs.is_empty() || part.as_ref().is_some_and(|part| !part.last)
        {
            self.known.window.record_full_message(local.view.config.gossip.round_timeout, local.now);
        }
        let listed = !record_versions.is_empty();
        let cells_out = part.as_ref().map_or(0, |part| part.cells.len() as u64);
        self.stats.cells_out += cells_out;
        let epochs = self.compose_epochs(local);
        let message = Message {
            number,
            base,
            your_incarnation: self.incarnation.unwrap_or_default(),
            heard: self.known.received_vectors.back().map_or(0, |(number, _)| *number),
            // If the last round failed, the peer's reply may be lost. The peer could then refer to a vector that never arrived
            // here.
            resync: self.known.needs_full_vector || self.stats.failures > 0,
            changes,
            digest,
            buckets: if self.diverged { local.view.cells.buckets().to_vec() } else { Vec::new() },
            part: part.or_else(|| omits_cells.then(DeltaPart::placeholder)),
            want: self.known.incoming.as_ref().map(|staging| (staging.number, staging.next)),
            records,
            record_digest: local.record_digest,
            record_versions,
            your_record: local.view.nodes.get(&self.node).map_or(0, |record| record.version),
            arrivals: items,
            kinds: local.kinds,
            expiring: local.expiring,
            purge_mark: local.view.entries.purge_mark(),
            epoch_range: epochs.as_ref().map(|page| page.range.clone()).filter(|range| *range != ALL_SPANS),
            epochs: epochs.map(|page| page.digests),
            has_more_arrivals,
            audit_entries: self.compose_audit_entries(local),
            audit_stored: self.known.audit_stored,
            ..Message::default()
        };
        let audit = message.audit_entries.last().map_or(0, |(number, _)| *number);
        (message, SentSummary { arrivals, since, records: sent, listed, audit, is_bulk: false })
    }

    /// Assumes that a reply arrives, since nothing acknowledges it. If it is lost, the peer's retry or the next heartbeat
    /// corrects this.
    pub(crate) fn assume_delivered(&mut self, local: &LocalState<'_>, sent: SentSummary) {
        let complete = self.known.outgoing.as_ref().is_none_or(OutgoingDelta::is_sent);
        if complete && self.vector().is_some() {
            let last_sent = self.known.sent_vectors.back().map(|(_, vector)| vector.clone());
            self.known.presumed_vector = last_sent.or_else(|| Some(local.view.cells.vector().clone()));
        }
        self.known.arrivals = self.known.arrivals.max(sent.arrivals);
        self.audit.presumed_delivered = sent.audit;
        self.assume_records_delivered(sent.records);
    }

    /// Makes the next messages smaller, because the last one could not be put into a frame.
    pub(crate) fn record_unsendable_message(&mut self) {
        self.known.window.shrink();
    }

    /// Includes this node's record, which has its address, in every request until the peer sends a message.
    pub(crate) fn repeat_address(&mut self) {
        self.known.may_lack_address = true;
    }

    /// Records that the peer has these versions of node records.
    pub(crate) fn assume_records_delivered(&mut self, records: impl IntoIterator<Item = (NodeId, u64)>) {
        for (node, version) in records {
            let is_new = self.known.records.insert((node, version));
            // Only a limited number of records exist per node, so a longer list contains obsolete versions.
            if is_new && self.known.records.range((node, 0)..=(node, u64::MAX)).count() > 1 + MAX_FORMER_INCARNATIONS
            {
                self.known.records.retain(|known| known.0 != node || known.1 >= version);
            }
        }
        if self.known.records.len() > MAX_RECORD_VERSIONS {
            self.known.records.clear(); // The peer named more nodes than can exist, so ask for its list again.
        }
    }

    /// Drops a delta that the peer no longer needs, and computes a new one if the peer lacks data.
    fn refresh_outgoing(&mut self, local: &LocalState<'_>) {
        self.drop_redundant_staging(local.view.cells.vector(), local.now);
        let Some(theirs) = self.vector().cloned() else {
            // A delta is relative to the peer's version vector, so none can be computed until the peer has sent it.
            return;
        };
        // A pulled delta stays after its last part, which a new cut could overtake. The peer would discard all parts.
        let obsolete = |outgoing: &OutgoingDelta| {
            theirs.covers(outgoing.vector())
                || (outgoing.is_sent() && !outgoing.is_pulled(local.now))
                || outgoing.is_mostly_redundant(&theirs)
                || outgoing.number < self.known.acked_vector_number
                || outgoing.is_stuck(local.now)
        };
        if self.known.outgoing.as_ref().is_some_and(obsolete) {
            self.known.outgoing = None;
            self.part_cells = (self.part_cells * 2).min(MAX_PART_CELLS);
        }
        // The lost part may be too large to arrive within the round timeout, so start again with parts of half the
        // size.
        if let Some(cells) = self.known.outgoing.as_ref().and_then(OutgoingDelta::too_large) {
            self.known.outgoing = None;
            self.part_cells = cells / 2;
        }
        // After a partition, the peer would otherwise act on an old state before it receives the current one.
        self.known.outgoing.take_if(|outgoing| outgoing.is_outdated(local.view.cells.vector()));
        // Avoid sending the cells of our last reply twice. The peer's next message shows whether they arrived.
        let presumed =
            self.known.presumed_vector.as_ref().is_some_and(|presumed| presumed.covers(local.view.cells.vector()));
        if self.known.outgoing.is_none() && !presumed {
            let cut = local.view.cells.cut_delta(&theirs);
            let refused = cut.is_full() && local.alarmed;
            if !cut.is_empty() && !refused {
                let root = local.view.cells.root();
                let number =
                    self.last_delta.assign_number(local.number, &theirs, self.part_cells, self.known.window.bytes());
                let config = &local.view.config.gossip;
                let delta = OutgoingDelta::new(number, root, cut, theirs, config.part_cells, local.now);
                self.known.outgoing = Some(delta.with_thresholds(&config.thresholds));
            }
        }
    }

    /// Gives up the delta that is being received if this replica has all of it by now. The peer learns this from the vector of
    /// our next message. A message with a part of a delta carries the vector of that delta, so our own delta is cut again if its
    /// vector is too old to show this, and if that costs less than the peer's repetitions.
    fn drop_redundant_staging(&mut self, held: &VersionVector, now: Tick) {
        let obsolete = self.known.incoming.as_ref().filter(|staging| staging.is_covered_by(held));
        let Some(staging) = mutate!(NeedlessDeltaAwaited, obsolete, { None }) else {
            return;
        };
        let is_kept = |outgoing: &OutgoingDelta| {
            staging.is_covered_by(outgoing.vector()) || outgoing.outweighs_repeating(&staging.vector, now)
        };
        self.known.outgoing.take_if(|outgoing| !is_kept(outgoing));
        self.discard_staged_delta();
    }

    /// The entries of `vector` that differ from the last vector that the peer acknowledged, and the number of that vector.
    fn vector_changes(&self, number: u64, vector: &VersionVector) -> (u64, Vec<(ReplicaId, u64)>) {
        let base = self
            .known
            .sent_vectors
            .iter()
            .find(|(sent_number, _)| *sent_number == self.known.acked_vector_number && *sent_number <= number);
        // After a failed round, the peer may have restarted and forgotten the base.
        match base.filter(|_| self.is_reachable()) {
            Some((base, known)) => (*base, vector.changes_since(known)),
            // Base 0 stands for the empty vector, so the peer can decode this without any shared state.
            None => (0, vector.iter().collect()),
        }
    }

    fn record_sent_vector(&mut self, number: u64, vector: VersionVector) {
        if self.known.sent_vectors.iter().any(|(sent_number, _)| *sent_number == number) {
            return;
        }
        self.known.sent_vectors.push_back((number, vector));
        if self.known.sent_vectors.len() > 2 * REMEMBERED_VECTORS {
            // Keep the acknowledged vector, because later messages are encoded relative to it.
            let acknowledged = self.known.acked_vector_number;
            if let Some(oldest) =
                self.known.sent_vectors.iter().position(|(sent_number, _)| *sent_number != acknowledged)
            {
                self.known.sent_vectors.remove(oldest);
            }
        }
    }

    /// The statement by which this node has left, while the peer lacks changes that this node had then. The peer accepts
    /// nothing after that statement, so it must arrive last.
    fn postponed_departure(&mut self, view: &View) -> Option<EntryId> {
        let departure = view.own_departure()?;
        let current = view.cells.vector();
        let required = self.known.vector_at_departure.get_or_insert_with(|| current.clone()).clone();
        let has_all = self.vector().is_some_and(|theirs| theirs.covers(&required) || theirs.covers(current));
        (!has_all).then_some(departure)
    }

    /// The expiring entries that arrived since the peer's cursor, and those of the epochs in which the peer differs.
    /// They exclude a postponed departure, which the cursor does not pass.
    fn compose_arrivals(&mut self, local: &LocalState<'_>) -> ComposedArrivals {
        let departure = self.postponed_departure(local.view);
        let postponed = departure.as_ref();
        let entries = &local.view.entries;
        let limit = MAX_ARRIVAL_BYTES.min(local.view.config.gossip.thresholds.entry_bytes);
        let max_bytes = self.known.window.bytes().min(limit);
        let (items, cursor) = entries.arrivals_up_to(self.known.arrivals, max_bytes, postponed);
        if cursor > self.known.arrivals {
            self.rounds_without_progress = 0; // New arrivals are finite; entries owed by epoch may be refused for ever.
        }
        let mut bytes: usize = items.iter().map(|(_, name, value)| name.size(value)).sum();
        let mut arrivals: Vec<WireEntry> =
            items.iter().map(|(expiry, name, value)| to_wire_entry(*expiry, name, value)).collect();
        // An earlier reply with these entries may have been lost, and the peer must not reach a quorum without them.
        let mut contested = std::mem::take(&mut self.known.conflicting_redemptions);
        contested.retain(|id| items.iter().all(|item| item.1 != *id));
        let contested =
            contested.iter().filter_map(|id| Some(to_wire_entry(entries.expiry(id)?, id, entries.get(id)?)));
        arrivals.extend(contested.take(MAX_ARRIVALS_PER_FRAME - items.len()));
        while let Some((span, after)) = self.known.pending_epochs.pop_front() {
            let unsent = entries.epoch_items(span).filter(|(_, name, _)| Some(*name) != postponed);
            let mut unsent =
                unsent.filter(|(expiry, name, _)| after.is_none_or(|after| (*expiry, **name) > after)).peekable();
            let mut last = after;
            while let Some((expiry, name, value)) =
                unsent.next_if(|_| arrivals.len() < MAX_ARRIVALS_PER_FRAME && bytes < 2 * max_bytes)
            {
                bytes += name.size(value);
                last = Some((expiry, *name));
                arrivals.push(to_wire_entry(expiry, name, value));
            }
            if unsent.peek().is_some() {
                // An epoch that does not fit into this message continues in the next one. If a message is lost, the digests show
                // what is missing.
                self.known.pending_epochs.push_front((span, last));
                break;
            }
        }
        let is_postponed = postponed.is_some() && entries.next_arrival(cursor) == postponed;
        ComposedArrivals { items: arrivals, cursor, has_more: cursor < entries.arrivals_end() && !is_postponed }
    }

    /// Returns the records that the peer lacks. Other nodes' records are sent only after the peer has listed its own,
    /// because it usually receives them from their authors. This node's record is sent immediately, because no other
    /// node can deliver it sooner.
    fn records_to_send<'a>(&mut self, local: &LocalState<'a>, limit: usize) -> Vec<&'a NodeRecord> {
        if self.known.record_digest == Some(local.record_digest) {
            return Vec::new();
        }
        let current = local.view.nodes.values().filter(|record| !self.has_record_or_newer(record));
        if !self.known.records_listed {
            let own = local.view.identity.node;
            return current.filter(|record| record.node == own).map(|record| &**record).collect();
        }
        let former = local.view.former.values().filter(|record| !self.has_record(record));
        // The peer's own records come first, since the peer may have lost them or know only older ones.
        let (own, others): (Vec<&NodeRecord>, Vec<_>) =
            current.chain(former).map(|record| &**record).partition(|record| record.node == self.node);
        let mut unsent: Vec<_> = own.into_iter().chain(others).collect();
        let largest = unsent.iter().map(|record| record.raw.len()).max().unwrap_or_default();
        let limit = limit.min(MAX_RECORD_BYTES_PER_FRAME / largest.max(1));
        if unsent.len() > limit {
            // The peer may reject some records permanently. Rotating the list keeps them from starving the others.
            let offset = self.next_record_offset % unsent.len();
            unsent.rotate_left(offset);
            unsent.truncate(limit);
            self.next_record_offset = offset + limit;
        }
        unsent
    }

    /// Returns the records to send, the list of all record versions, and the versions of the records to send. The
    /// list is filled only in the first message to an incarnation of this peer, and while the record digests differ.
    fn compose_records(&mut self, local: &LocalState<'_>) -> (Vec<RawRecord>, RecordVersions, RecordVersions) {
        let differ = self.known.records_differ && self.known.record_digest != Some(local.record_digest);
        let is_listed = !std::mem::replace(&mut self.known.record_list_sent, true) || differ;
        let limit = if is_listed { MAX_RECORDS_WITH_LIST } else { MAX_RECORDS_PER_FRAME };
        let mut records = self.records_to_send(local, limit);
        if let Some(own) = local.view.nodes.get(&local.view.identity.node).filter(|_| self.known.may_lack_address) {
            records.retain(|record| record.raw != own.raw);
            records.truncate(limit - 1);
            records.push(own);
        }

        let sent: Vec<_> = records.iter().map(|record| (record.node, record.version)).collect();
        let raw = records.into_iter().map(|record| (record.raw.clone(), record.signature)).collect();
        let held = || local.view.nodes.values().chain(local.view.former.values());
        let all = || held().map(|record| (record.node, record.version)).collect();
        (raw, if is_listed { all() } else { Vec::new() }, sent)
    }
}

fn to_wire_entry(expiry: Wall, name: &EntryId, value: &EntryValue) -> WireEntry {
    WireEntry { kind: name.kind, id: name.id, expiry, value: value.clone() }
}

/// The digest of all expiring entries above the purge mark whose kinds are in the bit set `kinds`.
pub(crate) fn expiring_digest(view: &View, kinds: u64) -> Digest {
    let mut text = Vec::new();
    for ((kind, epoch), sum) in view.entries.epoch_digests(|kind| kinds & EntryKind(kind).bit() != 0) {
        text.push(kind);
        text.extend_from_slice(&epoch.0.to_be_bytes());
        text.extend_from_slice(&sum.0);
    }
    Digest::of(&text)
}

/// The node ID and version of each record.
type RecordVersions = Vec<(NodeId, u64)>;
