//! `symbolon-sim compare`: runs plans in core mode and in the whole one, and compares the final states. The plans have no
//! conflicting changes, so the order in which messages arrive must make no difference.

use std::io::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::Result;
use clap::Args;
use symbolon_engine::fleet::{Seeds, named};

use super::Ended;
use crate::plan::draw_orderly;
use crate::report::out;
use crate::simulation::World;
use crate::worlds::{core_mode, turmoil_mode};

/// The seeds to compare.
#[derive(Args)]
pub struct Compare {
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

pub(super) fn compare(arguments: &Compare) -> Result<Ended> {
    let begin = Instant::now();
    let next = AtomicU64::new(arguments.seeds.first);
    let work = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let seeds = seeds.take_while(|seed| *seed < arguments.seeds.end);
        seeds.filter_map(|seed| Some((seed, difference(seed)?))).collect::<Vec<_>>()
    };
    let mut differing: Vec<(u64, String)> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..arguments.jobs.max(1)).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("a run catches its panics")).collect()
    });
    differing.sort();
    let mut out = out();
    for (seed, tale) in &differing {
        writeln!(out, "seed {seed}: {tale}")?;
    }
    if let Some((seed, _)) = differing.first().filter(|_| arguments.plan) {
        writeln!(out, "\n{}", draw_orderly(*seed).to_toml())?;
    }
    let count = arguments.seeds.count();
    let same = count - differing.len() as u64;
    writeln!(
        out,
        "{same} of {count} plans reached the same state in core and turmoil mode, {:.1} s",
        begin.elapsed().as_secs_f32()
    )?;
    Ok(if differing.is_empty() { Ended::Well } else { Ended::Badly })
}

/// Describes how the final states of the two worlds differ, or how the run of one of them failed; `None` if they are equal.
fn difference(seed: u64) -> Option<String> {
    let plan = draw_orderly(seed);
    let (verdict, quick) = core_mode::sense(&plan);
    if let Some(failure) = verdict.failure {
        return Some(format!("core mode: {}", named(&World::Quick.with(None), &plan, failure).sentence(&plan.nodes)));
    }
    let turmoil_mode::Outcome { verdict, sense: whole, .. } = turmoil_mode::run(&plan);
    if let Some(failure) = verdict.failure {
        return Some(format!(
            "turmoil mode: {}",
            named(&World::Whole.with(None), &plan, failure).sentence(&plan.nodes)
        ));
    }
    quick
        .difference(&whole)
        .map(|difference| format!("core mode (first) and turmoil mode (second) differ: {difference}"))
}
