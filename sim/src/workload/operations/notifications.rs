//! Workload operations with which a scenario states which alarms a webhook must know of.
//!
//! They allow for no retries, so the scenario must wait for those.

use super::integrations::{call, or_skip};
use super::*;
use crate::environment::scim_app::text;
use crate::workload::client::TIMEOUT;
use crate::workload::deprovisioning::items;
use crate::workload::model::Model;

const ALARM_HOST: &str = "alarms.hooks.example";
/// The alarm that a node sends about a stopped peer.
const NODE_UNREACHABLE: &str = "node_unreachable";
/// The only reason that a former member reports.
const NOT_A_MEMBER: &str = "not_a_member";
/// Allows for the configured delay, and for two queries to a silent peer, which each time out after ten seconds.
const NOTIFICATION_TIMEOUT_MS: u64 = 25_000;
const POLL_MS: u64 = 500;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("connect-alarms", 1, "CALLER sends alarms to a webhook", |cx| Box::pin(connect_alarms(cx))).over_http(),
    operation("require-alarm", 1, "the webhook must have been notified of an unreachable node", |cx| {
        Box::pin(async { require_notices(cx, &["alarm.raised"]) })
    })
    .over_http(),
    operation("require-alarm-end", 1, "the webhook must have been notified of that node's return", |cx| {
        Box::pin(async { require_notices(cx, &["alarm.raised", "alarm.cleared"]) })
    })
    .over_http(),
    operation("require-current-alarms", 1, "the webhook must know of exactly the current alarms", |cx| {
        Box::pin(require_current_alarms(cx))
    })
    .over_http(),
    operation("require-alarm-cause", 1, "the webhook must know of an alarm that names USER", |cx| {
        Box::pin(async { require_cause(cx) })
    })
    .for_users(LOCAL_USERS)
    .over_http(),
];

/// The start or the end of an alarm, as the webhook has received it.
struct Notice {
    sender: usize,
    sent_ms: u64,
    alarm: String,
    kind: String,
    details: Vec<String>,
}

impl Notice {
    fn is_end(&self) -> bool {
        self.kind == "alarm.cleared"
    }

    /// The name of the member, if the notice is about an unreachable one.
    fn unreachable_member(&self) -> Option<&str> {
        let detail = self.details.first().filter(|_| self.alarm == NODE_UNREACHABLE)?;
        detail.split(' ').next()
    }

    fn has_same_subject(&self, other: &Notice) -> bool {
        self.alarm == other.alarm && self.unreachable_member() == other.unreachable_member()
    }
}

async fn connect_alarms(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    call(&admin, "PATCH settings/notifications".to_owned(), json!({ "values": { "delay_seconds": 2 } })).await?;

    let values = json!({ "url": format!("https://{ALARM_HOST}/alarms"), "send": "alarms" });
    call(&admin, "PUT settings/webhook.alarms".to_owned(), json!({ "values": values })).await.map(drop)
}

/// All notices in the order of their arrival. Like a real receiver, this ignores a request that repeats an ID.
fn received_notices(model: &Model) -> Vec<Notice> {
    let state = model.integrations.receivers.state();
    let Some(receiver) = state.webhooks.get(ALARM_HOST) else { return Vec::new() };

    let mut notices = Vec::new();
    for arrival in &receiver.arrivals {
        let message: Value = serde_json::from_str(&receiver.bodies[&arrival.id]).unwrap_or_default();
        notices.extend(items(&message["data"]["events"]).map(|event| Notice {
            sender: arrival.sender,
            sent_ms: arrival.sent_ms,
            alarm: text(&event["subject"]).to_owned(),
            kind: text(&event["type"]).to_owned(),
            details: items(&event["details"]).map(|it| text(it).to_owned()).collect(),
        }));
    }
    notices
}

/// The latest notice of each alarm that its sender has not ended. A restart may omit the end, so only running
/// processes count.
fn open_notices(model: &Model) -> Vec<Notice> {
    let mut open: Vec<Notice> = Vec::new();
    for notice in received_notices(model) {
        open.retain(|earlier| earlier.sender != notice.sender || !earlier.has_same_subject(&notice));
        let is_current = model.conditions.faults(notice.sender).process.is_some()
            && model.conditions.started_ms(notice.sender) <= notice.sent_ms;
        if is_current && !notice.is_end() {
            open.push(notice);
        }
    }
    open
}

/// Requires exactly these notices about unreachable members.
fn require_notices(cx: &Client, expected: &[&str]) -> Outcome {
    let notices = received_notices(&cx.workload.model());
    let kinds = Vec::from_iter(notices.iter().filter(|it| it.alarm == NODE_UNREACHABLE).map(|it| it.kind.as_str()));
    let problem = format!("the webhook has received {kinds:?} for {NODE_UNREACHABLE}, instead of {expected:?}");
    verify(kinds == expected, &problem)
}

fn require_cause(cx: &Client) -> Outcome {
    let open = open_notices(&cx.workload.model());
    let quoted_name = format!("{:?}", cx.user);
    let is_named = open.iter().flat_map(|notice| &notice.details).any(|detail| detail.contains(&quoted_name));
    verify(is_named, &format!("the webhook knows of no alarm that names {}", cx.user))
}

async fn require_current_alarms(cx: &Client) -> Outcome {
    for _ in 0..NOTIFICATION_TIMEOUT_MS / POLL_MS {
        if compare_alarms(cx).await.is_ok() {
            return Ok(());
        }
        cx.gateway().sleep(POLL_MS).await;
    }
    compare_alarms(cx).await
}

async fn compare_alarms(cx: &Client) -> Outcome {
    // An unready node responds with 503, which `Client::send` would turn into an error.
    let request = get("/readyz");
    let reply = cx.gateway().send_within(cx.node, request.clone(), TIMEOUT).await;
    let page = Page::new(&request, reply.map_err(|_| OperationError::Unanswered)?);
    let readiness: Value = serde_json::from_str(&page.text)?;
    let names = |list: &str| Vec::from_iter(items(&readiness[list]).map(|it| text(&it["name"])));

    let model = cx.workload.model();
    if model.conditions.periods(cx.node).removed.has_occurred() {
        return compare_own_alarms(&model, cx.node, &[NOT_A_MEMBER], &[]);
    }
    compare_own_alarms(&model, cx.node, &names("reasons"), &names("alarms"))?;
    (0..model.nodes.len()).try_for_each(|peer| compare_reachability(&model, cx.node, peer))
}

/// A node must send its unready reasons itself, but may leave an alarm to another member.
fn compare_own_alarms(model: &Model, node: usize, reasons: &[&str], alarms: &[&str]) -> Outcome {
    let open = open_notices(model);
    let own = Vec::from_iter(open.iter().filter(|it| it.sender == node).map(|it| it.alarm.as_str()));

    for reason in reasons {
        verify(own.contains(reason), &format!("the node has not notified the webhook of {reason}"))?;
    }
    for alarm in alarms {
        verify(open.iter().any(|it| it.alarm == *alarm), &format!("no node has notified the webhook of {alarm}"))?;
    }
    for alarm in own {
        let is_about_peer = alarm == NODE_UNREACHABLE && !reasons.contains(&NOT_A_MEMBER);
        let is_current = is_about_peer || reasons.contains(&alarm) || alarms.contains(&alarm);
        verify(is_current, &format!("the node has not notified the webhook of the end of {alarm}"))?;
    }
    Ok(())
}

/// Compares the injected faults with what the members on a node's side of the network have sent about one peer.
fn compare_reachability(model: &Model, node: usize, peer: usize) -> Outcome {
    let conditions = &model.conditions;
    let is_reachable = |other: usize| {
        let faults = conditions.faults(other);
        faults.process.is_some() && !faults.is_paused && !faults.blocked.contains(&node)
    };
    let name: &str = &or_skip(model.nodes[peer].view.as_ref(), "node")?.identity.name;
    let is_about_peer = |notice: &Notice| is_reachable(notice.sender) && notice.unreachable_member() == Some(name);

    let periods = conditions.periods(peer);
    let is_reported = open_notices(model).iter().any(is_about_peer);
    if is_reachable(peer) || periods.removed.has_occurred() {
        return verify(!is_reported, &format!("the webhook still considers {name} unreachable"));
    }
    verify(is_reported, &format!("the webhook has not been notified that {name} is unreachable"))?;

    let is_early_end = |it: &Notice| it.is_end() && is_about_peer(it) && periods.down.always_active_since(it.sent_ms);
    verify(!received_notices(model).iter().any(is_early_end), &format!("the alarm ended while {name} was down"))
}
