//! The invariant `accountability`: after the faults, every member has each replicated audit entry that any member has.

use std::collections::BTreeSet;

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

pub(crate) fn await_audit_repair(cluster: &mut dyn HealedCluster) {
    let nodes = cluster.members();
    let Some(view) = nodes.first().and_then(|node| cluster.view(*node)).filter(|_| cluster.is_passing()) else {
        return;
    };
    let since_ms = cluster.now(nodes[0]).wall.0 as i64 - view.audit_retention().as_millis() as i64;
    let all = BTreeSet::from_iter(nodes.iter().filter_map(|node| cluster.audit_keys(*node, since_ms)).flatten());
    let deadline_ms = cluster.at_ms() + BASE_TIMEOUT_MS + 2 * cluster.plan().gossip.heartbeat_ms();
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
