//! The check `readiness`: `/readyz` returns 503 while a fault requires it, and only for reasons that a fault explains.
//! A node that is not ready issues no token, and `/livez` always returns 200.
//!
//! `/readyz` must list exactly the replica's reasons, except those that follow from `not_a_member`. A failed write must
//! be retried within 2 seconds.

use anyhow::{Context, Result, bail, ensure};
use hyper::StatusCode;

use super::super::event_loop::TurmoilWorld;
use super::timeline::NodeTimeline;
use super::{HttpExchange, json_body};
use crate::checks::availability::serving::DETECTION_DELAY_MS;
use crate::client::http::{HttpRequest, Reply};
use crate::plan::InitialMembership;
use crate::runner::{Nodes, SimulatedCluster};

/// A replica boots again a second after a failed write. This is the latest time that is accepted.
const REBOOT_MS: u64 = 2_000;
/// A node is polled this long after its expected readiness changed, so that short states cost no request each.
const SETTLE_MS: u64 = 100;
/// The reasons that `/readyz` omits when it lists `not_a_member`.
const IMPLIED_BY_REMOVAL: [&str; 6] =
    ["no_signing_key", "no_wrapping_key", "catching_up", "not_admitted", "not_joined", "link_secret"];

/// Decides when one node is polled.
#[derive(Default)]
pub(super) struct ReadinessPoller {
    /// The conditions that were active at the latest sample.
    expected: Vec<&'static str>,
    next_ms: u64,
}

/// Polls the nodes that are due: at the plan's interval, and soon after their expected readiness has changed.
pub(super) fn poll_due_nodes(world: &mut TurmoilWorld) {
    let Some(interval) = world.run.plan.callers.poll_readiness else { return };
    for node in 0..world.hosts.len() {
        if !world.answers(node) || !world.is_active(node) {
            continue;
        }
        let (timeline, poller) = (&world.liveness.nodes[node], &mut world.liveness.pollers[node]);
        let logged = timeline.unready_reasons().filter(|(_, period)| period.is_active()).map(|(name, _)| name);
        let expected: Vec<_> =
            logged.chain(required_unready_reasons(timeline, world.at_ms).map(|(fault, _)| fault)).collect();
        if expected != poller.expected {
            (poller.expected, poller.next_ms) = (expected, poller.next_ms.min(world.at_ms + SETTLE_MS));
        }
        if world.at_ms < poller.next_ms {
            continue;
        }
        poller.next_ms = world.at_ms + interval.ms();
        let api = world.callers[node].api.clone();
        world.client_host.spawn(async move {
            // The monitor of the client passes the outcomes to the checks.
            let get = |path: &str| HttpRequest { path: path.into(), ..HttpRequest::default() };
            if api.http().send(&get("/readyz")).await.is_ok_and(|reply| !reply.status.is_success()) {
                api.http().send(&get("/livez")).await.ok();
            }
        });
    }
}

/// The faults because of which a node has certainly not been ready since `from_ms`. Each comes with the reasons of
/// which `/readyz` must list one; if there are none, any reason will do.
fn required_unready_reasons(
    timeline: &NodeTimeline,
    from_ms: u64,
) -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    // While the disk has failed, `/readyz` describes the replica whose write failed.
    let is_current = !timeline.disk_failed.maybe_active_since(from_ms);
    let has_jumped = timeline.clock_jumped.always_active_since(from_ms.saturating_sub(DETECTION_DELAY_MS));
    let all: [(bool, &'static str, &'static [&'static str]); 5] = [
        (timeline.disk_failed.always_active_since(from_ms), "its disk has failed", &["store", "store_failed"]),
        (
            is_current && timeline.unwritten.always_active_since(from_ms),
            "its first write is not durable",
            &["starting"],
        ),
        (
            is_current && timeline.expelled.always_active_since(from_ms),
            "it has recorded that it was expelled",
            &["not_a_member"],
        ),
        (is_current && has_jumped, "its clock has jumped", &["clock_jumped"]),
        (timeline.refused.always_active_since(from_ms), "every reachable peer rejects it", &[]),
    ];
    all.into_iter().filter(|(applies, _, _)| *applies).map(|(_, fault, reasons)| (fault, reasons))
}

/// Checks that a fault explains each reason that the node has logged, and that it survives a failed write.
pub(super) fn check_node(world: &TurmoilWorld, node: usize) -> Result<()> {
    let timeline = &world.liveness.nodes[node];
    for (reason, _) in timeline.unready_reasons().filter(|(_, period)| period.is_active()) {
        world.run.tally.add_verdicts(super::READINESS.name, 1);
        let is_explained = is_explained_by_fault(world, node, reason)
            .with_context(|| format!("reports not ready with the undocumented reason `{reason}`"))?;
        ensure!(is_explained, "reports not ready (`{reason}`), which no injected fault explains");
    }
    if timeline.disk_failed.maybe_active_since(world.at_ms) && timeline.failed_process == world.incarnation(node) {
        let incarnation = world.hosts[node].incarnation();
        let has_exited = incarnation.exit_error.is_some();
        ensure!(!has_exited, "exited after a failed write instead of retrying it");
    }
    if let Some(since_ms) = timeline.awaits_reboot_since_ms {
        let is_ending = timeline.down.is_active();
        ensure!(is_ending || world.at_ms <= since_ms + REBOOT_MS, "did not retry its disk within {REBOOT_MS} ms");
    }
    Ok(())
}

/// Whether an injected fault explains this reason now. `None` if the manual has no such reason.
fn is_explained_by_fault(world: &TurmoilWorld, node: usize, reason: &str) -> Option<bool> {
    let (timeline, faults, plan) = (&world.liveness.nodes[node], &world.liveness.faults, &world.run.plan);
    // Once the faults have ended, a node has as long to become ready as the cluster has to converge.
    let cells =
        (0..world.hosts.len()).filter_map(|peer| Some(SimulatedCluster::view(world, peer)?.cells.len())).max();
    let recent_ms = world.at_ms.saturating_sub(plan.settle_ms() + plan.transfer_ms(cells.unwrap_or(0)));
    let is_recovering = timeline.boot.maybe_active_since(recent_ms) || faults.may_have_blocked_gossip(recent_ms);
    let is_starting = timeline.startup.is_active() && is_recovering;
    let is_misled = faults.clock || faults.hostile;
    let may_lose_keys = is_misled || faults.membership || faults.data_loss;
    // A damaged frame may name an unknown sender.
    let is_garbled = plan.weather.corrupt > 0;
    // Members refuse a node until they have pinned it, or have received the statement that admits it. A member
    // may lose both with its data.
    let may_be_unknown = plan.start != InitialMembership::Acquainted || plan.is_newcomer(node) || faults.data_loss;
    // A node that a fault kept from learning of a member catches up when that member presents itself.
    let may_have_missed_member = !plan.newcomers.is_empty() && is_recovering;
    let may_follow_stall = timeline.not_serving.contains_key("store_stalled") && is_recovering;
    Some(match reason {
        "starting" => timeline.unwritten.maybe_active_since(world.at_ms),
        "catching_up" => is_starting || may_follow_stall || is_misled || may_have_missed_member,
        "unconfirmed" => timeline.data_loss.has_occurred() || faults.hostile || timeline.had_wrong_clock,
        "no_signing_key" => is_starting || faults.key_withdrawn || may_lose_keys,
        "no_wrapping_key" => is_starting || faults.wrapping_keys_replaced || may_lose_keys,
        "store" => timeline.disk_failed.is_active(),
        // The check `serving` compares these with the duration of the commit.
        "store_stalled" | "store_behind" => timeline.slow_disk.has_occurred(),
        "cloned" => timeline.superseded.has_occurred() && faults.hostile,
        "clock_jumped" => timeline.had_wrong_clock,
        "clock_outvoted" | "clock_behind" => is_misled,
        "long_absence" => world.run.serving.may_exceed_max_absence(node) || faults.hostile,
        "not_a_member" => faults.membership || faults.hostile,
        "not_admitted" => faults.membership || faults.hostile || faults.link_secret || is_garbled || may_be_unknown,
        "link_secret" => faults.link_secret,
        "not_joined" => is_recovering,
        _ => return None,
    })
}

/// Checks the response to a probe, and that a token comes only from a node that serves.
pub(super) fn check_exchange(world: &TurmoilWorld, exchange: &HttpExchange) -> Result<()> {
    let (timeline, asked_ms, route) = (&world.liveness.nodes[exchange.node], exchange.asked_ms, exchange.route());
    match (route, &exchange.reply) {
        ("/readyz" | "/livez", None) => {
            let was_away =
                [timeline.down, timeline.boot, timeline.paused].iter().any(|it| it.maybe_active_since(asked_ms));
            ensure!(!exchange.timed_out || was_away, "is running, but did not respond to {route}");
        }
        ("/livez", Some(reply)) => ensure!(reply.status == StatusCode::OK, "answered /livez with {}", reply.status),
        ("/readyz", Some(reply)) => {
            world.run.tally.add_verdicts(super::READINESS.name, 1);
            check_readyz(timeline, asked_ms, reply)?;
        }
        ("/token", Some(reply)) if reply.status.is_success() => {
            world.run.tally.add_verdicts(super::READINESS.name, 1);
            ensure!(
                !timeline.disk_failed.always_active_since(asked_ms),
                "issued a token although its disk has failed"
            );
            if let Some((reason, _)) =
                timeline.not_serving.iter().find(|(_, period)| period.always_active_since(asked_ms))
            {
                bail!("issued a token although it is not ready (`{reason}`)");
            }
        }
        _ => {}
    }
    Ok(())
}

fn check_readyz(timeline: &NodeTimeline, asked_ms: u64, reply: &Reply) -> Result<()> {
    let (body, status) = (json_body(reply), reply.status);
    let reasons = body["reasons"].as_array().context("answered /readyz without a list of reasons")?;
    let listed: Vec<&str> = reasons.iter().filter_map(|reason| reason["name"].as_str()).collect();
    let expected = if listed.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let answer = format!("answered /readyz with {status} and the reasons [{}]", listed.join(", "));
    ensure!(status == expected && body["ready"] == listed.is_empty(), "{answer}, and `ready` is {}", body["ready"]);
    for (fault, names) in required_unready_reasons(timeline, asked_ms) {
        let is_listed = listed.iter().any(|reason| names.is_empty() || names.contains(reason));
        ensure!(is_listed, "{answer}, although {fault}");
    }
    if timeline.disk_failed.maybe_active_since(asked_ms) {
        return Ok(());
    }
    for (reason, _) in timeline.unready_reasons().filter(|(_, period)| period.always_active_since(asked_ms)) {
        let is_implied = listed.contains(&"not_a_member") && IMPLIED_BY_REMOVAL.contains(&reason);
        ensure!(listed.contains(&reason) || is_implied, "{answer}, although it has logged the reason `{reason}`");
    }
    for reason in listed {
        let was_logged = timeline
            .unready_reasons()
            .any(|(logged, period)| logged == reason && period.maybe_active_since(asked_ms));
        let is_stopping = reason == "stopping" && timeline.down.maybe_active_since(asked_ms);
        ensure!(was_logged || is_stopping, "{answer}, but no injected fault explains `{reason}`");
    }
    Ok(())
}
