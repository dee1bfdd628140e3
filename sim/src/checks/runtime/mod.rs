//! The invariants of the code between a replica and its host: the driver, the transports and the peer endpoints.
//! Gossip retries whatever they lose or delay, so nodes converge despite most of their faults.

pub mod driver;
pub mod transport;

use std::fmt;

use symbolon_core::fault::Reject;

use crate::observation::frame_hash;

/// How a request to a peer, or a probe, has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExchangeResult {
    /// The peer replied with the frame that has this hash.
    Reply(u64),
    ProbeAnswered,
    Failed {
        status: Option<u16>,
        reason: Option<Reject>,
    },
}

impl ExchangeResult {
    /// The connection failed, or the request timed out.
    pub const NO_RESPONSE: ExchangeResult = ExchangeResult::Failed { status: None, reason: None };

    /// The result that the sender must get if the receiving replica responds in this way.
    fn from_response(response: &Result<Vec<u8>, Reject>) -> ExchangeResult {
        match response {
            Ok(frame) => ExchangeResult::Reply(frame_hash(frame)),
            Err(reason) => ExchangeResult::rejection(*reason),
        }
    }

    fn rejection(reason: Reject) -> ExchangeResult {
        ExchangeResult::Failed { status: Some(reason.status()), reason: Some(reason) }
    }
}

impl fmt::Display for ExchangeResult {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExchangeResult::Reply(hash) => write!(formatter, "the reply {hash:016x}"),
            ExchangeResult::ProbeAnswered => write!(formatter, "an answer"),
            ExchangeResult::Failed { status: None, reason: None } => write!(formatter, "no response"),
            ExchangeResult::Failed { status, reason } => {
                write!(formatter, "the error `{}`", reason.map_or("unknown", Reject::name))?;
                status.map_or(Ok(()), |status| write!(formatter, " with status {status}"))
            }
        }
    }
}
