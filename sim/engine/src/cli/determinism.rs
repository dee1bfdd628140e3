//! The command `determinism`: checks that a seed's run depends on nothing but the seed. The processes that it starts
//! run the hidden commands `traces` and `steps` of this file.

use std::io::Write;
use std::num::NonZero;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;

use anyhow::{Context, Result};
use clap::Args;

use super::{CommandStatus, UsageError};
use crate::report::out;
use crate::seed_runner::{Program, Seeds, run_one, without_panic_output};
use crate::world::{RunMode, World};

/// The seeds to compare, and the builds that run them.
#[derive(Args)]
pub struct DeterminismCommand {
    /// The range of seeds, written as `A..B`. B is excluded.
    #[arg(long, default_value = "0..20")]
    seeds: Seeds,
    /// The number of threads in the multi-threaded run.
    #[arg(long, default_value = "2", conflicts_with = "against")]
    jobs: NonZero<usize>,
    /// Compares the traces with those from another build of the program, such as a debug build.
    #[arg(long, value_name = "BINARY")]
    against: Option<PathBuf>,
}

/// The seeds of the hidden command `traces`.
#[derive(Args)]
pub struct TracesCommand {
    #[arg(long)]
    seeds: Seeds,
    #[arg(long, default_value = "1")]
    jobs: NonZero<usize>,
    #[arg(long)]
    descending: bool,
}

/// The seed of the hidden command `steps`.
#[derive(Args)]
pub struct StepsCommand {
    seed: u64,
    /// Runs these seeds first, in the same process.
    #[arg(long)]
    after: Option<Seeds>,
}

impl DeterminismCommand {
    /// Compares the traces of the seeds in this world.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        let path = std::env::current_exe().context("cannot determine the path of this program")?;
        let program = Program { path, arguments: world.arguments() };
        let (differences, conditions) = match self.against.clone() {
            Some(path) => {
                let other = Program { path, arguments: world.arguments() };
                (program.compare_with(&other, self.seeds).map(Vec::from_iter), "in two processes".to_owned())
            }
            None => {
                let conditions = format!("alone, after other seeds and on {} threads", self.jobs);
                (program.compare_with_itself(self.seeds, self.jobs), conditions)
            }
        };
        let (differences, mut out) = (differences.map_err(UsageError)?, out());
        if differences.is_empty() {
            writeln!(out, "{} seeds produced identical traces {conditions}", self.seeds.count())?;
            return Ok(CommandStatus::Well);
        }
        for difference in differences {
            let seeds: Vec<String> = difference.seeds.iter().map(u64::to_string).collect();
            writeln!(out, "traces differ when run {}: seeds {}", difference.between, seeds.join(", "))?;
            if let Some((seed, step)) = seeds.first().zip(difference.first_step) {
                writeln!(out, "seed {seed}:\n{step}")?;
            }
        }
        Ok(CommandStatus::Badly)
    }
}

impl TracesCommand {
    /// Prints the hash of each run, in the order in which the runs end.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        let next = AtomicU64::new(0);
        let take = || {
            let index = Some(next.fetch_add(1, Ordering::Relaxed)).filter(|index| *index < self.seeds.count())?;
            Some(if self.descending { self.seeds.end - 1 - index } else { self.seeds.first + index })
        };
        without_panic_output(|| {
            thread::scope(|scope| {
                let (sender, traces) = mpsc::channel();
                for sender in vec![sender; self.jobs.get()] {
                    let trace = move |seed| sender.send((seed, run_one(world, seed).verdict.trace));
                    scope.spawn(move || std::iter::from_fn(take).try_for_each(trace));
                }
                let mut out = out();
                traces.into_iter().try_for_each(|(seed, trace)| writeln!(out, "{seed} {}", hex(&trace)))
            })
        })?;
        Ok(CommandStatus::Well)
    }
}

impl StepsCommand {
    /// Prints every step of the run.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        for seed in self.after.iter().flat_map(|seeds| seeds.first..seeds.end) {
            without_panic_output(|| run_one(world, seed));
        }
        let mut out = out();
        for step in without_panic_output(|| world.run(&world.draw(self.seed), RunMode::Stepwise)).steps {
            writeln!(out, "{}  {}", &hex(&step.hash)[..16], step.what)?;
        }
        Ok(CommandStatus::Well)
    }
}

fn hex(hash: &[u8; 32]) -> String {
    blake3::Hash::from_bytes(*hash).to_string()
}
