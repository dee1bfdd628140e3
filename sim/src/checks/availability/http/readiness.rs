//! The check `readiness`: `/readyz` returns 503 while a fault requires it, and only for reasons that a fault explains.
//! A node that is not ready issues no token, and `/livez` always returns 200.
//!
//! `/readyz` must list exactly the replica's reasons, except those that follow from `not_a_member`. A failed write must
//! be retried within 2 seconds.

use anyhow::{Context, Result, bail, ensure};
use hyper::StatusCode;

use super::causes::{Cause, Explanation};
use super::timeline::NodeTimeline;
use super::{HttpExchange, HttpScene, json_body};
use crate::checks::availability::serving::DETECTION_DELAY_MS;
use crate::checks::{Evidence, Invariant, OnlyIn};
use crate::client::http::Reply;
use crate::environment::conditions::{ActivePeriod, FaultPeriods, MessageFault};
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
        let explanation = explain(scene, node, reason)
            .with_context(|| format!("reports not ready with the undocumented reason `{reason}`"))?;
        ensure!(
            scene.count(&INVARIANT, explanation),
            "reports not ready (`{reason}`), which no injected fault explains"
        );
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

/// What explains this reason now. `None` if the manual has no such reason.
fn explain(scene: &HttpScene<'_>, node: usize, reason: &str) -> Option<Explanation> {
    use Cause::*;
    let plan = scene.plan;
    let faults = scene.conditions.periods(node);
    let timeline = &scene.timelines[node];
    let spread = |causes: &[Cause]| scene.spread_fault(node, causes);

    // Once the faults have ended, a node has as long to become ready as the cluster has to converge.
    let cells = (0..scene.timelines.len()).filter_map(|peer| Some(scene.hosts.view(peer)?.cells.len())).max();
    let recent_ms = scene.at_ms.saturating_sub(plan.settle_ms() + plan.transfer_ms(cells.unwrap_or(0)));
    let recovery =
        Explanation::direct_if(timeline.boot.maybe_active_since(recent_ms)).or(scene.gossip_fault(node, recent_ms));
    let startup = recovery.only_if(timeline.startup.is_active());

    // A commit ends these conditions only once the replica has learned of it, which a pause postpones.
    let is_paused = faults.paused.maybe_active_since(scene.at_ms);
    let may_persist =
        |period: ActivePeriod| period.maybe_active_since(scene.at_ms) || (is_paused && period.has_occurred());

    Some(match reason {
        "starting" => Explanation::direct_if(may_persist(timeline.unwritten)),
        "catching_up" => {
            // A node that a fault kept from learning of a member catches up when that member presents itself.
            let may_have_gap = !plan.newcomers.is_empty() || timeline.not_serving.contains_key("store_stalled");
            startup.or(recovery.only_if(may_have_gap)).or(spread(&[WrongClock, HostileMember]))
        }
        "unconfirmed" => spread(&[DataLoss])
            .only_if(faults.data_loss.has_occurred())
            .or(spread(&[WrongClock]).only_if(faults.had_wrong_clock()))
            .or(spread(&[HostileMember])),
        "no_signing_key" | "no_wrapping_key" => {
            startup.or(spread(&[KeyRemoval, WrongClock, HostileMember, DataLoss])).or(scene.membership_fault(node))
        }
        "store" => Explanation::direct_if(may_persist(faults.disk_failed)),
        // The check `serving` compares these with the duration of the commit.
        "store_stalled" | "store_behind" => recovery.only_if(faults.slow_disk.has_occurred()),
        "cloned" => spread(&[HostileMember]).only_if(timeline.superseded.has_occurred()),
        "clock_jumped" => spread(&[WrongClock]).only_if(faults.had_wrong_clock()),
        "clock_outvoted" | "clock_behind" => spread(&[WrongClock, HostileMember]),
        "long_absence" => {
            Explanation::direct_if(scene.serving.may_exceed_max_absence(node)).or(spread(&[HostileMember]))
        }
        "not_a_member" => {
            // The membership of an invited node depends on its inviter.
            let is_dependent =
                plan.is_newcomer(node) || !plan.is_member(node) || faults.trust_file_lost.has_occurred();
            Explanation::direct_if(faults.removed.has_occurred())
                .or(scene.membership_fault(node).only_if(is_dependent))
                .or(spread(&[HostileMember]))
        }
        "not_admitted" => {
            // Members refuse a node until they have pinned it, or have received the statement that admits it. A member
            // may lose both with its data, and a damaged frame may name an unknown sender.
            let may_be_unknown = plan.start != InitialMembership::Acquainted || plan.is_newcomer(node);
            Explanation::exempt_if(may_be_unknown && scene.is_forming(node), "unknown node")
                .or(scene.membership_fault(node))
                .or(spread(&[HostileMember, LinkSecret, DataLoss]))
                .or(scene.message_fault(&[MessageFault::Corrupted], recent_ms))
        }
        "link_secret" => spread(&[LinkSecret]),
        "not_joined" => recovery,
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
