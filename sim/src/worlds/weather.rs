//! Draws the delay and the faults of one message from the plan's weather. This module sends nothing.

use symbolon_engine::faults::MessageRates;

use crate::plan::verb::flip;
use crate::plan::{FaultProfile, KeyedRng};

/// The delay and the faults that were drawn for one message.
pub struct MessageFaults {
    pub lost: bool,
    /// True if the sender gets no error when the message is lost.
    pub silent: bool,
    /// The time that the message takes to arrive.
    pub span_ms: u64,
    /// If the message is duplicated, the delay between the first copy and the second.
    pub twice_ms: Option<u64>,
    corrupt: bool,
    truncated: bool,
    chance: KeyedRng,
}

/// The weather as the engine's rates, with `lost` as the loss rate in permille. With `is_calm`, only latency applies.
pub fn message_rates(weather: &FaultProfile, lost: u64, is_calm: bool) -> MessageRates {
    let rates = MessageRates {
        latency_ms: (weather.latency.min.ms(), weather.latency.max.ms()),
        slow_permille: weather.slow.permille,
        slow_up_to_ms: weather.slow.up_to.ms(),
        loss_permille: lost,
        duplicate_permille: weather.twice,
    };
    if is_calm { rates.healed() } else { rates }
}

impl MessageFaults {
    /// Draws the fate of a message, with `lost` as the loss rate in permille. With `is_calm`, only latency applies.
    pub fn of(weather: &FaultProfile, lost: u64, is_calm: bool, chance: KeyedRng) -> MessageFaults {
        let rough = |at: u64, rate: u64| rate > 0 && !is_calm && chance.at(at).permille(rate);
        let delivery = message_rates(weather, lost, is_calm).draw(chance);
        MessageFaults {
            lost: delivery.lost,
            silent: rough(3, weather.silent),
            span_ms: delivery.delay_ms,
            twice_ms: delivery.duplicate_after_ms,
            corrupt: rough(5, weather.corrupt),
            truncated: rough(10, weather.truncated),
            chance,
        }
    }

    /// Alters the bytes of a message, if the random draw chose that fault. Returns whether they were altered.
    pub fn harm(&self, bytes: &mut Vec<u8>) -> bool {
        if self.corrupt {
            flip(bytes, self.chance);
        }
        if self.truncated {
            bytes.truncate(self.chance.at(11).below(bytes.len() as u64) as usize);
        }
        self.corrupt || self.truncated
    }
}
