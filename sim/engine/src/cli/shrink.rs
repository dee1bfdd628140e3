//! The command `shrink`: finds the smallest plan that fails in the same way as a seed or a plan, and writes it as a file.

use std::io::Write as _;
use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use super::source::{NO_FAILURE, PlanSelection};
use super::{CommandStatus, UsageError};
use crate::report::{out, print_note};
use crate::seed_runner::without_panic_output;
use crate::shrink::{ShrinkLimits, ShrinkResult, replayable_text, shrink};
use crate::span::Span;
use crate::world::{Plan, RunMode, World};

/// The plan to shrink.
#[derive(Args)]
pub struct ShrinkArgs {
    #[command(flatten)]
    plan: PlanSelection,
    /// Writes the shrunk plan to this file instead of standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    shrinking: ShrinkOptions,
}

/// The limits for shrinking one plan.
#[derive(Args)]
pub struct ShrinkOptions {
    /// The maximum number of runs for shrinking one plan. The default depends on the mode: 800 if runs take
    /// milliseconds, 200 if they take seconds.
    #[arg(long, value_name = "N")]
    shrink_runs: Option<usize>,
    /// The time limit for shrinking one plan, such as 30s or 10m. The default depends on the mode: 60s or 120s.
    #[arg(long, value_name = "TIME", value_parser = parse_budget)]
    shrink_budget: Option<Span>,
}

impl ShrinkOptions {
    /// The limits for shrinking: those from the command line, or else the world's defaults.
    pub fn limits(&self, world: &impl World) -> ShrinkLimits {
        let ShrinkLimits { runs, time } = world.bound();
        let time = self.shrink_budget.map_or(time, |Span(time)| time);
        ShrinkLimits { runs: self.shrink_runs.unwrap_or(runs), time }
    }
}

/// Reads a time limit.
pub(super) fn parse_budget(text: &str) -> Result<Span, String> {
    Span::parse(text)
        .ok_or_else(|| "expected a whole number followed by ms, s, m, h or d, such as 60s (at most 400d)".into())
}

impl ShrinkArgs {
    /// Shrinks the plan in this world.
    pub fn run<W: World>(&self, world: &W) -> Result<CommandStatus> {
        let plan = self.plan.read(world)?;
        replayable_text(&plan).map_err(UsageError)?;
        let written = without_panic_output(|| {
            let shrunk = shrink(world, &plan, self.shrinking.limits(world))?;
            let text = shrunk.plan.text();
            Some((summarize(world, &plan, &shrunk, &text), text))
        });
        let Some((summary, text)) = written else {
            writeln!(out(), "{NO_FAILURE}")?;
            return Ok(CommandStatus::Well);
        };
        print_note(&summary);
        match &self.out {
            Some(file) => std::fs::write(file, text)?,
            None => write!(out(), "{text}")?,
        }
        Ok(CommandStatus::Badly)
    }
}

/// Describes how much smaller the plan became, and how it fails. The plan is parsed from its text and run again, so
/// that the failure refers to the lines of the new file.
fn summarize<W: World>(world: &W, plan: &W::Plan, shrunk: &ShrinkResult<W::Plan>, text: &str) -> String {
    let (from, to) = (plan.acts(), shrunk.plan.acts());
    let smaller = match &shrunk.limit {
        None if to == from => format!("found no smaller plan with the same failure in {} runs", shrunk.runs),
        None => format!("shrunk from {from} to {to} steps in {} runs", shrunk.runs),
        Some(limit) => format!("shrunk from {from} to {to} steps in {} runs ({limit})", shrunk.runs),
    };
    let written = W::Plan::read("", text).unwrap_or_else(|_| shrunk.plan.clone());
    let verdict = world.run(&written, RunMode::WithHistory);
    let failure = verdict.failure.zip(verdict.history).map(|(failure, history)| failure.with_plan_names(&history));
    format!("{smaller}: {}", failure.unwrap_or_else(|| shrunk.failure.clone()).describe(written.nodes()))
}
