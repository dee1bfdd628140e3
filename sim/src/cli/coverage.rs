//! `symbolon-sim coverage`: runs seeds, and reports what they exercise and what they miss.

use std::io::Write as _;

use anyhow::Result;
use clap::Args;
use symbolon_engine::World as _;
use symbolon_engine::fleet::Seeds;

use super::Ended;
use crate::report::{CoverageReport, out};
use crate::simulation::{Simulation, World};
use crate::worlds::{core_mode, turmoil_mode};

#[derive(Args)]
pub struct CoverageOptions {
    /// The range of seeds, written as `A..B`. B is excluded.
    #[arg(long)]
    seeds: Seeds,
    /// Prints all counters as one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn coverage(options: &CoverageOptions, simulation: &Simulation) -> Result<Ended> {
    let mut report = CoverageReport::new(simulation.world == World::Whole);
    for plan in (options.seeds.first..options.seeds.end).map(|seed| simulation.draw(seed)) {
        report.add(&match simulation.world {
            World::Quick => core_mode::run_planted(&plan, simulation.planted),
            World::Whole => turmoil_mode::run_planted(&plan, simulation.planted).verdict,
        });
    }
    match options.json {
        true => writeln!(out(), "{}", serde_json::to_string(&report)?)?,
        false => write!(out(), "{} mode: {report}", simulation.world.mode())?,
    }
    Ok(if report.failed_seeds.is_empty() { Ended::Well } else { Ended::Badly })
}
