//! Inserts an intervention into a plan, so that the run is unchanged up to the selected event.

use anyhow::{Result, anyhow, bail, ensure};
use symbolon_engine::history::HistoryEvent;
use symbolon_engine::report::{describe, skipped};

use super::{Intervention, Revision};
use crate::modes::core_mode;
use crate::plan::{NodeSelector, Plan, PlanEntry, PlanItem, Span, Step, StepAction, read};
use crate::runner::actions::no_effect_warning;

/// Runs the plan of `base` with one more step, which starts in the millisecond after the event. If the plan is
/// then waiting for a response or an expectation, the step starts when that wait ends.
pub(super) fn intervene(base: &Revision, intervention: &Intervention) -> Result<Revision> {
    let (at_ms, on) = (intervention.at_ms, intervention.on.clone());
    let verb = parse_action(&intervention.action)?;
    let end_ms = end_of_plan_ms(base);
    ensure!(at_ms < end_ms, "the plan ends at {}: select an earlier event", describe::seconds(end_ms));
    let place = if on == NodeSelector::default() { String::new() } else { format!(" (on {})", on.label()) };
    let title = format!("{}{place}", verb.title());

    let mut plan = base.plan.clone();
    let last_ms = base.results.last().map_or(0, |result| result.ended_ms);
    if base.results.len() == plan.acts.len() && last_ms < plan.until.ms() && base.run.verdict.failure.is_none() {
        // Saved expectations follow this step, so they observe the end of the run without changing its trace.
        plan.acts.push(entry(Some(plan.until), NodeSelector::default(), parse_action("wait = \"1ms\"")?));
    }
    let next = base.results.iter().find(|result| result.began_ms > at_ms);
    let index = next.map_or(base.results.len(), |result| result.act);
    split_wait(&mut plan, base, index, at_ms + 1);
    // Steps must be in time order, even those that start late.
    let later = plan.acts[index..].iter().filter_map(|act| match &act.what {
        PlanItem::Step(step) => step.at.map(Span::ms),
        PlanItem::Expect(_) => None,
    });
    // A step must not be due during the period of an expectation.
    let has_period = |act: usize| matches!(&base.plan.acts[act].what, PlanItem::Expect(it) if it.period.is_some());
    let periods = base.results.iter().filter(|result| result.act < index && has_period(result.act));
    let earliest_ms = periods.map(|result| result.ended_ms).fold(at_ms + 1, u64::max);
    let start = Span::from_ms(later.fold(earliest_ms, u64::min));
    plan.acts.insert(index, entry(Some(start), on, verb));

    let plan = Plan::parse("plan", &plan.to_toml()).map_err(|error| anyhow!(error.problem))?;
    let mut revision = Revision::run(plan);
    ensure!(
        events_before(base, at_ms) == events_before(&revision, at_ms),
        "{title} changes how the cluster starts, and thus earlier events: add it to the scenario file instead"
    );
    let Some(result) = revision.results.iter().find(|result| result.act == index) else {
        bail!("the run fails before {title} can start: select an earlier event");
    };
    let outcome = result.saw.as_ref().map_err(|why| anyhow!("cannot {title}: {why}"))?;
    if let Some(why) = outcome.strip_prefix(skipped::PREFIX)
        && no_effect_warning(&title, outcome).is_none()
    {
        bail!("cannot {title}: {why}");
    }
    let has_no_effect = outcome.is_empty() && revision.run.verdict.trace == base.run.verdict.trace;
    let outcome = if has_no_effect { "no effect on this run" } else { outcome };
    let separator = if outcome.is_empty() { "" } else { ": " };
    revision.summary = format!("Added at {}: {title}{separator}{outcome}.", describe::seconds(result.began_ms));

    // The plan does not wait for the response to a timed step.
    let requests = revision.run.details.operations.iter().filter(|request| request.called.at_ms == result.began_ms);
    let responses = requests.filter_map(|request| Some(request.returned.as_ref()?.0.at_ms));
    revision.changed_ms = responses.fold(result.ended_ms, u64::max);
    Ok(revision)
}

fn entry(at: Option<Span>, on: NodeSelector, verb: StepAction) -> PlanEntry {
    PlanEntry { line: 0, scene: None, what: PlanItem::Step(Step::new(at, on, verb)) }
}

/// Parses a `do` table, with or without its braces.
fn parse_action(text: &str) -> Result<StepAction> {
    let text = text.trim();
    let table = if text.starts_with('{') { text.to_owned() } else { format!("{{ {text} }}") };
    let plan = read::read("action", &format!("story = \"\"\nnodes = 1\n[[step]]\ndo = {table}"))
        .map_err(|error| anyhow!("invalid action: {}", error.problem))?;
    if let Some(unsupported) = core_mode::find_unsupported(&plan) {
        bail!("{}", unsupported.problem);
    }
    match plan.acts.as_slice() {
        [PlanEntry { what: PlanItem::Step(step), .. }] => Ok(step.verb.clone()),
        _ => bail!("invalid action: enter one table, such as {{ disable-user = \"jan\" }}"),
    }
}

/// The time of the final heal, or of the failure that prevented it.
fn end_of_plan_ms(revision: &Revision) -> u64 {
    let verdict = &revision.run.verdict;
    let mut entries = verdict.history.iter().flat_map(|history| &history.entries);
    let heal_ms = entries.rfind(|entry| matches!(entry.kind, HistoryEvent::Heal)).map(|entry| entry.at_ms);
    let last_ms = revision.results.last().map_or(0, |result| result.ended_ms).max(revision.plan.until.ms());
    heal_ms.or(verdict.failure.as_ref().map(|failure| failure.at_ms)).unwrap_or(last_ms)
}

/// If the entry before `index` is a `wait` that spans `at_ms`, ends it then, and inserts the remainder at `index`.
fn split_wait(plan: &mut Plan, base: &Revision, index: usize, at_ms: u64) {
    let Some(result) = base.results.iter().find(|result| result.act + 1 == index) else { return };
    if result.began_ms < at_ms
        && at_ms < result.ended_ms
        && let PlanItem::Step(Step { verb: StepAction::Wait(wait), .. }) = &mut plan.acts[result.act].what
    {
        let mut remainder = wait.clone();
        remainder.span = Span::from_ms(result.ended_ms - at_ms);
        wait.span = Span::from_ms(at_ms - result.began_ms);
        plan.acts.insert(index, entry(None, NodeSelector::default(), StepAction::Wait(remainder)));
    }
}

/// The time and node of each entry and message before `at_ms`.
fn events_before(revision: &Revision, at_ms: u64) -> Vec<(u64, Option<usize>)> {
    let Some(history) = &revision.run.verdict.history else { return Vec::new() };
    let entries = history.entries.iter().map(|entry| (entry.at_ms, entry.node));
    let messages = history.messages.iter().map(|message| (message.sent_ms, Some(message.from)));
    entries.chain(messages).filter(|(event_ms, _)| *event_ms < at_ms).collect()
}
