//! The invariant `accountability`: after the faults, every member has each replicated audit entry that any member has.
//! When a leaving node reports a complete handover, its entries are already on the disks of the other nodes.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::checks::availability::http::{HttpExchange, HttpScene};
use crate::checks::{Evidence, HealedCluster, Invariant, OnlyIn};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "accountability",
    statement: "After the faults, every member has each replicated audit entry that any member has.",
    evidence: Evidence::Mutant("lost-audit-log-not-repaired"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("a server task repairs the audit log, which is stored in SQLite")),
};

/// Allows for a lost query's timeout, in addition to two heartbeats.
const BASE_TIMEOUT_MS: u64 = 20_000;
const POLL_MS: u64 = 500;
/// A handover can take several requests. A disk that is lost this long before the last may have had its entries.
const HANDOVER_MS: u64 = 30_000;

/// Checks a response that reports a complete handover of the audit log.
pub(crate) fn check_handover(scene: &HttpScene<'_>, exchange: &HttpExchange) -> Result<()> {
    let HttpExchange { node, asked_ms, .. } = *exchange;
    let reply = exchange.reply.as_ref().filter(|_| exchange.request.path.contains("/leave"));
    let body = reply.and_then(|reply| serde_json::from_slice::<Value>(&reply.body).ok());
    let Some(view) = scene.hosts.view(node).filter(|_| body.is_some_and(|it| it["audit_log"] == "complete")) else {
        return Ok(());
    };

    let conditions = scene.conditions;
    let began_ms = asked_ms.saturating_sub(HANDOVER_MS);
    // An entry that is still being committed may be older than the request.
    let faults = conditions.periods(node);
    if [faults.slow_disk, faults.stalled_disk].iter().any(|fault| fault.maybe_active_since(began_ms))
        || conditions.on_any_node(|faults| faults.data_loss.maybe_active_since(began_ms))
        || conditions.has_clock_fault_since(0)
        || conditions.has_occurred(|faults| faults.hostile)
    {
        scene.tally.increment("audit handover", "exempt");
        return Ok(());
    }

    let asked_wall_ms = scene.hosts.now(node, asked_ms).wall.0 as i64;
    let since_ms = asked_wall_ms - view.audit_retention().as_millis() as i64;
    let mut missing = scene.hosts.audit_keys(node, since_ms).unwrap_or_default();
    missing.retain(|key| key.0 < asked_wall_ms);
    for peer in (0..scene.timelines.len()).filter(|peer| *peer != node) {
        let stored = scene.hosts.audit_keys(peer, since_ms);
        if stored.is_none() && conditions.started_ms(peer) > 0 {
            scene.tally.increment("audit handover", "exempt");
            return Ok(());
        }
        let stored = stored.unwrap_or_default();
        missing.retain(|key| stored.binary_search(key).is_err());
    }

    scene.tally.increment("audit handover", "judged");
    ensure!(
        missing.is_empty(),
        "reports a complete handover, but no peer has {} of its audit entries",
        missing.len()
    );
    Ok(())
}

pub(crate) fn await_audit_repair(cluster: &mut dyn HealedCluster) {
    let nodes = cluster.members();
    let Some(view) = nodes.first().and_then(|node| cluster.view(*node)).filter(|_| cluster.is_passing()) else {
        return;
    };
    let since_ms = cluster.now(nodes[0]).wall.0 as i64 - view.audit_retention().as_millis() as i64;
    let all = BTreeSet::from_iter(nodes.iter().filter_map(|node| cluster.audit_keys(*node, since_ms)).flatten());
    let deadline_ms = cluster.at_ms() + BASE_TIMEOUT_MS + 2 * cluster.plan().gossip.heartbeat_ms();
    cluster.add_verdicts(INVARIANT.name, all.len() * (nodes.len() - 1));

    for node in nodes {
        while let Some(keys) = cluster.audit_keys(node, since_ms)
            && let missing @ 1.. = all.iter().filter(|key| keys.binary_search(key).is_err()).count()
        {
            let at_ms = cluster.at_ms();
            if at_ms >= deadline_ms {
                let message =
                    format!("{} lacks {missing} of {} audit entries", cluster.plan().nodes[node], all.len());
                return cluster.fail(INVARIANT.violation(message).on(node));
            }
            if !cluster.pass_until(at_ms + POLL_MS) {
                return;
            }
        }
    }
}
