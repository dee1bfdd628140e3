//! The invariant `deprovisioning`: each provisioned app confirms that a user has lost access, or every ready node
//! raises an alarm.
//!
//! After the faults, this polls every node until its status and alarms match the SCIM apps. A run waits only while
//! they differ, so only runs with an unconfirmed removal spend minutes of simulated time.

mod reports;

use self::reports::RemovalProblem;
use super::deliveries::BASE_TIMEOUT_MS;
use crate::checks::{Evidence, HealedCluster, Invariant, OnlyIn};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "deprovisioning",
    statement: "While an app keeps access that a user has lost, nodes raise an alarm and report no success.",
    evidence: Evidence::Mutant("app-denial-unread"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("a server task sends the SCIM requests")),
};

/// The time within which the guarantee promises an alarm.
const ALARM_TIMEOUT_MS: u64 = 300_000;
const POLL_MS: u64 = 15_000;
/// The share of runs that keep watching healthy apps for as long as a false alarm may take to appear.
const WATCH_PERMILLE: u64 = 50;
const WATCH_RNG_KEY: u64 = 510;
/// A requested comparison can reveal further removals, so the operator reviews them several times.
const MAX_REVIEWS: usize = 4;

/// Reads the report of each ready member. Returns those members, or `None` once the run has failed.
fn read_reports(cluster: &mut dyn HealedCluster) -> Option<Vec<usize>> {
    let is_eligible = |node: &usize| {
        let is_ready = cluster.view(*node).is_some_and(|view| view.readiness.is_ready());
        is_ready && cluster.answers(*node)
    };
    let nodes = Vec::from_iter(cluster.members().into_iter().filter(is_eligible));
    cluster.workload().forget_reports();
    cluster.perform(&nodes, "read-scim-status").then_some(nodes)
}

fn fail(cluster: &mut dyn HealedCluster, node: usize, what: String) {
    cluster.fail(INVARIANT.violation(what).on(node));
}

/// If a quirk or a pause obstructs an app, waits until each removal has taken effect or every node reports it. The
/// operator then ends the obstruction. Returns false once the run has failed.
pub(super) fn await_alarms_and_repair(cluster: &mut dyn HealedCluster, first: usize) -> bool {
    let workload = cluster.workload();
    if !cluster.plan().has_workload() || !workload.has_obstructed_app(first) {
        return true;
    }
    let (settled_ms, mut alarm_ms) = (2 * cluster.at_ms() + BASE_TIMEOUT_MS, cluster.at_ms() + ALARM_TIMEOUT_MS);
    while let Some(nodes) = read_reports(cluster) {
        let (at_ms, mut is_reported) = (cluster.at_ms(), true);
        for node in nodes {
            match workload.find_unreported_removal(node, cluster.now(node)) {
                None if workload.has_report(node) => continue,
                // A late request may have reversed a removal. Such drift counts from its detection.
                Some(RemovalProblem::FalseSuccess(_)) if at_ms < settled_ms => {
                    alarm_ms = at_ms + POLL_MS + ALARM_TIMEOUT_MS;
                }
                None | Some(RemovalProblem::NoAlarm(_)) if at_ms < alarm_ms => {}
                None => fail(cluster, node, "the node is ready, but does not return its status".to_owned()),
                Some(RemovalProblem::FalseSuccess(what) | RemovalProblem::NoAlarm(what)) => fail(cluster, node, what),
            }
            is_reported = false;
        }
        if is_reported {
            return cluster.perform(&[first], "repair-scim");
        }
        if !cluster.is_passing() || !cluster.pass_until(alarm_ms.min(at_ms + POLL_MS)) {
            break;
        }
    }
    false
}

/// Has the operator approve the large removals that a node reports. Returns false if there are none.
pub(super) fn approve_removals(cluster: &mut dyn HealedCluster) -> bool {
    let workload = cluster.workload();
    let node = read_reports(cluster).into_iter().flatten().find(|node| workload.needs_approval(*node));
    node.is_some_and(|node| cluster.perform(&[node], "review-scim"))
}

/// Once the apps are healthy and up to date, waits until no node reports a pending removal or the alarm.
pub(super) fn await_clear_reports(cluster: &mut dyn HealedCluster, first: usize, deadline_ms: u64) {
    let workload = cluster.workload();
    if !cluster.plan().has_workload() || !workload.has_provisioned_app(first) {
        return;
    }
    let mut reviews = 0;
    let mut deadline_ms = deadline_ms.max(cluster.at_ms() + BASE_TIMEOUT_MS);
    let mut watch_ms = if cluster.rng().at(WATCH_RNG_KEY).permille(WATCH_PERMILLE) { ALARM_TIMEOUT_MS } else { 0 };
    while let Some(nodes) = read_reports(cluster) {
        if let Some(node) = nodes.iter().find(|node| reviews < MAX_REVIEWS && workload.needs_review(**node)) {
            reviews += 1;
            deadline_ms = deadline_ms.max(cluster.at_ms() + BASE_TIMEOUT_MS);
            if !cluster.perform(&[*node], "review-scim") || !cluster.pass_until(cluster.at_ms() + POLL_MS) {
                return;
            }
            continue;
        }

        let find = |node: &usize| Some((*node, workload.find_false_alarm(*node, cluster.now(*node), nodes.len())?));
        let problem = nodes.iter().find_map(find);
        let wait_ms = match problem {
            Some((node, what)) if cluster.at_ms() >= deadline_ms => return fail(cluster, node, what),
            Some(_) => POLL_MS,
            None if watch_ms == 0 => return,
            None => std::mem::take(&mut watch_ms),
        };
        if !cluster.pass_until(cluster.at_ms() + wait_ms) {
            return;
        }
    }
}
