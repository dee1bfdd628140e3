//! Tracks the individual messages that steps have selected to be lost, corrupted or delayed.

/// The group of counters for the selected messages that were sent.
pub(crate) const HIT_COUNTER: &str = "targeted message";

/// A sender and a receiver.
type Link = (usize, usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TargetedFault {
    Loss,
    Corruption,
    Delay { by_ms: u64 },
}

#[derive(Clone)]
struct Pending {
    link: Link,
    /// The number of further messages on the link, including the selected one.
    remaining: u64,
    fault: TargetedFault,
}

#[derive(Clone)]
struct Stall {
    link: Link,
    until_ms: u64,
}

#[derive(Clone, Default)]
pub(crate) struct TargetedMessages {
    pending: Vec<Pending>,
    stalls: Vec<Stall>,
}

impl TargetedMessages {
    /// Selects a message by its position, where 1 is the next one. Returns false if it is selected already.
    pub(crate) fn select(&mut self, link: Link, position: u64, fault: TargetedFault) -> bool {
        let is_new = !self.pending.iter().any(|other| other.link == link && other.remaining == position);
        if is_new {
            self.pending.push(Pending { link, remaining: position, fault });
        }
        is_new
    }

    /// Counts a message, and returns its fault if it was selected.
    pub(crate) fn count(&mut self, link: Link) -> Option<TargetedFault> {
        for pending in self.pending.iter_mut().filter(|pending| pending.link == link) {
            pending.remaining -= 1;
        }
        let index = self.pending.iter().position(|pending| pending.remaining == 0)?;
        Some(self.pending.swap_remove(index).fault)
    }

    pub(crate) fn record_stall(&mut self, link: Link, until_ms: u64) {
        self.stalls.push(Stall { link, until_ms });
    }

    /// Whether a round between these nodes, in either direction, may be waiting for a lost or delayed message.
    pub(crate) fn stalls(&self, one: usize, other: usize, at_ms: u64) -> bool {
        self.stalls.iter().any(|stall| at_ms <= stall.until_ms && [(one, other), (other, one)].contains(&stall.link))
    }
}
