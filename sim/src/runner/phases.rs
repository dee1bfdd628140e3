//! The phases of a run: fault injection, convergence, an idle period and the final checks.

use std::any::Any;
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::state::{CellId, View};
use symbolon_core::time::Now;
use symbolon_engine::WorkCounts;
use symbolon_engine::history::RunDetails;

use super::scheduler::PlanEntryResult;
use super::targets::StepCounts;
use super::{FaultConvergence, RunState, SimulatedCluster, healed, node_snapshot, recovery, responses};
use crate::active_mutant::{ActiveMutant, activate_mutant};
use crate::checks::availability::serving;
use crate::checks::execution::{PANIC, WORLD};
use crate::checks::{Failure, FinalState, IdleTraffic, RunEnd, same_entries};
use crate::coverage::{Coverage, NamedCounters};
use crate::history::{History, HistoryEvent};
use crate::model::{LogicalOutcome, LogicalState};
use crate::plan::Plan;
use crate::plan::action::StepAction;

#[derive(Clone, Debug)]
pub struct Verdict {
    pub failure: Option<Failure>,
    pub trace: [u8; 32],
    /// The counters of the run: events, calls, faults, delivered frames and so on.
    pub counts: WorkCounts,
    /// The longest time in `convergence` that completed without overlapping another fault, or 0 if none did. `None` if
    /// the nodes did not converge at the end.
    pub converged_ms: Option<u64>,
    /// The convergence time of each fault.
    pub convergence: Vec<FaultConvergence>,
    /// The results of the acts that were reached.
    pub acts: Vec<PlanEntryResult>,
    /// The plan as it ran: the steps that were reached have concrete names instead of patterns.
    pub plan: Arc<Plan>,
    pub steps: StepCounts,
    /// How often the run reached each rare situation.
    pub coverage: Coverage,
    /// What the run exercised: routes, collections, credentials and so on.
    pub tally: NamedCounters,
    /// The history of the run, if it was recorded.
    pub history: Option<Box<History>>,
    /// Node states, disk writes and client operations, if the run was inspected.
    pub details: RunDetails,
}

/// How long the operations that are in progress when the faults end may delay the final checks.
const OPERATION_DRAIN_TIMEOUT_MS: u64 = 30_000;

/// A node after the fault phase: its index, published view and clocks.
type NodeSnapshot = (usize, Arc<View>, Now);

/// Runs all phases with an optional mutant. A panic in the core is a failed assertion, and is reported as a failure.
/// Also returns the longest convergence time, if the nodes converged.
pub(crate) fn run_all_phases(
    cluster: &mut dyn SimulatedCluster,
    mutant: Option<ActiveMutant>,
) -> (Option<u64>, Option<Failure>) {
    activate_mutant(mutant);
    let outcome = catch_unwind(AssertUnwindSafe(|| cluster.storm().then(|| run_after_heal(cluster)).flatten()));
    activate_mutant(None);
    let (converged_ms, panicked) = match outcome {
        Ok(converged_ms) => (converged_ms, None),
        Err(panic) => (None, Some(panic_message(&*panic))),
    };
    let at_ms = cluster.at_ms();
    cluster.run_mut().finish_convergence(at_ms);
    let converged_ms = converged_ms.map(|_| cluster.run().convergence.longest_ms());

    let failure = match (panicked, cluster.run_mut().trouble.take()) {
        (Some(what), _) => Some(PANIC.violation(what).into_failure(at_ms)),
        (None, Some(what)) => Some(WORLD.violation(what).into_failure(at_ms)),
        (None, None) => cluster.run().checks.failure().cloned(),
    };
    (converged_ms, failure)
}

pub(crate) fn build_verdict(
    run: &mut RunState,
    (converged_ms, failure): (Option<u64>, Option<Failure>),
    trace: [u8; 32],
) -> Verdict {
    super::actions::repeat::restore_steps(run);
    responses::retitle_pending_steps(run);
    run.checks.count_verdicts(&run.tally);
    run.tally.add_verdicts("convergence", u64::from(converged_ms.is_some()));
    let details = run.recorder.as_mut().map(|recorder| recorder.take_details()).unwrap_or_default();
    let history = run.recorder.take().map(|mut recorder| {
        if let Some(failure) = &failure {
            recorder.record_failure(failure);
        }
        Box::new(recorder.finish())
    });
    let acts = run.script.take_results();
    let (plan, steps) = (run.plan.clone(), run.targets.counts());
    Verdict {
        failure,
        trace,
        counts: run.counts,
        converged_ms,
        convergence: run.convergence.take_results(),
        acts,
        plan,
        steps,
        coverage: run.coverage,
        tally: run.tally.clone(),
        history,
        details,
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "a panic without a message".into())
}

/// A check failed, which ends the run.
struct CheckFailed;

fn pass_time(cluster: &mut dyn SimulatedCluster, span_ms: u64) -> Result<(), CheckFailed> {
    cluster.pass_until(cluster.at_ms() + span_ms).then_some(()).ok_or(CheckFailed)
}

/// Plays the phases after the heal: convergence, a quiet period, and the final checks. Returns how long the nodes took
/// to agree, if they did.
fn run_after_heal(cluster: &mut dyn SimulatedCluster) -> Option<u64> {
    let converged_ms = await_convergence(cluster).ok()?;
    if !cluster.run().checks_invariants {
        return converged_ms;
    }
    if converged_ms.is_none() && has_lost_all_data(cluster) {
        return None;
    }
    let (healed, stood_ms) = (member_snapshots(cluster), cluster.at_ms());
    cluster.run_mut().checks.mark_final_state();
    let quiet = measure_idle_traffic(cluster, &healed).ok()?;
    run_final_checks(cluster, &healed, stood_ms, converged_ms, quiet);
    healed::await_background_work(cluster);
    cluster.check_stored_state();
    converged_ms
}

/// Whether only newcomers survive, and none has received any data. They must not serve, so they cannot converge.
fn has_lost_all_data(cluster: &dyn SimulatedCluster) -> bool {
    converging_members(cluster).all(|node| recovery::awaits_initial_sync(cluster, node))
        && converging_members(cluster).next().is_some()
}

/// Lets time pass until the nodes agree, or the plan's time to settle is over. Returns the time that they took, if
/// they agreed.
fn await_convergence(cluster: &mut dyn SimulatedCluster) -> Result<Option<u64>, CheckFailed> {
    let (healed_ms, interval_ms) = (cluster.at_ms(), cluster.look_ms());
    let cells = member_snapshots(cluster).iter().map(|(_, view, _)| view.cells.len()).max().unwrap_or(0);
    let settle_ms = cluster.plan().settle_ms() + cluster.plan().transfer_ms(cells);
    let (mut end_ms, mut operator_ms) = (healed_ms + settle_ms, healed_ms + recovery::READINESS_POLL_MS);
    while cluster.at_ms() < end_ms {
        pass_time(cluster, interval_ms)?;
        if cluster.at_ms() >= operator_ms {
            operator_ms += recovery::READINESS_POLL_MS;
            recovery::run_needed_command(cluster);
        }
        // The check `serving` decides whether a node may wait for its clock to settle.
        let may_settle = cluster.run().conditions.has_clock_fault_since(0)
            && cluster.at_ms() <= healed_ms + serving::CLOCK_SETTLING_MS;
        if may_settle && converging_members(cluster).any(|node| recovery::has_unready_reason(cluster, node, "clock_"))
        {
            end_ms = cluster.at_ms() + settle_ms;
        }
        if cluster.run().open.values().any(|call| matches!(call.verb, StepAction::Perform(_)))
            && cluster.at_ms() < healed_ms + OPERATION_DRAIN_TIMEOUT_MS
        {
            end_ms = cluster.at_ms() + settle_ms;
        } else if has_converged(cluster) {
            // Polling only decides when the run continues. The reported time comes from the nodes' events.
            let after_ms = cluster.run().convergence.last_outcome_ms().saturating_sub(healed_ms);
            cluster.with_recorder(|recorder| recorder.add_entry(None, HistoryEvent::Converged { after_ms }));
            return Ok(Some(after_ms));
        }
    }
    Ok(None)
}

/// Counts the frames that the nodes exchange in two heartbeat intervals without any call. Returns `None` if the state
/// of a node changed.
fn measure_idle_traffic(
    cluster: &mut dyn SimulatedCluster,
    healed: &[NodeSnapshot],
) -> Result<Option<IdleTraffic>, CheckFailed> {
    let beat_ms = cluster.plan().gossip.heartbeat_ms();
    pass_time(cluster, beat_ms)?;
    let before = traffic_counts(cluster, healed);
    pass_time(cluster, 2 * beat_ms)?;
    let after = traffic_counts(cluster, healed);
    let traffic = IdleTraffic { span_ms: 2 * beat_ms, asked: after.0 - before.0, delivered: after.1 - before.1 };
    let is_unchanged = |now: &View, view: &View| {
        now.cells.vector() == view.cells.vector() && record_versions(now) == record_versions(view)
    };
    let unchanged =
        healed.iter().all(|(node, view, _)| cluster.view(*node).is_some_and(|now| is_unchanged(&now, view)));
    Ok(unchanged.then_some(traffic))
}

/// The number of requests that these nodes have sent so far, and of frames that have arrived anywhere.
fn traffic_counts(cluster: &dyn SimulatedCluster, of: &[NodeSnapshot]) -> (u64, u64) {
    (of.iter().map(|(node, _, _)| cluster.asked(*node)).sum(), cluster.run().counts.delivered)
}

fn run_final_checks(
    cluster: &mut dyn SimulatedCluster,
    healed: &[NodeSnapshot],
    stood_ms: u64,
    converged_ms: Option<u64>,
    quiet: Option<IdleTraffic>,
) {
    let latest = |(node, view, _): &NodeSnapshot| cluster.view(*node).unwrap_or_else(|| view.clone());
    let now: Vec<_> = healed.iter().map(latest).collect();
    let crypto: Vec<_> = healed.iter().map(|(node, _, _)| cluster.crypto(*node).clone()).collect();
    let shown = healed.iter().zip(now.iter().zip(&crypto));
    let nodes = shown.map(|((node, view, now), (latest, crypto))| FinalState {
        node: *node,
        view,
        wall: now.wall,
        tick: now.tick,
        crypto,
        latest,
    });
    let nodes: Vec<FinalState<'_>> = nodes.collect();
    let (at_ms, run) = (cluster.at_ms(), cluster.run_mut());
    let quiet = quiet.filter(|_| converged_ms.is_some());
    let end = RunEnd {
        at_ms,
        plan: &run.plan,
        conditions: &run.conditions,
        nodes: &nodes,
        tokens: &run.tokens,
        stood_ms,
        converged_ms,
        quiet,
    };
    run.checks.check_final_state(&end);
}

/// The indices of the members that must agree at the end: those that the plan heals, and that ran at least once.
pub(super) fn converging_members(cluster: &dyn SimulatedCluster) -> impl Iterator<Item = usize> {
    let plan = cluster.plan();
    (0..plan.nodes.len())
        .filter(move |node| plan.is_in_healed_set(*node) && plan.is_member(*node) && cluster.incarnation(*node) > 0)
}

fn member_snapshots(cluster: &dyn SimulatedCluster) -> Vec<NodeSnapshot> {
    converging_members(cluster).filter_map(|node| Some((node, cluster.view(node)?, cluster.now(node)))).collect()
}

/// Whether all healed members hold the same state, are ready to serve, and have no write under way.
pub(crate) fn has_converged(cluster: &dyn SimulatedCluster) -> bool {
    let nodes = member_snapshots(cluster);
    let in_doubt = &cluster.run().said.in_doubt;
    // With a cluster key, members prove their membership to each other, so none may remain rejected.
    let is_accepted = |view: &View| view.readiness.apart.is_none() || !cluster.plan().has_cluster_key();
    nodes.len() == converging_members(cluster).count()
        && nodes
            .iter()
            .all(|(node, view, _)| view.readiness.is_ready() && is_accepted(view) && cluster.disk_is_idle(*node))
        && nodes.windows(2).all(|pair| same_undisputed_state(&pair[0].1, &pair[1].1, in_doubt))
}

/// Describes the result of a run in the names of the plan.
pub(crate) fn logical_outcome(cluster: &dyn SimulatedCluster) -> LogicalOutcome {
    let healed = member_snapshots(cluster);
    let run = cluster.run();
    let meaning =
        healed.first().map(|(node, view, _)| LogicalState::from_snapshot(&node_snapshot(cluster, *node, view), run));
    LogicalOutcome { meaning: meaning.unwrap_or_default(), judgements: run.judgements.clone() }
}

/// The version of each node record that a view holds, with the id of its node.
fn record_versions(view: &View) -> Vec<(NodeId, u64)> {
    view.nodes.values().map(|record| (record.node, record.version)).collect()
}

/// Whether two views hold the same state.
pub(crate) fn same_state(one: &View, other: &View) -> bool {
    one.cells.root() == other.cells.root() && same_except_cells(one, other)
}

/// Whether two views hold the same state. Cells for which hostile members sent nodes different values may differ: only
/// another change can repair that.
fn same_undisputed_state(one: &View, other: &View, in_doubt: &BTreeSet<CellId>) -> bool {
    let undisputed = |view: &View| {
        let certain = view.cells.iter().filter(|(key, _)| !in_doubt.contains(*key));
        let dots = certain.map(|(key, cell)| (key.clone(), cell.siblings().map(|sibling| sibling.dot).collect()));
        dots.filter(|(_, dots): &(_, Vec<_>)| !dots.is_empty()).collect::<Vec<_>>()
    };
    same_state(one, other)
        || (!in_doubt.is_empty() && same_except_cells(one, other) && undisputed(one) == undisputed(other))
}

fn same_except_cells(one: &View, other: &View) -> bool {
    let wrapping = |view: &View| view.wrapping.keys.iter().map(|key| key.id).collect::<Vec<_>>();
    one.cells.vector() == other.cells.vector()
        && same_entries(one, other)
        && record_versions(one) == record_versions(other)
        && one.token_keys.keys().eq(other.token_keys.keys())
        && wrapping(one) == wrapping(other)
}
