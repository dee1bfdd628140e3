//! The command `shrink`: finds the smallest plan that fails in the same way as a seed or a plan, and writes it as a file.

use std::io::Write as _;
use std::path::PathBuf;

use anyhow::{Context as _, Error, Result};
use clap::Args;

use super::source::{NO_FAILURE, PlanCommand, PlanFile, PlanSelection, note_difference};
use super::{CommandStatus, UsageError};
use crate::report::{out, print_note};
use crate::seed_runner::{failure_text, full_plan_file, without_panic_output, write_failure};
use crate::shrink::{ShrinkLimits, ShrinkResult, replayable_text, shrink};
use crate::span::Span;
use crate::world::{Plan, RunMode, World};

/// The plan to shrink.
#[derive(Args)]
pub struct ShrinkArgs {
    #[command(flatten)]
    plan: PlanSelection,
    /// Writes the shrunk plan to this file instead of standard output. With NAME.toml, the full plan of a seed is
    /// also written, to NAME.full.toml.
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

impl PlanCommand for ShrinkArgs {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.plan.file()
    }
}

impl ShrinkArgs {
    /// Shrinks the plan in this world.
    pub fn run<W: World>(&self, world: &W) -> Result<CommandStatus> {
        let plan = self.plan.read(world)?;
        replayable_text(&plan).map_err(UsageError)?;

        let Some(shrunk) = without_panic_output(|| shrink(world, &plan, self.shrinking.limits(world))) else {
            note_difference(&plan, None);
            writeln!(out(), "{NO_FAILURE}")?;
            return Ok(CommandStatus::Well);
        };
        note_difference(&plan, Some(&shrunk.original_failure));
        let text = failure_text(world, &shrunk.plan, &shrunk.failure).map_err(Error::msg)?;
        print_note(&without_panic_output(|| summarize(world, &plan, &shrunk, &text)));

        let Some(file) = &self.out else {
            write!(out(), "{text}")?;
            return Ok(CommandStatus::Badly);
        };
        std::fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))?;

        // A seed's plan exists in no file yet, and another commit may generate a different one.
        if self.plan.file().is_none() && file.extension().is_some_and(|extension| extension == "toml") {
            write_failure(world, &full_plan_file(file), &plan, &shrunk.original_failure).map_err(Error::msg)?;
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
