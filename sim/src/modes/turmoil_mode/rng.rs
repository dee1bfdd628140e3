//! A random number generator that can be reseeded at a given simulated time. Values before that time stay the same,
//! so a reseeded run shares its beginning with the original one.

use symbolon_engine::Reseed;

use crate::plan::KeyedRng;

/// A source of random draws, which may be replaced by another one at some time.
#[derive(Clone, Copy)]
pub(super) struct ReseedableRng {
    pub rng: KeyedRng,
    pub reseed: Option<Reseed>,
}

impl ReseedableRng {
    /// The source from which to draw in this millisecond.
    pub(super) fn at_ms(self, at_ms: u64) -> KeyedRng {
        match self.reseed {
            Some(reseed) if reseed.at_ms <= at_ms => self.rng.at(reseed.salt),
            _ => self.rng,
        }
    }
}
