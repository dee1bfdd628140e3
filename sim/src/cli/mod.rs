//! The simulator's command line: parses the arguments, runs the command and sets the exit code.
//!
//! Exit codes: 0 if all checks passed, 1 if one failed, 2 if the arguments or the plan were invalid, 3 if a failure
//! did not reproduce in a fresh process, and 130 if the command was interrupted before anything failed. If the reader
//! closes the output early, as `head` does, the command exits with 0 and prints no error.

mod bug;
mod compare;
mod coverage;
mod lab;
mod mutants;
mod new;
mod recording;
mod run;
mod values;

use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, Parser, Subcommand};
pub use symbolon_engine::cli::CommandStatus;
use symbolon_engine::cli::{
    DeterminismCommand, ExplainCommand, ExploreCommand, ExportHistory, FuzzCommand, MergeCommand, PlanCommand,
    PlanFile, PrintPlanCommand, ReplayCommand, SearchCommand, ShrinkArgs, StepsCommand, TimelineCommand,
    TracesCommand, to_exit_code,
};

use self::bug::{BugChoice, select_mutant};
use crate::plan::Plan;
use crate::scope::PlanScope;
use crate::simulation::{Simulation, SimulationMode};

/// Runs plans against clusters of Symbolon nodes, real or simulated, and measures them.
#[derive(Parser)]
#[command(name = "symbolon-sim", version)]
struct Arguments {
    #[command(subcommand)]
    verb: SimCommand,
}

#[derive(Subcommand)]
enum SimCommand {
    /// Writes a commented scenario to start from.
    New(new::NewOptions),
    /// Runs a plan, on real processes unless `--world` or its `mode` selects a simulated mode.
    Run(run::RunOptions),
    /// Runs many seeds, with generated plans or one scenario, and prints the command that reproduces each failure.
    Fuzz(WithMode<FuzzCommand>),
    /// Searches for failures, guided by coverage, and saves the plan of each.
    Search(WithMode<SearchCommand>),
    /// Runs every plan in a small scope of operations, faults, orders of return and lost or delayed messages.
    Explore(WithMode<ExploreCommand>),
    /// Reports the routes, collections, credential kinds and pairs of operation and fault that seeds exercise.
    Coverage(WithMode<coverage::CoverageOptions>),
    /// Combines the output of `fuzz --json` from several machines.
    Merge(MergeCommand),
    /// Prints the plan of a seed as a scenario, without running it.
    Plan(WithMode<PrintPlanCommand>),
    /// Replays a seed or a plan, and prints its timeline and the events that led to a failure.
    Replay(WithMode<ReplayCommand>),
    /// Serves the debugger on loopback, with controls that add faults and operations to a run in core mode.
    Lab(lab::LabOptions),
    /// Prints only the timeline of a seed or a plan. Nodes with the same letter have the same state.
    Timeline(WithMode<TimelineCommand>),
    /// Exports the client operations of a seed or a plan for an independent checker, such as Porcupine or Knossos.
    History(WithMode<ExportHistory>),
    /// Prints a timeline from the recordings of real nodes. Nodes with the same letter have the same state.
    Recording(recording::RecordingOptions),
    /// Finds the point in time after which a failure was inevitable.
    Explain(WithMode<ExplainCommand>),
    /// Finds the smallest plan that fails in the same way as a seed or a plan.
    Shrink(WithMode<ShrinkArgs>),
    /// Runs plans without conflicting changes in core and turmoil mode, and compares the final states.
    Compare(compare::CompareOptions),
    /// Checks that each seed produces the same trace when run alone, after other seeds, and on several threads.
    Determinism(WithMode<DeterminismCommand>),
    /// Prints the trace hash of each seed.
    #[command(hide = true)]
    Traces(WithMode<TracesCommand>),
    /// Prints the result of each seed, and the final values that its nodes converged on.
    #[command(hide = true)]
    Values(values::ValuesOptions),
    /// Prints every event of one seed's run, with a running hash of the events so far.
    #[command(hide = true)]
    Steps(WithMode<StepsCommand>),
    /// Enables each mutant (a deliberate bug) in turn, and searches for a seed that catches it.
    Mutants(mutants::MutantOptions),
    /// Measures how long changes and revocations take to reach every node.
    Convergence(crate::measure::MeasureOptions),
    /// Compares the traffic, disk writes and delays of scenarios with their baselines.
    Costs(crate::costs::CostOptions),
    /// Measures the performance of nodes, clusters and the simulator.
    Bench(crate::bench::BenchOptions),
}

/// The arguments of a command, and the world in which it runs.
#[derive(Args)]
struct WithMode<A: Args> {
    #[command(flatten)]
    what: A,
    /// The simulation mode. The default is the `mode` of the plan's file, or else core.
    #[arg(long, value_enum)]
    world: Option<SimulationMode>,
    /// Enables this mutant (a deliberate bug); `mutants --list` lists the names. The default is the mutant that the
    /// plan's file records, which `none` disables.
    #[arg(long, value_name = "NAME")]
    bug: Option<BugChoice>,
}

impl<A: Args> WithMode<A> {
    /// The simulation that the options select. The plan supplies their defaults.
    fn simulation(&self, plan: Option<&Plan>) -> Result<Simulation> {
        let mode = self.world.or(plan.and_then(|plan| plan.mode)).unwrap_or_default();
        Ok(mode.with_mutant(select_mutant(self.bug, plan)?))
    }

    fn run(&self, run: impl FnOnce(&A, &Simulation) -> Result<CommandStatus>) -> Result<CommandStatus> {
        run(&self.what, &self.simulation(None)?)
    }
}

impl<A: Args + PlanCommand> WithMode<A> {
    /// Runs a command whose plan may come from a file.
    fn run_plan(&self, run: impl FnOnce(&A, &Simulation) -> Result<CommandStatus>) -> Result<CommandStatus> {
        let plan: Option<Plan> = self.what.plan_file().map(PlanFile::read).transpose()?;
        run(&self.what, &self.simulation(plan.as_ref())?)
    }
}

/// Reads the command line, runs the command, and returns its exit code.
pub fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = match arguments.verb {
        SimCommand::New(options) => new::write_scenario(&options),
        SimCommand::Run(run) => run::run(&run),
        SimCommand::Fuzz(fuzz) => fuzz.run_plan(FuzzCommand::run_and_confirm),
        SimCommand::Search(search) => search.run_plan(SearchCommand::run_and_confirm),
        SimCommand::Explore(explore) => explore.run(ExploreCommand::run::<Simulation, PlanScope>),
        SimCommand::Coverage(options) => options.run(coverage::coverage),
        SimCommand::Merge(merge) => merge.run(),
        SimCommand::Plan(plan) => plan.run_plan(PrintPlanCommand::run),
        SimCommand::Replay(replay) => replay.run_plan(ReplayCommand::run),
        SimCommand::Lab(options) => lab::run(&options),
        SimCommand::Timeline(timeline) => timeline.run_plan(TimelineCommand::run),
        SimCommand::History(history) => history.run_plan(ExportHistory::run),
        SimCommand::Recording(arguments) => recording::recording(&arguments),
        SimCommand::Explain(explain) => explain.run_plan(ExplainCommand::run),
        SimCommand::Shrink(shrink) => shrink.run_plan(ShrinkArgs::run),
        SimCommand::Compare(compare) => compare::compare(&compare),
        SimCommand::Determinism(determinism) => determinism.run(DeterminismCommand::run),
        SimCommand::Traces(traces) => traces.run(TracesCommand::run),
        SimCommand::Values(values) => values::print_final_values(&values),
        SimCommand::Steps(steps) => steps.run(StepsCommand::run),
        SimCommand::Mutants(mutants) => mutants::mutants(&mutants),
        SimCommand::Convergence(arguments) => crate::measure::measure(&arguments),
        SimCommand::Costs(options) => crate::costs::costs(&options),
        SimCommand::Bench(bench) => crate::bench::bench(&bench),
    };
    to_exit_code("symbolon-sim", done)
}
