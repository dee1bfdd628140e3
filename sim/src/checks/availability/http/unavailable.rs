//! The check `availability`: every 503 has a cause among the injected faults, and no other 5xx status occurs.
//!
//! Faults of the network or of other nodes explain only the few responses that depend on peers, because any node serves
//! alone. A node that is not ready still introspects tokens, unless it knows that it is missing changes.

use anyhow::{Result, bail, ensure};
use hyper::StatusCode;
use hyper::header::RETRY_AFTER;
use symbolon_core::oauth::{ClientRequest, Form, Introspect};
use symbolon_core::request::{Unavailable, try_from_view};

use super::causes::{Cause, Explanation};
use super::timeline::NodeTimeline;
use super::{HttpExchange, HttpScene, json_body};
use crate::checks::{Evidence, Invariant, OnlyIn};
use crate::client::api::SYNC_PATH;
use crate::client::http::Reply;
use crate::environment::conditions::TOLERANCE_MS;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "availability",
    statement: "The only 5xx status is 503, and an injected fault explains it.",
    evidence: Evidence::Mutant("undurable-view-published"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("bare replicas return no HTTP status")),
};

/// The error codes of a 503 in OAuth and in the node's own API.
const ERROR_CODES: [&str; 2] = ["temporarily_unavailable", "unavailable"];
/// The reasons for which a node does not know which tokens were revoked, and therefore introspects none.
const STALE_DATA_REASONS: [&str; 8] = [
    "cloned",
    "starting",
    "catching_up",
    "unconfirmed",
    "long_absence",
    "clock_outvoted",
    "not_a_member",
    "store_behind",
];
/// A lookup at peers may take 400 ms, and several gossip rounds. It is certain to finish in that time only if a message
/// and a commit together take at most this long.
const MAX_FAST_LATENCY_MS: u64 = 10;
/// The times in a token are whole seconds, so samples at this interval cannot miss its period of validity.
const SAMPLE_MS: usize = 1000;

/// Checks a response with a 5xx status.
pub(super) fn check_server_error(scene: &HttpScene<'_>, exchange: &HttpExchange) -> Result<()> {
    let Some(reply) = exchange.reply.as_ref().filter(|reply| reply.status.is_server_error()) else { return Ok(()) };
    if exchange.route() == "/readyz" {
        return Ok(());
    }
    let body = json_body(reply);
    let detail = body["error_description"].as_str().or(body["message"].as_str());
    let detail = detail.map_or_else(String::new, |detail| format!(" ({detail})"));
    let answer = format!("answered {} with {}{detail}", exchange.method_and_path(), reply.status.as_u16());
    ensure!(reply.status == StatusCode::SERVICE_UNAVAILABLE, "{answer}");
    if exchange.route() == SYNC_PATH {
        scene.tally.add_verdicts(INVARIANT.name, 1);
        ensure!(rejects_frames(scene, exchange.node, exchange.asked_ms), "{answer}, although its disk works");
        return Ok(());
    }
    if exchange.route() == "/introspect" && can_serve_from_stored_state(scene, exchange) {
        bail!("{answer} after its disk failed, although it could have responded from stored data");
    }
    let explanation = local_cause(scene, exchange).or(remote_cause(scene, exchange, reply));
    ensure!(scene.count(&INVARIANT, explanation), "{answer}, which no injected fault explains");
    if body.is_object() {
        let code = body["error"].as_str().unwrap_or_default();
        ensure!(ERROR_CODES.contains(&code), "{answer} and the error code `{code}`");
        let retry_s = reply.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse::<u32>().ok());
        ensure!(retry_s.is_some(), "{answer}, without a number of seconds in Retry-After");
    }
    Ok(())
}

/// Checks the 503 responses that this node received from its peers.
pub(super) fn check_peer_refusals(scene: &HttpScene<'_>, node: usize) -> Result<()> {
    let nodes = &scene.timelines;
    for id in &nodes[node].unavailable_peers {
        scene.tally.add_verdicts(INVARIANT.name, 1);
        let from_ms = scene.at_ms.saturating_sub(scene.plan.gossip.config().round_timeout.as_millis() as u64);
        // A clone has the ID of another node.
        let peers = || (0..nodes.len()).filter(|peer| scene.hosts.id(*peer) == *id);
        if let Some(peer) = peers().next().filter(|_| !peers().any(|peer| rejects_frames(scene, peer, from_ms))) {
            bail!("received 503 for a gossip round from {}, whose disk works", scene.plan.nodes[peer]);
        }
    }
    Ok(())
}

/// Whether the node may have been unable to take part in gossip at some instant since `from_ms`.
fn rejects_frames(scene: &HttpScene<'_>, node: usize, from_ms: u64) -> bool {
    let faults = scene.conditions.periods(node);
    let timeline = &scene.timelines[node];
    let periods = [timeline.unwritten, faults.disk_failed, faults.down];
    // After a restore on a new machine, a node exchanges only membership statements.
    let is_verifying = scene.plan.has_cluster_key()
        && faults.members_restored.has_occurred()
        && timeline.not_serving.get("unconfirmed").is_some_and(|period| period.maybe_active_since(from_ms));
    periods.iter().any(|period| period.maybe_active_since(from_ms))
        || is_verifying
        || was_stalled(timeline, from_ms)
        || timeline.superseded.has_occurred()
}

fn was_stalled(timeline: &NodeTimeline, from_ms: u64) -> bool {
    timeline.not_serving.get("store_stalled").is_some_and(|period| period.maybe_active_since(from_ms))
}

/// Whether the node's disk had failed during the whole introspection request, and the state from before the failure
/// answers that request without a peer at every instant at which the node may have handled it.
fn can_serve_from_stored_state(scene: &HttpScene<'_>, exchange: &HttpExchange) -> bool {
    let faults = scene.conditions.periods(exchange.node);
    let (node, request) = (exchange.node, &exchange.request);
    let timeline = &scene.timelines[node];
    // With a wrong clock, credentials may have been expired at the time of the request that are valid now.
    if !faults.disk_failed.always_active_since(exchange.asked_ms) || faults.had_wrong_clock() {
        return false;
    }
    let form = request.body.as_ref().and_then(|(_, body)| Form::parse(body).ok());
    let (Some(view), Some(form)) = (&timeline.view, form) else { return false };
    let question = Introspect::new(ClientRequest::new(request.authorization.as_deref(), form));
    // A token with an unknown signing key requires a lookup until it expires, which may happen during the request.
    let earlier = (exchange.asked_ms.saturating_sub(TOLERANCE_MS)..scene.at_ms).step_by(SAMPLE_MS);
    earlier.chain([scene.at_ms]).all(|at_ms| {
        let now = scene.hosts.now(node, at_ms);
        try_from_view(&question, view, now, scene.hosts.crypto(node)).is_some_and(|answer| answer.is_ok())
    })
}

/// How the state of the node itself explains a 503. The check `readiness` demands a fault for each logged reason.
fn local_cause(scene: &HttpScene<'_>, exchange: &HttpExchange) -> Explanation {
    let faults = scene.conditions.periods(exchange.node);
    let (timeline, asked_ms) = (&scene.timelines[exchange.node], exchange.asked_ms);
    let mut reasons = timeline.not_serving.iter().filter(|(_, period)| period.maybe_active_since(asked_ms));
    if faults.disk_failed.maybe_active_since(asked_ms) || faults.down.maybe_active_since(asked_ms) {
        Explanation::Direct
    } else if exchange.route() == "/introspect" {
        // A request that needs a lookup also waits for the pending writes, and fails with them.
        let has_timed_out =
            exchange.reply.as_ref().is_some_and(|reply| reply.text().contains("waiting for the disk"));
        let is_stale = reasons.any(|(reason, _)| STALE_DATA_REASONS.contains(reason) || *reason == "store");
        Explanation::direct_if(is_stale || has_timed_out && was_stalled(timeline, asked_ms))
    } else {
        // A node refuses to issue and to write as soon as it doubts its clock, even before it logs that.
        Explanation::direct_if(reasons.next().is_some()).or(scene.spread_fault(exchange.node, &[Cause::WrongClock]))
    }
}

/// If the response depends on peers, the fault that explains why they did not answer in time.
fn remote_cause(scene: &HttpScene<'_>, exchange: &HttpExchange, reply: &Reply) -> Explanation {
    let (timeline, plan, asked_ms) = (&scene.timelines[exchange.node], scene.plan, exchange.asked_ms);
    // A node cannot tell whether the creator of a new password link has ceased to be an administrator, or has only
    // just become one.
    if exchange.route().starts_with("/ui/link") {
        return Explanation::Exempt("link creator unknown");
    }
    // Pages and JSON errors both contain the cause. Pages escape its apostrophe.
    let is_lookup = reply.text().replace("&#39;", "'").contains(&Unavailable::Unheard.to_string());
    let form = exchange.request.body.as_ref().and_then(|(_, body)| Form::parse(body).ok());
    let is_redemption = form.is_some_and(|form| form.get("grant_type") == Some("authorization_code"));
    let awaits_revocation = timeline.awaits_revocation.maybe_active_since(asked_ms);
    if !is_lookup && !is_redemption && !awaits_revocation {
        return Explanation::Missing;
    }
    let is_slow = plan.faults.latency.max.ms() + plan.faults.commit.max.ms() > MAX_FAST_LATENCY_MS;
    // A round that failed because a peer was still starting delays the next one.
    let round_ms = plan.gossip.config().round_timeout.as_millis() as u64 + plan.gossip.heartbeat_ms();
    let is_starting = |node: &NodeTimeline| node.startup.maybe_active_since(asked_ms.saturating_sub(round_ms));
    let is_divided = plan.gossip.part_cells.is_some() || plan.gossip.thresholds.entry_bytes.is_some();
    let is_limited =
        [timeline.lacks_wrapping_key, timeline.lookup_limit].iter().any(|it| it.maybe_active_since(asked_ms));

    // Manual: "The change may have been lost with its node, so a notice applies for an hour".
    let may_be_lost = awaits_revocation && scene.conditions.has_occurred(|faults| faults.data_loss);

    Explanation::direct_if(is_limited || may_be_lost || scene.timelines.iter().any(is_starting))
        .or(scene.gossip_fault(exchange.node, asked_ms.saturating_sub(plan.settle_ms())))
        .or(Explanation::exempt_if(is_slow, "slow round trip"))
        .or(Explanation::exempt_if(is_divided, "transfer in parts"))
}
