//! Tracks which data a peer already has, so that gossip sends only what is missing. Each item is a lower bound. All
//! of it is discarded when the peer restarts, which begins a new incarnation, because its disk may have lost data.

use std::collections::{BTreeSet, VecDeque};

use super::delta::{IncomingDelta, OutgoingDelta};
use super::window::SendWindow;
use crate::crdt::{ArrivalCursor, Digest, NodeId, Span, VersionVector};
use crate::state::EntryId;
use crate::time::{Tick, Wall};
use crate::wire::message::Nonce;

/// The gossip state for one incarnation of a peer.
#[derive(Default)]
pub(super) struct PeerKnowledge {
    /// The peer's version vectors by the numbers that it gave them, newest last.
    pub received_vectors: VecDeque<(u64, VersionVector)>,
    /// Our version vectors that were sent to the peer, by our numbers, newest last.
    pub sent_vectors: VecDeque<(u64, VersionVector)>,
    /// The greatest of our numbers that the peer acknowledged, or 0.
    pub acked_vector_number: u64,
    /// The peer's vector if our last reply has arrived. It only saves sending the same cells again; the peer's next
    /// message replaces it.
    pub presumed_vector: Option<VersionVector>,
    /// True if the peer's last message was relative to a vector that we do not remember. The peer must then send its
    /// whole vector.
    pub needs_full_vector: bool,
    /// True if the peer may have sent a reply that this node did not read, although no round failed. Our next request
    /// then sets `resync`.
    pub has_missed_reply: bool,
    /// Since when a lookup has waited for an expiring entry, so that our next request sets `resync`.
    pub resync_due_since: Option<Tick>,
    /// The number of the peer's last audit entry that is durable here.
    pub audit_stored: u64,
    /// How much data fits into one message.
    pub window: SendWindow,
    /// The purge mark in the peer's last message.
    pub purge_mark: Option<Wall>,
    /// The delta that is being sent.
    pub outgoing: Option<OutgoingDelta>,
    /// True if the peer's last message asked this node to pause a large delta.
    pub wants_pause: bool,
    /// True if the peer's last message set `resync`, so that our replies may not be reaching it.
    pub may_miss_replies: bool,
    /// The delta that is being received.
    pub incoming: Option<IncomingDelta>,
    /// The records that the peer has, by node and version.
    pub records: BTreeSet<(NodeId, u64)>,
    /// True if `records` is complete: the peer has listed its records, and its digest has not changed since.
    pub records_listed: bool,
    /// True if the peer was sent our list of record versions.
    pub record_list_sent: bool,
    /// True if the digests of the records differed at the last comparison.
    pub records_differ: bool,
    /// The peer's digest of all its record versions.
    pub record_digest: Option<Digest>,
    /// The version of this node's record that the peer last reported.
    pub our_record_version: u64,
    /// True if the peer may have been restored since its last message, from a backup that lacks this node's address.
    pub may_lack_address: bool,
    /// This node's vector at its first message after it left. Later writes of other nodes do not postpone the departure.
    pub vector_at_departure: Option<VersionVector>,
    /// The peer has received our expiring sets up to this cursor, if our last reply has arrived.
    pub arrivals: ArrivalCursor,
    /// The peer has certainly received our expiring sets up to this point.
    pub arrivals_acked: ArrivalCursor,
    /// True if the digests of the expiring sets differ, so that the next message must compare them by epoch.
    pub compare_epochs: bool,
    /// True if our digests by epoch were sent and the peer's are not here yet.
    pub epochs_sent: bool,
    /// The start of the next page of our digests by epoch, if some pages were sent.
    pub next_epoch_page: Option<Span>,
    /// The span up to which the peer's pages have matched, with the peer's and our digest of all entries at that time.
    pub matched_epochs: Option<((Digest, Digest), Span)>,
    /// The last pair of digests, the peer's and ours, that differed only by entries that one side has purged. Such a
    /// pair needs no further comparison.
    pub reconciled_digests: Option<(Digest, Digest)>,
    /// True if the peer's last message was full of entries of the expiring sets, so that more may follow.
    pub has_more_arrivals: bool,
    /// The round that was open when the peer last reported that backlog. Its reply may be older than the report.
    pub backlog_round: Option<Nonce>,
    /// The first entry of the last reply that reported a backlog.
    pub backlog_position: Option<EntryId>,
    /// The redemptions in the peer's last message for which this node has another value.
    pub conflicting_redemptions: BTreeSet<EntryId>,
    /// Epochs whose expiring entries the peer still needs, each with the last entry that was sent.
    pub pending_epochs: VecDeque<(Span, Option<(Wall, EntryId)>)>,
}
