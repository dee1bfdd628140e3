//! The commands `replay` and `timeline`: run one plan, and print what happened and why it failed.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Args;

use super::CommandStatus;
use super::source::{PlanCommand, PlanFile, PlanSelection, difference_from_record, note_difference};
use crate::debugger;
use crate::history::{DeliveryOutcome, History, HistoryEvent, LossReason};
use crate::report::describe::longest_convergence;
use crate::report::exposure::describe_exposure;
use crate::report::out;
use crate::report::strip::Strip;
use crate::report::timeline::{DetailLevel, legend, timeline};
use crate::seed_runner::{ReplayOutcome, count, run_one, run_plan, without_panic_output};
use crate::world::{Plan, RunMode, SampleCounts, Verdict, WorkCounts, World};

/// The plan to run again, and how to report the run.
#[derive(Args)]
pub struct ReplayCommand {
    #[command(flatten)]
    which: TimelineCommand,
    /// Omits the timeline, and prints only the events that led to the failure.
    #[arg(long)]
    story: bool,
    /// Also writes an HTML debugger to this file. For a failing run, it includes the nearest passing branch.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Also writes a picture of the whole run to this file: its faults, requests, disagreements and convergence times.
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Prints only the result, as one line of JSON: whether the run passed, its trace hash, and the failed check.
    #[arg(long, conflicts_with_all = ["story", "html", "svg", "brief", "all"])]
    json: bool,
}

/// The plan whose timeline is printed.
#[derive(Args)]
pub struct TimelineCommand {
    #[command(flatten)]
    plan: PlanSelection,
    /// Omits rejected messages and steps that had no effect.
    #[arg(long, conflicts_with = "all")]
    brief: bool,
    /// Also prints every message between nodes, and every skipped step.
    #[arg(long)]
    all: bool,
}

impl PlanCommand for ReplayCommand {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.which.plan.file()
    }
}

impl ReplayCommand {
    /// Runs the plan in this world, and reports the run.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        if self.json {
            return self.print_outcome(world);
        }
        self.which.plan.check_output("--html", self.html.as_deref())?;
        self.which.plan.check_output("--svg", self.svg.as_deref())?;
        let plan = self.which.plan.read(world)?;
        let run = world.inspect(&plan, None);
        self.which.plan.print_warnings(&run.warnings);
        let (verdict, explanation) = (&run.verdict, &run.story);
        let history = verdict.history.as_deref().context("the run did not record a history")?;
        let line = self.which.plan.replay_command(world, &plan);
        if let Some(file) = &self.html {
            let page = debugger::render_page(world, &plan, &run, &line);
            std::fs::write(file, page).with_context(|| file.display().to_string())?;
        }
        if let Some(file) = &self.svg {
            let picture = Strip::new(history, &run.details).to_svg();
            std::fs::write(file, picture).with_context(|| file.display().to_string())?;
        }
        let mut out = out();
        if let Some(failure) = verdict.failure.clone() {
            let invariant = world.invariant(failure.check);
            writeln!(out, "FAILED: {}", failure.with_plan_names(history).describe(plan.nodes()))?;
            if let Some(invariant) = invariant {
                writeln!(out, "Violated invariant: {invariant}")?;
                describe_exposure(history)
                    .iter()
                    .try_for_each(|exposure| writeln!(out, "Exposed by: {exposure}."))?;
            }
            writeln!(out)?;
        }
        if !explanation.is_empty() {
            writeln!(out, "Events that led to the failure")?;
            explanation.iter().try_for_each(|sentence| writeln!(out, "  {}", sentence.text))?;
            writeln!(out)?;
        }
        writeln!(out, "{line}\n\n{}", plan.story().trim_end())?;
        world.plan_kind(&plan).iter().try_for_each(|kind| writeln!(out, "Kind of plan: {kind}."))?;
        world.actors(&plan).iter().try_for_each(|actors| writeln!(out, "{actors}"))?;
        writeln!(out, "{}", plan.size())?;
        plan.weather().iter().try_for_each(|line| writeln!(out, "{line}"))?;
        writeln!(out, "{}", summarize_faults(world, &plan, history))?;
        if !self.story {
            let table = timeline(history, self.which.detail_level());
            write!(out, "\n{}\n{table}", legend(&table))?;
        }
        if let Some(file) = &self.html {
            writeln!(out, "\nTo step through this run in the debugger, open {} in a browser.", file.display())?;
        }
        if verdict.failure.is_none() {
            print_invariants(&mut out, world, &plan, verdict)?;
        }
        print_verdict(&mut out, &plan, verdict, history)
    }

    /// Runs the plan exactly as `fuzz` does, where a panic is a failure too, and prints the outcome as JSON.
    fn print_outcome(&self, world: &impl World) -> Result<CommandStatus> {
        let outcome = match self.which.plan.generating_seed() {
            Some(seed) => ReplayOutcome::from_run(&without_panic_output(|| run_one(world, seed))),
            None => {
                let plan = self.which.plan.read(world)?;
                let run = without_panic_output(|| run_plan(world, 0, || plan.clone()));
                let differs_from_record = difference_from_record(&plan, run.verdict.failure.as_ref());
                ReplayOutcome { differs_from_record, ..ReplayOutcome::from_run(&run) }
            }
        };
        writeln!(out(), "{}", serde_json::to_string(&outcome)?)?;
        Ok(if outcome.pass { CommandStatus::Well } else { CommandStatus::Badly })
    }
}

/// Counts the faults that occurred, by kind. Steps that had no effect or that the run did not reach are omitted.
fn summarize_faults<W: World>(world: &W, plan: &W::Plan, history: &History) -> String {
    let mut faults = BTreeMap::new();
    for (index, entry) in history.entries.iter().enumerate() {
        match &entry.kind {
            HistoryEvent::Step { title, fault: true, .. } => drop(faults.insert(index, (entry.at_ms, title))),
            HistoryEvent::Vain { step, .. } => drop(faults.remove(step)),
            _ => {}
        }
    }
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    // A step on several nodes has an entry for each, but is one fault.
    for (_, title) in BTreeSet::from_iter(faults.into_values()) {
        *counts.entry(world.fault_kind(plan, title)).or_default() += 1;
    }
    for message in &history.messages {
        let is_lost = message.fate == DeliveryOutcome::Lost(LossReason::Weather);
        for (occurred, kind) in [(is_lost, "lost message"), (message.corrupt, "corrupted message")] {
            *counts.entry(kind).or_default() += usize::from(occurred);
        }
    }
    let occurred = counts.iter().filter(|(_, count)| **count > 0);
    let kinds: Vec<String> = occurred.map(|(kind, count)| format!("{kind} ×{count}")).collect();
    let scope = if history.left_out > 0 { " in the recorded part of the run" } else { "" };
    format!("faults injected{scope}: {}", if kinds.is_empty() { "none".into() } else { kinds.join(", ") })
}

/// Prints what the main invariants require, how many verdicts each has reached, and which samples were exempt.
fn print_invariants<W: World>(out: &mut impl Write, world: &W, plan: &W::Plan, verdict: &Verdict) -> Result<()> {
    let mut checks: Vec<&str> = world.checked_invariants(plan, verdict);
    for counted in verdict.samples.keys() {
        if !checks.contains(&counted.as_str()) {
            checks.push(counted);
        }
    }

    let Some(width) = checks.iter().map(|check| check.len()).max() else { return Ok(()) };
    writeln!(out, "\nMain invariants checked in {} mode", world.name())?;
    for check in checks {
        let samples = verdict.samples.get(check);
        let verdicts = match samples.map_or(0, |samples| samples.judged) {
            _ if verdict.samples.is_empty() => String::new(),
            0 => "not exercised".to_owned(),
            judged => count(judged, "verdict"),
        };
        writeln!(out, "  {check:width$}  {verdicts:15}  {}", world.invariant(check).unwrap_or_default())?;

        if let Some(exemptions) = samples.and_then(SampleCounts::describe_exemptions) {
            writeln!(out, "  {:width$}  {exemptions}", "")?;
        }
    }
    Ok(())
}

/// Prints the verdict. It is the last line, so that `tail -1` finds it.
fn print_verdict(
    out: &mut impl Write,
    plan: &impl Plan,
    verdict: &Verdict,
    history: &History,
) -> Result<CommandStatus> {
    let hash = format!("{:.16}", blake3::Hash::from_bytes(verdict.trace).to_hex());
    let WorkCounts { calls, delivered, events, .. } = verdict.counts;
    let [calls, frames, events] = [(calls, "call"), (delivered, "frame"), (events, "event")]
        .map(|(count, noun)| format!("{count} {noun}{}", if count == 1 { "" } else { "s" }));
    writeln!(out, "\n{calls}, {frames} delivered, {events}\ntrace {hash}")?;
    if let Some(difference) = difference_from_record(plan, verdict.failure.as_ref()) {
        writeln!(out, "{difference}")?;
    }
    if let Some(failure) = verdict.failure.clone() {
        writeln!(out, "FAIL {}", failure.with_plan_names(history).describe(plan.nodes()))?;
        return Ok(CommandStatus::Badly);
    }
    match verdict.converged_ms {
        Some(longest_ms) => {
            writeln!(out, "PASS, {}", longest_convergence(longest_ms, verdict.disturbed_convergence))?
        }
        None => writeln!(out, "PASS")?,
    }
    Ok(CommandStatus::Well)
}

impl PlanCommand for TimelineCommand {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.plan.file()
    }
}

impl TimelineCommand {
    fn detail_level(&self) -> DetailLevel {
        match (self.brief, self.all) {
            (true, _) => DetailLevel::Brief,
            (_, true) => DetailLevel::All,
            (false, false) => DetailLevel::Usual,
        }
    }

    /// Runs the plan in this world, and prints its timeline.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        let plan = self.plan.read(world)?;
        let verdict = world.run(&plan, RunMode::WithHistory);
        note_difference(&plan, verdict.failure.as_ref());
        if let Some(history) = &verdict.history {
            write!(out(), "{}", timeline(history, self.detail_level()))?;
        }
        Ok(if verdict.failure.is_none() { CommandStatus::Well } else { CommandStatus::Badly })
    }
}
