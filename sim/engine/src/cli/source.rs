//! Selects the plan for a command: either generated from a seed or read from a file.

use std::path::{Path, PathBuf};

use clap::Args;

use super::UsageError;
use crate::report::print_note;
use crate::seed_runner::{command_line, replay_command, replay_file};
use crate::world::{Plan, World};

/// The message printed when a command requires a failing plan, but the plan passes.
pub(super) const NO_FAILURE: &str = "this plan does not fail";

/// The source of a plan, as given on the command line: a seed or a file.
#[derive(Clone, Debug)]
pub enum PlanSource {
    /// A seed.
    Seed(u64),
    /// The file of a plan.
    File(PathBuf),
}

impl std::str::FromStr for PlanSource {
    type Err = String;

    fn from_str(text: &str) -> Result<PlanSource, String> {
        if text.bytes().all(|byte| byte.is_ascii_digit()) {
            return text
                .parse()
                .map(PlanSource::Seed)
                .map_err(|_| format!("{text} is not a valid seed: expected an unsigned 64-bit integer"));
        }
        if text.ends_with(".toml") || Path::new(text).exists() {
            return Ok(PlanSource::File(text.into()));
        }
        Err(format!("{text:?} is neither a seed, such as 42, nor a plan file, such as plan.toml"))
    }
}

/// The arguments that select one plan.
#[derive(Args)]
pub(super) struct PlanSelection {
    /// A seed, such as 42, or a plan file, such as plan.toml.
    plan: PlanSource,
    /// Overrides the plan's seed, which determines latencies, losses and all other random choices.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
}

impl PlanSelection {
    pub(super) fn new(plan: PlanSource, seed: Option<u64>) -> PlanSelection {
        PlanSelection { plan, seed }
    }

    /// Reads the plan from its file, or generates it from the seed as this world does.
    pub(super) fn read<W: World>(&self, world: &W) -> Result<W::Plan, UsageError> {
        let mut plan = match &self.plan {
            PlanSource::Seed(seed) => world.draw(*seed),
            PlanSource::File(file) => {
                let name = file.display().to_string();
                let plan = W::Plan::read(&name, &read_text(file)?).map_err(UsageError)?;
                if let Some(problem) = world.refusal(&name, &plan) {
                    return Err(UsageError(problem));
                }
                world.unsupported(&name, &plan).iter().for_each(|problem| print_note(&format!("warning: {problem}")));
                world.warnings(&name, &plan).iter().for_each(|warning| print_note(warning));
                plan
            }
        };
        self.seed.into_iter().for_each(|seed| plan.reseed(seed));
        Ok(plan)
    }

    /// Prints warnings about lines of the plan's file. A generated plan has no lines that the user could correct.
    pub(super) fn print_warnings(&self, warnings: &[(usize, String)]) {
        if let PlanSource::File(file) = &self.plan {
            for (line, problem) in warnings {
                print_note(&format!("warning: {}:{line}: {problem}", file.display()));
            }
        }
    }

    /// Rejects an output file that is the plan's own file.
    pub(super) fn check_output(&self, option: &str, output: Option<&Path>) -> Result<(), UsageError> {
        let (PlanSource::File(file), Some(output)) = (&self.plan, output) else { return Ok(()) };
        match (file.canonicalize(), output.canonicalize()) {
            (Ok(plan), Ok(output)) if plan == output => {
                Err(UsageError(format!("{option} would overwrite the plan {}; choose another file", file.display())))
            }
            _ => Ok(()),
        }
    }

    /// The seed that generates the plan, if the plan is exactly that of a seed.
    pub(super) fn generating_seed(&self) -> Option<u64> {
        match (&self.plan, self.seed) {
            (PlanSource::Seed(seed), None) => Some(*seed),
            _ => None,
        }
    }

    /// The command that runs the same plan again.
    pub(super) fn replay_command(&self, world: &impl World) -> String {
        match (&self.plan, self.seed) {
            (PlanSource::Seed(seed), None) => replay_command(world, None, *seed),
            (PlanSource::Seed(plan), Some(seed)) => command_line(world, "replay", &format!("{plan} --seed {seed}")),
            (PlanSource::File(file), seed) => replay_file(world, file, seed),
        }
    }
}

/// The text of a file that was named on the command line.
///
/// # Errors
/// The file cannot be read or decoded.
pub fn read_text(file: &Path) -> Result<String, UsageError> {
    crate::text::read(file).map_err(UsageError)
}
