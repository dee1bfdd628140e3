//! Workload operations with which a scenario states what the receivers of outbound requests may and must get.
//!
//! They allow for no faults, so the scenario must inject none that would excuse the node.

use super::integrations::{call, or_skip, receiver_urls};
use super::*;
use crate::environment::receivers::{Delay, Throttle, host_of};
use crate::workload::deprovisioning::items;
use crate::workload::integrations::Leftover;

const ALARM_HOST: &str = "alarms.hooks.example";
/// The alarm that a node sends about a stopped peer.
const ALARM: &str = "node_unreachable";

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
    operation("connect-alarms", 1, "CALLER sends alarms to a webhook", |cx| Box::pin(connect_alarms(cx))).over_http(),
    operation("require-alarm", 1, "the webhook must have been notified of an unreachable node", |cx| {
        Box::pin(async { require_notices(cx, &["alarm.raised"]) })
    })
    .over_http(),
    operation("require-alarm-end", 1, "the webhook must have been notified of that node's return", |cx| {
        Box::pin(async { require_notices(cx, &["alarm.cleared", "alarm.raised"]) })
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

async fn connect_alarms(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    call(&admin, "PATCH settings/notifications".to_owned(), json!({ "values": { "delay_seconds": 2 } })).await?;

    let values = json!({ "url": format!("https://{ALARM_HOST}/alarms"), "send": "alarms" });
    call(&admin, "PUT settings/webhook.alarms".to_owned(), json!({ "values": values })).await.map(drop)
}

/// Requires exactly one event of each of these types, which are in alphabetical order.
fn require_notices(cx: &Client, expected: &[&str]) -> Outcome {
    let receivers = cx.workload.receivers();
    let state = receivers.state();
    let bodies = state.webhooks.get(ALARM_HOST).into_iter().flat_map(|it| it.bodies.values());
    let messages = Vec::from_iter(bodies.filter_map(|body| serde_json::from_str::<Value>(body).ok()));

    let events = messages.iter().flat_map(|message| items(&message["data"]["events"]));
    let mut types = Vec::from_iter(events.filter(|it| it["subject"] == ALARM).filter_map(|it| it["type"].as_str()));
    types.sort_unstable();
    verify(types == expected, &format!("the webhook has received {types:?} for {ALARM}, instead of {expected:?}"))
}
