//! `symbolon-sim coverage`: runs seeds, and reports what they exercise and what they miss.

use std::io::Write as _;

use anyhow::Result;
use clap::Args;
use symbolon_engine::World as _;
use symbolon_engine::seed_runner::Seeds;

use super::CommandStatus;
use crate::modes::{core_mode, turmoil_mode};
use crate::report::{CoverageReport, out};
use crate::simulation::{Simulation, SimulationMode};

#[derive(Args)]
pub(crate) struct CoverageOptions {
    /// The range of seeds, written as `A..B`. B is excluded.
    #[arg(long)]
    seeds: Seeds,
    /// Prints all counters as one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn coverage(options: &CoverageOptions, simulation: &Simulation) -> Result<CommandStatus> {
    let mut report = CoverageReport::new(simulation.world == SimulationMode::Turmoil);
    for plan in (options.seeds.first..options.seeds.end).map(|seed| simulation.draw(seed)) {
        report.add(&match simulation.world {
            SimulationMode::Core => core_mode::run_with_mutant(&plan, simulation.planted),
            SimulationMode::Turmoil => turmoil_mode::run_with_mutant(&plan, simulation.planted).verdict,
        });
    }
    match options.json {
        true => writeln!(out(), "{}", serde_json::to_string(&report)?)?,
        false => write!(out(), "{} mode: {report}", simulation.world.name())?,
    }
    Ok(if report.failed_seeds.is_empty() { CommandStatus::Well } else { CommandStatus::Badly })
}
