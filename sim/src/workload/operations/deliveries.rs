//! Workload operations with which a scenario states what the receivers of outbound requests may and must get.
//!
//! They allow for no faults, so the scenario must inject none that would excuse the node.

use super::integrations::{or_skip, receiver_urls};
use super::*;
use crate::environment::receivers::{Delay, Outage, ReceiverFault, Throttle, host_of};
use crate::workload::integrations::Leftover;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("throttle-receivers", 1, "each receiver answers its next request with Retry-After", |cx| {
        Box::pin(async { throttle_receivers(cx) })
    })
    .over_http(),
    operation("settle-receivers", 1, "the receivers expect no repeated event and no further activation", |cx| {
        Box::pin(async { settle_receivers(cx) })
    })
    .over_http(),
    operation("delay-request", 1, "the next write to each receiver arrives after 14 seconds", |cx| {
        Box::pin(async { delay_receivers(cx, Delay::Request) })
    })
    .over_http(),
    operation("delay-response", 1, "each receiver answers its next write after 14 seconds", |cx| {
        Box::pin(async { delay_receivers(cx, Delay::Response) })
    })
    .over_http(),
    operation("delay-read", 1, "each receiver answers its next read after 14 seconds", |cx| {
        Box::pin(async { delay_receivers(cx, Delay::Read) })
    })
    .over_http(),
    operation("require-accounts", 1, "the accounts in each SCIM app must match its access rule", |cx| {
        Box::pin(async { require_accounts(cx) })
    })
    .over_http(),
    operation("require-events", 1, "each webhook must have received all selected events", |cx| {
        Box::pin(async { require_events(cx) })
    })
    .over_http(),
    operation("stop-receivers", 1, "all receivers of outbound requests refuse them from now on", |cx| {
        Box::pin(async { stop_receivers(cx) })
    })
    .over_http(),
    operation("start-receivers", 1, "all receivers of outbound requests accept them again", |cx| {
        Box::pin(async { start_receivers(cx) })
    })
    .over_http(),
];

fn throttle_receivers(cx: &Client) -> Outcome {
    let throttles = receiver_urls(cx).into_iter().map(|url| (host_of(&url).to_owned(), Throttle::Armed));
    cx.workload.receivers().state().throttles.extend(throttles);
    Ok(())
}

fn settle_receivers(cx: &Client) -> Outcome {
    let receivers = cx.workload.receivers();
    let mut state = receivers.state();
    state.settled_events = state.webhooks.values().flat_map(|it| it.bodies.keys().cloned()).collect();
    state.forbids_activations = true;
    Ok(())
}

fn delay_receivers(cx: &Client, delay: Delay) -> Outcome {
    let delays = receiver_urls(cx).into_iter().map(|url| (host_of(&url).to_owned(), delay));
    cx.workload.receivers().state().delays.extend(delays);
    Ok(())
}

/// Unlike the check after the faults, this does not wait for a comparison that would repair a wrong ledger.
fn require_accounts(cx: &Client) -> Outcome {
    let view = cx.snapshot().view;
    let now = cx.now();
    let receivers = cx.workload.receivers();
    for target in view.provisioning_targets() {
        let host = host_of(&target.url);
        let access = cx.workload.model().expected_access(&target, cx.node, now);
        let access = or_skip(access, "managed app")?;

        let problem = {
            let state = receivers.state();
            let app = or_skip(state.apps.get(host), "SCIM app")?;
            access.leftovers(&view, app).first().map(Leftover::describe).or_else(|| access.find_missing(&view, app))
        };
        verify(problem.is_none(), &format!("at {host}, {}", problem.unwrap_or_default()))?;
    }
    Ok(())
}

/// Unlike the check after the faults, this requires the events while a fault still keeps a sender from working.
fn require_events(cx: &Client) -> Outcome {
    let view = cx.snapshot().view;
    let problem = cx.workload.model().integrations.find_missing_event(&view, |_| true);
    verify(problem.is_none(), &problem.unwrap_or_default())
}

fn stop_receivers(cx: &Client) -> Outcome {
    let outages = receiver_urls(cx).into_iter().map(|url| Outage {
        host: host_of(&url).to_owned(),
        fault: ReceiverFault::Unreachable,
        permille: 1000,
        until_ms: u64::MAX,
    });
    cx.workload.receivers().state().outages.extend(outages);
    Ok(())
}

fn start_receivers(cx: &Client) -> Outcome {
    cx.workload.receivers().state().outages.clear();
    Ok(())
}
