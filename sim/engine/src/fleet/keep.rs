//! Keeps the plans of failed seeds as files, each shrunk to the smallest plan that fails the same check. Only the
//! file of the same scenario, seed and check is overwritten.

use std::fs;
use std::path::{Path, PathBuf};

use super::scenario::plan_of;
use super::work::Order;
use crate::failure::Failure;
use crate::shrink::{Limit, replayable_text, shrink};
use crate::world::World;

/// A plan that was kept.
pub struct Kept {
    pub file: PathBuf,
    /// The limit that ended the shrinking. `None` if nothing was left to try.
    pub limit: Option<Limit>,
}

/// Writes the plan of a failed seed, shrunk if `is_reproducible`. A plan that does not fail again is written unchanged.
pub(super) fn keep<W: World>(
    order: &Order<W>,
    dir: &Path,
    (seed, failure): (u64, &Failure),
    is_reproducible: bool,
) -> Result<Kept, String> {
    let stem = order.scenario.as_ref().and_then(|scenario| scenario.file.file_stem());
    let prefix = stem.map_or(String::new(), |stem| format!("{}-", stem.display()));
    let file = dir.join(format!("{prefix}{seed}-{}.toml", failure.check));
    let plan = plan_of(&order.world, order.scenario.as_ref(), seed);
    let least = is_reproducible.then(|| shrink(&order.world, &plan, order.shrink)).flatten();
    let (plan, limit) = least.map_or((plan, None), |least| (least.plan, least.limit));
    fs::write(&file, replayable_text(&plan)?).map_err(|error| format!("{}: {error}", file.display()))?;
    Ok(Kept { file, limit })
}
