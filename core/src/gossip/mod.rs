//! Gossip: the state kept for each peer, the schedule of rounds, and the content of messages. This module sends
//! nothing, encrypts nothing and changes no replicated state; the replica carries out its decisions.
//!
//! A round is one request and its reply. Each message describes one view of its sender: its version vector (as
//! changes since the last one that the receiver acknowledged), its digests, and the data that the receiver seems to
//! lack. The knowledge about a peer is a lower bound, so lost and repeated messages do no harm. The node that opened
//! a round is the one that retries it.
//!
//! A reply is presumed delivered, or it would need a reply of its own. The initiator flags an abandoned round, so that
//! the peer resends what only the lost reply contained. Otherwise a node could assume that a peer had stored its
//! redemption of an authorization code, and a second redemption would go undetected.

mod announcement;
mod audit;
pub mod audit_repair;
mod compose;
mod delta;
mod epochs;
mod hedge;
mod invariants;
mod knowledge;
mod one_way;
mod parts;
mod peer;
mod probe;
mod reachability;
mod receive;
mod schedule;
mod stats;
mod window;

pub(crate) use announcement::{Announcement, VectorAge};
pub(crate) use compose::expiring_digest;
pub use compose::{LocalState, SentSummary};
pub(crate) use delta::AbortedTransfer;
pub use delta::ReceivedDelta;
pub use peer::{OpenRound, Peer};
pub(crate) use reachability::ClockVote;
pub use receive::{IncomingMessage, PeerDigests, ReceivedData};
pub use schedule::{BATCHED_PUSH_DELAY, Gossip, PUSH_PEERS, WakeReason};
pub(crate) use stats::joint;
pub use stats::{PeerStats, Stats};

/// The id of an exchange that this replica opened with a peer. The replica chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ExchangeId(pub u64);
