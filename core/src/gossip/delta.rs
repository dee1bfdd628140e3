//! Transfers a delta (the replicated values that a peer lacks) over several gossip messages. The sender splits it
//! into parts. The receiver buffers the parts until the last one arrives, so that the replica can apply the delta
//! atomically.
//!
//! Applying parts as they arrive would let a context run ahead of the vector, or the vector claim missing data. Parts
//! are staged in memory: the state itself is in memory, so a node that can store the state can stage a delta.
//!
//! A large delta is not transferred twice:
//!
//! * While the receiver's own rounds succeed, parts travel only in replies. Requests carry them again if the receiver
//!   sets `resync`, or opens no round within the round timeout. A lost reply therefore delays cells, but not expiring
//!   entries, by that timeout.
//! * A node that is catching up continues the first delta that turned out to be large. While that transfer makes
//!   progress, it asks the other peers to pause.
//! * The sender builds a new delta if the receiver's vector shows that less than half of the remainder is still needed.

use std::time::Duration;

use imbl::OrdMap;

use super::parts::DeltaParts;
use crate::config::{MAX_PART_CELLS, Thresholds};
use crate::crdt::{Cell, Delta, DeltaCut, Digest, ReplicaId, VersionVector};
use crate::fault::Reject;
use crate::state::{CellId, Value};
use crate::time::Tick;
use crate::wire::mark::Mark;
use crate::wire::message;

/// If a part with more cells than this is lost, the delta is sent in smaller parts: a large part may take longer than a
/// round is allowed to.
const SMALL_PART_CELLS: usize = 64;

/// The sender treats any delta of more parts than this as large, which matters only if parts are configured small.
const LARGE_DELTA_PARTS: usize = 8;

/// The result of receiving a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PartOutcome {
    /// The part was not the expected one and is ignored.
    Nothing,
    /// The part is staged.
    Part,
    /// The part was the last one, and the delta is complete.
    Last,
}

/// A delta that is being sent. It keeps the view that it was cut from, so any part can be sent again.
pub(crate) struct OutgoingDelta {
    /// The number that names this delta to the peer.
    pub number: u64,
    /// The root digest of the view.
    pub digest: Digest,
    /// The index of the next part to send.
    pub next: usize,
    /// The peer has all parts before this index.
    acked_parts: usize,
    /// Whether the next part was sent before, and did not arrive.
    is_next_part_lost: bool,
    is_large: bool,
    stall_timeout: Duration,
    /// Until this time, the peer is expected to request the next part itself.
    pulled_until: Option<Tick>,
    /// The time of the last progress.
    last_progress: Tick,
    /// The peer's vector when the delta was cut. Ops beyond it need a signed mark.
    base: VersionVector,
    parts: DeltaParts,
}

impl OutgoingDelta {
    /// Starts to send a delta to a peer whose vector is `base`.
    pub(crate) fn new(
        number: u64,
        digest: Digest,
        cut: DeltaCut<CellId, Value>,
        base: VersionVector,
        part_cells: usize,
        now: Tick,
    ) -> OutgoingDelta {
        OutgoingDelta {
            number,
            digest,
            next: 0,
            acked_parts: 0,
            is_next_part_lost: false,
            is_large: cut.cell_count()
                > Thresholds::DEFAULT.large_delta_cells.min(part_cells.saturating_mul(LARGE_DELTA_PARTS)),
            stall_timeout: Thresholds::DEFAULT.delta_stall_timeout,
            pulled_until: None,
            last_progress: now,
            base,
            parts: DeltaParts::new(cut, &Thresholds::DEFAULT),
        }
    }

    /// Applies thresholds that may be lower than the defaults.
    pub(super) fn with_thresholds(mut self, thresholds: &Thresholds) -> OutgoingDelta {
        self.is_large |= self.parts.cut.cell_count() > thresholds.large_delta_cells;
        self.stall_timeout = thresholds.delta_stall_timeout;
        self.parts = DeltaParts::new(self.parts.cut, thresholds);
        self
    }

    /// The version vector of the view.
    pub(crate) fn vector(&self) -> &VersionVector {
        self.parts.cut.vector()
    }

    /// Returns true if every part was sent at least once.
    pub(crate) fn is_sent(&self) -> bool {
        self.parts.ends_before(self.next)
    }

    pub(super) fn is_large(&self) -> bool {
        self.is_large
    }

    /// Whether this is a full sync or a large delta of which the peer has received some parts, the last one within
    /// `max_pause`.
    pub(super) fn is_bulk_transfer_under_way(&self, max_pause: Duration, now: Tick) -> bool {
        (self.parts.cut.is_full() || self.is_large)
            && self.acked_parts > 0
            && now.since(self.last_progress) < max_pause
    }

    /// Whether the parts travel only in replies. Both nodes open rounds, and each part would otherwise be sent in both.
    pub(super) fn is_pulled(&self, now: Tick) -> bool {
        self.pulled_until.is_some_and(|until| now < until)
    }

    /// Leaves it to the peer to request the parts of a large delta, until the given time.
    pub(super) fn expect_pull(&mut self, until: Tick) {
        self.pulled_until = self.is_large().then_some(until);
    }

    /// Applies the `want` field of the peer's message. Returns true if the peer has received more parts than before.
    pub(super) fn apply_want(&mut self, message: &message::Message, now: Tick) -> bool {
        let is_request = message.answers.is_none();
        if !is_request && self.is_pulled(now) {
            return false; // The part that this reply asks for may be in transit.
        }
        let wanted = message.want.filter(|(number, _)| *number == self.number);
        let has_progressed = wanted.is_some_and(|(_, next)| self.resume(next, now));
        if wanted.is_none() || message.resync {
            self.pulled_until = None;
        } else if is_request && self.is_large() {
            // The peer's last round succeeded, so this request has merely crossed the part that it asks for.
            self.is_next_part_lost = false;
        }
        has_progressed
    }

    /// Whether the peer has received so much from other nodes that a new cut is far smaller than the rest of this one.
    pub(super) fn is_mostly_redundant(&self, theirs: &VersionVector) -> bool {
        self.is_large()
            && !self.base.covers(theirs)
            && theirs.covers(self.parts.cut.floor())
            && self.vector().count_ops_beyond(theirs) < self.parts.unsent_cells as u64 / 2
    }

    /// Whether a restart would repeat many cells, only to acknowledge a few operations of the peer's vector `theirs`.
    /// Many operations justify a restart, because the peer's newer changes wait while it repeats them.
    pub(super) fn outweighs_repeating(&self, theirs: &VersionVector, now: Tick) -> bool {
        let few = Thresholds::DEFAULT.large_delta_cells;
        self.is_pulled(now)
            && self.parts.cut.cell_count() - self.parts.unsent_cells > few
            && theirs.count_ops_beyond(self.vector()) <= few as u64
    }

    /// The next part to send, with at most `cells` cells and about `bytes` bytes, or `None` if all were sent.
    pub(crate) fn next_part(
        &mut self,
        marks: &OrdMap<ReplicaId, Mark>,
        cells: usize,
        bytes: usize,
    ) -> Option<message::DeltaPart> {
        let index = self.next;
        let mut cells = match self.parts.cells(index) {
            Some(cells) => cells,
            None => self.parts.extend(cells.clamp(1, MAX_PART_CELLS), bytes)?,
        };
        // Such a cell was emptied at startup, and no peer has ever accepted it.
        cells.retain(|(key, _)| key.is_within_limit());
        self.next += 1;

        // The floor and the signed marks apply to the whole delta, so only its first parts carry them.
        let cut = &self.parts.cut;
        let floor = if index == 0 && cut.is_full() { cut.floor().iter().collect() } else { Vec::new() };
        let range = self.parts.mark_range(index);
        let advanced = cut.vector().changes_since(&self.base).into_iter().skip(range.start).take(range.len());
        let marks = advanced.map(|(replica, seq)| {
            let mark = marks.get(&replica).filter(|mark| mark.seq >= seq);
            mark.cloned().expect("every vector entry has a mark that reaches as far")
        });
        Some(message::DeltaPart {
            index: index as u32,
            last: self.is_sent(),
            full: cut.is_full(),
            floor,
            marks: marks.collect(),
            cells,
        })
    }

    /// Continues at the part that the peer expects. Returns true if the peer has received more parts than before.
    pub(crate) fn resume(&mut self, next: u32, now: Tick) -> bool {
        let next = next as usize;
        // The index comes from the peer, which cannot have received a part that was never produced.
        if next > self.parts.count() {
            return false;
        }
        let progress = next > self.acked_parts;
        if progress {
            (self.last_progress, self.is_next_part_lost) = (now, false);
        } else if next < self.next {
            self.is_next_part_lost = true;
        }
        self.next = next;
        self.acked_parts = next;
        progress
    }

    /// Goes back to the last part, since it may be lost. A peer that received it asks for the next one.
    pub(crate) fn rewind_last_part(&mut self) {
        self.next = self.next.saturating_sub(1);
        self.is_next_part_lost = true;
    }

    /// The number of cells in a part that was lost, and may be too large for the link.
    pub(crate) fn too_large(&self) -> Option<usize> {
        let cells = || self.parts.cells(self.next).map(|cells| cells.len());
        if self.is_next_part_lost { cells().filter(|cells| *cells > SMALL_PART_CELLS) } else { None }
    }

    /// Whether the first part was lost and the sender has more changes by now, so that a new delta costs no progress.
    /// Computing a large one again for every failed round would cost too much.
    pub(super) fn is_outdated(&self, ours: &VersionVector) -> bool {
        self.is_next_part_lost && self.acked_parts == 0 && !self.is_large && !self.vector().covers(ours)
    }

    /// Returns true if the delta has made no progress for [`Thresholds::delta_stall_timeout`].
    pub(crate) fn is_stuck(&self, now: Tick) -> bool {
        now.since(self.last_progress) >= self.stall_timeout
    }
}

/// A delta that is being received.
pub(crate) struct IncomingDelta {
    /// The number by which the sender names the delta.
    pub number: u64,
    /// The index of the expected part.
    pub next: u32,
    /// Whether a part has overtaken an earlier one since this node last decided on another round.
    pub(super) has_gap: bool,
    started: Tick,
    /// When the staged cells first exceeded [`Thresholds::large_delta_cells`].
    large_since: Option<Tick>,
    last_progress: Tick,
    pub(super) vector: VersionVector,
    floor: VersionVector,
    full: bool,
    marks: Vec<Mark>,
    cells: Vec<(CellId, Cell<Value>)>,
    thresholds: Thresholds,
}

/// A delta transfer that was abandoned before it completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AbortedTransfer {
    /// The number of parts received.
    pub parts: u32,
    /// The time when staging began.
    pub begun: Tick,
}

/// A complete delta, not yet checked.
pub struct ReceivedDelta {
    /// The delta.
    pub delta: Delta<CellId, Value>,
    /// The signed marks that came with it.
    pub marks: Vec<Mark>,
}

impl IncomingDelta {
    /// Starts to stage the delta with this number and version vector.
    pub(crate) fn new(number: u64, vector: VersionVector, now: Tick) -> IncomingDelta {
        IncomingDelta {
            number,
            next: 0,
            has_gap: false,
            started: now,
            large_since: None,
            last_progress: now,
            vector,
            floor: VersionVector::new(),
            full: false,
            marks: Vec::new(),
            cells: Vec::new(),
            thresholds: Thresholds::DEFAULT,
        }
    }

    pub(super) fn with_thresholds(self, thresholds: &Thresholds) -> IncomingDelta {
        IncomingDelta { thresholds: *thresholds, ..self }
    }

    /// Stages a part, if it is the expected one.
    ///
    /// # Errors
    /// [`Reject::Forged`] if the parts contradict each other.
    pub(crate) fn stage_part(
        &mut self,
        vector: &VersionVector,
        mut part: message::DeltaPart,
        now: Tick,
    ) -> Result<PartOutcome, Reject> {
        // All parts of a delta come from one snapshot, so an honest sender never changes the vector.
        if *vector != self.vector {
            return Err(Reject::Forged);
        }
        // A duplicate or a gap is not an error: our next message names the expected part, and the sender resumes
        // there.
        if part.index != self.next {
            self.has_gap |= part.index > self.next && part.index != message::DeltaPart::placeholder().index;
            return Ok(PartOutcome::Nothing);
        }
        if part.index == 0 {
            self.full = part.full;
            self.floor = part.floor.into_iter().collect();
        } else if part.full != self.full {
            return Err(Reject::Forged);
        }
        self.marks.append(&mut part.marks);

        // A cell that is too large for one part continues alone in the next.
        if let ([(key, fragment)], Some((staged_key, staged))) = (&part.cells[..], self.cells.last_mut())
            && key == staged_key
        {
            *staged = Cell::from_ops([staged.ops(), fragment.ops()].concat()).map_err(|_| Reject::Forged)?;
            part.cells.clear();
        }
        if self.cells.len() + part.cells.len() > self.thresholds.large_delta_cells {
            self.large_since.get_or_insert(now);
            // The store keeps these values, so they should be as compact as those loaded from disk.
            Value::pack_cells(&mut part.cells);
        }
        self.cells.extend(part.cells);
        self.next += 1;
        self.last_progress = now;
        Ok(if part.last { PartOutcome::Last } else { PartOutcome::Part })
    }

    /// When the delta turned out to be large, if a part has arrived within `timeout`.
    pub(super) fn active_large_since(&self, timeout: Duration, now: Tick) -> Option<Tick> {
        self.large_since.filter(|_| now.since(self.last_progress) < timeout)
    }

    /// Whether this delta may wait for another peer's.
    pub(super) fn may_pause(&self, now: Tick) -> bool {
        self.large_since.is_some_and(|since| now.since(since) < self.thresholds.max_delta_pause())
    }

    /// Returns true if no part has arrived for [`Thresholds::delta_stall_timeout`].
    pub(crate) fn is_stuck(&self, now: Tick) -> bool {
        now.since(self.last_progress) >= self.thresholds.delta_stall_timeout
    }

    /// Returns true if the delta adds nothing to a store with the vector `local_vector`.
    pub(crate) fn is_covered_by(&self, local_vector: &VersionVector) -> bool {
        local_vector.covers(&self.vector)
    }

    /// The progress that is lost if the transfer is abandoned now, or `None` if no part has arrived.
    pub(crate) fn lost_progress(&self) -> Option<AbortedTransfer> {
        (self.next > 0).then_some(AbortedTransfer { parts: self.next, begun: self.started })
    }

    /// The whole delta, once its last part is staged.
    pub(crate) fn into_delta(self) -> ReceivedDelta {
        let IncomingDelta { vector, floor, full, marks, cells, .. } = self;
        ReceivedDelta { delta: Delta { cells, vector, floor, full }, marks }
    }
}
