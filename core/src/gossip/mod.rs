//! Gossip: the state kept for each peer, the schedule of rounds, and the content of messages. This module sends
//! nothing, encrypts nothing and changes no replicated state; the replica carries out its decisions.
//!
//! A round is one request and its reply. Each message describes one view of its sender: its version vector (as
//! changes since the last one that the receiver acknowledged), its digests, and the data that the receiver seems to
//! lack. The knowledge about a peer is a lower bound, so lost and repeated messages do no harm. The node that opened
//! a round is the one that retries it.

mod audit;
pub mod audit_repair;
mod compose;
mod delta;
mod knowledge;
mod peer;
mod reach;
mod receive;
mod schedule;
mod stats;
mod window;

pub use compose::{Local, Sent, expiring_digest};
pub use delta::{BrokenOff, Complete, Staging, Taken};
pub use peer::{Flight, Peer};
pub(crate) use reach::ClockVote;
pub use receive::{Comparison, Heard, Incoming};
pub use schedule::{Gossip, PUSH_PEERS, UNHURRIED, WakeReason};
pub use stats::{PeerStats, Stats, joint};

/// The id of an exchange that this replica opened with a peer. The replica chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ExchangeId(pub u64);
