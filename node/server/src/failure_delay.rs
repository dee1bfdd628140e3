//! Delays failed password checks while imported hashes are in use. Their costs differ, so the response time would
//! otherwise reveal which users exist. The delay is a timer, and occupies no hashing thread.
//!
//! The relative speed of algorithms depends on the processor, so each node times the most expensive hash of each.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use symbolon_base::crypto::password;
use symbolon_base::ports::{BlockingPool, BoxFuture, Clock, Ports, Workload};
use symbolon_base::runtime::handle::Handle;
use symbolon_core::login::foreign_hash::SlowestHashes;
use symbolon_core::oauth::ProbeResponse;
use symbolon_core::request::{UpstreamRequest, Work, WorkResult};
use symbolon_core::state::{CollectionValue, ImportedPassword};
use symbolon_core::time::Tick;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, oneshot};
use zeroize::Zeroizing;

/// How long the slowest hashes and their measurements are kept. After that, upgraded hashes no longer count.
const RESCAN_AFTER: Duration = Duration::from_secs(600);
/// The longest delay. A measurement on an overloaded node must not make requests time out.
const MAX_DELAY: Duration = Duration::from_secs(5);
/// While this many failures are delayed, further checks are refused, because each occupies a place in the replica.
const MAX_DELAYED: usize = 256;
/// The password with which hashes are measured.
const SAMPLE_PASSWORD: &str = "a wrong password";

/// A pool whose failed password checks all take as long as the slowest one could.
pub(super) struct FailureDelay(Arc<DelayState>);

struct DelayState {
    pool: Arc<dyn BlockingPool>,
    handle: Handle,
    clock: Arc<dyn Clock>,
    delay_slots: Semaphore,
    costs: Mutex<HashCosts>,
}

#[derive(Default)]
struct HashCosts {
    scanned_at: Option<Tick>,
    slowest: SlowestHashes,
    /// The time of one check on this machine, by hash.
    measured: BTreeMap<String, Duration>,
}

impl FailureDelay {
    /// Wraps the pool of these ports.
    pub(super) fn install(ports: &mut Ports, handle: &Handle) {
        ports.blocking_pool = Arc::new(FailureDelay(Arc::new(DelayState {
            pool: ports.blocking_pool.clone(),
            handle: handle.clone(),
            clock: ports.clock.clone(),
            delay_slots: Semaphore::new(MAX_DELAYED),
            costs: Mutex::default(),
        })));
    }
}

impl BlockingPool for FailureDelay {
    fn work(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        let Work::VerifyPassword { password, .. } = &work else { return self.0.pool.work(work) };
        // Refuse before checking the password, so that an overload response does not reveal whether it was correct.
        if self.0.delay_slots.available_permits() == 0 {
            return Box::pin(std::future::ready(None));
        }
        let (shared, password, started) = (self.0.clone(), password.clone(), self.0.clock.micros());
        let check = self.0.pool.work(work);
        Box::pin(async move {
            let result = check.await;
            if matches!(result, Some(WorkResult::Verified { matches: false, .. })) {
                shared.delay_failure(&password, started).await;
            }
            result
        })
    }

    fn delay_refusal(&self, password: Zeroizing<String>, started_micros: u64) -> BoxFuture<()> {
        let shared = self.0.clone();
        Box::pin(async move { shared.delay_failure(&password, started_micros).await })
    }

    fn probe(&self, call: UpstreamRequest) -> BoxFuture<ProbeResponse> {
        self.0.pool.probe(call)
    }

    fn reserve(&self, workload: Workload) -> BoxFuture<Option<OwnedSemaphorePermit>> {
        self.0.pool.reserve(workload)
    }

    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        self.0.pool.run(job);
    }
}

impl DelayState {
    async fn delay_failure(&self, password: &str, started_micros: u64) {
        if !self.has_imported_passwords() {
            return;
        }
        let _permit = self.delay_slots.try_acquire();
        let rest = self.slowest_check_time(password).await.saturating_sub(self.elapsed_since(started_micros));
        if !rest.is_zero() {
            tokio::time::sleep(rest).await;
        }
    }

    fn has_imported_passwords(&self) -> bool {
        self.handle.view().ids(ImportedPassword::COLLECTION, "").next().is_some()
    }

    fn elapsed_since(&self, micros: u64) -> Duration {
        Duration::from_micros(self.clock.micros().saturating_sub(micros))
    }

    /// The time in which this password can be checked against any hash in use, with a margin of a quarter.
    async fn slowest_check_time(&self, password: &str) -> Duration {
        let mut costs = self.costs.lock().await;
        self.refresh_costs(&mut costs).await;
        let HashCosts { slowest, measured, .. } = &mut *costs;
        let mut longest = Duration::ZERO;
        for hash in slowest.hashes() {
            if !measured.contains_key(hash.text()) {
                let work = Work::VerifyPassword {
                    password: SAMPLE_PASSWORD.to_owned().into(),
                    hash: hash.text().to_owned(),
                };
                let started = self.clock.micros();
                if self.pool.hash_without_queueing(work).await.is_some() {
                    measured.insert(hash.text().to_owned(), self.elapsed_since(started));
                }
            }
            // If the measurement failed, assume the worst, because a delay that is too short would reveal which users
            // exist.
            let once = measured.get(hash.text()).copied().unwrap_or(MAX_DELAY);
            longest = longest.max(once * password::relative_cost(password, hash.scheme()));
        }
        (longest + longest / 4).min(MAX_DELAY)
    }

    /// Brings the slowest hashes up to date, on another thread because a large import takes a while to read.
    async fn refresh_costs(&self, costs: &mut HashCosts) {
        let (view, now) = (self.handle.view(), self.clock.now().tick);
        let is_recent = costs.scanned_at.is_some_and(|scanned| now.since(scanned) < RESCAN_AFTER);
        let (mut slowest, (sender, receiver)) = (costs.slowest.clone(), oneshot::channel());
        self.pool.run(Box::new(move || {
            match is_recent {
                true => slowest.update(&view),
                false => slowest = SlowestHashes::from_view(&view),
            }
            drop(sender.send(slowest));
        }));
        let Ok(slowest) = receiver.await else { return };
        match is_recent {
            true => costs.slowest = slowest,
            false => *costs = HashCosts { scanned_at: Some(now), slowest, measured: BTreeMap::new() },
        }
    }
}
