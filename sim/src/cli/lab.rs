//! `symbolon-sim lab`: opens a plan in the lab.

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use symbolon_engine::World as _;
use symbolon_engine::cli::{CommandStatus, PlanSource, UsageError};
use symbolon_engine::seed_runner::{command_line, replay_plan_file};

use crate::lab::{DEFAULT_SCENARIO, Lab, SIMULATION, serve};
use crate::plan::Plan;
use crate::report::print_note;

/// The plan to start from, and where to serve and save it.
#[derive(Args)]
pub(super) struct LabOptions {
    /// A seed, such as 42, or a plan file. The default is a small scenario with guided experiments.
    plan: Option<PlanSource>,
    /// The directory in which scenarios are saved.
    #[arg(long, default_value = ".")]
    dir: PathBuf,
    /// The port on 127.0.0.1; 0 selects a free one.
    #[arg(long, value_name = "N", default_value_t = 0)]
    port: u16,
}

pub(super) fn run(options: &LabOptions) -> Result<CommandStatus> {
    let (plan, replay) = match &options.plan {
        None => (Plan::parse("lab.toml", DEFAULT_SCENARIO)?, String::new()),
        Some(PlanSource::Seed(seed)) => {
            (SIMULATION.draw(*seed), command_line(&SIMULATION, "replay", &seed.to_string()))
        }
        Some(PlanSource::File(file)) => {
            let name = file.name();
            let plan: Plan = file.read()?;
            if let Some(problem) = SIMULATION.unsupported(&name, &plan) {
                return Err(UsageError(problem).into());
            }
            SIMULATION.warnings(&name, &plan).iter().for_each(|warning| print_note(warning));
            if let Some(bug) = plan.failure.as_ref().and_then(|failure| failure.bug.as_ref()) {
                print_note(&format!("warning: {name}: the lab has no mutants, so it does not enable `{bug}`"));
            }

            // The user edits the plan, so its saved versions must not claim the original's mode and failure.
            let replay = replay_plan_file(&SIMULATION, &plan, &file.path, None);
            (Plan { mode: None, failure: None, ..plan }, replay)
        }
    };
    serve(Lab::new(plan, replay, options.dir.clone()), options.port)?;
    Ok(CommandStatus::Well)
}
