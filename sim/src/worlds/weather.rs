//! Draws the delay and the faults of one message from the plan's weather. This module sends nothing.

use crate::plan::verb::flip;
use crate::plan::{KeyedRng, Weather};

/// The second copy of a message comes at most this much later.
const LATE_MS: u64 = 200;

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

impl MessageFaults {
    /// Draws the fate of a message, with `lost` as the loss rate in permille. With `is_calm`, only latency applies.
    pub fn of(weather: &Weather, lost: u64, is_calm: bool, chance: KeyedRng) -> MessageFaults {
        let rough = |at: u64, rate: u64| rate > 0 && !is_calm && chance.at(at).permille(rate);
        let slow = rough(0, weather.slow.permille);
        let slow_ms = if slow { chance.at(1).below(weather.slow.up_to.ms() + 1) } else { 0 };
        MessageFaults {
            lost: rough(2, lost),
            silent: rough(3, weather.silent),
            span_ms: chance.at(6).between(weather.latency.min.ms(), weather.latency.max.ms()) + slow_ms,
            twice_ms: rough(4, weather.twice).then(|| chance.at(7).below(LATE_MS)),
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
