//! Records which messages the network has lost, corrupted, delayed or duplicated, and until when each of them can
//! affect the rounds on its link.

use std::collections::BTreeMap;

use super::pair;
use crate::plan::Plan;

/// What the fault profile or a slow link did to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MessageFault {
    /// It is lost, and the requester gets an error.
    Lost,
    /// It is lost, and the requester waits for its timeout.
    LostSilently,
    Corrupted,
    /// It is delayed by so much that its round may time out.
    Late,
    Delayed,
    Duplicated,
}

impl MessageFault {
    /// The faults after which a round may fail or take longer than usual.
    pub(crate) const DISTURBING: [MessageFault; 5] =
        [Self::Lost, Self::LostSilently, Self::Corrupted, Self::Late, Self::Delayed];
    /// The faults after which a round may fail.
    pub(crate) const FAILING: [MessageFault; 4] = [Self::Lost, Self::LostSilently, Self::Corrupted, Self::Late];
    /// The faults after which a round may fail before its timeout. A late message can close a shared connection.
    pub(crate) const DISCONNECTING: [MessageFault; 3] = [Self::Lost, Self::Corrupted, Self::Late];

    /// The reason under which the samples that this fault exempts are counted.
    pub(crate) fn exemption(self) -> &'static str {
        match self {
            MessageFault::Lost | MessageFault::LostSilently => "message lost",
            MessageFault::Corrupted => "message corrupted",
            MessageFault::Late | MessageFault::Delayed => "message delayed",
            MessageFault::Duplicated => "message duplicated",
        }
    }
}

/// A fault of one message.
#[derive(Clone, Copy)]
pub(crate) struct FaultyMessage {
    /// The sender and the receiver.
    pub link: (usize, usize),
    pub fault: MessageFault,
    /// When the message arrives, or would have arrived.
    pub arrival_ms: u64,
}

/// For each pair of nodes and each fault, the time until which it can affect a round in either direction.
#[derive(Clone, Default)]
pub(crate) struct MessageFaultLog(BTreeMap<((usize, usize), MessageFault), u64>);

impl MessageFaultLog {
    /// A fault lasts for one round timeout after the message's arrival. Its round has ended by then.
    pub(crate) fn record(&mut self, plan: &Plan, message: FaultyMessage) {
        let timeout_ms = plan.gossip.config().round_timeout.as_millis() as u64;
        let until_ms = self.0.entry((pair(message.link.0, message.link.1), message.fault)).or_default();
        *until_ms = (message.arrival_ms + timeout_ms).max(*until_ms);
    }

    /// The first of these faults that has affected the link between two nodes at or after this time.
    pub(crate) fn find(&self, a: usize, b: usize, faults: &[MessageFault], since_ms: u64) -> Option<MessageFault> {
        let is_recent = |fault: &MessageFault| self.0.get(&(pair(a, b), *fault)).is_some_and(|ms| *ms >= since_ms);
        faults.iter().copied().find(is_recent)
    }
}
