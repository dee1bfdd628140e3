//! Samples the delay and faults of one message from the plan's fault profile.

use symbolon_engine::faults::MessageRates;

use crate::plan::{FaultProfile, KeyedRng};
use crate::runner::actions::flip_bit;

/// Probes have their own random stream, so that they do not change the faults of frames.
const PROBE_RNG_STREAM: u64 = 301;

/// The delay and the faults that were drawn for one message.
pub(crate) struct MessageFaults {
    pub lost: bool,
    /// True if the sender gets no error when the message is lost.
    pub silent: bool,
    /// The time that the message takes to arrive.
    pub span_ms: u64,
    /// If the message is duplicated, the delay between the first copy and the second.
    pub twice_ms: Option<u64>,
    pub corrupt: bool,
    truncated: bool,
    rng: KeyedRng,
}

/// Converts a fault profile to the engine's rates, with `lost` as the loss rate in permille. With `is_healed`, only
/// latency applies.
pub(crate) fn message_rates(profile: &FaultProfile, lost: u64, is_healed: bool) -> MessageRates {
    let rates = MessageRates {
        latency_ms: (profile.latency.min.ms(), profile.latency.max.ms()),
        slow_permille: profile.slow.permille,
        slow_up_to_ms: profile.slow.up_to.ms(),
        loss_permille: lost,
        duplicate_permille: profile.twice,
    };
    if is_healed { rates.without_faults() } else { rates }
}

/// Samples the time until a probe is answered. Returns `None` if its request or its answer is lost.
pub(super) fn sample_probe_ms(
    profile: &FaultProfile,
    is_healed: bool,
    (from, to): (usize, usize),
    at_ms: u64,
    rng: KeyedRng,
) -> Option<u64> {
    let rng = rng.at(PROBE_RNG_STREAM).at(from as u64).at(to as u64).at(at_ms);
    let request = MessageFaults::sample(profile, profile.lost_requests, is_healed, rng.at(0));
    let answer = MessageFaults::sample(profile, profile.lost_replies, is_healed, rng.at(1));

    // One round trip opens the connection, and another carries the request.
    (!request.lost && !answer.lost).then_some(2 * (request.span_ms + answer.span_ms))
}

impl MessageFaults {
    /// Samples a message's faults, with `lost` as the loss rate in permille. With `is_healed`, only latency applies.
    pub(crate) fn sample(profile: &FaultProfile, lost: u64, is_healed: bool, rng: KeyedRng) -> MessageFaults {
        let occurs = |at: u64, rate: u64| rate > 0 && !is_healed && rng.at(at).permille(rate);
        let delivery = message_rates(profile, lost, is_healed).generate(rng);
        MessageFaults {
            lost: delivery.lost,
            silent: occurs(3, profile.silent),
            span_ms: delivery.delay_ms,
            twice_ms: delivery.duplicate_after_ms,
            corrupt: occurs(5, profile.corrupt),
            truncated: occurs(10, profile.truncated),
            rng,
        }
    }

    pub(super) fn is_damaged(&self) -> bool {
        self.corrupt || self.truncated
    }

    /// Alters the bytes of a message, if the random draw chose that fault. Returns whether they were altered.
    pub(crate) fn apply_corruption(&self, bytes: &mut Vec<u8>) -> bool {
        if self.corrupt {
            flip_bit(bytes, self.rng);
        }
        if self.truncated {
            bytes.truncate(self.rng.at(11).below(bytes.len() as u64) as usize);
        }
        self.is_damaged()
    }
}
