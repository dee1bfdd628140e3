//! Runs blocking work, with separate limits for password hashing and for each [`Workload`]. A limited number of hashes
//! run at once, a limited number wait, and all others are rejected as overloaded.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use symbolon_base::crypto::password;
use symbolon_base::net::fetch::Fetcher;
use symbolon_base::ports::{BlockingPool, BoxFuture, Directory, Workload};
use symbolon_core::crypto::{Crypto, JwsAlgorithm};
use symbolon_core::oauth::ProbeResponse;
use symbolon_core::request::{DirectoryResponse, UpstreamRequest, Work, WorkResult};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The number of password checks that may wait for each one that can run. A check takes about 20 ms.
const QUEUED_PER_SLOT: usize = 32;
/// The queue is never shorter than this, so that a whole office can sign in at once. A waiting check uses no hashing memory.
const MIN_QUEUED: usize = 256;
/// A job that has waited this long is refused, so that no slot is spent on a sign-in that has already timed out.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(25);

/// A pool with a limited number of threads.
pub(crate) struct WorkerPool {
    slots: Arc<Semaphore>,
    pending: Arc<AtomicUsize>,
    max_pending: usize,
    workload_slots: Mutex<BTreeMap<Workload, Arc<Semaphore>>>,
    crypto: Crypto,
    fetcher: Arc<Fetcher>,
    directory: Option<Arc<dyn Directory>>,
}

impl WorkerPool {
    /// Creates a pool that hashes up to `slots` passwords at a time. HTTP requests go through `fetcher`, and user
    /// lookups go to `directory`.
    pub(crate) fn new(
        slots: usize,
        crypto: Crypto,
        fetcher: Arc<Fetcher>,
        directory: Option<Arc<dyn Directory>>,
    ) -> WorkerPool {
        WorkerPool {
            slots: Arc::new(Semaphore::new(slots)),
            pending: Arc::default(),
            max_pending: slots.saturating_mul(1 + QUEUED_PER_SLOT).max(slots.saturating_add(MIN_QUEUED)),
            workload_slots: Mutex::default(),
            crypto,
            fetcher,
            directory,
        }
    }
}

/// Counts a job from its arrival until it has ended or was cancelled.
struct JobGuard(Arc<AtomicUsize>);

impl Drop for JobGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl BlockingPool for WorkerPool {
    fn reserve(&self, workload: Workload) -> BoxFuture<Option<OwnedSemaphorePermit>> {
        let mut all = self.workload_slots.lock().unwrap_or_else(PoisonError::into_inner);
        let slots = all.entry(workload).or_insert_with(|| Arc::new(Semaphore::new(workload.max_threads()))).clone();
        Box::pin(async move { slots.acquire_owned().await.ok() })
    }

    fn probe(&self, call: UpstreamRequest) -> BoxFuture<ProbeResponse> {
        let fetcher = self.fetcher.clone();
        Box::pin(async move { fetcher.probe_upstream(call).await })
    }

    fn hash_without_queueing(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        let crypto = self.crypto.clone();
        Box::pin(
            async move { tokio::task::spawn_blocking(move || run_password_work(work, &crypto)).await.ok().flatten() },
        )
    }

    fn work(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        // Network requests take no hashing slot, so a slow server cannot block password checks.
        if let Work::SendLogoutToken { app, address, text, signer, source } = work {
            let fetcher = self.fetcher.clone();
            return Box::pin(async move {
                let status = fetcher.send_logout_token(source, &address, &signer.sign(text)).await;
                Some(WorkResult::LogoutTokenSent { app, status })
            });
        }
        if let Work::Call(call) = work {
            let fetcher = self.fetcher.clone();
            return Box::pin(async move { Some(fetcher.call_upstream(call).await) });
        }
        if let Work::Fetch { address, max_age, source } = work {
            let fetcher = self.fetcher.clone();
            return Box::pin(async move { Some(fetcher.document(source, address, max_age).await) });
        }
        if let Work::GenerateRsaKey = work {
            return Box::pin(generate_rsa_key(self.crypto.clone()));
        }
        if let Work::QueryDirectory(query) = work {
            let Some(directory) = &self.directory else {
                return Box::pin(std::future::ready(Some(WorkResult::DirectoryResponse(DirectoryResponse::Silent))));
            };
            let response = directory.attest(query);
            return Box::pin(async move { response.await.map(WorkResult::DirectoryResponse) });
        }
        let before = self.pending.fetch_add(1, Ordering::Relaxed);
        // The guard is created before the check, so that a rejected job also undoes the increment.
        let guard = JobGuard(self.pending.clone());
        if before >= self.max_pending {
            return Box::pin(std::future::ready(None));
        }
        let (slots, crypto) = (self.slots.clone(), self.crypto.clone());
        Box::pin(async move {
            let permit = tokio::time::timeout(QUEUE_TIMEOUT, slots.acquire_owned()).await.ok()?.ok()?;
            let job = move || {
                // Hashing continues if the request is dropped, so the job itself must occupy the slot.
                let _slot = (guard, permit);
                run_password_work(work, &crypto)
            };
            // A job that panicked counts as not done.
            tokio::task::spawn_blocking(job).await.ok().flatten()
        })
    }
}

/// Waits for the key that the provider generates on its own thread. After a timeout, the next request gets that key.
async fn generate_rsa_key(crypto: Crypto) -> Option<WorkResult> {
    const RETRY_DELAY: Duration = Duration::from_millis(20);
    const MAX_ATTEMPTS: usize = 600;
    for _ in 0..MAX_ATTEMPTS {
        if let Some(key) = crypto.jws.generate(JwsAlgorithm::Rs256, &*crypto.random) {
            return Some(WorkResult::RsaKey(key));
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    None
}

fn run_password_work(work: Work, crypto: &Crypto) -> Option<WorkResult> {
    match work {
        Work::VerifyPassword { password, hash } => {
            let matches = password::verify(&password, &hash);
            Some(WorkResult::Verified { hash, matches })
        }
        Work::HashPassword { password } => password::hash(&password, crypto).ok().map(WorkResult::Hashed),
        Work::QueryDirectory(_) | Work::Fetch { .. } | Work::Call(_) | Work::SendLogoutToken { .. } => None,
        Work::Settle(_) | Work::Arbitrate(_) | Work::GenerateRsaKey => None,
    }
}
