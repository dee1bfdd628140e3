//! A token bucket for each caller, over the injected clock. It remembers a bounded number of them.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use symbolon_core::time::Tick;

/// The most callers that are tracked. Beyond that, those with a full bucket are dropped first, then all.
const MAX_CALLERS: usize = 4096;

/// Limits how often one caller may do something.
pub(super) struct Limiter<Caller> {
    /// The size of a full bucket.
    burst: u64,
    /// When each bucket would be full again.
    full_at: Mutex<BTreeMap<Caller, u64>>,
}

impl<Caller: Ord> Limiter<Caller> {
    /// A limiter whose buckets have this size.
    pub(super) fn new(burst: u64) -> Limiter<Caller> {
        Limiter { burst, full_at: Mutex::default() }
    }

    /// Takes a token, if there is one. One comes back after `refill_ms`.
    pub(super) fn allows(&self, caller: Caller, refill_ms: u64, now: Tick) -> bool {
        let mut buckets = self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        if buckets.len() >= MAX_CALLERS && !buckets.contains_key(&caller) {
            buckets.retain(|_, full_at| *full_at > now.0);
            if buckets.len() >= MAX_CALLERS {
                buckets.clear();
            }
        }
        let full_at = buckets.entry(caller).or_insert(now.0);
        let next = (*full_at).max(now.0) + refill_ms;
        let allowed = next <= now.0 + self.burst * refill_ms;
        if allowed {
            *full_at = next;
        }
        allowed
    }

    /// Gives a caller all tokens back.
    pub(super) fn forget(&self, caller: &Caller) {
        self.full_at.lock().unwrap_or_else(PoisonError::into_inner).remove(caller);
    }

    /// Returns a token to the bucket, for an attempt that should not count.
    pub(super) fn give_back(&self, caller: &Caller, refill_ms: u64) {
        let mut buckets = self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(full_at) = buckets.get_mut(caller) {
            *full_at = full_at.saturating_sub(refill_ms);
        }
    }
}

impl Limiter<(String, String)> {
    /// When all callers under this name have a token again; `None` if none of them has to wait.
    pub(super) fn next_of(&self, name: &str, refill_ms: u64, now: Tick) -> Option<Tick> {
        let buckets = self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        let all = buckets.range((name.to_owned(), String::new())..).take_while(|((of, _), _)| of == name);
        let next = all.map(|(_, full_at)| (full_at + refill_ms).saturating_sub(self.burst * refill_ms)).max()?;
        (next > now.0).then_some(Tick(next))
    }
}
