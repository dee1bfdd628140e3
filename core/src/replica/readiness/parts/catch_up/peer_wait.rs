//! The state machine that decides for one peer whether a node that is catching up must still wait for it.

use crate::config::GossipConfig;
use crate::crdt::{MAX_ARRIVALS, VersionVector};
use crate::gossip::{Announcement, VectorAge};
use crate::mutants::{Mutant, trigger};
use crate::time::Tick;

/// This many expiring entries from one peer count as progress. A digest does not show which entries existed at the gap,
/// so the limit keeps later ones from extending the wait. It allows for one repetition of the peer's whole log.
const MAX_COUNTED_ENTRIES: usize = 2 * MAX_ARRIVALS;

/// The wait for one peer. It never returns to an earlier variant, so only progress can extend it repeatedly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PeerWait {
    /// The first round after the gap has not ended.
    Asking,
    /// The peer rejects this node's rounds. It is awaited until this time.
    Rejecting(Tick),
    /// The peer is running, and should accept a later round. It is awaited until this time.
    Busy(Tick),
    /// The first round timed out or could not connect.
    Unreachable,
    /// The peer has not replied, but one of its own requests, at this time, announced changes that this node lacked.
    Announced(Tick, Transfer),
    /// The peer does not reply, and the changes that it first announced have arrived.
    OneWay,
    /// The peer has replied, but this node does not have all of its data yet.
    Receiving(Coverage, Transfer),
    /// This node durably has everything that the peer had at the gap.
    Covered,
}

/// The changes that a peer has announced, and the progress of their transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Transfer {
    vector: VersionVector,
    missing_ops: u64,
    /// True if the peer's last message could not carry all of its expiring entries.
    has_backlog: bool,
    counted_entries: usize,
    progress_at: Tick,
}

/// What a peer's replies have shown so far. Each reply describes a state after the gap, so their results add up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Coverage {
    /// The age of the transfer's vector.
    age: VectorAge,
    has_entries: bool,
    has_records: bool,
}

/// How a round failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoundFailure {
    /// It timed out or could not connect.
    NoResponse,
    /// It was rejected as `busy` or `replayed`.
    Transient,
    /// It was rejected for another reason, or its reply was unusable.
    Rejected,
}

/// Something that can change the wait for a peer.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WaitEvent<'a> {
    /// A round that began after the gap has failed.
    Failed(RoundFailure),
    /// The reply to a request from after the gap is durable.
    Reply(&'a Announcement),
    /// A request from the peer is durable. It may have been sent before the gap, so it cannot cover the peer.
    Request(&'a Announcement),
    /// This many entries of the peer's backlog have arrived.
    Entries(usize),
    /// Some peer has delivered another part of a delta with this vector.
    Part(&'a VersionVector),
    /// Time has passed, or cells from some peer were stored.
    Review,
}

/// The state of this node at an event.
pub(crate) struct WaitContext<'a> {
    pub now: Tick,
    pub config: &'a GossipConfig,
    /// The cells on disk.
    pub durable: &'a VersionVector,
    /// The cells including those that wait for the disk.
    pub merged: &'a VersionVector,
}

impl Transfer {
    fn new(announcement: &Announcement, context: &WaitContext<'_>) -> Transfer {
        Transfer {
            vector: announcement.vector.clone(),
            missing_ops: announcement.vector.count_ops_beyond(context.durable),
            has_backlog: announcement.has_backlog,
            counted_entries: 0,
            progress_at: context.now,
        }
    }

    fn is_complete(&self) -> bool {
        self.missing_ops == 0 && !self.has_backlog
    }

    fn has_stalled(&self, context: &WaitContext<'_>) -> bool {
        context.now.since(self.progress_at) >= context.config.heartbeat * 2
    }

    fn record_progress(&mut self, event: WaitEvent<'_>, context: &WaitContext<'_>) {
        // Cells that wait for this node's own disk also count, because the peer is not to blame for that delay.
        let mut has_progressed = self.vector.count_ops_beyond(context.merged) < self.missing_ops;
        self.missing_ops = self.vector.count_ops_beyond(context.durable);

        match event {
            WaitEvent::Reply(message) | WaitEvent::Request(message) => self.has_backlog = message.has_backlog,
            WaitEvent::Entries(count) => {
                self.counted_entries = self.counted_entries.saturating_add(count);
                has_progressed |= self.counted_entries <= MAX_COUNTED_ENTRIES;
            }
            WaitEvent::Part(delta) => {
                let mut announced = self.vector.iter();
                has_progressed |=
                    announced.any(|(author, seq)| seq.min(delta.get(author)) > context.durable.get(author));
            }
            WaitEvent::Failed(_) | WaitEvent::Review => {}
        }

        if has_progressed {
            self.progress_at = context.now;
        }
    }
}

impl Coverage {
    const NONE: Coverage = Coverage { age: VectorAge::Unreadable, has_entries: false, has_records: false };

    fn record_reply(&mut self, reply: &Announcement, transfer: &mut Transfer, context: &WaitContext<'_>) {
        self.has_entries |= reply.has_entries;
        self.has_records |= reply.has_records;

        let age = match (self.age, reply.age) {
            (_, VectorAge::Unreadable) => return,
            // The peer may have been repeating its first delta since before the gap, but cuts any other one later.
            (VectorAge::Delta(first), VectorAge::Delta(number)) if number != first => VectorAge::Current,
            (_, age) => age,
        };
        if self.age != VectorAge::Current {
            self.age = age;
            transfer.vector.clone_from(&reply.vector);
        } else if reply.age == VectorAge::Current {
            // Later writes are not awaited, and neither are changes that the peer has lost with its database.
            transfer.vector.meet(&reply.vector);
        }
        transfer.missing_ops = transfer.vector.count_ops_beyond(context.durable);
    }

    fn is_complete(self) -> bool {
        self.age == VectorAge::Current && self.has_entries && self.has_records
    }
}

impl PeerWait {
    /// The transition function.
    pub(super) fn advance(&mut self, event: WaitEvent<'_>, context: &WaitContext<'_>) {
        if let PeerWait::Announced(_, transfer) | PeerWait::Receiving(_, transfer) = self {
            transfer.record_progress(event, context);
        }

        if let Some(next) = self.successor(event, context) {
            debug_assert!(next.rank() > self.rank(), "{event:?} leads from {self:?} back to {next:?}");
            *self = next;
        }

        if let PeerWait::Receiving(coverage, transfer) = self {
            if let WaitEvent::Reply(reply) = event {
                coverage.record_reply(reply, transfer, context);
            }
            if coverage.is_complete() && transfer.missing_ops == 0 {
                debug_assert!(context.durable.covers(&transfer.vector), "a covered peer's cells are not durable");
                *self = PeerWait::Covered;
            }
        }
    }

    fn successor(&self, event: WaitEvent<'_>, context: &WaitContext<'_>) -> Option<PeerWait> {
        use PeerWait::{Announced, Asking, Busy, Covered, OneWay, Receiving, Rejecting, Unreachable};
        use WaitEvent::{Failed, Reply, Request};

        let WaitContext { now, config, .. } = *context;
        match (self, event) {
            // On a slow link, rounds time out although the transfer makes progress.
            (Receiving(..), Failed(_)) => (!trigger(Mutant::SlowTransferCountsAsDone, true)).then_some(Covered),
            (Receiving(..) | Covered, _) => None,
            (_, Reply(reply)) => Some(Receiving(Coverage::NONE, Transfer::new(reply, context))),

            (Asking, Failed(RoundFailure::NoResponse)) => Some(Unreachable),
            (Asking, Failed(RoundFailure::Rejected)) => Some(Rejecting(now.after(config.round_timeout))),
            (Asking | Rejecting(_), Failed(RoundFailure::Transient)) => Some(Busy(now.after(config.heartbeat * 2))),

            (Asking | Rejecting(_) | Busy(_) | Unreachable, Request(request)) => {
                let transfer = Transfer::new(request, context);
                (!transfer.is_complete()).then_some(Announced(now, transfer))
            }
            (Announced(at, transfer), Failed(failure)) if transfer.is_complete() => match failure {
                RoundFailure::NoResponse => Some(OneWay),
                RoundFailure::Rejected => (now.since(*at) >= config.round_timeout).then_some(OneWay),
                RoundFailure::Transient => None,
            },
            _ => None,
        }
    }

    /// Returns false if the peer is covered or given up.
    pub(super) fn is_awaited(&self, context: &WaitContext<'_>) -> bool {
        match self {
            PeerWait::Asking => true,
            PeerWait::Rejecting(until) | PeerWait::Busy(until) => context.now < *until,
            PeerWait::Announced(_, transfer) | PeerWait::Receiving(_, transfer) => !transfer.has_stalled(context),
            PeerWait::Unreachable | PeerWait::OneWay | PeerWait::Covered => false,
        }
    }

    /// When the transfer from a peer that has replied stalls, unless it progresses.
    pub(super) fn transfer_deadline(&self, context: &WaitContext<'_>) -> Option<Tick> {
        let PeerWait::Receiving(_, transfer) = self else { return None };
        Some(transfer.progress_at.after(context.config.heartbeat * 2))
    }

    /// Returns true if changes that the peer has announced have not arrived.
    pub(super) fn lacks_announced_changes(&self) -> bool {
        matches!(self, PeerWait::Announced(_, transfer) | PeerWait::Receiving(_, transfer) if !transfer.is_complete())
    }

    fn rank(&self) -> u8 {
        match self {
            PeerWait::Asking => 0,
            PeerWait::Rejecting(_) => 1,
            PeerWait::Busy(_) => 2,
            PeerWait::Unreachable => 3,
            PeerWait::Announced(..) => 4,
            PeerWait::OneWay => 5,
            PeerWait::Receiving(..) => 6,
            PeerWait::Covered => 7,
        }
    }
}
