//! Generates the random latency, loss and duplication of one message.

use crate::rng::KeyedRng;

/// The behavior of a network. The default delivers every message once, without delay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageRates {
    /// The minimum and the maximum latency of an ordinary message, both included.
    pub latency_ms: (u64, u64),
    /// The rate of messages with an extra delay.
    pub slow_permille: u64,
    /// The longest extra delay.
    pub slow_up_to_ms: u64,
    /// The rate of lost messages.
    pub loss_permille: u64,
    /// The rate of duplicated messages.
    pub duplicate_permille: u64,
}

/// What happens to one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Delivery {
    /// The time that the message takes to arrive, including any extra delay.
    pub delay_ms: u64,
    /// Whether the message is lost. This is drawn independently of the other fields.
    pub lost: bool,
    /// If the message is duplicated, the time between the first copy and the second. It is below 200 ms.
    pub duplicate_after_ms: Option<u64>,
}

/// The key under which each decision about a message is drawn from the message's [`KeyedRng`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageKeys {
    /// The ordinary latency.
    pub latency: u64,
    /// Whether the message is slow.
    pub slow: u64,
    /// The extra delay of a slow message.
    pub slow_delay: u64,
    /// Whether the message is lost.
    pub loss: u64,
    /// Whether the message is duplicated.
    pub duplicate: u64,
    /// The time between the two copies.
    pub duplicate_delay: u64,
}

/// The second copy of a message arrives less than this much later than the first.
const DUPLICATE_WITHIN_MS: u64 = 200;

impl MessageRates {
    /// The same latency, without slow, lost or duplicated messages.
    pub fn without_faults(&self) -> MessageRates {
        MessageRates { latency_ms: self.latency_ms, ..MessageRates::default() }
    }

    /// Draws the delivery of one message. Derive `rng` from the link and from the message's number on that link, so
    /// that traffic on other links does not change the result. This uses the keys 0, 1, 2, 4, 6 and 7 of `rng`.
    pub fn generate(&self, rng: KeyedRng) -> Delivery {
        let keys = MessageKeys { slow: 0, slow_delay: 1, loss: 2, duplicate: 4, latency: 6, duplicate_delay: 7 };
        self.generate_with_keys(rng, keys)
    }

    /// Like [`generate`](Self::generate), for a world whose existing seeds depend on other keys.
    pub fn generate_with_keys(&self, rng: KeyedRng, keys: MessageKeys) -> Delivery {
        let happens = |key: u64, rate: u64| rate > 0 && rng.at(key).permille(rate);
        let is_slow = happens(keys.slow, self.slow_permille);
        let slow_ms = if is_slow { rng.at(keys.slow_delay).between(0, self.slow_up_to_ms) } else { 0 };
        let is_duplicated = happens(keys.duplicate, self.duplicate_permille);
        Delivery {
            delay_ms: rng.at(keys.latency).between(self.latency_ms.0, self.latency_ms.1) + slow_ms,
            lost: happens(keys.loss, self.loss_permille),
            duplicate_after_ms: is_duplicated.then(|| rng.at(keys.duplicate_delay).below(DUPLICATE_WITHIN_MS)),
        }
    }
}
