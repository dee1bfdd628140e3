//! The `costs` command: measures the traffic, disk writes and delays of fixed plans over many seeds, and compares them
//! with a committed baseline. Invariants allow for the worst case, so they do not notice a protocol that has become
//! slower or more wasteful. All figures are simulated, and do not depend on the machine.

mod baseline;
mod meter;

use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use symbolon_engine::cli::{CommandStatus, UsageError, read_text};

use self::baseline::Baseline;
use self::meter::{CostMeter, Costs};
use crate::modes::{core_mode, turmoil_mode};
use crate::plan::Plan;
use crate::report::out;
use crate::simulation::SimulationMode;

/// The plans to measure.
#[derive(Args)]
pub(crate) struct CostOptions {
    /// Scenario files. Their first 20 seconds are for setup, and are not measured.
    #[arg(required = true)]
    plans: Vec<PathBuf>,
    /// The simulation mode.
    #[arg(long, value_enum, default_value = "core")]
    world: SimulationMode,
    /// The directory of the baselines.
    #[arg(long, value_name = "DIR", default_value = "snapshots/costs")]
    baselines: PathBuf,
    /// Replaces the baselines with the measured figures.
    #[arg(long)]
    update: bool,
}

/// Measures each plan, and fails if a figure differs from its baseline by more than the tolerance.
pub(crate) fn costs(options: &CostOptions) -> Result<CommandStatus> {
    let mut status = CommandStatus::Well;
    for file in &options.plans {
        let plan = Plan::parse(&file.display().to_string(), &read_text(file)?)
            .map_err(|error| UsageError(error.to_string()))?;
        let baseline_file = options.baseline_file(file);
        writeln!(out(), "{}, {} mode", file.display(), options.world.name())?;

        let measured = match measure(plan, options.world) {
            Ok(measured) => measured,
            Err(failure) => {
                writeln!(out(), "  FAILED: {failure:#}")?;
                status = CommandStatus::Badly;
                continue;
            }
        };
        if options.update {
            std::fs::create_dir_all(&options.baselines)
                .and_then(|()| std::fs::write(&baseline_file, measured.to_toml()))
                .with_context(|| format!("cannot write {}", baseline_file.display()))?;
        }

        let comparisons = read_baseline(&baseline_file)?.compare(&measured).map_err(|problem| {
            UsageError(format!("{}: {problem}; write it again with --update", baseline_file.display()))
        })?;
        for comparison in &comparisons {
            writeln!(out(), "  {comparison}")?;
        }
        if comparisons.iter().any(|comparison| !comparison.is_within_tolerance()) {
            writeln!(out(), "  FAILED: if this change is intended, repeat the command with --update")?;
            status = CommandStatus::Badly;
        }
    }
    Ok(status)
}

impl CostOptions {
    fn baseline_file(&self, plan: &Path) -> PathBuf {
        let name = plan.file_stem().unwrap_or_default().display();
        self.baselines.join(format!("{name}.{}.toml", self.world.name()))
    }
}

fn read_baseline(file: &Path) -> Result<Baseline, UsageError> {
    if !file.exists() {
        return Err(UsageError(format!("{} does not exist; create it with --update", file.display())));
    }
    toml::from_str(&read_text(file)?).map_err(|error| UsageError(format!("{}: {error}", file.display())))
}

fn measure(mut plan: Plan, mode: SimulationMode) -> Result<Baseline> {
    // A run in turmoil mode takes about ten times as long.
    let seeds = match mode {
        SimulationMode::Core => 24,
        SimulationMode::Turmoil => 4,
    };

    let mut runs = Vec::new();
    for seed in 0..seeds {
        plan.seed = seed;
        runs.push(run(&plan, mode).with_context(|| format!("with --seed {seed}"))?);
    }
    Ok(Baseline::from_runs(&runs))
}

fn run(plan: &Plan, mode: SimulationMode) -> Result<Costs> {
    let mut meter = CostMeter::new(plan);
    let verdict = match mode {
        SimulationMode::Core => core_mode::run_measurement(plan, &mut meter),
        SimulationMode::Turmoil => turmoil_mode::run_measurement(plan, Box::new(meter.clone())),
    };

    if let Some(failure) = &verdict.failure {
        bail!("{}: {}", failure.check, failure.what);
    }
    ensure!(verdict.converged_ms.is_some(), "the nodes did not converge");
    Ok(meter.finish(&verdict))
}
