//! Everything that can happen to a replica. The enum is closed, so each new kind of event must be handled everywhere.

use std::sync::Arc;

use crate::config::Config;
use crate::crdt::NodeId;
use crate::gossip::ExchangeId;
use crate::request::{Actor, AnyQuestion, WorkResult, WriteConcern};
use crate::time::Tick;

/// Names a caller's question until its answer; unique among the open ones, chosen by the driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// Numbers the durable batches, from 1, without gaps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// Anything that happens to a replica.
#[derive(Debug)]
pub enum Event {
    /// A peer sent a frame and awaits one in return: `POST /api/gossip/sync`, or the request for a wrapping key.
    Frame {
        /// Names the open request; answered by [`super::Effect::Reply`].
        call: CallId,
        /// What arrived, unopened.
        bytes: Vec<u8>,
    },
    /// The frame that answers an exchange which this replica opened.
    Returned {
        /// The exchange.
        exchange: ExchangeId,
        /// What arrived, unopened.
        bytes: Vec<u8>,
    },
    /// An exchange that this replica opened came to nothing: no connection, a time-out, or a refusal by the peer.
    Failed {
        /// The exchange.
        exchange: ExchangeId,
        /// The HTTP status, if the peer gave one.
        status: Option<u16>,
        /// A stable reason name, if the peer gave one that is known.
        reason: Option<crate::fault::Reject>,
    },
    /// A caller asks this node a question.
    Request {
        /// Names the question.
        call: CallId,
        /// Who asks, for the audit.
        actor: Actor,
        /// What is asked.
        question: Box<dyn AnyQuestion>,
        /// Answer only when this many peers hold the change too, or the time is over.
        concern: Option<WriteConcern>,
    },
    /// Every write up to this one is durable.
    Written(WriteId),
    /// The disk refused; every later write fails too.
    WriteFailed {
        /// For people.
        reason: String,
    },
    /// Slow work came back.
    WorkFinished {
        /// The question that the slow work was done for.
        call: CallId,
        /// The result; `None` if too much was waiting, and the work was not begun.
        outcome: Option<WorkResult>,
    },
    /// Somebody asks what gossip counted.
    Report {
        /// Names the question.
        call: CallId,
    },
    /// Somebody watches the cluster: peers that have been quiet are asked now, so that a lost one is noticed soon.
    Watched,
    /// The operator vouches for this node's clock as it stands.
    AcceptClock,
    /// Time passed; early is harmless.
    Tick,
    /// A new configuration was read.
    Reconfigure(Arc<Config>),
    /// The background scrub compared the disk with its digest.
    Scrubbed {
        /// Whether they agree.
        sound: bool,
    },
    /// A peer has answered an [`super::Effect::Probe`].
    ProbeAnswered {
        /// The peer.
        peer: NodeId,
        /// The time in the effect.
        sent: Tick,
    },
    /// The disk has written more rows of a large transaction, so its commit is not overdue.
    WriteProgressed,
    /// A time source of this machine agrees with the wall clock.
    ClockVerified(crate::time::TimeSource),
}

/// A peer, as the destination of an exchange.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// Who.
    pub node: NodeId,
    /// The origin to dial.
    pub address: Arc<str>,
}
