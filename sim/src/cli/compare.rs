//! `symbolon-sim compare`: runs plans in core mode and in turmoil mode, and compares the final states. The plans
//! contain no conflicting changes, so the order in which messages arrive must not matter.

use std::io::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::Result;
use clap::Args;
use symbolon_engine::seed_runner::{Seeds, resolve_names};

use super::CommandStatus;
use crate::generators::generate_race_free;
use crate::modes::{core_mode, turmoil_mode};
use crate::report::out;
use crate::simulation::SimulationMode;

/// The seeds to compare.
#[derive(Args)]
pub(crate) struct CompareOptions {
    /// The range of seeds, written as `A..B`. B is excluded.
    #[arg(long, default_value = "0..200")]
    seeds: Seeds,
    /// The number of threads.
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Prints the plan of the first seed whose final states differ.
    #[arg(long)]
    plan: bool,
}

pub(super) fn compare(arguments: &CompareOptions) -> Result<CommandStatus> {
    let begin = Instant::now();
    let next = AtomicU64::new(arguments.seeds.first);
    let work = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let seeds = seeds.take_while(|seed| *seed < arguments.seeds.end);
        seeds.filter_map(|seed| Some((seed, diff_modes(seed)?))).collect::<Vec<_>>()
    };
    let mut differing: Vec<(u64, String)> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..arguments.jobs.max(1)).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("a run catches its panics")).collect()
    });
    differing.sort();
    let mut out = out();
    for (seed, description) in &differing {
        writeln!(out, "seed {seed}: {description}")?;
    }
    if let Some((seed, _)) = differing.first().filter(|_| arguments.plan) {
        writeln!(out, "\n{}", generate_race_free(*seed).to_toml())?;
    }
    let count = arguments.seeds.count();
    let same = count - differing.len() as u64;
    writeln!(
        out,
        "{same} of {count} plans reached the same state in core and turmoil mode, {:.1} s",
        begin.elapsed().as_secs_f32()
    )?;
    Ok(if differing.is_empty() { CommandStatus::Well } else { CommandStatus::Badly })
}

/// Describes how the final states in the two modes differ, or how one of the runs failed. Returns `None` if they are
/// equal.
fn diff_modes(seed: u64) -> Option<String> {
    let plan = generate_race_free(seed);
    let (verdict, in_core) = core_mode::run_with_outcome(&plan);
    if let Some(failure) = verdict.failure {
        return Some(format!(
            "core mode: {}",
            resolve_names(&SimulationMode::Core.with_mutant(None), &plan, failure).describe(&plan.nodes)
        ));
    }
    let turmoil_mode::Outcome { verdict, sense: in_turmoil, .. } = turmoil_mode::run(&plan);
    if let Some(failure) = verdict.failure {
        return Some(format!(
            "turmoil mode: {}",
            resolve_names(&SimulationMode::Turmoil.with_mutant(None), &plan, failure).describe(&plan.nodes)
        ));
    }
    in_core
        .difference(&in_turmoil)
        .map(|difference| format!("core mode (first) and turmoil mode (second) differ: {difference}"))
}
