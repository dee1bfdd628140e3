//! Schedules a plan's steps and expectations: decides when each starts and detects when it ends. Other modules
//! execute them.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::state::View;
use symbolon_engine::report::skipped;

use super::actions::Impact;
use super::expectations::{self, HttpSample};
use super::operations::plain_reason;
use super::{SimulatedCluster, anchors, conditions, start, steps, targets};
use crate::checks::Invariant;
use crate::checks::execution::{EXPECTATION, STEP};
use crate::history::HistoryEvent;
use crate::plan::action::StepAction;
use crate::plan::expect::describe_sampling;
use crate::plan::{Expect, PlanEntry, PlanItem, Step};

pub(super) const POLL_MS: u64 = 5;
/// The pause between the HTTP requests of an expectation.
const HTTP_POLL_MS: u64 = 50;
/// A period is polled at most this often, so that a long one stays cheap. [`check_period`] covers the time between.
const MAX_PERIOD_POLLS: u64 = 2_000;
/// A step that needs longer than this has failed.
const STEP_TIMEOUT_MS: u64 = 30_000;

#[derive(Default)]
pub struct PlanProgress {
    pub next: usize,
    /// The index of the step with `when` that is starting, while the entry at `next` is suspended.
    anchored: Option<usize>,
    /// Whether the plan's start condition has been met.
    has_started: bool,
    /// The outcome of the current step, if it had no effect on any of its nodes.
    pub(super) no_effect: Option<String>,
    /// The condition that the current act waits for, and the time at which it began to wait.
    waiting_for: Option<(WaitCondition, u64)>,
    pub(super) sample: HttpSample,
    /// The node on which the current step is starting.
    pub(super) node: Option<usize>,
    /// The numbers of the current step's calls that have not been answered yet.
    calls: BTreeSet<u64>,
    /// True while the step that is under way makes its calls.
    collects_calls: bool,
    /// The time at which all faults end. It is set once the last act is over.
    heals_ms: Option<u64>,
    /// The time at which all `skip-time` steps so far are complete.
    last_hop_ms: u64,
    /// The reason why the step that is under way was refused, if it has to be refused.
    refusal: Option<String>,
    /// The reason why the current step was skipped, once for each node on which it was.
    skips: Vec<String>,
    /// When the act that is under way began.
    began_ms: Option<u64>,
    results: Vec<PlanEntryResult>,
    /// The rejection reasons of steps with `at`, by step index. These steps are not awaited, so they do not fail the
    /// run.
    pub refused_unawaited: BTreeMap<usize, String>,
}

impl PlanProgress {
    /// The index of the entry that is under way.
    pub(super) fn current(&self) -> usize {
        self.anchored.unwrap_or(self.next)
    }

    /// The results of all plan entries that were reached.
    /// Replaces the outcome of a step that has ended without an error.
    pub(super) fn replace_outcome(&mut self, act: usize, outcome: String) {
        if let Some(result) = self.results.iter_mut().rfind(|result| result.act == act && result.saw.is_ok()) {
            result.saw = Ok(outcome);
        }
    }

    pub(crate) fn take_results(&mut self) -> Vec<PlanEntryResult> {
        for done in &mut self.results {
            if let (Ok(outcome), Some(why)) = (&mut done.saw, self.refused_unawaited.get(&done.act)) {
                *outcome = format!("rejected (the run did not wait for this step): {why}");
            }
        }
        std::mem::take(&mut self.results)
    }
}

enum WaitCondition {
    /// All calls of the step are answered.
    Responses,
    Ready(Vec<usize>),
    Expectation,
    /// The expectation has been true since this time, and must stay true for its period.
    Period(u64),
    Time(u64),
}

/// Runs the plan entries that can begin now. After the last one, it ends all faults.
pub(crate) fn advance_plan(cluster: &mut dyn SimulatedCluster) {
    if !cluster.run().script.has_started && !start::poll_start(cluster) {
        return;
    }
    cluster.run_mut().script.has_started = true;

    while cluster.run().is_passing() && !cluster.run().healed {
        let now_ms = cluster.at_ms();
        targets::resolve_next_step(cluster.run_mut(), now_ms);
        let plan = cluster.run().plan.clone();
        let Some(entry) = plan.acts.get(cluster.run().script.next) else { return heal_when_due(cluster) };
        if !has_entry_ended(cluster, entry) {
            return;
        }
        if !matches!(&entry.what, PlanItem::Step(Step { when: Some(_), .. })) {
            finish_entry(cluster, entry);
        }
        cluster.run_mut().script.next += 1;
    }
}

/// Ends all faults once the plan's time is over, and no further step is certain to start.
fn heal_when_due(cluster: &mut dyn SimulatedCluster) {
    let now_ms = cluster.at_ms();
    let until_ms = cluster.plan().until.ms();
    let progress = &mut cluster.run_mut().script;
    let heals_ms = (*progress.heals_ms.get_or_insert(until_ms.max(now_ms) + 1)).max(progress.last_hop_ms + 1);
    if now_ms < heals_ms {
        return cluster.wake(heals_ms);
    }
    if cluster.run().anchors.has_upcoming_step() {
        return cluster.wake(now_ms + POLL_MS);
    }

    for act in cluster.run().anchors.abandon() {
        let saw = Ok(Impact::NoEffect("its event did not occur").outcome().unwrap_or_default());
        cluster.run_mut().script.results.push(PlanEntryResult { act, began_ms: now_ms, ended_ms: now_ms, saw });
    }
    conditions::with_fault_tracking(cluster, steps::heal);
}

/// Runs the step with `when` at this index, without disturbing the entry that is under way.
pub(super) fn start_anchored_step(cluster: &mut dyn SimulatedCluster, index: usize) {
    let plan = cluster.run().plan.clone();
    let entry = &plan.acts[index];
    let PlanItem::Step(step) = &entry.what else { return };
    if !cluster.run().is_passing() {
        return;
    }

    let progress = &mut cluster.run_mut().script;
    progress.anchored = Some(index);
    let began_ms = progress.began_ms.take();
    let no_effect = progress.no_effect.take();
    let refusal = progress.refusal.take();
    let skips = std::mem::take(&mut progress.skips);

    execute_step(cluster, entry, step);
    finish_entry(cluster, entry);

    let progress = &mut cluster.run_mut().script;
    progress.anchored = None;
    progress.began_ms = began_ms;
    progress.no_effect = no_effect;
    progress.refusal = refusal;
    progress.skips = skips;
}

/// Whether the act has ended, so that the next one may begin. If not, another check is scheduled in time.
fn has_entry_ended(cluster: &mut dyn SimulatedCluster, entry: &PlanEntry) -> bool {
    let now_ms = cluster.at_ms();
    match (cluster.run_mut().script.waiting_for.take(), &entry.what) {
        (None, PlanItem::Step(step)) => begin_step(cluster, entry, step),
        (None, PlanItem::Expect(expect)) => {
            cluster.run_mut().script.sample = HttpSample::default();
            record_scene(cluster, entry);
            poll_expectation(cluster, entry, expect, now_ms, None)
        }
        (Some((WaitCondition::Expectation, since_ms)), PlanItem::Expect(expect)) => {
            poll_expectation(cluster, entry, expect, since_ms, None)
        }
        (Some((WaitCondition::Period(met_ms), since_ms)), PlanItem::Expect(expect)) => {
            poll_expectation(cluster, entry, expect, since_ms, Some(met_ms))
        }
        (Some((WaitCondition::Responses, since_ms)), _) => {
            cluster.run().script.calls.is_empty()
                || wait_for_condition(cluster, entry, WaitCondition::Responses, since_ms)
        }
        (Some((WaitCondition::Ready(nodes), since_ms)), _) => {
            let is_ready = |node: &usize| cluster.view(*node).is_some_and(|view| view.readiness.is_ready());
            nodes.iter().all(is_ready) || wait_for_condition(cluster, entry, WaitCondition::Ready(nodes), since_ms)
        }
        (Some((WaitCondition::Time(at_ms), _)), PlanItem::Step(step)) if now_ms >= at_ms => match step.verb {
            StepAction::Wait(_) => true,
            StepAction::SkipTime(_) if step.at.is_none() => true,
            _ => begin_step(cluster, entry, step),
        },
        (awaits @ Some((WaitCondition::Time(_) | WaitCondition::Expectation | WaitCondition::Period(_), _)), _) => {
            cluster.run_mut().script.waiting_for = awaits;
            false
        }
    }
}

fn record_scene(cluster: &mut dyn SimulatedCluster, entry: &PlanEntry) {
    if let Some(scene) = &entry.scene {
        cluster.with_recorder(|recorder| recorder.add_entry(None, HistoryEvent::Scene { title: scene.clone() }));
    }
}

/// Records the end of a plan entry. A step that had to be refused and was not has failed.
fn finish_entry(cluster: &mut dyn SimulatedCluster, entry: &PlanEntry) {
    let must_fail = must_be_refused(cluster);
    let skips = std::mem::take(&mut cluster.run_mut().script.skips);
    let no_effect = cluster.run_mut().script.no_effect.take();
    let is_skipped =
        |step: &Step| step.on.resolve(&cluster.plan().nodes).is_ok_and(|nodes| nodes.len() <= skips.len());
    let skip = skips.first().filter(|_| matches!(&entry.what, PlanItem::Step(step) if is_skipped(step)));
    let took_ms = cluster.run().script.began_ms.map_or(0, |began_ms| cluster.at_ms() - began_ms);
    if let PlanItem::Step(Step { within: Some(within), .. }) = &entry.what
        && took_ms > within.ms() + POLL_MS
    {
        return record_failure(cluster, entry.line, &STEP, format!("the step took {took_ms} ms, more than {within}"));
    }
    match cluster.run_mut().script.refusal.take() {
        Some(why) if must_fail => record_result(cluster, Ok(format!("rejected as expected: {why}"))),
        None if must_fail => {
            record_failure(cluster, entry.line, &STEP, "the step succeeded, but was expected to be rejected".into())
        }
        _ => {
            let outcome = match &entry.what {
                PlanItem::Step(_) => skip.map(|why| format!("{}{why}", skipped::PREFIX)).or(no_effect),
                PlanItem::Expect(expect) => {
                    let period = expect.period.filter(|_| expect.needs_http());
                    period.map(|period| describe_sampling(period, cluster.run().script.sample.passed))
                }
            };
            record_result(cluster, Ok(outcome.unwrap_or_default()));
        }
    }
}

fn record_result(cluster: &mut dyn SimulatedCluster, outcome: Result<String, String>) {
    let ended_ms = cluster.at_ms();
    let progress = &mut cluster.run_mut().script;
    // A failed act is reported again when it ends. Only its first result is kept.
    if progress.results.last().is_some_and(|last| last.act == progress.current()) {
        return;
    }
    let began_ms = progress.began_ms.take().unwrap_or(ended_ms);
    progress.results.push(PlanEntryResult { act: progress.current(), began_ms, ended_ms, saw: outcome });
}

/// Begins a step. Returns whether it has ended as well.
fn begin_step(cluster: &mut dyn SimulatedCluster, entry: &PlanEntry, step: &Step) -> bool {
    let now_ms = cluster.at_ms();
    if let Some(at) = step.at
        && at.ms() > now_ms
    {
        return wait_until(cluster, at.ms());
    }
    if let Some(anchor) = &step.when {
        let index = cluster.run().script.next;
        anchors::arm(cluster, index, step, anchor);
        return true;
    }
    execute_step(cluster, entry, step)
}

/// Performs a step whose time or event has come. Returns whether it has ended as well.
fn execute_step(cluster: &mut dyn SimulatedCluster, entry: &PlanEntry, step: &Step) -> bool {
    let now_ms = cluster.at_ms();
    record_scene(cluster, entry);
    cluster.run_mut().script.began_ms = Some(now_ms);
    let nodes = step.on.resolve(&cluster.plan().nodes).unwrap_or_default();
    if let StepAction::Wait(wait) = &step.verb {
        return wait_until(cluster, now_ms + wait.span.ms());
    }
    cluster.run_mut().script.collects_calls = step.is_awaited();
    conditions::with_fault_tracking(cluster, |cluster| steps::start_step(cluster, &nodes, &step.verb));
    if let StepAction::SkipTime(skip) = &step.verb {
        let end_ms = now_ms + skip.duration_ms(cluster.plan());
        let progress = &mut cluster.run_mut().script;
        progress.last_hop_ms = progress.last_hop_ms.max(end_ms);
    }
    cluster.run_mut().script.collects_calls = false;
    match &step.verb {
        _ if !step.is_awaited() => true,
        StepAction::SkipTime(_) => {
            let end_ms = cluster.run().script.last_hop_ms;
            wait_until(cluster, end_ms + 1)
        }
        StepAction::Restart(_) => wait_for_condition(cluster, entry, WaitCondition::Ready(nodes), now_ms),
        _ => {
            cluster.run().script.calls.is_empty()
                || wait_for_condition(cluster, entry, WaitCondition::Responses, now_ms)
        }
    }
}

fn wait_until(cluster: &mut dyn SimulatedCluster, at_ms: u64) -> bool {
    cluster.run_mut().script.waiting_for = Some((WaitCondition::Time(at_ms), at_ms));
    cluster.wake(at_ms);
    false
}

fn wait_for_condition(
    cluster: &mut dyn SimulatedCluster,
    entry: &PlanEntry,
    awaits: WaitCondition,
    since_ms: u64,
) -> bool {
    let now_ms = cluster.at_ms();
    if now_ms >= since_ms + STEP_TIMEOUT_MS {
        let message = format!("the step did not finish{}", describe_unready_nodes(cluster, Some(entry)));
        record_failure(cluster, entry.line, &STEP, message);
        return false;
    }
    cluster.run_mut().script.waiting_for = Some((awaits, since_ms));
    cluster.wake(now_ms + POLL_MS);
    false
}

/// Whether an expectation holds on all its nodes. If it does not and its time is over, the run has failed.
/// `met_ms` is the start of its period, if that has begun.
fn poll_expectation(
    cluster: &mut dyn SimulatedCluster,
    entry: &PlanEntry,
    expect: &Expect,
    since_ms: u64,
    met_ms: Option<u64>,
) -> bool {
    let now_ms = cluster.at_ms();
    cluster.run_mut().script.began_ms = Some(since_ms);
    let nodes = expect.on.resolve(&cluster.plan().nodes).unwrap_or_default();
    let Some(outcome) = expectations::sample(cluster, expect, &nodes) else {
        let condition = met_ms.map_or(WaitCondition::Expectation, WaitCondition::Period);
        cluster.run_mut().script.waiting_for = Some((condition, since_ms));
        cluster.wake(now_ms + POLL_MS);
        return false;
    };
    let poll_ms = if expect.needs_http() { HTTP_POLL_MS } else { POLL_MS };
    let Err(unmet) = outcome else {
        if expect.needs_http()
            && met_ms.is_none()
            && let Err(late) = expect.check_response_time(now_ms - since_ms)
        {
            record_failure(cluster, entry.line, &EXPECTATION, late);
            return false;
        }
        cluster.run_mut().script.sample.passed += 1;
        // Polling alone can delay the start of a period by this much.
        let end_ms = expect.period.filter(|_| met_ms.is_none()).map(|it| (now_ms + it.ms()).saturating_sub(POLL_MS));
        let end_ms = end_ms.filter(|_| !cluster.plan().is_promised(entry));
        if let Some(Err(problem)) = end_ms.map(|end_ms| cluster.plan().check_period_end(entry.line, end_ms)) {
            record_failure(cluster, entry.line, &STEP, problem);
            return false;
        }
        let (met_ms, period_ms) = (met_ms.unwrap_or(now_ms), expect.period.map_or(0, |period| period.ms()));
        if now_ms < met_ms + period_ms {
            let next_ms = (now_ms + poll_ms.max(period_ms / MAX_PERIOD_POLLS)).min(met_ms + period_ms);
            return sample_again(cluster, (WaitCondition::Period(met_ms), since_ms), next_ms);
        }
        expectations::record_met(cluster, expect, &nodes);
        let took_ms = met_ms - since_ms;
        let after = if took_ms == 0 { String::new() } else { format!(", after {took_ms} ms") };
        let title = format!("on {}{after}: {}", expect.on.label(), expect.title());
        cluster.with_recorder(|recorder| recorder.add_entry(None, HistoryEvent::Expected { title, held: true }));
        return true;
    };
    let within_ms = expect.within.map_or(0, |within| within.ms());
    let problem = match met_ms {
        Some(met_ms) => format!("{unmet}, {} ms into the period", now_ms - met_ms),
        None if within_ms == 0 => unmet,
        None if now_ms >= since_ms + within_ms => format!("{unmet}, after {within_ms} ms"),
        None => {
            let next_ms = (now_ms + poll_ms).min(since_ms + within_ms);
            return sample_again(cluster, (WaitCondition::Expectation, since_ms), next_ms);
        }
    };
    record_failure(cluster, entry.line, &EXPECTATION, problem);
    false
}

/// Fails the run if a view that a node has just published violates the expectation whose period is in progress.
pub(crate) fn check_period(cluster: &mut dyn SimulatedCluster, node: usize, view: &View) {
    let Some((WaitCondition::Period(met_ms), _)) = cluster.run().script.waiting_for else { return };
    let plan = cluster.run().plan.clone();
    let Some(PlanEntry { line, what: PlanItem::Expect(expect), .. }) = plan.acts.get(cluster.run().script.next)
    else {
        return;
    };
    let nodes = expect.on.resolve(&plan.nodes).unwrap_or_default();
    if !nodes.contains(&node) {
        return;
    }
    let mut outcome = expectations::check_view(cluster, expect, node, view);
    if expect.converged.is_some() {
        outcome = outcome.and_then(|()| expectations::check_views(cluster, expect, &nodes));
    }
    if let Err(unmet) = outcome {
        let problem = format!("{unmet}, {} ms into the period", cluster.at_ms() - met_ms);
        record_failure(cluster, *line, &EXPECTATION, problem);
    }
}

fn sample_again(cluster: &mut dyn SimulatedCluster, waiting_for: (WaitCondition, u64), at_ms: u64) -> bool {
    let progress = &mut cluster.run_mut().script;
    (progress.waiting_for, progress.sample.next_ms) = (Some(waiting_for), at_ms);
    cluster.wake(at_ms);
    false
}

/// Whether the step that is under way must be refused.
pub(crate) fn must_be_refused(cluster: &dyn SimulatedCluster) -> bool {
    let entry = cluster.plan().acts.get(cluster.run().script.current());
    entry.is_some_and(|entry| matches!(&entry.what, PlanItem::Step(Step { refused: true, .. })))
}

/// Notes a new call. It belongs to the step that is under way if that step makes its calls now.
pub(crate) fn register_call(cluster: &mut dyn SimulatedCluster, number: u64) {
    let progress = &mut cluster.run_mut().script;
    if progress.collects_calls {
        progress.calls.insert(number);
    }
}

/// Notes that a call was answered, or never will be. Returns whether it belongs to the current step.
pub(crate) fn complete_call(cluster: &mut dyn SimulatedCluster, number: u64) -> bool {
    cluster.run_mut().script.calls.remove(&number)
}

/// Handles a rejected call. The run fails unless the step expects the rejection or the plan is lenient.
pub(crate) fn handle_refusal(cluster: &mut dyn SimulatedCluster, why: &str) {
    cluster.with_recorder(|recorder| recorder.last_request_failed(why));
    handle_ineffective_step(cluster, why);
}

/// Handles a step that cannot be attempted, because its target does not exist or its node is down. The run fails in the
/// same cases as for [`handle_refusal`].
pub(crate) fn skip_step(cluster: &mut dyn SimulatedCluster, why: &str) {
    cluster.with_recorder(|recorder| recorder.record_skip(why));
    cluster.run_mut().script.skips.push(why.to_owned());
    handle_ineffective_step(cluster, why);
}

fn handle_ineffective_step(cluster: &mut dyn SimulatedCluster, why: &str) {
    let plan = cluster.run().plan.clone();
    let entry = plan.acts.get(cluster.run().script.current());
    let line = entry.map_or(0, |entry| entry.line);
    match entry.map(|entry| &entry.what) {
        Some(PlanItem::Step(Step { because: Some(text), .. })) if !text.split('|').any(|text| why.contains(text)) => {
            let why = if why.contains("<!doctype html>") { plain_reason(why) } else { why.to_owned() };
            record_failure(cluster, line, &STEP, format!("expected a rejection with `{text}`, but got: {why}"))
        }
        Some(PlanItem::Step(Step { refused: true, .. })) => cluster.run_mut().script.refusal = Some(why.to_owned()),
        _ if !plan.forgiving || entry.is_some_and(|entry| plan.is_promised(entry)) => {
            let message = format!("{why}{}", describe_unready_nodes(cluster, entry));
            record_failure(cluster, line, &STEP, message)
        }
        _ => {}
    }
}

/// Continues the failure of a step with the reasons why its nodes are not ready. A node does not send them to clients.
fn describe_unready_nodes(cluster: &dyn SimulatedCluster, entry: Option<&PlanEntry>) -> String {
    let Some(PlanItem::Step(step)) = entry.map(|entry| &entry.what) else { return String::new() };
    let names = &cluster.plan().nodes;

    let mut text = String::new();
    for node in step.on.resolve(names).unwrap_or_default() {
        let Some(view) = cluster.view(node).filter(|view| !view.readiness.is_ready()) else { continue };
        let reasons = Vec::from_iter(view.readiness.reasons.iter().map(|(name, _)| *name));
        text += &format!("; {} is not ready ({})", names[node], reasons.join(", "));
    }
    text
}

/// Records that a plan entry failed. Only the first failure is kept.
fn record_failure(cluster: &mut dyn SimulatedCluster, line: usize, invariant: &'static Invariant, message: String) {
    if cluster.run().checks.failure().is_none() {
        record_result(cluster, Err(message.clone()));
    }
    let at = if line == 0 { String::new() } else { format!("line {line}: ") };
    let (plan, progress) = (cluster.plan(), &cluster.run().script);
    let step = match plan.acts.get(progress.current()).map(|entry| &entry.what) {
        Some(PlanItem::Step(step)) => {
            let on = progress.node.map_or_else(|| step.on.label(), |node| plan.nodes[node].clone());
            format!("{} (on {on}): ", step.verb.title())
        }
        _ => String::new(),
    };
    let promise = plan.promise.as_ref().filter(|_| line > 0);
    let cited = promise.map(|promise| promise.citation(&plan.story));
    let what = format!("{at}{step}{message}{}", cited.unwrap_or_default());
    cluster.fail(invariant.violation(what));
}

/// The result of one step or expectation of a plan, with times of the simulated clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanEntryResult {
    /// The index of the act in the plan.
    pub act: usize,
    /// When the act began, in true time.
    pub began_ms: u64,
    pub ended_ms: u64,
    /// The result of the act in words, or its error.
    pub saw: Result<String, String>,
}
