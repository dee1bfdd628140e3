//! The command `bugs`: plants known bugs one by one, and runs seeds until a check notices each of them.

use std::io::Write as _;
use std::time::Duration;

use anyhow::Result;
use clap::Args;

use super::Ended;
use crate::fleet::{command, named, quietly};
use crate::hunt::{Catch, Hunt, hunt};
use crate::report::out;
use crate::world::{Bug, Plan as _, World};

/// The bugs to plant, and how long to look for each.
#[derive(Args)]
pub struct Bugs {
    /// The CPU time limit for each mutant, in seconds.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// The first seed to run for each mutant.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Lists the mutants and their effects without running them.
    #[arg(long)]
    list: bool,
}

impl Bugs {
    /// Plants each bug of a world in turn, and searches for a seed that detects it.
    pub fn run(&self, world: &impl World) -> Result<Ended> {
        let mut out = out();
        let mut ended = Ended::Well;
        for Bug { name, does } in world.bugs() {
            if self.list {
                writeln!(out, "{name}\n    {does}")?;
                continue;
            }
            let Some(world) = world.with_bug(Some(name)) else { continue };
            let Hunt { catch, runs, spent } = quietly(|| hunt(&world, self.from, Duration::from_secs(self.seconds)));
            let Some(Catch { seed, plan, failure }) = catch else {
                writeln!(out, "{name:<26} NOT CAUGHT in {runs} runs, {:.0} CPU-s", spent.as_secs_f64())?;
                ended = Ended::Badly;
                continue;
            };
            writeln!(out, "{name:<26} {:<12} {:>8.2} CPU-s", failure.check, spent.as_secs_f64())?;
            let failure = quietly(|| named(&world, &plan, failure)).sentence(plan.nodes());
            writeln!(out, "    {}\n    {failure}", command(&world, "replay", &seed.to_string()))?;
        }
        Ok(ended)
    }
}
