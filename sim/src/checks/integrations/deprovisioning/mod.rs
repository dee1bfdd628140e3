//! The invariant `deprovisioning`: each provisioned app confirms that a user has lost access, or every ready node
//! raises an alarm.
//!
//! After the faults, this polls every node until its status and alarms match the SCIM apps. A run waits only while
//! they differ, so only runs with an unconfirmed removal spend minutes of simulated time. Once they report
//! it, one node restarts, which must not postpone its alarm.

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
const RESTART_RNG_KEY: u64 = 511;
/// `serving` judges how soon a restarted node is ready, so this only bounds the wait.
const RESTART_TIMEOUT_MS: u64 = 30_000;
const RESTART_POLL_MS: u64 = 100;
/// The time after which the reports are read again once a node has restarted.
const EXAMINATION_MS: u64 = 3_000;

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

/// Restarts one of the nodes while a removal is open, and waits until it is ready. Returns false if it restarts none.
fn restart_during_alarm(cluster: &mut dyn HealedCluster, nodes: &[usize]) -> bool {
    let Some(&node) = nodes.get(cluster.rng().at(RESTART_RNG_KEY).below(nodes.len().max(1) as u64) as usize) else {
        return false;
    };
    let workload = cluster.workload();
    // A restarted node can time the alarm only by the stored time, which a wrong clock may have written.
    let has_clock_fault = workload.model().conditions.has_clock_fault_since(0);
    if has_clock_fault || workload.model().leftovers(node, cluster.now(node)).is_empty() {
        return false;
    }

    cluster.restart(node);
    let deadline_ms = cluster.at_ms() + RESTART_TIMEOUT_MS;
    while cluster.pass_until(cluster.at_ms() + RESTART_POLL_MS) && cluster.at_ms() < deadline_ms {
        if cluster.view(node).is_some_and(|view| view.readiness.is_ready()) {
            break;
        }
    }
    true
}

/// If a quirk or a pause obstructs an app, waits until each removal has taken effect or every node reports it. The
/// operator then ends the obstruction. Returns false once the run has failed.
pub(super) fn await_alarms_and_repair(cluster: &mut dyn HealedCluster, first: usize) -> bool {
    let workload = cluster.workload();
    if !cluster.plan().has_workload() || !workload.has_obstructed_app(first) {
        return true;
    }
    let (settled_ms, mut alarm_ms) = (2 * cluster.at_ms() + BASE_TIMEOUT_MS, cluster.at_ms() + ALARM_TIMEOUT_MS);
    let mut restarted_ms = None;
    while let Some(nodes) = read_reports(cluster) {
        let (at_ms, mut is_reported) = (cluster.at_ms(), true);
        for &node in &nodes {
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
        if is_reported && restarted_ms.is_none() && restart_during_alarm(cluster, &nodes) {
            restarted_ms = Some(cluster.at_ms());
            continue;
        }
        // The first report after a start may precede the node's examination of its users.
        if is_reported && restarted_ms.is_none_or(|restarted_ms| at_ms >= restarted_ms + EXAMINATION_MS) {
            return cluster.perform(&[first], "repair-scim");
        }

        let next_ms = if is_reported { at_ms + EXAMINATION_MS } else { alarm_ms.min(at_ms + POLL_MS) };
        if !cluster.is_passing() || !cluster.pass_until(next_ms) {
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
