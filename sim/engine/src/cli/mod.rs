//! The simulator's commands, generic over the simulated system (a [`World`]). [`main`] is the complete command line
//! of a program that tests one such system. Other programs can embed individual commands, each of which is a set of
//! clap arguments with a `run` method.
//!
//! Exit codes: 0 if all checks passed, 1 if one failed, 2 if the arguments or the plan were invalid, 3 if a failure
//! did not reproduce in a fresh process, and 130 if the command was interrupted before anything failed. If the reader
//! closes the output early, as `head` does, the command exits with 0 and prints no error. Any other output error
//! fails the command.

mod bugs;
mod determinism;
mod explain;
mod explore;
mod fuzz;
mod history;
mod merge;
mod plan;
mod replay;
mod search;
mod shrink;
mod source;

use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

pub use bugs::MutantsCommand;
pub use determinism::{DeterminismCommand, StepsCommand, TracesCommand};
pub use explain::ExplainCommand;
pub use explore::ExploreCommand;
pub use fuzz::FuzzCommand;
pub use history::ExportHistory;
pub use merge::MergeCommand;
pub use plan::PrintPlanCommand;
pub use replay::{ReplayCommand, TimelineCommand};
pub use search::SearchCommand;
pub use shrink::{ShrinkArgs, ShrinkOptions};
pub use source::{PlanCommand, PlanFile, PlanSource, note_difference, read_text};

use crate::report::{is_output_closed, print_note};
use crate::seed_runner::{FailedSeed, INTERRUPTED, Minimums, NO_BUG, RunTotals};
use crate::world::{Plan as _, World};

/// How a command ended.
pub enum CommandStatus {
    /// All checks passed.
    Well,
    /// A check failed.
    Badly,
    /// The command was interrupted before any check failed.
    Interrupted,
}

/// An error in the arguments or the plan, with its reason.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UsageError(pub String);

/// The error of a command that found failures which a fresh process did not reproduce, with their number.
#[derive(Debug, thiserror::Error)]
#[error(
    "SIMULATOR BUG: {0} of the failures did not reproduce in a fresh process. A run depends on something other than \
     its plan and seed; the `determinism` command finds the first step that differs."
)]
struct NotReproduced(usize);

/// Returns an error if any of these failures did not reproduce.
fn require_all_reproduced(failed: &[FailedSeed]) -> Result<(), NotReproduced> {
    match failed.iter().filter(|failed| failed.reproduced == Some(false)).count() {
        0 => Ok(()),
        count => Err(NotReproduced(count)),
    }
}

/// The status of runs of which none failed. Prints each minimum that they have missed.
fn enforce_minimums(minimums: &Minimums, totals: &RunTotals) -> CommandStatus {
    let shortfalls = minimums.shortfalls(&totals.invariants, totals.seeds);
    shortfalls.iter().for_each(|shortfall| print_note(&format!("FAILED: {shortfall}")));
    if shortfalls.is_empty() { CommandStatus::Well } else { CommandStatus::Badly }
}

/// Turns the result of a command into its exit code, and prints the error if there is one.
pub fn to_exit_code(program: &str, result: Result<CommandStatus>) -> ExitCode {
    match result {
        Ok(CommandStatus::Well) => ExitCode::SUCCESS,
        Ok(CommandStatus::Badly) => ExitCode::FAILURE,
        Ok(CommandStatus::Interrupted) => ExitCode::from(INTERRUPTED),
        Err(error) if is_output_closed(&error) => ExitCode::SUCCESS,
        Err(error) if error.is::<UsageError>() => {
            print_note(&error.to_string());
            ExitCode::from(2)
        }
        Err(error) if error.is::<NotReproduced>() => {
            print_note(&error.to_string());
            ExitCode::from(3)
        }
        Err(error) => {
            print_note(&format!("{program}: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    verb: EngineCommand,
    /// Enables this mutant (a deliberate bug); `bugs --list` lists the names. The default is the mutant that the
    /// plan's file records, which `none` disables.
    #[arg(long, global = true, value_name = "NAME")]
    bug: Option<String>,
}

#[derive(Subcommand)]
enum EngineCommand {
    /// Runs many seeds, with generated plans or one scenario, and prints the command that reproduces each failure.
    Fuzz(FuzzCommand),
    /// Searches for failures, guided by coverage, and saves the plan of each.
    Search(SearchCommand),
    /// Combines the output of `fuzz --json` from several machines.
    Merge(MergeCommand),
    /// Prints the plan of a seed, without running it.
    Plan(PrintPlanCommand),
    /// Replays a seed or a plan, and prints its timeline and the events that led to a failure.
    Replay(ReplayCommand),
    /// Prints only the timeline of a seed or a plan. Nodes with the same letter have the same state.
    Timeline(TimelineCommand),
    /// Exports the client operations of a seed or a plan for an independent checker, such as Porcupine or Knossos.
    History(ExportHistory),
    /// Finds the point in time after which a failure was inevitable.
    Explain(ExplainCommand),
    /// Finds the smallest plan that fails in the same way as a seed or a plan.
    Shrink(ShrinkArgs),
    /// Checks that each seed produces the same trace when run alone, after other seeds, and on several threads.
    Determinism(DeterminismCommand),
    /// Prints the trace hash of each seed.
    #[command(hide = true)]
    Traces(TracesCommand),
    /// Prints every event of one seed's run, with a running hash of the events so far.
    #[command(hide = true)]
    Steps(StepsCommand),
    /// Enables each mutant (a deliberate bug) in turn, and searches for a seed that catches it.
    Bugs(MutantsCommand),
}

impl PlanCommand for EngineCommand {
    fn plan_file(&self) -> Option<&PlanFile> {
        match self {
            EngineCommand::Fuzz(command) => command.plan_file(),
            EngineCommand::Search(command) => command.plan_file(),
            EngineCommand::Plan(command) => command.plan_file(),
            EngineCommand::Replay(command) => command.plan_file(),
            EngineCommand::Timeline(command) => command.plan_file(),
            EngineCommand::History(command) => command.plan_file(),
            EngineCommand::Explain(command) => command.plan_file(),
            EngineCommand::Shrink(command) => command.plan_file(),
            EngineCommand::Merge(_)
            | EngineCommand::Determinism(_)
            | EngineCommand::Traces(_)
            | EngineCommand::Steps(_)
            | EngineCommand::Bugs(_) => None,
        }
    }
}

impl Arguments {
    /// The world with the mutant that the command line selects, or else with the one that the plan's file records.
    fn select_world<W: World>(&self, world: &W) -> Result<W, UsageError> {
        let plan: Option<W::Plan> = self.verb.plan_file().map(PlanFile::read).transpose()?;
        let recorded = plan.as_ref().and_then(|plan| plan.recorded_failure()?.bug.as_deref());
        let bug = self.bug.as_deref().or(recorded).filter(|bug| *bug != NO_BUG);

        world.with_bug(bug).ok_or_else(|| {
            UsageError(format!("unknown mutant {:?}; `bugs --list` lists the valid names", bug.unwrap_or_default()))
        })
    }
}

/// Reads the command line, runs the command in this world, and returns its exit code.
///
/// `fuzz`, `search` and `determinism` start this program again with other arguments, so call this from the program's `main`.
pub fn main(world: &impl World) -> ExitCode {
    let arguments = Arguments::parse();
    let world = match arguments.select_world(world) {
        Ok(world) => world,
        Err(problem) => return to_exit_code(world.program(), Err(problem.into())),
    };
    let result = match arguments.verb {
        EngineCommand::Fuzz(fuzz) => fuzz.run_and_confirm(&world),
        EngineCommand::Search(search) => search.run_and_confirm(&world),
        EngineCommand::Merge(merge) => merge.run(),
        EngineCommand::Plan(plan) => plan.run(&world),
        EngineCommand::Replay(replay) => replay.run(&world),
        EngineCommand::Timeline(timeline) => timeline.run(&world),
        EngineCommand::History(history) => history.run(&world),
        EngineCommand::Explain(explain) => explain.run(&world),
        EngineCommand::Shrink(shrink) => shrink.run(&world),
        EngineCommand::Determinism(determinism) => determinism.run(&world),
        EngineCommand::Traces(traces) => traces.run(&world),
        EngineCommand::Steps(steps) => steps.run(&world),
        EngineCommand::Bugs(bugs) => bugs.run(&world),
    };
    to_exit_code(world.program(), result)
}
