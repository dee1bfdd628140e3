//! The `bugs` command: enables each mutant (a deliberately injected bug) in turn, and runs seeds until a check
//! detects it.

use std::io::Write as _;
use std::time::Duration;

use anyhow::Result;
use clap::Args;

use super::CommandStatus;
use crate::mutant_search::{Detection, SearchOutcome, find_mutant};
use crate::report::out;
use crate::seed_runner::{command_line, resolve_names, without_panic_output};
use crate::world::{Bug, Plan as _, World};

/// The bugs to plant, and how long to look for each.
#[derive(Args)]
pub struct MutantsCommand {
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

impl MutantsCommand {
    /// Enables each of the world's mutants in turn, and searches for a seed that detects it.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        let mut out = out();
        let mut status = CommandStatus::Well;
        for Bug { name, does } in world.bugs() {
            if self.list {
                writeln!(out, "{name}\n    {does}")?;
                continue;
            }
            let Some(world) = world.with_bug(Some(name)) else { continue };
            let SearchOutcome { catch, runs, spent } =
                without_panic_output(|| find_mutant(&world, self.from, Duration::from_secs(self.seconds)));
            let Some(Detection { seed, plan, failure }) = catch else {
                writeln!(out, "{name:<26} NOT CAUGHT in {runs} runs, {:.0} CPU-s", spent.as_secs_f64())?;
                status = CommandStatus::Badly;
                continue;
            };
            writeln!(out, "{name:<26} {:<12} {:>8.2} CPU-s", failure.check, spent.as_secs_f64())?;
            let failure = without_panic_output(|| resolve_names(&world, &plan, failure)).describe(plan.nodes());
            writeln!(out, "    {}\n    {failure}", command_line(&world, "replay", &seed.to_string()))?;
        }
        Ok(status)
    }
}
