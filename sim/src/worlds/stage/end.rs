//! The phases of a run: the storm of faults, agreement, a quiet time, and the verdict.

use std::any::Any;
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::state::{CellId, View};
use symbolon_core::time::Now;
use symbolon_engine::Counts;
use symbolon_engine::history::Details;

use super::targets::StepCounts;
use super::{Run, Stage, logouts, recovery, serving, stand};
use crate::checks::{Calm, End, Failure, FinalState, same_entries};
use crate::coverage::{Coverage, Tally};
use crate::history::{History, Kind};
use crate::model::{Meaning, Sense};
use crate::plan::{Plan, Verb};
use crate::worlds::Done;
use crate::worlds::planted::{Planted, plant};

#[derive(Clone, Debug)]
pub struct Verdict {
    pub failure: Option<Failure>,
    pub trace: [u8; 32],
    /// The counters of the run: events, calls, faults, delivered frames and so on.
    pub counts: Counts,
    /// The time from the heal until the nodes agreed.
    pub converged_ms: Option<u64>,
    /// The results of the acts that were reached.
    pub acts: Vec<Done>,
    /// The plan as it ran: the steps that were reached have concrete names instead of patterns.
    pub plan: Arc<Plan>,
    pub steps: StepCounts,
    /// How often the run reached each rare situation.
    pub coverage: Coverage,
    /// What the run exercised: routes, collections, credentials and so on.
    pub tally: Tally,
    /// The history of the run, if it was recorded.
    pub history: Option<Box<History>>,
    /// Node states, disk writes and client operations, if the run was inspected.
    pub details: Details,
}

/// How long the operations that are in progress when the faults end may delay the final checks.
const OPERATION_MS: u64 = 30_000;

/// A node after the storm: its index, the view that it publishes, and its clocks.
type NodeSnapshot = (usize, Arc<View>, Now);

/// Plays a whole run, perhaps with a planted bug. A panic of the core, which means a failed assertion, is reported as a
/// failure. Also returns how long the nodes took to agree after the heal, if they did.
pub fn play(stage: &mut dyn Stage, planted: Option<Planted>) -> (Option<u64>, Option<Failure>) {
    plant(planted);
    let outcome = catch_unwind(AssertUnwindSafe(|| stage.storm().then(|| calm(stage)).flatten()));
    plant(None);
    let (converged_ms, panicked) = match outcome {
        Ok(converged_ms) => (converged_ms, None),
        Err(panic) => (None, Some(words(&*panic))),
    };
    let at_ms = stage.at_ms();
    let failed = |check, what| Failure { check, at_ms, node: None, what };
    let failure = match (panicked, stage.run_mut().trouble.take()) {
        (Some(what), _) => Some(failed("panic", what)),
        (None, Some(what)) => Some(failed("world", what)),
        (None, None) => stage.run().checks.failure().cloned(),
    };
    (converged_ms, failure)
}

pub fn verdict(run: &mut Run, (converged_ms, failure): (Option<u64>, Option<Failure>), trace: [u8; 32]) -> Verdict {
    let details = run.recorder.as_mut().map(|recorder| recorder.take_details()).unwrap_or_default();
    let history = run.recorder.take().map(|mut recorder| {
        if let Some(failure) = &failure {
            recorder.failed(failure);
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
        acts,
        plan,
        steps,
        coverage: run.coverage,
        tally: run.tally.clone(),
        history,
        details,
    }
}

fn words(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "a panic without a message".into())
}

/// Plays the phases after the heal: convergence, a quiet period, and the final checks. Returns how long the nodes took
/// to agree, if they did.
fn calm(stage: &mut dyn Stage) -> Option<u64> {
    let converged_ms = settle(stage)?;
    let (ending, stood_ms) = (standing(stage), stage.at_ms());
    stage.run_mut().checks.stand();
    let quiet = quiet(stage, &ending)?;
    conclude(stage, &ending, stood_ms, converged_ms, quiet);
    logouts::await_delivery(stage);
    super::accountability::await_repair(stage);
    converged_ms
}

/// Lets time pass until the nodes agree, or the plan's time to settle is over. Returns `None` if a check failed
/// meanwhile, `Some(None)` if the nodes did not agree, and otherwise the time that they took.
fn settle(stage: &mut dyn Stage) -> Option<Option<u64>> {
    let healed_ms = stage.at_ms();
    let cells = standing(stage).iter().map(|(_, view, _)| view.cells.len()).max().unwrap_or(0);
    let settle_ms = stage.plan().settle_ms() + stage.plan().transfer_ms(cells);
    let (mut end_ms, mut operator_ms) = (healed_ms + settle_ms, healed_ms + recovery::INTERVAL_MS);
    while stage.at_ms() < end_ms {
        if !stage.pass_until(stage.at_ms() + stage.look_ms()) {
            return None;
        }
        if stage.at_ms() >= operator_ms {
            operator_ms += recovery::INTERVAL_MS;
            recovery::intervene(stage);
        }
        // The check `serving` decides whether a node may wait for its clock to settle.
        let may_settle = stage.run().conditions.has_clock_fault_since(0)
            && stage.at_ms() <= healed_ms + serving::CLOCK_SETTLING_MS;
        if may_settle && members(stage).any(|node| recovery::reports(stage, node, "clock_")) {
            end_ms = stage.at_ms() + settle_ms;
        }
        if stage.run().open.values().any(|call| matches!(call.verb, Verb::Perform(_)))
            && stage.at_ms() < healed_ms + OPERATION_MS
        {
            end_ms = stage.at_ms() + settle_ms;
        } else if agree(stage) {
            let after_ms = stage.at_ms() - healed_ms;
            stage.tell(|recorder| recorder.entry(None, Kind::Converged { after_ms }));
            return Some(Some(after_ms));
        }
    }
    Some(None)
}

/// Counts the frames that the nodes exchange in two heartbeat intervals without any call. Returns `None` if a check
/// failed meanwhile, and `Some(None)` if the state of a node changed.
fn quiet(stage: &mut dyn Stage, ending: &[NodeSnapshot]) -> Option<Option<Calm>> {
    let beat_ms = stage.plan().gossip.heartbeat_ms();
    if !stage.pass_until(stage.at_ms() + beat_ms) {
        return None;
    }
    let before = rounds(stage, ending);
    if !stage.pass_until(stage.at_ms() + 2 * beat_ms) {
        return None;
    }
    let after = rounds(stage, ending);
    let calm = Calm { span_ms: 2 * beat_ms, asked: after.0 - before.0, delivered: after.1 - before.1 };
    let is_still =
        |now: &View, view: &View| now.cells.vector() == view.cells.vector() && versions(now) == versions(view);
    let still = ending.iter().all(|(node, view, _)| stage.view(*node).is_some_and(|now| is_still(&now, view)));
    Some(still.then_some(calm))
}

/// The number of requests that these nodes have sent so far, and of frames that have arrived anywhere.
fn rounds(stage: &dyn Stage, of: &[NodeSnapshot]) -> (u64, u64) {
    (of.iter().map(|(node, _, _)| stage.asked(*node)).sum(), stage.run().counts.delivered)
}

fn conclude(
    stage: &mut dyn Stage,
    ending: &[NodeSnapshot],
    stood_ms: u64,
    converged_ms: Option<u64>,
    quiet: Option<Calm>,
) {
    let latest = |(node, view, _): &NodeSnapshot| stage.view(*node).unwrap_or_else(|| view.clone());
    let now: Vec<_> = ending.iter().map(latest).collect();
    let crypto: Vec<_> = ending.iter().map(|(node, _, _)| stage.crypto(*node).clone()).collect();
    let shown = ending.iter().zip(now.iter().zip(&crypto));
    let nodes = shown.map(|((node, view, now), (latest, crypto))| FinalState {
        node: *node,
        view,
        wall: now.wall,
        tick: now.tick,
        crypto,
        latest,
    });
    let nodes: Vec<FinalState<'_>> = nodes.collect();
    let (at_ms, run) = (stage.at_ms(), stage.run_mut());
    let quiet = quiet.filter(|_| converged_ms.is_some());
    let end = End { at_ms, plan: &run.plan, nodes: &nodes, tokens: &run.tokens, stood_ms, converged_ms, quiet };
    run.checks.end(&end);
}

/// The indices of the members that must agree at the end: those that the plan heals, and that ran at least once.
pub(super) fn members(stage: &dyn Stage) -> impl Iterator<Item = usize> {
    let plan = stage.plan();
    (0..plan.nodes.len()).filter(move |node| plan.heals(*node) && plan.invites(*node) && stage.incarnation(*node) > 0)
}

fn standing(stage: &dyn Stage) -> Vec<NodeSnapshot> {
    members(stage).filter_map(|node| Some((node, stage.view(node)?, stage.now(node)))).collect()
}

/// Whether all healed members hold the same state, are ready to serve, and have no write under way.
pub fn agree(stage: &dyn Stage) -> bool {
    let nodes = standing(stage);
    let in_doubt = &stage.run().said.in_doubt;
    nodes.len() == members(stage).count()
        && nodes.iter().all(|(node, view, _)| view.readiness.is_ready() && stage.disk_is_idle(*node))
        && nodes.windows(2).all(|pair| alike(&pair[0].1, &pair[1].1, in_doubt))
}

/// Describes the result of a run in the names of the plan.
pub fn sense(stage: &dyn Stage) -> Sense {
    let standing = standing(stage);
    let run = stage.run();
    let meaning = standing.first().map(|(node, view, _)| Meaning::of(&stand(stage, *node, view), run));
    Sense { meaning: meaning.unwrap_or_default(), judgements: run.judgements.clone() }
}

/// The version of each node record that a view holds, with the id of its node.
fn versions(view: &View) -> Vec<(NodeId, u64)> {
    view.nodes.values().map(|record| (record.node, record.version)).collect()
}

/// Whether two views hold the same state.
pub fn same(one: &View, other: &View) -> bool {
    one.cells.root() == other.cells.root() && same_beside_cells(one, other)
}

/// Whether two views hold the same state. Cells for which hostile members sent nodes different values may differ: only
/// another change can repair that.
fn alike(one: &View, other: &View, in_doubt: &BTreeSet<CellId>) -> bool {
    let told = |view: &View| {
        let certain = view.cells.iter().filter(|(key, _)| !in_doubt.contains(*key));
        let dots = certain.map(|(key, cell)| (key.clone(), cell.siblings().map(|sibling| sibling.dot).collect()));
        dots.filter(|(_, dots): &(_, Vec<_>)| !dots.is_empty()).collect::<Vec<_>>()
    };
    same(one, other) || (!in_doubt.is_empty() && same_beside_cells(one, other) && told(one) == told(other))
}

fn same_beside_cells(one: &View, other: &View) -> bool {
    let wrapping = |view: &View| view.wrapping.keys.iter().map(|key| key.id).collect::<Vec<_>>();
    one.cells.vector() == other.cells.vector()
        && same_entries(one, other)
        && versions(one) == versions(other)
        && one.token_keys.keys().eq(other.token_keys.keys())
        && wrapping(one) == wrapping(other)
}
