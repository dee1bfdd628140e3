//! Measures the simulated worlds: how many seeds run in a second of processor time, and how the cost grows with the
//! number of nodes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::figure::{Figure, Wanted};
use crate::plan::{draw_busy_for, draw_for};
use crate::worlds::live::proc;
use crate::worlds::{core_mode, turmoil_mode};

/// The cluster size for which core mode has goals.
const FIVE: usize = 5;
/// The cluster size for which turmoil mode has goals.
const THREE: usize = 3;

/// Runs seeds of core mode for this long at each cluster size.
pub(super) fn quick_world(slice: Duration) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for nodes in [3, FIVE, 25, 100] {
        let run = SeedCost::of(slice, |seed| {
            let verdict = core_mode::run(&draw_for(seed, nodes));
            ensure!(verdict.failure.is_none(), "seed {seed} failed with {nodes} nodes: {:?}", verdict.failure);
            Ok(One { delivered: verdict.counts.delivered, ..One::default() })
        })?;
        let name = |what: &str| format!("quick_{nodes}_nodes_{what}");
        let is_goal = nodes == FIVE;
        figures.push(wanted(Figure::new(name("seeds_per_cpu_s"), run.per_cpu_s(), "1/s"), is_goal, 300.0));
        figures.push(wanted(Figure::new(name("messages_per_seed"), run.mean(run.all.delivered), ""), is_goal, 400.0));
        let each_us = run.cpu.as_secs_f64() * 1e6 / run.all.delivered.max(1) as f64;
        figures.push(Figure::new(name("cpu_per_message"), each_us, "µs"));
    }
    Ok(figures)
}

/// Runs seeds of turmoil mode for this long at each cluster size.
pub(super) fn whole_world(slice: Duration) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for nodes in [THREE, 5, 9, 25] {
        let run = SeedCost::of(slice, |seed| {
            let outcome = turmoil_mode::run(&draw_busy_for(seed, nodes));
            let failure = outcome.verdict.failure;
            ensure!(failure.is_none(), "seed {seed} failed with {nodes} nodes: {failure:?}");
            let delivered = outcome.verdict.counts.delivered;
            Ok(One { delivered, answered: outcome.answered, lasted_ms: outcome.lasted_ms })
        })?;
        let name = |what: &str| format!("whole_{nodes}_nodes_{what}");
        let is_goal = nodes == THREE;
        figures.push(wanted(Figure::new(name("seeds_per_cpu_s"), run.per_cpu_s(), "1/s"), is_goal, 2.0));
        figures.push(wanted(Figure::new(name("requests_per_seed"), run.mean(run.all.answered), ""), is_goal, 200.0));
        let lasted_s = run.mean(run.all.lasted_ms) / 1000.0;
        figures.push(wanted(Figure::new(name("simulated_per_seed"), lasted_s, "s"), is_goal, 20.0));
        figures.push(Figure::new(name("messages_per_seed"), run.mean(run.all.delivered), ""));
        figures.push(Figure::new(name("cpu_per_seed"), 1e3 / run.per_cpu_s(), "ms"));
    }
    Ok(figures)
}

fn wanted(figure: Figure, is_goal: bool, least: f64) -> Figure {
    Figure { wanted: is_goal.then_some(Wanted::AtLeast(least)), ..figure }
}

/// The amount of work of one seed.
#[derive(Default)]
struct One {
    delivered: u64,
    answered: u64,
    lasted_ms: u64,
}

/// The cost of several seeds of one cluster size.
struct SeedCost {
    seeds: u64,
    all: One,
    cpu: Duration,
}

impl SeedCost {
    /// Runs seeds from 0 on until the time is up, at least one.
    fn of(slice: Duration, run: impl Fn(u64) -> Result<One>) -> Result<SeedCost> {
        let cpu = || proc::cpu(std::process::id()).context("cannot read the CPU time of this process");
        let (begin, before) = (Instant::now(), cpu()?);
        let mut sum = SeedCost { seeds: 0, all: One::default(), cpu: Duration::ZERO };
        while begin.elapsed() < slice || sum.seeds == 0 {
            let One { delivered, answered, lasted_ms } = run(sum.seeds)?;
            sum.seeds += 1;
            sum.all.delivered += delivered;
            sum.all.answered += answered;
            sum.all.lasted_ms += lasted_ms;
        }
        sum.cpu = cpu()? - before;
        Ok(sum)
    }

    fn mean(&self, all: u64) -> f64 {
        all as f64 / self.seeds as f64
    }

    fn per_cpu_s(&self) -> f64 {
        self.seeds as f64 / self.cpu.as_secs_f64()
    }
}
