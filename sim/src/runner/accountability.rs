//! The invariant `accountability`: after the faults, every member has each replicated audit entry that any member has.

use std::collections::BTreeSet;

use super::SimulatedCluster;
use super::phases::members;
use crate::checks::Failure;

/// Allows for a lost query's timeout, in addition to two heartbeats.
const BASE_MS: u64 = 20_000;
const POLL_MS: u64 = 500;

pub(super) fn await_repair(stage: &mut dyn SimulatedCluster) {
    let nodes = Vec::from_iter(members(stage).filter(|node| stage.plan().replicates_audit_log(*node)));
    let Some(view) = nodes.first().and_then(|node| stage.view(*node)).filter(|_| stage.run().is_passing()) else {
        return;
    };
    let since_ms = stage.now(nodes[0]).wall.0 as i64 - view.audit_retention().as_millis() as i64;
    let all = BTreeSet::from_iter(nodes.iter().filter_map(|node| stage.audit_keys(*node, since_ms)).flatten());
    let deadline_ms = stage.at_ms() + BASE_MS + 2 * stage.plan().gossip.heartbeat_ms();
    for node in nodes {
        while let Some(keys) = stage.audit_keys(node, since_ms)
            && let missing @ 1.. = all.iter().filter(|key| keys.binary_search(key).is_err()).count()
        {
            let at_ms = stage.at_ms();
            if at_ms >= deadline_ms {
                let what = format!("{} lacks {missing} of {} audit entries", stage.plan().nodes[node], all.len());
                return stage.run_mut().checks.fail(Failure {
                    check: "accountability",
                    at_ms,
                    node: Some(node),
                    what,
                });
            }
            if !stage.pass_until(at_ms + POLL_MS) {
                return;
            }
        }
    }
}
