//! Benchmarks the simulation modes: how many seeds run per CPU-second, and how the cost grows with the number of
//! nodes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::figure::{Figure, Goal};
use crate::generators::{generate_for, generate_with_load_for};
use crate::modes::live::proc;
use crate::modes::{core_mode, turmoil_mode};

/// The cluster size for which core mode has goals.
const CORE_GOAL_NODES: usize = 5;
/// The cluster size for which turmoil mode has goals.
const TURMOIL_GOAL_NODES: usize = 3;

/// Runs seeds of core mode for this long at each cluster size.
pub(super) fn measure_core(slice: Duration) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for nodes in [3, CORE_GOAL_NODES, 25, 100] {
        let run = SeedCost::measure(slice, |seed| {
            let verdict = core_mode::run(&generate_for(seed, nodes));
            ensure!(verdict.failure.is_none(), "seed {seed} failed with {nodes} nodes: {:?}", verdict.failure);
            Ok(SeedWork { delivered: verdict.counts.delivered, ..SeedWork::default() })
        })?;
        let name = |what: &str| format!("core_{nodes}_nodes_{what}");
        let is_goal = nodes == CORE_GOAL_NODES;
        figures.push(with_minimum(Figure::new(name("seeds_per_cpu_s"), run.per_cpu_s(), "1/s"), is_goal, 300.0));
        figures.push(with_minimum(
            Figure::new(name("messages_per_seed"), run.mean_per_seed(run.total.delivered), ""),
            is_goal,
            400.0,
        ));
        let each_us = run.cpu.as_secs_f64() * 1e6 / run.total.delivered.max(1) as f64;
        figures.push(Figure::new(name("cpu_per_message"), each_us, "µs"));
    }
    Ok(figures)
}

/// Runs seeds of turmoil mode for this long at each cluster size.
pub(super) fn measure_turmoil(slice: Duration) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for nodes in [TURMOIL_GOAL_NODES, 5, 9, 25] {
        let run = SeedCost::measure(slice, |seed| {
            let outcome = turmoil_mode::run(&generate_with_load_for(seed, nodes));
            let failure = outcome.verdict.failure;
            ensure!(failure.is_none(), "seed {seed} failed with {nodes} nodes: {failure:?}");
            let delivered = outcome.verdict.counts.delivered;
            Ok(SeedWork { delivered, answered: outcome.answered, lasted_ms: outcome.lasted_ms })
        })?;
        let name = |what: &str| format!("turmoil_{nodes}_nodes_{what}");
        let is_goal = nodes == TURMOIL_GOAL_NODES;
        figures.push(with_minimum(Figure::new(name("seeds_per_cpu_s"), run.per_cpu_s(), "1/s"), is_goal, 2.0));
        figures.push(with_minimum(
            Figure::new(name("requests_per_seed"), run.mean_per_seed(run.total.answered), ""),
            is_goal,
            200.0,
        ));
        let lasted_s = run.mean_per_seed(run.total.lasted_ms) / 1000.0;
        figures.push(with_minimum(Figure::new(name("simulated_per_seed"), lasted_s, "s"), is_goal, 20.0));
        figures.push(Figure::new(name("messages_per_seed"), run.mean_per_seed(run.total.delivered), ""));
        figures.push(Figure::new(name("cpu_per_seed"), 1e3 / run.per_cpu_s(), "ms"));
    }
    Ok(figures)
}

fn with_minimum(figure: Figure, is_goal: bool, least: f64) -> Figure {
    Figure { wanted: is_goal.then_some(Goal::AtLeast(least)), ..figure }
}

/// The amount of work of one seed.
#[derive(Default)]
struct SeedWork {
    delivered: u64,
    answered: u64,
    lasted_ms: u64,
}

/// The cost of several seeds of one cluster size.
struct SeedCost {
    seeds: u64,
    total: SeedWork,
    cpu: Duration,
}

impl SeedCost {
    /// Runs seeds from 0 on until the time is up, at least one.
    fn measure(slice: Duration, run: impl Fn(u64) -> Result<SeedWork>) -> Result<SeedCost> {
        let cpu = || proc::cpu_time(std::process::id()).context("cannot read the CPU time of this process");
        let (begin, before) = (Instant::now(), cpu()?);
        let mut sum = SeedCost { seeds: 0, total: SeedWork::default(), cpu: Duration::ZERO };
        while begin.elapsed() < slice || sum.seeds == 0 {
            let SeedWork { delivered, answered, lasted_ms } = run(sum.seeds)?;
            sum.seeds += 1;
            sum.total.delivered += delivered;
            sum.total.answered += answered;
            sum.total.lasted_ms += lasted_ms;
        }
        sum.cpu = cpu()? - before;
        Ok(sum)
    }

    fn mean_per_seed(&self, all: u64) -> f64 {
        all as f64 / self.seeds as f64
    }

    fn per_cpu_s(&self) -> f64 {
        self.seeds as f64 / self.cpu.as_secs_f64()
    }
}
