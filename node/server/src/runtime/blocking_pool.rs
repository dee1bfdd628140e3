//! Runs slow work on threads of its own. A limited number of jobs run at once, a few more may wait, and all others
//! are refused as overloaded.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use symbolon_core::ask::{Attested, Call, Work, Worked};
use symbolon_core::crypto::{Crypto, JwsAlgorithm};
use symbolon_core::oauth::ProbeResponse;
use tokio::sync::Semaphore;

use crate::crypto::password;
use crate::net::fetch::Fetcher;
use crate::runtime::ports::{BlockingPool, Directory, Pending};

/// The number of password checks that may wait for each one that can run. A check takes about 20 ms.
const WAITING_PER_PLACE: usize = 32;

/// A pool with a limited number of threads.
pub struct Threads {
    places: Arc<Semaphore>,
    inside: Arc<AtomicUsize>,
    max_inside: usize,
    crypto: Crypto,
    fetcher: Arc<Fetcher>,
    directory: Option<Arc<dyn Directory>>,
}

impl Threads {
    /// A pool that hashes up to `places` passwords at a time. Requests to other servers go through `fetcher`, and questions about people to
    /// `directory`.
    pub fn new(
        places: usize,
        crypto: Crypto,
        fetcher: Arc<Fetcher>,
        directory: Option<Arc<dyn Directory>>,
    ) -> Threads {
        Threads {
            places: Arc::new(Semaphore::new(places)),
            inside: Arc::default(),
            max_inside: places.saturating_mul(1 + WAITING_PER_PLACE),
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

impl BlockingPool for Threads {
    fn probe(&self, call: Call) -> Pending<ProbeResponse> {
        let fetcher = self.fetcher.clone();
        Box::pin(async move { fetcher.probe(call).await })
    }

    fn work(&self, work: Work) -> Pending<Option<Worked>> {
        if let Work::Tell { app, address, text, signer, source } = work {
            let fetcher = self.fetcher.clone();
            return Box::pin(async move {
                let heard = fetcher.send_logout_token_for(source, &address, &signer.sign(text)).await;
                Some(Worked::Told { app, heard })
            });
        }
        if let Work::Call(call) = work {
            let fetcher = self.fetcher.clone();
            return Box::pin(async move { Some(fetcher.call(call).await) });
        }
        if let Work::Fetch { address, max_age, source } = work {
            let fetcher = self.fetcher.clone();
            return Box::pin(async move { Some(fetcher.document_for(source, address, max_age).await) });
        }
        if let Work::GenerateRsaKey = work {
            return Box::pin(generate_rsa_key(self.crypto.clone()));
        }
        if let Work::AskDirectory(inquiry) = work {
            let Some(directory) = &self.directory else {
                return Box::pin(std::future::ready(Some(Worked::Attested(Attested::Silent))));
            };
            let asked = directory.attest(inquiry);
            return Box::pin(async move { asked.await.map(Worked::Attested) });
        }
        let before = self.inside.fetch_add(1, Ordering::Relaxed);
        let inside = JobGuard(self.inside.clone());
        if before >= self.max_inside {
            return Box::pin(std::future::ready(None));
        }
        let (places, crypto) = (self.places.clone(), self.crypto.clone());
        Box::pin(async move {
            let _inside = inside;
            let _place = places.acquire_owned().await.expect("the semaphore is never closed");
            // A job that panicked counts as not done.
            tokio::task::spawn_blocking(move || done(work, &crypto)).await.ok().flatten()
        })
    }
}

/// Waits for the key that the provider generates on its own thread. After a timeout, the next request gets that key.
async fn generate_rsa_key(crypto: Crypto) -> Option<Worked> {
    const PAUSE: Duration = Duration::from_millis(20);
    const ATTEMPTS: usize = 600;
    for _ in 0..ATTEMPTS {
        if let Some(key) = crypto.jws.generate(JwsAlgorithm::Rs256, &*crypto.random) {
            return Some(Worked::RsaKey(key));
        }
        tokio::time::sleep(PAUSE).await;
    }
    None
}

fn done(work: Work, crypto: &Crypto) -> Option<Worked> {
    match work {
        Work::VerifyPassword { password, hash } => {
            let matches = password::verify(&password, &hash);
            Some(Worked::Verified { hash, matches })
        }
        Work::HashPassword { password } => password::hash(&password, crypto).ok().map(Worked::Hashed),
        Work::AskDirectory(_) | Work::Fetch { .. } | Work::Call(_) | Work::Tell { .. } => None,
        Work::Settle(_) | Work::Arbitrate(_) | Work::GenerateRsaKey => None,
    }
}
