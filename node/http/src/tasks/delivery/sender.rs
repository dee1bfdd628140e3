//! The context of one destination's task. It wakes the task, applies the schedule, and sends its requests.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::VersionVector;
use symbolon_core::delivery::{
    self, DeliverySchedule, Failure, OutboundRequest, Pending, RetryState, SendResult, TAKEOVER_DELAY, Verdict,
    sender_rank,
};
use symbolon_core::state::{Destination, View};
use symbolon_core::time::{Tick, Wall};
use tokio::time::Instant;

use super::health::DeliveryReport;
use super::{COALESCING_DELAY, DestinationKind};
use crate::app::App;
use crate::tasks::delivery::DeliveryReports;

/// The timeout for connecting, sending and reading together. Standard Webhooks recommends at least this.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// How often a waiting task checks what no view announces: that a peer has died, or that the store has recovered.
const RECHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How often a sender records its activity. Several records fit into [`TAKEOVER_DELAY`].
const ACTIVITY_INTERVAL: Duration = Duration::from_secs(3);

/// One node's deliveries to one destination.
pub(super) struct Delivery {
    pub app: Arc<App>,
    pub destination: Destination,
    kind: &'static DestinationKind,
    schedule: DeliverySchedule<String>,
    /// The backoff of the whole destination. It is local, because another node's network may work.
    retry: RetryState,
    /// The latest `Retry-After`, which also applies if it could not be stored.
    held_until: Tick,
    seen_version: Option<(VersionVector, u64)>,
    settings_modified: Option<Wall>,
    wake_at: Option<Instant>,
    /// When to record activity again; `None` if no peer relies on that.
    next_activity: Option<Tick>,
}

impl Delivery {
    pub(super) fn new(app: Arc<App>, destination: Destination, kind: &'static DestinationKind) -> Delivery {
        Delivery {
            app,
            destination,
            kind,
            schedule: DeliverySchedule::default(),
            retry: RetryState::default(),
            held_until: Tick::default(),
            seen_version: None,
            settings_modified: None,
            wake_at: None,
            next_activity: None,
        }
    }

    /// Waits for a change or the wake time, and until this node may deliver.
    pub(super) async fn next_view(&mut self) -> Arc<View> {
        let wake_at = self.wake_at.take();
        if let Some(seen) = &self.seen_version {
            let changed = async {
                tokio::time::sleep(COALESCING_DELAY).await;
                self.app.handle.wait_for_view(|view| view.delivery_version() != *seen || !view.may_deliver()).await;
            };
            match wake_at {
                Some(at) => tokio::time::timeout_at(at, changed).await.unwrap_or_default(),
                None => changed.await,
            }
        }
        loop {
            self.app.handle.wait_for_view(View::may_deliver).await;
            if let Some(view) = self.available_view() {
                self.seen_version = Some(view.delivery_version());
                let modified = view.destination_modified(&self.destination);
                if std::mem::replace(&mut self.settings_modified, modified) != modified {
                    self.reset_backoff(); // The administrator may have corrected the URL or the token.
                }
                return view;
            }
            tokio::time::sleep(RECHECK_INTERVAL).await;
        }
    }

    /// Limits the wait of the next call to [`Delivery::next_view`].
    pub(super) fn wake_after(&mut self, delay: Duration) {
        // The minimum makes a task that is always busy yield.
        let at = Instant::now().checked_add(delay.max(Duration::from_millis(1)));
        self.wake_at = self.wake_at.into_iter().chain(at).min();
    }

    /// The newest view, or `None` if this node must not send now.
    pub(super) fn view(&self) -> Option<Arc<View>> {
        self.available_view().filter(|view| view.delivery_wait(&self.destination, self.app.now()).is_none())
    }

    fn available_view(&self) -> Option<Arc<View>> {
        let view = self.app.members.view();
        view.may_deliver().then_some(view)
    }

    /// Like [`Delivery::due`], for a destination that one node at a time should serve.
    pub(super) async fn is_turn(&mut self, has_work: bool) -> bool {
        let view = self.app.members.view();
        self.next_activity = (!view.pinned.is_empty()).then_some(self.next_activity.unwrap_or_default());
        // No request will end the failure of work that was withdrawn.
        // A reachable peer may have work that this node cannot see, but a dead one never clears its failure.
        if !has_work
            && self.retry.not_before <= self.app.clock.now().tick
            && view.delivery_failure(&self.destination).is_some()
            && !view.is_failure_of(&self.destination, &self.app.reachable_peers().await)
        {
            self.record_success().await;
        }
        let work = Pending { key: String::new(), author: None, progress: view.peer_activity(&self.destination) };
        !self.due(Vec::from_iter(has_work.then_some(work))).await.is_empty()
    }

    /// Returns the keys of the pending work that this node should attempt now, and sets the wake time for the others.
    pub(super) async fn due(&mut self, pending: Vec<Pending<String>>) -> Vec<String> {
        let is_idle = pending.is_empty();
        let peers = if is_idle { Vec::new() } else { self.app.reachable_peers().await };
        let (view, now) = (self.app.members.view(), self.app.clock.now());
        let own = view.identity.node;
        self.schedule.update(pending, &|author| TAKEOVER_DELAY * sender_rank(own, &peers, author), now.tick);
        if is_idle && view.delivery_failure(&self.destination).is_none() {
            self.reset_backoff(); // Another node has completed the work.
        }
        let wait = self.retry.not_before.max(self.held_until).since(now.tick);
        let wait = wait.max(view.delivery_wait(&self.destination, now.wall).unwrap_or_default());
        if !wait.is_zero() {
            self.wake_after(wait.min(self.kind.backoff.max)); // The wall clock may be corrected meanwhile.
            return Vec::new();
        }
        if let Some(at) = self.schedule.next_due(now.tick) {
            self.wake_after(at.since(now.tick).min(RECHECK_INTERVAL));
        }
        self.schedule.due(now.tick)
    }

    /// Sends a request. The caller decides whether an error is a failure of the whole destination.
    pub(super) async fn send(&mut self, request: OutboundRequest) -> SendResult {
        let result = self.app.send_outbound(request).await;
        let now = self.app.clock.now();
        let (outcome, is_progress) = match Verdict::of(&result, now.wall) {
            Verdict::Success => ("ok", true),
            Verdict::Rejected(_) => ("rejected", true),
            Verdict::Retry(_) => ("failed", false),
        };
        self.app.metrics.count_delivery(self.kind.name, outcome);
        if is_progress && self.next_activity.is_some_and(|at| at <= now.tick) {
            self.next_activity = Some(now.tick.after(ACTIVITY_INTERVAL));
            let change = delivery::record_activity(&self.app.handle.view(), &self.destination, now.wall);
            self.app.commit_progress(Vec::from_iter(change), None).await;
        }
        result
    }

    /// Backs off from the destination, and shares the error with the other nodes.
    pub(super) async fn record_failure(&mut self, failure: &Failure) {
        let (destination, failure, now) = (self.destination.clone(), failure.clone(), self.app.clock.now());
        self.retry.record_failure(self.kind.backoff, now.tick);
        self.held_until = now.tick.after(failure.retry_after.unwrap_or_default());
        self.wake_after(self.retry.not_before.since(now.tick));
        if self.app.handle.view().delivery_failure(&destination).is_none_or(|known| known.problem != failure.problem)
        {
            tracing::warn!(destination = %destination.section, problem = failure.problem, "a delivery failed");
        }
        let changes =
            move |view: &View| Vec::from_iter(delivery::record_failure(view, &destination, &failure, now.wall));
        self.app.commit_progress_with(changes, None).await;
    }

    /// Ends the destination's failure and backoff.
    pub(super) async fn record_success(&mut self) {
        self.reset_backoff();
        if self.app.handle.view().delivery_failure(&self.destination).is_some() {
            let (destination, now) = (self.destination.clone(), self.app.now());
            let changes = move |view: &View| Vec::from_iter(delivery::clear_failure(view, &destination, now));
            self.app.commit_progress_with(changes, None).await;
        }
    }

    /// Allows the next attempt at once, unless `Retry-After` forbids it.
    pub(super) fn reset_backoff(&mut self) {
        self.retry = RetryState::default();
    }

    /// Updates the gauges and alarms.
    pub(super) fn report(&self, pending: usize, is_halted: bool) {
        self.app
            .component::<DeliveryReports>()
            .lock()
            .insert(self.destination.clone(), DeliveryReport { pending, is_halted });
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        self.app.component::<DeliveryReports>().lock().remove(&self.destination);
        self.app.component::<DeliveryReports>().drop_unused_trackers(&self.app.handle.view());
    }
}

impl App {
    /// Sends one request at once, regardless of any schedule.
    pub(crate) async fn send_outbound(&self, request: OutboundRequest) -> SendResult {
        let response = tokio::time::timeout(REQUEST_TIMEOUT, self.settings.connector().deliver(request)).await;
        response.unwrap_or_else(|_| Err("the request timed out".to_owned()))
    }
}
