//! Indexes that stay in memory for as long as administrators use them.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use symbolon_core::state::View;
use symbolon_core::time::Wall;
use tokio::sync::Notify;

use crate::http::App;

/// How often an index catches up with changes, so that no request has much catching up to wait for.
const KEPT_UP_EVERY: Duration = Duration::from_secs(1);
/// An index is dropped this long after its last use.
const FORGOTTEN_MS: u64 = 600_000;
/// The minimum time between rebuilds of an index. The time is also at least a hundred times that of a build.
const LASTS_MS: u64 = 5_000;
/// A page waits this long for an index that is being built.
const PATIENCE: Duration = Duration::from_millis(30);

/// An index that is built from one view and updated from later views.
pub(in crate::http) trait Index: Sized + Send + 'static {
    /// Whether the index accumulates stale entries, so that it must be rebuilt now and then.
    const IS_RENEWED: bool = false;

    fn of(view: &View, now: Wall) -> Self;
    fn keep_up(&mut self, view: &View, now: Wall);
    /// Where a node keeps it.
    fn place(app: &App) -> &CachedIndex<Self>;
}

/// Holds an index while it is in use.
pub(in crate::http) struct CachedIndex<T> {
    index: Mutex<Option<T>>,
    /// When somebody asked last.
    used: AtomicU64,
    is_kept: AtomicBool,
    made: Notify,
}

impl<T> Default for CachedIndex<T> {
    fn default() -> CachedIndex<T> {
        let (index, used, is_kept) = (Mutex::new(None), AtomicU64::new(0), AtomicBool::new(false));
        CachedIndex { index, used, is_kept, made: Notify::new() }
    }
}

impl<T: Index> CachedIndex<T> {
    /// Queries the index, updated to this view. `None` if the index is not built yet; it will be soon.
    pub(super) fn with<R>(&self, app: &Arc<App>, view: &View, ask: impl FnOnce(&mut T) -> R) -> Option<R> {
        self.begin(app);
        let mut index = self.held();
        let index = index.as_mut()?;
        index.keep_up(view, app.now());
        Some(ask(index))
    }

    /// Waits a moment for an index that is being made. A small cluster has it at once.
    pub(super) async fn begun(&self, app: &Arc<App>) {
        let made = self.made.notified();
        self.begin(app);
        if self.held().is_none() {
            let _ = tokio::time::timeout(PATIENCE, made).await;
        }
    }

    fn begin(&self, app: &Arc<App>) {
        self.used.store(app.clock.now().tick.0, Ordering::Relaxed);
        if !self.is_kept.swap(true, Ordering::Relaxed) {
            tokio::spawn(keep::<T>(Arc::downgrade(app)));
        }
    }

    fn held(&self) -> MutexGuard<'_, Option<T>> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Builds an index, and keeps it until it has been unused for a long time or the node stops.
async fn keep<T: Index>(app: Weak<App>) {
    let mut due = make::<T>(&app).await;
    loop {
        tokio::time::sleep(KEPT_UP_EVERY).await;
        let now = {
            let Some(app) = app.upgrade() else { return };
            let (kept, now) = (T::place(&app), app.clock.now());
            let is_over = now.tick.0 > kept.used.load(Ordering::Relaxed) + FORGOTTEN_MS;
            let mut index = kept.held();
            let Some(index) = index.as_mut().filter(|_| !is_over) else {
                *index = None;
                kept.is_kept.store(false, Ordering::Relaxed);
                return;
            };
            index.keep_up(&app.handle.view(), now.wall);
            now.tick.0
        };
        if T::IS_RENEWED && now >= due {
            due = make::<T>(&app).await;
        }
    }
}

/// Builds a new index while the old one stays in use. Returns when the next rebuild is due.
async fn make<T: Index>(app: &Weak<App>) -> u64 {
    let parts = |app: Arc<App>| (app.handle.view().clone(), app.clock.now(), app.blocking_pool.clone());
    let Some((view, now, pool)) = app.upgrade().map(parts) else { return 0 };
    let made = pool.compute(move || T::of(&view, now.wall)).await;
    let Some(app) = app.upgrade() else { return 0 };
    let kept = T::place(&app);
    *kept.held() = made;
    kept.made.notify_waiters();
    let end = app.clock.now().tick;
    end.0 + LASTS_MS.max(100 * end.0.saturating_sub(now.tick.0))
}
