//! The replay cache: the `jti` values of client assertions and DPoP proofs that this node has accepted. It is kept in memory and not
//! replicated, so each value is accepted once on each node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use crate::time::Wall;

/// The most `jti` values that the replay cache holds at one time.
const MAX_NAMES: usize = 1 << 17;

/// The used `jti` values, each with the time until which it is remembered.
#[derive(Debug, Default)]
pub struct ReplayCache(Mutex<UsedValues>);

#[derive(Debug, Default)]
struct UsedValues {
    names: BTreeMap<[u8; 16], Wall>,
    ends: BTreeSet<(Wall, [u8; 16])>,
}

/// The result of looking up a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// It was not.
    First,
    /// It was.
    Again,
    /// The cache is full, so a replay could not be detected.
    Full,
}

impl ReplayCache {
    /// Checks whether a value is new, and remembers it until `until`.
    pub fn check_and_insert(&self, name: [u8; 16], until: Wall, now: Wall) -> Seen {
        let mut shown = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some((end, over)) = shown.ends.first().copied().filter(|(end, _)| *end < now) {
            shown.ends.remove(&(end, over));
            shown.names.remove(&over);
        }
        if shown.names.contains_key(&name) {
            return Seen::Again;
        }
        if shown.names.len() >= MAX_NAMES {
            return Seen::Full;
        }
        shown.names.insert(name, until);
        shown.ends.insert((until, name));
        Seen::First
    }

    /// The released name of [`ReplayCache::check_and_insert`].
    #[doc(hidden)]
    pub fn show(&self, name: [u8; 16], until: Wall, now: Wall) -> Seen {
        self.check_and_insert(name, until, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_counts_once_until_its_time_ends() {
        let shown = ReplayCache::default();
        assert_eq!(shown.check_and_insert([1; 16], Wall(100), Wall(0)), Seen::First);
        assert_eq!(shown.check_and_insert([1; 16], Wall(100), Wall(100)), Seen::Again);
        assert_eq!(shown.check_and_insert([2; 16], Wall(100), Wall(100)), Seen::First);
        assert_eq!(shown.check_and_insert([1; 16], Wall(300), Wall(101)), Seen::First);
    }

    #[test]
    fn a_full_memory_forgets_nothing() {
        let shown = ReplayCache::default();
        let name = |number: u32| std::array::from_fn(|at| number.to_be_bytes().get(at).copied().unwrap_or_default());
        for number in 0..=u32::try_from(MAX_NAMES).expect("it is small") {
            let expected = if (number as usize) < MAX_NAMES { Seen::First } else { Seen::Full };
            assert_eq!(shown.check_and_insert(name(number), Wall(100), Wall(0)), expected);
        }
        assert_eq!(shown.check_and_insert(name(0), Wall(100), Wall(0)), Seen::Again);
    }
}
