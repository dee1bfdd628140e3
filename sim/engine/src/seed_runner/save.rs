//! Saves the plans of failed seeds as files, each shrunk to the smallest plan that fails the same check. Only the
//! file for the same scenario, seed and check is overwritten.

use std::fs;
use std::path::{Path, PathBuf};

use super::scenario::plan_for_seed;
use super::workers::RunnerConfig;
use crate::failure::Failure;
use crate::shrink::{Limit, replayable_text, shrink};
use crate::world::World;

/// A plan that was written to a file.
pub struct SavedPlan {
    pub file: PathBuf,
    /// The limit that ended the shrinking. `None` if nothing was left to try.
    pub limit: Option<Limit>,
}

/// Writes the plan of a failed seed, shrunk if `is_reproducible`. A plan that does not fail again is written unchanged.
pub(super) fn save_plan<W: World>(
    config: &RunnerConfig<W>,
    dir: &Path,
    (seed, failure): (u64, &Failure),
    is_reproducible: bool,
) -> Result<SavedPlan, String> {
    let stem = config.scenario.as_ref().and_then(|scenario| scenario.file.file_stem());
    let prefix = stem.map_or(String::new(), |stem| format!("{}-", stem.display()));
    let file = dir.join(format!("{prefix}{seed}-{}.toml", failure.check));
    let plan = plan_for_seed(&config.world, config.scenario.as_ref(), seed);
    let shrunk = is_reproducible.then(|| shrink(&config.world, &plan, config.shrink)).flatten();
    let (plan, limit) = shrunk.map_or((plan, None), |shrunk| (shrunk.plan, shrunk.limit));
    fs::write(&file, replayable_text(&plan)?).map_err(|error| format!("{}: {error}", file.display()))?;
    Ok(SavedPlan { file, limit })
}
