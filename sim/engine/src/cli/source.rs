//! The plan that a command works on: the one that a seed draws, or the one in a file. Nothing here runs the plan.

use std::path::{Path, PathBuf};

use super::Misasked;
use crate::fleet::{command, replay};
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
            return text.parse().map(Source::Seed).map_err(|_| format!("{text} is no seed: a seed has 64 bits"));
        }
        if text.ends_with(".toml") {
            return Ok(Source::File(text.into()));
        }
        Err(format!("{text:?} is neither a seed, as in 42, nor the file of a plan, as in plan.toml"))
    }
}

impl Source {
    /// Reads the plan from its file, or draws it from the seed as this world does.
    pub(super) fn read<W: World>(&self, world: &W) -> Result<W::Plan, Misasked> {
        match self {
            Source::Seed(seed) => Ok(world.draw(*seed)),
            Source::File(file) => W::Plan::read(&file.display().to_string(), &text_of(file)?).map_err(Misasked),
        }
    }

    /// The command that runs the same plan again.
    pub(super) fn line(&self, world: &impl World) -> String {
        match self {
            Source::Seed(seed) => replay(world, *seed),
            Source::File(file) => command(world, "replay", &file.display().to_string()),
        }
    }
}

/// The text of a file that was named on the command line.
///
/// # Errors
/// The file cannot be read.
pub fn text_of(file: &Path) -> Result<String, Misasked> {
    std::fs::read_to_string(file).map_err(|error| Misasked(format!("{}: {error}", file.display())))
}
