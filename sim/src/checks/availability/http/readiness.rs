//! The check `readiness`: `/readyz` returns 503 while a fault requires it, and only for reasons that a fault explains.
//! A node that is not ready issues no token, and `/livez` always returns 200.
//!
//! `/readyz` must list exactly the replica's reasons, except those that follow from `not_a_member`. A failed write must
//! be retried within 2 seconds.

use anyhow::{Context, Result, bail, ensure};
use hyper::StatusCode;

use super::timeline::NodeTimeline;
use super::{HttpExchange, HttpScene, json_body};
use crate::checks::availability::serving::DETECTION_DELAY_MS;
use crate::checks::{Evidence, Invariant, OnlyIn};
use crate::client::http::Reply;
use crate::environment::conditions::FaultPeriods;
use crate::plan::InitialMembership;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "readiness",
    statement: "An injected fault explains each reason in /readyz, and a node that is not ready issues no token.",
    evidence: Evidence::Mutant("ready-while-refused"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("bare replicas have no `/readyz`")),
};

/// A replica boots again a second after a failed write. This is the latest time that is accepted.
const REBOOT_MS: u64 = 2_000;
/// The reasons that `/readyz` omits when it lists `not_a_member`.
const IMPLIED_BY_REMOVAL: [&str; 6] =
    ["no_signing_key", "no_wrapping_key", "catching_up", "not_admitted", "not_joined", "link_secret"];

/// The faults because of which a node has certainly not been ready since `from_ms`. Each comes with the reasons of
/// which `/readyz` must list one; if there are none, any reason will do.
pub(super) fn required_unready_reasons(
    timeline: &NodeTimeline,
    faults: &FaultPeriods,
    from_ms: u64,
) -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    // While the disk has failed, `/readyz` describes the replica whose write failed.
    let is_current = !faults.disk_failed.maybe_active_since(from_ms);
    let has_jumped = timeline.clock_jumped.always_active_since(from_ms.saturating_sub(DETECTION_DELAY_MS));
    let all: [(bool, &'static str, &'static [&'static str]); 5] = [
        (faults.disk_failed.always_active_since(from_ms), "its disk has failed", &["store", "store_failed"]),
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
pub(super) fn check_node(scene: &HttpScene<'_>, node: usize) -> Result<()> {
    let faults = scene.conditions.periods(node);
    let timeline = &scene.timelines[node];
    for (reason, _) in timeline.unready_reasons().filter(|(_, period)| period.is_active()) {
        scene.tally.add_verdicts(INVARIANT.name, 1);
        let is_explained = is_explained_by_fault(scene, node, reason)
            .with_context(|| format!("reports not ready with the undocumented reason `{reason}`"))?;
        ensure!(is_explained, "reports not ready (`{reason}`), which no injected fault explains");
    }
    if faults.disk_failed.maybe_active_since(scene.at_ms) && timeline.failed_process == scene.hosts.process(node) {
        ensure!(!scene.hosts.has_exited(node), "exited after a failed write instead of retrying it");
    }
    if let Some(since_ms) = timeline.awaits_reboot_since_ms {
        let is_ending = faults.down.is_active();
        ensure!(is_ending || scene.at_ms <= since_ms + REBOOT_MS, "did not retry its disk within {REBOOT_MS} ms");
    }
    Ok(())
}

/// Whether an injected fault explains this reason now. `None` if the manual has no such reason.
fn is_explained_by_fault(scene: &HttpScene<'_>, node: usize, reason: &str) -> Option<bool> {
    let faults = scene.conditions.periods(node);
    let HttpScene { plan, conditions, .. } = *scene;
    let timeline = &scene.timelines[node];
    let had_hostile_member = conditions.has_occurred(|faults| faults.hostile);
    let had_data_loss = conditions.has_occurred(|faults| faults.data_loss);
    let had_link_secret_fault = conditions.has_occurred(|faults| faults.link_secret);

    // Once the faults have ended, a node has as long to become ready as the cluster has to converge.
    let cells = (0..scene.timelines.len()).filter_map(|peer| Some(scene.hosts.view(peer)?.cells.len())).max();
    let recent_ms = scene.at_ms.saturating_sub(plan.settle_ms() + plan.transfer_ms(cells.unwrap_or(0)));
    let is_recovering = timeline.boot.maybe_active_since(recent_ms) || conditions.may_have_blocked_gossip(recent_ms);
    let is_starting = timeline.startup.is_active() && is_recovering;
    let is_misled = conditions.on_any_node(FaultPeriods::had_wrong_clock) || had_hostile_member;
    let may_lose_keys = is_misled || conditions.may_have_nonmembers() || had_data_loss;
    // A damaged frame may name an unknown sender.
    let is_garbled = plan.faults.corrupt > 0;
    // Members refuse a node until they have pinned it, or have received the statement that admits it. A member
    // may lose both with its data.
    let may_be_unknown = plan.start != InitialMembership::Acquainted || plan.is_newcomer(node) || had_data_loss;
    // A node that a fault kept from learning of a member catches up when that member presents itself.
    let may_have_missed_member = !plan.newcomers.is_empty() && is_recovering;
    let may_follow_stall = timeline.not_serving.contains_key("store_stalled") && is_recovering;
    Some(match reason {
        "starting" => timeline.unwritten.maybe_active_since(scene.at_ms),
        "catching_up" => is_starting || may_follow_stall || is_misled || may_have_missed_member,
        "unconfirmed" => faults.data_loss.has_occurred() || had_hostile_member || faults.had_wrong_clock(),
        "no_signing_key" => is_starting || conditions.has_occurred(|faults| faults.key_withdrawn) || may_lose_keys,
        "no_wrapping_key" => {
            is_starting || conditions.has_occurred(|faults| faults.wrapping_keys_replaced) || may_lose_keys
        }
        "store" => faults.disk_failed.is_active(),
        // The check `serving` compares these with the duration of the commit.
        "store_stalled" | "store_behind" => faults.slow_disk.has_occurred(),
        "cloned" => timeline.superseded.has_occurred() && had_hostile_member,
        "clock_jumped" => faults.had_wrong_clock(),
        "clock_outvoted" | "clock_behind" => is_misled,
        "long_absence" => scene.serving.may_exceed_max_absence(node) || had_hostile_member,
        "not_a_member" => conditions.may_have_nonmembers() || had_hostile_member,
        "not_admitted" => {
            conditions.may_have_nonmembers()
                || had_hostile_member
                || had_link_secret_fault
                || is_garbled
                || may_be_unknown
        }
        "link_secret" => had_link_secret_fault,
        "not_joined" => is_recovering,
        _ => return None,
    })
}

/// Checks the response to a probe, and that a token comes only from a node that serves.
pub(super) fn check_exchange(scene: &HttpScene<'_>, exchange: &HttpExchange) -> Result<()> {
    let faults = scene.conditions.periods(exchange.node);
    let (timeline, asked_ms, route) = (&scene.timelines[exchange.node], exchange.asked_ms, exchange.route());
    match (route, &exchange.reply) {
        ("/readyz" | "/livez", None) => {
            let was_away =
                [faults.down, timeline.boot, faults.paused].iter().any(|it| it.maybe_active_since(asked_ms));
            ensure!(!exchange.timed_out || was_away, "is running, but did not respond to {route}");
        }
        ("/livez", Some(reply)) => ensure!(reply.status == StatusCode::OK, "answered /livez with {}", reply.status),
        ("/readyz", Some(reply)) => {
            scene.tally.add_verdicts(INVARIANT.name, 1);
            check_readyz(timeline, faults, asked_ms, reply)?;
        }
        ("/token", Some(reply)) if reply.status.is_success() => {
            scene.tally.add_verdicts(INVARIANT.name, 1);
            ensure!(!faults.disk_failed.always_active_since(asked_ms), "issued a token although its disk has failed");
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

fn check_readyz(timeline: &NodeTimeline, faults: &FaultPeriods, asked_ms: u64, reply: &Reply) -> Result<()> {
    let (body, status) = (json_body(reply), reply.status);
    let reasons = body["reasons"].as_array().context("answered /readyz without a list of reasons")?;
    let listed: Vec<&str> = reasons.iter().filter_map(|reason| reason["name"].as_str()).collect();
    let expected = if listed.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let answer = format!("answered /readyz with {status} and the reasons [{}]", listed.join(", "));
    ensure!(status == expected && body["ready"] == listed.is_empty(), "{answer}, and `ready` is {}", body["ready"]);
    for (fault, names) in required_unready_reasons(timeline, faults, asked_ms) {
        let is_listed = listed.iter().any(|reason| names.is_empty() || names.contains(reason));
        ensure!(is_listed, "{answer}, although {fault}");
    }
    if faults.disk_failed.maybe_active_since(asked_ms) {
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
        let is_stopping = reason == "stopping" && faults.down.maybe_active_since(asked_ms);
        ensure!(was_logged || is_stopping, "{answer}, but no injected fault explains `{reason}`");
    }
    Ok(())
}
