//! Stateless random numbers that depend only on the seed and on a key that identifies their purpose. Deleting a step
//! from a plan therefore leaves all other random choices unchanged.

/// A stateless source of random numbers. The same key always produces the same values; derive another key with
/// [`KeyedRng::at`].
#[derive(Clone, Copy, Debug)]
pub struct KeyedRng(u64);

impl KeyedRng {
    /// Creates the source for this seed and purpose.
    pub fn new(seed: u64, purpose: u64) -> KeyedRng {
        KeyedRng(splitmix64(seed ^ splitmix64(purpose.wrapping_add(0x9e37_79b9_7f4a_7c15))))
    }

    /// Derives an independent source for this purpose.
    pub fn at(self, purpose: u64) -> KeyedRng {
        KeyedRng::new(self.0, purpose)
    }

    /// 64 random bits.
    pub fn to_u64(self) -> u64 {
        splitmix64(self.0)
    }

    /// A number below `end`, or 0 if `end` is 0.
    pub fn below(self, end: u64) -> u64 {
        if end == 0 { 0 } else { self.to_u64() % end }
    }

    /// A number from `first` to `last`, both included.
    pub fn between(self, first: u64, last: u64) -> u64 {
        first + self.below(last.saturating_sub(first) + 1)
    }

    /// A number from `-limit` to `limit`.
    pub fn plus_or_minus(self, limit: u64) -> i64 {
        self.below(2 * limit + 1) as i64 - limit as i64
    }

    /// Returns true with probability `rate` / 1000.
    pub fn permille(self, rate: u64) -> bool {
        self.below(1000) < rate
    }
}

/// The finalizer of SplitMix64.
fn splitmix64(word: u64) -> u64 {
    let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}
