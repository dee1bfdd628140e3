//! `symbolon-sim run`: runs a plan in core, turmoil or live mode, and prints the result of each step and expectation.

mod live;

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use symbolon_engine::World as _;
use symbolon_engine::cli::{UsageError, note_difference, read_text};
use symbolon_engine::report::skipped;
use symbolon_engine::seed_runner::{replay_plan_file, resolve_names};

use super::CommandStatus;
use super::bug::{BugChoice, select_mutant};
use crate::modes::live::PortSelection;
use crate::modes::{self, UnsupportedPlan, core_mode, turmoil_mode};
use crate::numbers::milliseconds;
use crate::plan::Plan;
use crate::report::{EntryRecord, FailureRecord, RunReport, SimulationRecord, TerminalReport, out, print_note};
use crate::runner::phases;
use crate::simulation::{Simulation, SimulationMode, mode_warnings};

/// The plan to run, and where.
#[derive(Args)]
pub(crate) struct RunOptions {
    /// The scenario file, such as scenarios/demo.toml.
    file: PathBuf,
    /// The mode in which the plan runs. The default is its `mode`, or else live.
    #[arg(long, value_enum)]
    world: Option<ModeChoice>,
    /// Overrides the plan's seed, which determines latencies, losses and all other random choices.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Enables this mutant (simulated modes only); `mutants --list` lists the names. The default is the mutant that
    /// the file records, which `none` disables.
    #[arg(long, value_name = "NAME")]
    bug: Option<BugChoice>,
    /// Uses the `short` duration of each `traffic` step (live mode only).
    #[arg(long)]
    short: bool,
    /// Keeps the nodes running after the last step, until Ctrl-C (live mode only).
    #[arg(long)]
    interactive: bool,
    /// The first node's port; the other nodes use the following ports. `auto` selects free ports (live mode only).
    #[arg(long, default_value = "8080")]
    ports: PortSelection,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum ModeChoice {
    /// The state machine alone, with simulated network, disks and clocks. A run takes milliseconds.
    Core,
    /// The production node on a simulated network. A run takes about a second.
    Turmoil,
    /// Real processes on this machine, connected over loopback.
    Live,
}

/// Reads the plan, runs it in the selected mode, and prints the result.
pub(super) fn run(arguments: &RunOptions) -> Result<CommandStatus> {
    let file = arguments.file.display().to_string();
    let mut plan = Plan::parse(&file, &read_text(&arguments.file)?).map_err(|error| UsageError(error.to_string()))?;
    plan.seed = arguments.seed.unwrap_or(plan.seed);
    let mutant = select_mutant(arguments.bug, Some(&plan))?;
    let mode = match arguments.world {
        Some(ModeChoice::Core) => Some(SimulationMode::Core),
        Some(ModeChoice::Turmoil) => Some(SimulationMode::Turmoil),
        Some(ModeChoice::Live) => None,
        None => plan.mode,
    };

    let Some(simulation) = mode.map(|mode| mode.with_mutant(mutant)) else {
        if let Some(UnsupportedPlan { line, problem }) = modes::live::find_unsupported(&plan) {
            bail!(UsageError(format!("{file}:{line}: {problem}")));
        }
        if mutant.is_some() {
            bail!(UsageError(
                "--bug works only in simulation; select a simulated mode with --world, or add `--bug none`".into()
            ));
        }

        let warnings = mode_warnings(&file, &plan, "live", &modes::live::ignored_keys(&plan));
        warnings.iter().chain(&plan.warnings(&file)).for_each(|warning| print_note(warning));
        return live::run(arguments, &file, &plan);
    };

    if let Some(problem) = simulation.unsupported(&file, &plan) {
        bail!(UsageError(problem));
    }
    if arguments.interactive {
        bail!(UsageError("--interactive requires live mode; use --world live".into()));
    }
    simulation.warnings(&file, &plan).iter().for_each(|warning| print_note(warning));
    run_simulated(arguments, &file, &plan, simulation)
}

/// Runs the plan in a simulated mode, and then prints each step with its simulated time.
fn run_simulated(arguments: &RunOptions, file: &str, plan: &Plan, simulation: Simulation) -> Result<CommandStatus> {
    let screen = TerminalReport::new(arguments.json);
    let begin = Instant::now();
    let Simulation { world, planted } = simulation;
    let mut verdict = match world {
        SimulationMode::Core => core_mode::run_with_mutant(plan, planted),
        SimulationMode::Turmoil => turmoil_mode::run_with_mutant(plan, planted).verdict,
    };
    verdict.failure = verdict.failure.map(|failure| resolve_names(&simulation, plan, failure));
    note_difference(plan, verdict.failure.as_ref());
    let record = RunReport {
        pass: verdict.failure.is_none(),
        elapsed_ms: milliseconds(begin.elapsed()),
        simulated: Some(summary(plan, &verdict)),
        acts: verdict.acts.iter().map(|done| EntryRecord::from_simulated(&plan.acts[done.act], done)).collect(),
        ..RunReport::new(file, world.name(), plan)
    };
    if !record.pass {
        screen.print_failure(&record);
    }
    screen.print_header(file, plan.nodes.len(), world.name(), &plan.story);
    screen.print_timers(plan);
    screen.print_line("");
    let folded = skipped::summary(record.acts.iter().filter_map(EntryRecord::skip_reason));
    for (done, act) in verdict.acts.iter().zip(&record.acts) {
        plan.acts[done.act].scene.iter().for_each(|scene| screen.print_heading(scene));
        if folded.is_none() || act.skip_reason().is_none() {
            screen.print_step(act);
        }
    }
    folded.iter().for_each(|folded| screen.print_line(&format!("\n    {folded}")));
    screen.print_result(&record);
    if !record.pass {
        let command = replay_plan_file(&simulation, plan, &arguments.file, arguments.seed);
        screen.print_line(&format!("  To see the events that led to the failure:\n  {command}\n"));
    }
    if arguments.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&record)?)?;
    }
    screen.check_output()?;
    Ok(if record.pass { CommandStatus::Well } else { CommandStatus::Badly })
}

fn summary(plan: &Plan, verdict: &phases::Verdict) -> SimulationRecord {
    let failed = verdict.failure.as_ref().map(|failure| FailureRecord {
        check: failure.check,
        at_ms: failure.at_ms,
        node: failure.node.map(|node| plan.nodes[node].clone()),
        what: failure.what.clone(),
    });
    SimulationRecord {
        seed: plan.seed,
        converged_ms: verdict.converged_ms,
        convergence: verdict.convergence.clone(),
        trace: data_encoding::HEXLOWER.encode(&verdict.trace[..8]),
        failed,
    }
}
