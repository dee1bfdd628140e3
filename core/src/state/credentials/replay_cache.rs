//! The replay cache: the `jti` values of client assertions and DPoP proofs that this node has accepted. It is kept in memory and not
//! replicated, so each value is accepted once on each node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use crate::time::Wall;

/// The most `jti` values that the replay cache holds at one time.
const MAX_IDS: usize = 1 << 17;

/// The used `jti` values, each with the time until which it is remembered.
#[derive(Debug, Default)]
pub struct ReplayCache(Mutex<UsedValues>);

#[derive(Debug, Default)]
struct UsedValues {
    ids: BTreeMap<[u8; 16], Wall>,
    by_expiry: BTreeSet<(Wall, [u8; 16])>,
}

/// The result of looking up a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplayStatus {
    /// The value is new, and has been recorded.
    First,
    /// The value was used before.
    Again,
    /// The cache is full, so a replay could not be detected.
    Full,
}

impl ReplayCache {
    /// Checks whether a value is new, and remembers it until `until`.
    pub fn check_and_insert(&self, id: [u8; 16], until: Wall, now: Wall) -> ReplayStatus {
        let mut used = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some((end, expired)) = used.by_expiry.first().copied().filter(|(end, _)| *end < now) {
            used.by_expiry.remove(&(end, expired));
            used.ids.remove(&expired);
        }
        if used.ids.contains_key(&id) {
            return ReplayStatus::Again;
        }
        // Evicting an unexpired ID would allow its replay, so a full cache rejects new ones.
        if used.ids.len() >= MAX_IDS {
            return ReplayStatus::Full;
        }
        used.ids.insert(id, until);
        used.by_expiry.insert((until, id));
        ReplayStatus::First
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_is_accepted_once_until_it_expires() {
        let used = ReplayCache::default();
        assert_eq!(used.check_and_insert([1; 16], Wall(100), Wall(0)), ReplayStatus::First);
        assert_eq!(used.check_and_insert([1; 16], Wall(100), Wall(100)), ReplayStatus::Again);
        assert_eq!(used.check_and_insert([2; 16], Wall(100), Wall(100)), ReplayStatus::First);
        assert_eq!(used.check_and_insert([1; 16], Wall(300), Wall(101)), ReplayStatus::First);
    }

    #[test]
    fn full_replay_cache_rejects_new_ids_and_still_detects_replays() {
        let used = ReplayCache::default();
        let id = |number: u32| std::array::from_fn(|at| number.to_be_bytes().get(at).copied().unwrap_or_default());
        for number in 0..=u32::try_from(MAX_IDS).expect("it is small") {
            let expected = if (number as usize) < MAX_IDS { ReplayStatus::First } else { ReplayStatus::Full };
            assert_eq!(used.check_and_insert(id(number), Wall(100), Wall(0)), expected);
        }
        assert_eq!(used.check_and_insert(id(0), Wall(100), Wall(0)), ReplayStatus::Again);
    }
}
