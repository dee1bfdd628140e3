//! Runs deliveries to other systems. Every node has one task per SCIM app and webhook, so a dead receiver delays no
//! other. The core's `delivery` module decides which node sends.
//!
//! To add a kind of destination, add a row to `KINDS`. Its task repeats these steps with its `Delivery`:
//!
//! 1. Wait in `next_view`, and compute the pending work.
//! 2. Call `is_turn` or `due` to learn whether this node should send.
//! 3. Send a batch of a few seconds, and commit the progress to a collection registered with `progress_collection`.
//! 4. Call `record_success` or `record_failure`.
//!
//! The simulator replaces the port `Connector::deliver`, and `node/tests/common/receiver.rs` has a mock receiver.

mod cluster;
mod health;
pub mod logout;
pub mod mail_queue;
pub mod provisioning;
pub(crate) mod refused_changes;
mod sender;
pub(crate) mod version_vector;
pub(crate) mod webhooks;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use symbolon_base::ports::BoxFuture;
use symbolon_core::delivery::{self, Backoff};
use symbolon_core::request::Change;
use symbolon_core::state::{Destination, View};
use tokio::task::{AbortHandle, JoinSet};

pub use self::health::alarm_causes;
pub(crate) use self::health::{DeliveryReports, alarms, update_gauges};
use self::sender::Delivery;
use crate::app::App;

/// Changes within this time are handled in one pass, which bounds the cost of deliveries on a busy node.
const COALESCING_DELAY: Duration = Duration::from_millis(50);
/// The delay before a task that panicked starts again.
const RESTART_DELAY: Duration = Duration::from_secs(5);
/// A partitioned node can write records for a removed destination, so the cleanup repeats.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(3600);
/// The number of obsolete records of each kind that one write removes.
const CLEANUP_BATCH: usize = 500;

/// A kind of destination.
struct DestinationKind {
    /// Its label in metrics.
    name: &'static str,
    backoff: Backoff,
    /// The configured destinations, including paused ones.
    destinations: fn(&View) -> Vec<Destination>,
    /// The task of one destination.
    run: fn(Delivery) -> BoxFuture<()>,
    /// Removes up to this many progress records of former destinations.
    obsolete_records: fn(&View, usize) -> Vec<Change>,
}

static KINDS: [DestinationKind; 2] = [
    DestinationKind {
        name: "scim",
        backoff: Backoff::PROVISIONING,
        destinations: provisioning::destinations,
        run: |delivery| Box::pin(provisioning::run(delivery)),
        obsolete_records: provisioning::obsolete_records,
    },
    DestinationKind {
        name: "webhook",
        backoff: Backoff::WEBHOOK,
        destinations: webhooks::destinations,
        run: |delivery| Box::pin(webhooks::run(delivery)),
        obsolete_records: webhooks::obsolete_records,
    },
];

fn all_destinations(view: &View) -> BTreeMap<Destination, &'static DestinationKind> {
    KINDS.iter().flat_map(|kind| (kind.destinations)(view).into_iter().map(move |it| (it, kind))).collect()
}

/// Starts and stops the destinations' tasks as the settings change.
pub async fn supervise(app: Arc<App>) {
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<Destination, AbortHandle>::new());
    let mut cleanup = tasks.spawn(remove_obsolete_records(app.clone()));
    loop {
        let (current, vector) = {
            let view = app.handle.view();
            (all_destinations(&view), view.cells.vector().clone())
        };
        for (_, task) in running.extract_if(.., |it, task| !current.contains_key(it) || task.is_finished()) {
            task.abort();
            cleanup.abort();
            cleanup = tasks.spawn(remove_obsolete_records(app.clone()));
        }
        for (destination, kind) in current {
            running
                .entry(destination)
                .or_insert_with_key(|it| tasks.spawn((kind.run)(Delivery::new(app.clone(), it.clone(), kind))));
        }
        if !running.is_empty() {
            tokio::time::sleep(COALESCING_DELAY).await;
        }
        tokio::select! {
            biased;
            Some(ended) = tasks.join_next() => {
                if ended.is_err_and(|error| error.is_panic()) {
                    tracing::error!("a delivery task panicked, and will be restarted");
                    tokio::time::sleep(RESTART_DELAY).await;
                }
            }
            () = app.handle.wait_for_view(|view| *view.cells.vector() != vector) => {}
        }
    }
}

async fn remove_obsolete_records(app: Arc<App>) {
    loop {
        app.handle.wait_for_view(View::may_deliver).await;
        let changes = obsolete_records(&app.handle.view());
        let may_have_more = !changes.is_empty() && app.commit_progress(changes, None).await;
        tokio::time::sleep(if may_have_more { COALESCING_DELAY } else { CLEANUP_INTERVAL }).await;
    }
}

fn obsolete_records(view: &View) -> Vec<Change> {
    let current = Vec::from_iter(all_destinations(view).into_keys());
    let of_kinds = KINDS.iter().flat_map(|kind| (kind.obsolete_records)(view, CLEANUP_BATCH));
    of_kinds.chain(delivery::obsolete_records(view, &current, CLEANUP_BATCH)).collect()
}
