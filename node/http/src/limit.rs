//! Rate limits: token buckets over the injected clock. A keyed hash assigns each caller to one of a fixed number of
//! buckets, so the table cannot overflow, and no bucket is ever dropped before it has refilled.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::sync::{Mutex, MutexGuard, PoisonError};

use sha2::{Digest, Sha256};
use symbolon_core::time::Tick;

/// The number of buckets of one limiter. Callers with the same bucket share its tokens. Keeping all password buckets
/// empty would require 3,500 wrong passwords per second.
const BUCKET_COUNT: u64 = 1 << 20;
/// Refilled buckets are removed when the table has doubled in size, but not below this size.
const MIN_PRUNE_LEN: usize = 1024;

/// The secret key of the hash. Without it, an attacker cannot choose names that share a bucket with a victim.
#[derive(Clone, Copy)]
pub struct BucketHashKey(pub [u8; 16]);

/// Limits how often one caller may do something.
pub struct Limiter<Caller> {
    /// The size of a full bucket.
    burst: u64,
    key: BucketHashKey,
    table: Mutex<BucketTable>,
    caller: PhantomData<fn(Caller)>,
}

/// The buckets that are in use. An absent bucket is full, so an unused limiter allocates nothing.
#[derive(Default)]
struct BucketTable {
    /// When each bucket will be full again.
    full_at: BTreeMap<u64, u64>,
    len_after_pruning: usize,
}

impl BucketTable {
    fn set(&mut self, bucket: u64, full_at: u64, now: Tick) {
        if self.full_at.len() >= MIN_PRUNE_LEN.max(2 * self.len_after_pruning) {
            self.full_at.retain(|_, full_at| *full_at > now.0);
            self.len_after_pruning = self.full_at.len();
        }
        self.full_at.insert(bucket, full_at);
    }

    fn get(&self, bucket: u64, now: Tick) -> u64 {
        self.full_at.get(&bucket).map_or(now.0, |full_at| now.0.max(*full_at))
    }
}

impl<Caller: Hash> Limiter<Caller> {
    /// A limiter whose buckets have this size.
    pub fn new(burst: u64, key: BucketHashKey) -> Limiter<Caller> {
        Limiter { burst, key, table: Mutex::default(), caller: PhantomData }
    }

    /// Takes a token if one is available. The bucket regains one token every `refill_ms`.
    pub fn try_acquire(&self, caller: Caller, refill_ms: u64, now: Tick) -> bool {
        let (bucket, mut table) = self.lock_bucket(&caller);
        // A bucket is stored only as the time when it is full again, and each token taken moves that time forward.
        let full_at = table.get(bucket, now) + refill_ms;
        let allowed = full_at <= now.0 + self.burst * refill_ms;
        if allowed {
            table.set(bucket, full_at, now);
        }
        allowed
    }

    /// Like [`Limiter::try_acquire`], but an unknown caller has no limit.
    pub(crate) fn try_acquire_if_known(&self, caller: Option<Caller>, refill_ms: u64, now: Tick) -> bool {
        caller.is_none_or(|caller| self.try_acquire(caller, refill_ms, now))
    }

    /// Returns a token to the bucket, for an attempt that should not count.
    pub(crate) fn refund(&self, caller: &Caller, refill_ms: u64) {
        let (bucket, mut table) = self.lock_bucket(caller);
        if let Some(full_at) = table.full_at.get_mut(&bucket) {
            *full_at = full_at.saturating_sub(refill_ms);
        }
    }

    /// When the caller has a token again; `None` if there is one now.
    pub(crate) fn next_token_at(&self, caller: &Caller, refill_ms: u64, now: Tick) -> Option<Tick> {
        let (bucket, table) = self.lock_bucket(caller);
        let next = (table.get(bucket, now) + refill_ms).saturating_sub(self.burst * refill_ms);
        (next > now.0).then_some(Tick(next))
    }

    /// Makes the caller's bucket full no earlier than `full_at`.
    pub(crate) fn drain_until(&self, caller: &Caller, full_at: Tick, now: Tick) {
        let (bucket, mut table) = self.lock_bucket(caller);
        let full_at = table.get(bucket, now).max(full_at.0);
        table.set(bucket, full_at, now);
    }

    fn lock_bucket(&self, caller: &Caller) -> (u64, MutexGuard<'_, BucketTable>) {
        let mut hasher = KeyedHasher(Sha256::new_with_prefix(self.key.0));
        caller.hash(&mut hasher);
        (hasher.finish() % BUCKET_COUNT, self.table.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

struct KeyedHasher(Sha256);

impl Hasher for KeyedHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        let hash = self.0.clone().finalize();
        u64::from_le_bytes(std::array::from_fn(|at| hash[at]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: BucketHashKey = BucketHashKey([7; 16]);
    const REFILL_MS: u64 = 1000;

    #[test]
    fn empty_bucket_stays_empty_while_many_other_callers_arrive() {
        let limiter = Limiter::new(2, KEY);
        let allows = |caller: u32, now| limiter.try_acquire(caller, REFILL_MS, Tick(now));
        assert_eq!([allows(0, 0), allows(0, 0), allows(0, 0)], [true, true, false]);
        let admitted = (1..=20_000).filter(|caller| allows(*caller, 1)).count();
        assert!(admitted > 19_900, "{admitted}");
        assert!(!allows(0, REFILL_MS - 1));
        assert_eq!(limiter.next_token_at(&0, REFILL_MS, Tick(1)), Some(Tick(REFILL_MS)));
        assert_eq!([allows(0, REFILL_MS), allows(0, REFILL_MS)], [true, false]);
    }

    #[test]
    fn refilled_buckets_release_their_memory() {
        let limiter = Limiter::new(1, KEY);
        for caller in 0..4 * MIN_PRUNE_LEN as u64 {
            assert!(limiter.try_acquire(caller, REFILL_MS, Tick(caller * REFILL_MS)));
        }
        assert!(limiter.lock_bucket(&0).1.full_at.len() <= MIN_PRUNE_LEN);
    }

    #[test]
    fn bucket_depends_on_the_key_and_is_within_the_table() {
        let bucket = |key| Limiter::new(1, key).lock_bucket(&"eva").0;
        assert_eq!(bucket(KEY), bucket(KEY));
        assert_ne!(bucket(KEY), bucket(BucketHashKey([8; 16])));
        assert!(bucket(KEY) < BUCKET_COUNT);
    }
}
