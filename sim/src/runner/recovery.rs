//! Simulates an operator who runs recovery commands after all faults have ended. The operator acts only in the cases
//! that `docs/reference/guarantees.md` lists under "Faults that require an operator".
//!
//! If no remaining member can confirm a database, the operator accepts one. The operator also accepts a node's clock
//! if too few of its peers are running to confirm it, and introduces surviving members of which neither knows the
//! other.
//!
//! A node's request is never enough for a command: an injected fault must explain it, or a needless one stays hidden.

use symbolon_core::crdt::NodeId;
use symbolon_core::state::View;

use super::nodes::Nodes;
use super::{SimulatedCluster, conditions, phases, steps};
use crate::observation::{Observation, RecoveryStep};
use crate::plan::Span;
use crate::plan::action::{AcceptClock, AcceptDatabase, ResumeNode, StepAction, TrueFlag};

/// How often the operator checks the readiness of the nodes.
pub(super) const READINESS_POLL_MS: u64 = 1000;

/// Reports a step of a recovery to the checks, if the world has any.
pub(crate) fn report_recovery_step(nodes: &mut dyn Nodes, node: usize, step: RecoveryStep) {
    if let Some(cluster) = nodes.stage() {
        cluster.observe(node, &Observation::Recovery(step));
    }
}

/// Runs the command that accepts the database of a node.
pub(crate) fn accept_database(nodes: &mut dyn Nodes, node: usize) {
    report_recovery_step(nodes, node, RecoveryStep::Accepting);
    nodes.stage().into_iter().for_each(|cluster| cluster.run_mut().serving.end_wait(node));
    nodes.accept_database(node);
}

/// Runs the command that accepts the clock of a node.
pub fn accept_clock(nodes: &mut dyn Nodes, node: usize) {
    report_recovery_step(nodes, node, RecoveryStep::AcceptingClock);
    nodes.accept_clock(node);
}

/// Runs the command that ends a node's wait for its peers, or for all but one.
pub(crate) fn run_resume_command(cluster: &mut dyn SimulatedCluster, node: usize, from: Option<&str>) {
    let peer = from
        .and_then(|name| cluster.plan().node_index(name))
        .map(|peer| cluster.member(peer).keys.node().to_string());
    // With `--from`, the node still waits for the named peer.
    if peer.is_none() {
        let at_ms = cluster.at_ms();
        cluster.run_mut().serving.record_resume(at_ms, node);
    }
    cluster.run_mut().serving.end_wait(node);
    cluster.resume_node(node, peer);
}

/// Whether the node is not ready for a reason with this prefix.
pub(super) fn has_unready_reason(cluster: &dyn SimulatedCluster, node: usize, reason: &str) -> bool {
    cluster.view(node).is_some_and(|view| view.readiness.reasons.iter().any(|(name, _)| name.starts_with(reason)))
}

/// Whether the node is a newcomer that still waits for its first data from another node.
pub(super) fn awaits_initial_sync(cluster: &dyn SimulatedCluster, node: usize) -> bool {
    cluster.plan().is_newcomer(node)
        && cluster.view(node).is_some_and(|view| !has_changes_of_others(&view, view.identity.node))
        && has_unready_reason(cluster, node, "catching_up")
}

fn has_changes_of_others(view: &View, node: NodeId) -> bool {
    view.cells.vector().iter().any(|(replica, _)| replica.node != node)
}

/// Whether the node can confirm another's database, now or once it has caught up. A newcomer without data can do so
/// only if it has a link to a remaining member that has data to send.
fn can_be_witness(cluster: &dyn SimulatedCluster, node: usize) -> bool {
    if has_unready_reason(cluster, node, "unconfirmed") {
        return false;
    }
    let Some(view) = cluster.view(node).filter(|_| awaits_initial_sync(cluster, node)) else { return true };

    let mut peers = phases::converging_members(cluster).filter(|it| *it != node).filter_map(|it| cluster.view(it));
    peers.any(|peer| are_linked(&view, &peer) && has_changes_of_others(&peer, view.identity.node))
}

/// Whether either node knows the other's address. One direction is enough for a link.
fn are_linked(one: &View, other: &View) -> bool {
    one.pinned.contains_key(&other.identity.node) || other.pinned.contains_key(&one.identity.node)
}

/// Runs one command, if the cluster cannot recover without it.
pub(super) fn run_needed_command(cluster: &mut dyn SimulatedCluster) {
    // The heal has stopped every clone, so the member is the only copy left.
    let isolated = phases::converging_members(cluster).find(|node| {
        cluster.run().conditions.attacks.is_cloned(*node) && has_unready_reason(cluster, *node, "cloned")
    });
    if let Some(node) = isolated {
        cluster.observe(node, &Observation::Recovery(RecoveryStep::ClearingClone));
        return cluster.clear_clone(node);
    }
    if let Some((node, peer)) = find_unacquainted(cluster) {
        cluster.introduce(node, peer);
    }
    let needed = phases::converging_members(cluster).find_map(|node| Some((node, needed_command(cluster, node)?)));
    match needed {
        Some((node, verb @ StepAction::AcceptClock(_))) => {
            // `--accept-clock` is an option of `serve`, so it requires a restart.
            conditions::with_fault_tracking(cluster, |cluster| {
                cluster.kill(node);
                cluster.start(node);
            });
            let accept = move |nodes: &mut dyn Nodes| {
                nodes.stage().into_iter().for_each(|cluster| steps::start_step(cluster, &[node], &verb))
            };
            cluster.schedule(Span::from_ms(READINESS_POLL_MS / 4), Box::new(accept));
        }
        Some((node, verb)) => steps::start_step(cluster, &[node], &verb),
        None => {}
    }
}

/// A ready member, and a member that no chain of known addresses connects with it.
fn find_unacquainted(cluster: &dyn SimulatedCluster) -> Option<(usize, usize)> {
    // A newcomer knows its inviter, so only the permanent loss of a node that has run can break the chain.
    let plan = cluster.plan();
    let is_lost = |node: usize| !plan.is_in_healed_set(node) && cluster.incarnation(node) > 0;
    if plan.newcomers.is_empty() || !(0..plan.nodes.len()).any(is_lost) {
        return None;
    }
    let members = phases::converging_members(cluster).map(|node| Some((node, cluster.view(node)?)));
    let mut others: Vec<_> = members.collect::<Option<_>>()?;
    let mut group = vec![others.remove(others.iter().position(|(_, view)| view.readiness.is_ready())?)];
    while let Some(index) = others.iter().position(|(_, other)| group.iter().any(|(_, one)| are_linked(one, other))) {
        group.push(others.remove(index));
    }
    Some((group[0].0, others.first()?.0))
}

fn needed_command(cluster: &dyn SimulatedCluster, node: usize) -> Option<StepAction> {
    let (serving, size) = (&cluster.run().serving, cluster.view(node)?.pinned.len() + 1);
    let members: Vec<usize> = phases::converging_members(cluster).collect();
    let is_unconfirmed = |it: usize| has_unready_reason(cluster, it, "unconfirmed");
    let intact: Vec<usize> = members.iter().copied().filter(|it| can_be_witness(cluster, *it)).collect();
    let is_damaged = |it: usize| serving.was_far_ahead(it) && has_unready_reason(cluster, it, "clock_behind");
    if is_damaged(node) && (members.len() * 2 <= size || intact.iter().all(|it| is_damaged(*it))) {
        return Some(AcceptClock { yes: TrueFlag }.into());
    }
    let Some(source) = intact.first() else {
        let has_lost_data = cluster.run().conditions.periods(node).data_loss.has_occurred();
        return (has_lost_data && is_unconfirmed(node)).then(|| AcceptDatabase { yes: TrueFlag }.into());
    };
    if !intact.contains(&node) {
        let from = Some(cluster.plan().nodes[*source].clone());
        let is_stuck =
            serving.is_on_new_machine(node) && members.len() < size && !has_unready_reason(cluster, *source, "");
        return is_stuck.then(|| ResumeNode { yes: TrueFlag, from }.into());
    }
    let are_absent = intact
        .iter()
        .all(|it| serving.may_exceed_max_absence(*it) && has_unready_reason(cluster, *it, "long_absence"));
    (are_absent && intact.len() * 2 <= size).then(|| ResumeNode { yes: TrueFlag, from: None }.into())
}
