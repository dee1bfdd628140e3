//! The plan that a command works on: the one that a seed draws, or the one in a file. Nothing here runs the plan.

use std::path::{Path, PathBuf};

use clap::Args;

use super::Misasked;
use crate::fleet::{command, replay, replay_file};
use crate::report::remark;
use crate::world::{Plan, World};

/// Printed where a command is asked about a failure, and the run has none.
pub(super) const HOLDS: &str = "this plan does not fail";

/// The source of a plan, as given on the command line: a seed or a file.
#[derive(Clone, Debug)]
pub enum Source {
    /// A seed.
    Seed(u64),
    /// The file of a plan.
    File(PathBuf),
}

impl std::str::FromStr for Source {
    type Err = String;

    fn from_str(text: &str) -> Result<Source, String> {
        if text.bytes().all(|byte| byte.is_ascii_digit()) {
            return text
                .parse()
                .map(Source::Seed)
                .map_err(|_| format!("{text} is not a valid seed: expected an unsigned 64-bit integer"));
        }
        if text.ends_with(".toml") || Path::new(text).exists() {
            return Ok(Source::File(text.into()));
        }
        Err(format!("{text:?} is neither a seed, such as 42, nor a plan file, such as plan.toml"))
    }
}

/// The arguments that select one plan.
#[derive(Args)]
pub(super) struct Selection {
    /// A seed, such as 42, or a plan file, such as plan.toml.
    plan: Source,
    /// Overrides the plan's seed, which determines latencies, losses and all other random choices.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
}

impl Selection {
    pub(super) fn new(plan: Source, seed: Option<u64>) -> Selection {
        Selection { plan, seed }
    }

    /// Reads the plan from its file, or generates it from the seed as this world does.
    pub(super) fn read<W: World>(&self, world: &W) -> Result<W::Plan, Misasked> {
        let mut plan = match &self.plan {
            Source::Seed(seed) => world.draw(*seed),
            Source::File(file) => {
                let name = file.display().to_string();
                let plan = W::Plan::read(&name, &text_of(file)?).map_err(Misasked)?;
                world.unsupported(&name, &plan).iter().for_each(|problem| remark(&format!("warning: {problem}")));
                plan
            }
        };
        self.seed.into_iter().for_each(|seed| plan.reseed(seed));
        Ok(plan)
    }

    /// Rejects an output file that is the plan's own file.
    pub(super) fn check_output(&self, option: &str, output: Option<&Path>) -> Result<(), Misasked> {
        let (Source::File(file), Some(output)) = (&self.plan, output) else { return Ok(()) };
        match (file.canonicalize(), output.canonicalize()) {
            (Ok(plan), Ok(output)) if plan == output => {
                Err(Misasked(format!("{option} would overwrite the plan {}; choose another file", file.display())))
            }
            _ => Ok(()),
        }
    }

    /// The seed that generates the plan, if the plan is exactly that of a seed.
    pub(super) fn generated(&self) -> Option<u64> {
        match (&self.plan, self.seed) {
            (Source::Seed(seed), None) => Some(*seed),
            _ => None,
        }
    }

    /// The command that runs the same plan again.
    pub(super) fn line(&self, world: &impl World) -> String {
        match (&self.plan, self.seed) {
            (Source::Seed(seed), None) => replay(world, None, *seed),
            (Source::Seed(plan), Some(seed)) => command(world, "replay", &format!("{plan} --seed {seed}")),
            (Source::File(file), seed) => replay_file(world, file, seed),
        }
    }
}

/// The text of a file that was named on the command line.
///
/// # Errors
/// The file cannot be read or decoded.
pub fn text_of(file: &Path) -> Result<String, Misasked> {
    crate::text::read(file).map_err(Misasked)
}
