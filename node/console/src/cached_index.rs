//! Builds the in-memory indexes behind the console's lists on first use, keeps them current, and drops them when they
//! are idle.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_http::app::App;
use tokio::sync::Notify;

/// How often an index catches up with changes, so that no request has much catching up to wait for.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// An index is dropped this long after its last use.
const IDLE_TIMEOUT_MS: u64 = 600_000;
/// The minimum time between rebuilds of an index. The time is also at least a hundred times that of a build.
const MIN_REBUILD_MS: u64 = 5_000;
/// A page waits this long for an index that is being built.
const BUILD_WAIT: Duration = Duration::from_millis(30);

/// An index that is built from one view and updated from later views.
pub(crate) trait Index: Sized + Send + 'static {
    /// Whether the index accumulates stale entries, so that it must be rebuilt now and then.
    const NEEDS_REBUILDS: bool = false;

    fn build(view: &View, now: Wall) -> Self;
    fn catch_up(&mut self, view: &View, now: Wall);
    /// Whether the index should be rebuilt at the next opportunity.
    fn needs_rebuild(&self) -> bool {
        Self::NEEDS_REBUILDS
    }
    /// The field of `App` that caches this index.
    fn cache(app: &App) -> &CachedIndex<Self>;
}

/// Holds an index while it is in use.
pub(crate) struct CachedIndex<T> {
    index: Mutex<Option<T>>,
    /// The tick of the last use.
    last_used: AtomicU64,
    is_maintained: AtomicBool,
    built: Notify,
}

impl<T> Default for CachedIndex<T> {
    fn default() -> CachedIndex<T> {
        let (index, last_used, is_maintained) = (Mutex::new(None), AtomicU64::new(0), AtomicBool::new(false));
        CachedIndex { index, last_used, is_maintained, built: Notify::new() }
    }
}

impl<T: Index> CachedIndex<T> {
    /// Queries the index, updated to this view. `None` if the index is not built yet; it will be soon.
    pub(super) fn with_index<R>(&self, app: &Arc<App>, view: &View, query: impl FnOnce(&mut T) -> R) -> Option<R> {
        self.keep_alive(app);
        let mut index = self.lock();
        let index = index.as_mut()?;
        index.catch_up(view, app.now());
        Some(query(index))
    }

    /// Waits briefly for an index that is being built. In a small cluster, the build finishes within this time.
    pub(super) async fn wait_for_build(&self, app: &Arc<App>) {
        // Subscribe before checking, so that a build that finishes in between is not missed.
        let built = self.built.notified();
        self.keep_alive(app);
        if self.lock().is_none() {
            let _ = tokio::time::timeout(BUILD_WAIT, built).await;
        }
    }

    /// Starts to build the index in the background if necessary, and postpones its expiry.
    pub(super) fn keep_alive(&self, app: &Arc<App>) {
        self.last_used.store(app.clock.now().tick.0, Ordering::Relaxed);
        if !self.is_maintained.swap(true, Ordering::Relaxed) {
            // The weak reference keeps this task from extending the life of a stopped node.
            tokio::spawn(maintain_index::<T>(Arc::downgrade(app)));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<T>> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Builds an index, and keeps it until it has been unused for a long time or the node stops.
async fn maintain_index<T: Index>(app: Weak<App>) {
    let mut due = build::<T>(&app).await;
    loop {
        tokio::time::sleep(UPDATE_INTERVAL).await;
        let is_due = {
            let Some(app) = app.upgrade() else { return };
            let (cache, now) = (T::cache(&app), app.clock.now());
            let is_idle = now.tick.0 > cache.last_used.load(Ordering::Relaxed) + IDLE_TIMEOUT_MS;
            let mut index = cache.lock();
            let Some(index) = index.as_mut().filter(|_| !is_idle) else {
                *index = None;
                cache.is_maintained.store(false, Ordering::Relaxed);
                return;
            };
            index.catch_up(&app.handle.view(), now.wall);
            index.needs_rebuild() && now.tick.0 >= due
        };
        if is_due {
            due = build::<T>(&app).await;
        }
    }
}

/// Builds a new index while the old one stays in use. Returns when the next rebuild is due.
async fn build<T: Index>(app: &Weak<App>) -> u64 {
    let parts = |app: Arc<App>| (app.handle.view().clone(), app.clock.now(), app.blocking_pool.clone());
    let Some((view, now, pool)) = app.upgrade().map(parts) else { return 0 };
    let built = pool.compute(move || T::build(&view, now.wall)).await;
    let Some(app) = app.upgrade() else { return 0 };
    let cache = T::cache(&app);
    *cache.lock() = built;
    cache.built.notify_waiters();
    let end = app.clock.now().tick;
    end.0 + MIN_REBUILD_MS.max(100 * end.0.saturating_sub(now.tick.0))
}
