//! Decides the delay and the faults of each message between nodes, for both simulated modes.

use std::collections::BTreeMap;

use super::links::LinkQueues;
use super::message_faults::MessageFaults;
use crate::environment::conditions::{HostFaults, transfer_ms};
use crate::plan::{FaultProfile, KeyedRng};

#[derive(Clone, Copy)]
pub(super) enum MessageKind {
    Request,
    Reply,
}

/// A message at the moment when it is sent.
pub(super) struct Transmission {
    /// The sender and the receiver.
    pub link: (usize, usize),
    pub kind: MessageKind,
    pub bytes: usize,
    pub at_ms: u64,
}

/// Each message on each link has its own random stream, so traffic on other links does not change its faults.
#[derive(Default)]
pub(super) struct MessageSampler {
    sent_counts: BTreeMap<(usize, usize), u64>,
    queues: LinkQueues,
}

impl MessageSampler {
    /// Samples one message. With `is_healed`, only the profile's latency and the hosts' slow links apply.
    pub(super) fn sample(
        &mut self,
        message: Transmission,
        profile: &FaultProfile,
        hosts: &[HostFaults],
        is_healed: bool,
        rng: KeyedRng,
    ) -> MessageFaults {
        let Transmission { link, kind, bytes, at_ms } = message;
        let count = self.sent_counts.entry(link).or_default();
        *count += 1;

        let loss_permille = match kind {
            MessageKind::Request => profile.lost_requests,
            MessageKind::Reply => profile.lost_replies,
        };
        let mut faults = MessageFaults::sample(profile, loss_permille, is_healed, link_rng(rng, link).at(*count));

        faults.span_ms += transfer_ms(hosts, link, bytes);
        if !is_healed {
            faults.span_ms += self.queues.wait_ms(link, bytes, profile, at_ms);
        }
        faults
    }
}

/// The random stream of one link.
pub(super) fn link_rng(rng: KeyedRng, (from, to): (usize, usize)) -> KeyedRng {
    rng.at((from * 1000 + to) as u64)
}
