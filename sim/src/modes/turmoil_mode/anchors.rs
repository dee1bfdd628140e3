//! Keeps a node from passing the event for which a step waits.
//!
//! Steps start only between two time steps, and a commit or a reply often takes less time than one. So while a step
//! waits for such an event, the node's next action is postponed to the following time step.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use super::host_state::HostState;
use crate::environment::STEP_MS;
use crate::plan::AnchorEvent;
use crate::runner::anchors::Anchors;

/// Lets the time step end, if a step waits for one of these events on the node.
pub(super) async fn yield_if_awaited(anchors: &Anchors, node: usize, events: &[AnchorEvent]) {
    if events.iter().any(|event| anchors.is_awaited(node, *event)) {
        tokio::time::sleep(Duration::from_millis(STEP_MS)).await;
    }
}

/// Records an event that no observation shows, and lets the time step end if a step has waited for it.
pub(super) async fn record_and_yield(anchors: &Anchors, node: usize, event: AnchorEvent) {
    if anchors.is_awaited(node, event) {
        anchors.record(node, event);
        tokio::time::sleep(Duration::from_millis(STEP_MS)).await;
    }
}

/// Wraps the channel on which the store reports to the driver, so that a step can start between a commit and its
/// report.
pub(super) fn intercept_reports<T: Send + 'static>(
    host: &Arc<HostState>,
    driver: mpsc::UnboundedSender<T>,
) -> mpsc::UnboundedSender<T> {
    if !host.intercepts_reports {
        return driver;
    }

    let (store, mut reports) = mpsc::unbounded_channel();
    let host = host.clone();
    tokio::spawn(async move {
        while let Some(report) = reports.recv().await {
            yield_if_awaited(&host.anchors, host.index, &[AnchorEvent::Durable]).await;
            host.suspension.wait_until_resumed().await;
            driver.send(report).ok();
        }
    });
    store
}
