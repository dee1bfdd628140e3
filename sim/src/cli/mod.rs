//! The command line of the testbed: it reads the arguments, calls the command and sets the exit code. It runs no plan itself.
//!
//! Exit codes: 0 if everything held, 1 if something did not hold, 2 if the arguments or the plan were wrong, 3 if a
//! failure did not reproduce in a fresh process, and 130 if the command was interrupted before anything failed. If the
//! reader of the output closes it early, as `head` does, the command ends with 0 and prints no error.

mod compare;
mod coverage;
mod mutants;
mod recording;
mod run;
mod values;

use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, Parser, Subcommand};
pub use symbolon_engine::cli::Ended;
use symbolon_engine::cli::{
    Determinism, Explain, ExportHistory, Fuzz, Merge, Replay, Search, Shrink, Steps, Timeline, Traces, exit,
};

use crate::simulation::{Simulation, World};
use crate::worlds::core_mode::Planted;

/// Runs plans against clusters of Symbolon nodes, real or simulated, and measures them.
#[derive(Parser)]
#[command(name = "symbolon-sim", version)]
struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Runs a plan, on real processes unless `--world` selects a simulated mode.
    Run(run::RunOptions),
    /// Runs many seeds, with generated plans or one scenario, and prints the command that reproduces each failure.
    Fuzz(In<Fuzz>),
    /// Searches for failures, guided by coverage, and saves the plan of each.
    Search(In<Search>),
    /// Reports the routes, collections, credential kinds and pairs of operation and fault that seeds exercise.
    Coverage(In<coverage::CoverageOptions>),
    /// Combines the output of `fuzz --json` from several machines.
    Merge(Merge),
    /// Replays a seed or a plan, and prints its timeline and the events that led to a failure.
    Replay(In<Replay>),
    /// Prints only the timeline of a seed or a plan. Nodes with the same letter have the same state.
    Timeline(In<Timeline>),
    /// Exports the client operations of a seed or a plan for an independent checker, such as Porcupine or Knossos.
    History(In<ExportHistory>),
    /// Prints a timeline from the recordings of real nodes. Nodes with the same letter have the same state.
    Recording(recording::RecordingOptions),
    /// Finds the point in time after which a failure was inevitable.
    Explain(In<Explain>),
    /// Finds the smallest plan that fails in the same way as a seed or a plan.
    Shrink(In<Shrink>),
    /// Runs plans without conflicting changes in core and turmoil mode, and compares the final states.
    Compare(compare::Compare),
    /// Checks that each seed produces the same trace when run alone, after other seeds, and on several threads.
    Determinism(In<Determinism>),
    /// Prints the trace hash of each seed.
    #[command(hide = true)]
    Traces(In<Traces>),
    /// Prints the result of each seed, and the final values that its nodes converged on.
    #[command(hide = true)]
    Values(values::Values),
    /// Prints every event of one seed's run, with a running hash of the events so far.
    #[command(hide = true)]
    Steps(In<Steps>),
    /// Enables each mutant (a deliberate bug) in turn, and searches for a seed that catches it.
    Mutants(mutants::Mutants),
    /// Measures how long changes and revocations take to reach every node.
    Convergence(crate::measure::MeasureOptions),
    /// Measures the performance of nodes, clusters and the simulator.
    Bench(crate::bench::Bench),
    /// Serves the plain HTTP handlers that `bench` uses as a baseline.
    #[command(hide = true)]
    Bare(crate::bench::Bare),
}

/// The arguments of a command, and the world in which it runs.
#[derive(Args)]
struct In<A: Args> {
    #[command(flatten)]
    what: A,
    /// The simulation mode.
    #[arg(long, value_enum, default_value = "core")]
    world: World,
    /// Enables this mutant (a deliberate bug); `mutants --list` lists the names.
    #[arg(long = "bug", alias = "planted", value_name = "NAME")]
    planted: Option<Planted>,
}

impl<A: Args> In<A> {
    fn run(&self, run: impl FnOnce(&A, &Simulation) -> Result<Ended>) -> Result<Ended> {
        run(&self.what, &self.world.with(self.planted))
    }
}

/// Reads the command line, runs the command, and returns its exit code.
pub fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = match arguments.verb {
        Verb::Run(run) => run::run(&run),
        Verb::Fuzz(fuzz) => fuzz.run(Fuzz::run_and_confirm),
        Verb::Search(search) => search.run(Search::run_and_confirm),
        Verb::Coverage(options) => options.run(coverage::coverage),
        Verb::Merge(merge) => merge.run_with_mode_names(World::mode_of),
        Verb::Replay(replay) => replay.run(Replay::run),
        Verb::Timeline(timeline) => timeline.run(Timeline::run),
        Verb::History(history) => history.run(ExportHistory::run),
        Verb::Recording(arguments) => recording::recording(&arguments),
        Verb::Explain(explain) => explain.run(Explain::run),
        Verb::Shrink(shrink) => shrink.run(Shrink::run),
        Verb::Compare(compare) => compare::compare(&compare),
        Verb::Determinism(determinism) => determinism.run(Determinism::run),
        Verb::Traces(traces) => traces.run(Traces::run),
        Verb::Values(values) => values::values(&values),
        Verb::Steps(steps) => steps.run(Steps::run),
        Verb::Mutants(mutants) => mutants::mutants(&mutants),
        Verb::Convergence(arguments) => crate::measure::measure(&arguments),
        Verb::Bench(bench) => crate::bench::bench(&bench),
        Verb::Bare(bare) => crate::bench::bare(&bare),
    };
    exit("symbolon-sim", done)
}
