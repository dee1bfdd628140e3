//! Decides the delay and the faults of each message between nodes, for both simulated modes.

use std::collections::BTreeMap;

use super::links::LinkQueues;
use super::message_faults::MessageFaults;
use crate::environment::conditions::{FaultyMessage, HostFaults, MessageFault, transfer_ms};
use crate::plan::{FaultProfile, KeyedRng, Plan};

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
    /// A round times out only if one of its two messages is delayed by more than this.
    harmless_delay_ms: u64,
    /// The faults that the mode has not passed to the run's record yet.
    faulty: Vec<FaultyMessage>,
}

impl MessageSampler {
    pub(super) fn new(plan: &Plan) -> MessageSampler {
        let timeout_ms = plan.gossip.config().round_timeout.as_millis() as u64;
        MessageSampler {
            harmless_delay_ms: timeout_ms.saturating_sub(plan.round_ms()) / 2,
            ..MessageSampler::default()
        }
    }

    /// The faults of the messages that were sampled since the last call.
    pub(super) fn take_faulty_messages(&mut self) -> Vec<FaultyMessage> {
        std::mem::take(&mut self.faulty)
    }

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

        if !is_healed {
            faults.span_ms += self.queues.wait_ms(link, bytes, profile, at_ms);
        }
        let delay_ms = faults.span_ms.saturating_sub(profile.latency.max.ms());
        let transfer_ms = transfer_ms(hosts, link, bytes);
        faults.span_ms += transfer_ms;

        // A host's slow link has its own rule, but leaves no room for a further delay.
        let is_late = delay_ms > 0 && delay_ms + transfer_ms > self.harmless_delay_ms;
        let occurred = [
            (faults.lost && !faults.silent, MessageFault::Lost),
            (faults.lost && faults.silent, MessageFault::LostSilently),
            (faults.is_damaged(), MessageFault::Corrupted),
            (is_late, MessageFault::Late),
            (delay_ms + transfer_ms > 0, MessageFault::Delayed),
            (faults.twice_ms.is_some(), MessageFault::Duplicated),
        ];
        let arrival_ms = at_ms + faults.span_ms;
        let occurred = occurred.into_iter().filter(|(has_occurred, _)| *has_occurred);
        self.faulty.extend(occurred.map(|(_, fault)| FaultyMessage { link, fault, arrival_ms }));
        faults
    }
}

/// The random stream of one link.
pub(super) fn link_rng(rng: KeyedRng, (from, to): (usize, usize)) -> KeyedRng {
    rng.at((from * 1000 + to) as u64)
}
