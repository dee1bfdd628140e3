//! The `costs` command: measures the traffic, disk writes and delays of fixed plans over many seeds, and compares them
//! with a committed baseline. Invariants allow for the worst case, so they do not notice a protocol that has become
//! slower or more wasteful. All figures are simulated, and do not depend on the machine.

mod baseline;
mod meter;

use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use symbolon_engine::World as _;
use symbolon_engine::cli::{CommandStatus, UsageError, read_text};

use self::baseline::Baseline;
use self::meter::{CostMeter, Costs, Figure};
use crate::modes::{core_mode, turmoil_mode};
use crate::plan::Plan;
use crate::report::out;
use crate::simulation::{SimulationMode, step_warnings};

/// The plans to measure.
#[derive(Args)]
pub(crate) struct CostOptions {
    /// Scenario files. Their first 20 seconds are for setup, and are not measured.
    #[arg(required = true)]
    plans: Vec<PathBuf>,
    /// The simulation mode. The default is the `mode` of each file, or else core.
    #[arg(long, value_enum)]
    world: Option<SimulationMode>,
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
    for CostPlan { file, plan, mode, baseline_file } in options.read_plans()? {
        writeln!(out(), "{}, {} mode", file.display(), mode.name())?;

        let measured = match measure(plan, mode) {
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

struct CostPlan<'a> {
    file: &'a Path,
    plan: Plan,
    mode: SimulationMode,
    baseline_file: PathBuf,
}

impl CostOptions {
    /// Reads all files first, so that a mistake in the last one is reported at once.
    fn read_plans(&self) -> Result<Vec<CostPlan<'_>>, UsageError> {
        let mut plans: Vec<CostPlan<'_>> = Vec::new();
        for file in &self.plans {
            let name = file.display().to_string();
            let plan = Plan::parse(&name, &read_text(file)?).map_err(|error| UsageError(error.to_string()))?;
            let mode = self.world.or(plan.mode).unwrap_or_default();
            if let Some(problem) = mode.with_mutant(None).unsupported(&name, &plan) {
                return Err(UsageError(problem));
            }

            let stem = file.file_stem().unwrap_or_default().display();
            let baseline_file = self.baselines.join(format!("{stem}.{}.toml", mode.name()));
            if let Some(other) = plans.iter().find(|other| other.baseline_file == baseline_file) {
                let other = other.file.display();
                return Err(UsageError(format!("{other} and {name} would share a baseline; rename one of them")));
            }
            plans.push(CostPlan { file, plan, mode, baseline_file });
        }
        Ok(plans)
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
    if let Some((line, warning)) = step_warnings(&verdict).first() {
        bail!("line {line}: {warning}");
    }

    let costs = meter.finish(&verdict);
    ensure!(
        Figure::ALL.iter().any(|figure| costs.get(*figure) > 0),
        "nothing was measured, because the first 20 seconds are for setup; give the steps a later `at`"
    );
    Ok(costs)
}
