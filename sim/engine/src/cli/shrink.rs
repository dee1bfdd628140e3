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
    /// The maximum number of runs for shrinking one plan. The default is at most 800, and less for a plan that takes
    /// many events to simulate.
    #[arg(long, value_name = "N")]
    shrink_runs: Option<usize>,
}

impl ShrinkOptions {
    /// The limits for shrinking: the number of runs from the command line, or else the world's defaults.
    pub fn limits(&self, world: &impl World) -> ShrinkLimits {
        self.shrink_runs.map_or_else(|| world.bound(), |runs| ShrinkLimits { runs, events: u64::MAX })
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
