//! Limits how many slow signatures are made at the same time. An RSA signature takes most of a millisecond of a core, and a client that asks for many
//! of them must leave cores to other callers.

use tokio::sync::Semaphore;

/// The permits for slow signatures. Further signatures wait; each of them belongs to an open request, so their number is bounded.
pub(crate) struct SigningQueue(Semaphore);

impl SigningQueue {
    /// A queue with permits for half of the cores, and at least one.
    pub(crate) fn for_available_cores() -> SigningQueue {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        SigningQueue(Semaphore::new((cores / 2).max(1)))
    }

    /// Makes a signature. A slow one first waits for a permit.
    pub(crate) async fn sign<T>(&self, is_slow: bool, sign: impl FnOnce() -> T) -> T {
        let _permit = match is_slow {
            true => Some(self.0.acquire().await.expect("the semaphore is never closed")),
            false => None,
        };
        sign()
    }
}
