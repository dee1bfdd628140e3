//! Saves failing plans as files that replay without options: each records its world, its mutant, the commit and the
//! failed check. A shrunk plan `NAME.toml` has the plan from which it was shrunk beside it, as `NAME.full.toml`.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use super::scenario::plan_for_seed;
use super::workers::RunnerConfig;
use crate::failure::{Failure, FailureRecord};
use crate::shrink::{Limit, ShrinkLimits, ShrinkResult, replayable_text, shrink};
use crate::span::Span;
use crate::world::{Plan, World};

/// A plan that was written to a file.
pub struct SavedPlan {
    pub file: PathBuf,
    /// The limit that ended the shrinking. `None` if nothing was left to try.
    pub limit: Option<Limit>,
}

/// The text of a file that reproduces this failure of a plan.
///
/// # Errors
/// The text cannot be read back.
pub fn failure_text<W: World>(world: &W, plan: &W::Plan, failure: &Failure) -> Result<String, String> {
    let mut plan = plan.clone();
    world.adopt(&mut plan);
    plan.record_failure(FailureRecord {
        check: failure.check.to_owned(),
        at: Span::from_ms(failure.at_ms).clamp_to_max(),
        commit: world.build().commit,
        bug: world.bug().map(str::to_owned),
    });
    replayable_text(&plan)
}

/// Writes a file that reproduces this failure of a plan.
pub fn write_failure<W: World>(world: &W, file: &Path, plan: &W::Plan, failure: &Failure) -> Result<(), String> {
    let text = failure_text(world, plan, failure)?;
    fs::write(file, text).map_err(|error| format!("cannot write {}: {error}", file.display()))
}

/// The file for the full plan that belongs to the shrunk plan in `file`.
pub fn full_plan_file(file: &Path) -> PathBuf {
    file.with_extension("full.toml")
}

/// Shrinks a plan. `None` if it does not fail again, or if the simulation panics.
pub fn shrink_safely<W: World>(world: &W, plan: &W::Plan, limits: ShrinkLimits) -> Option<ShrinkResult<W::Plan>> {
    catch_unwind(AssertUnwindSafe(|| shrink(world, plan, limits))).ok().flatten()
}

/// Writes the full plan of a failed seed, and then the shrunk one if `is_reproducible`. Returns the smaller of them.
/// Only the files for the same scenario, seed and check are overwritten.
pub(super) fn save_plan<W: World>(
    config: &RunnerConfig<W>,
    dir: &Path,
    (seed, failure): (u64, &Failure),
    is_reproducible: bool,
) -> Result<SavedPlan, String> {
    let world = &config.world;
    let stem = config.scenario.as_ref().and_then(|scenario| scenario.file.file_stem());
    let prefix = stem.map_or(String::new(), |stem| format!("{}-", stem.display()));
    let file = dir.join(format!("{prefix}{seed}-{}.toml", failure.check));

    // The full plan comes first, so that it survives if the process is killed while shrinking.
    let plan = catch_unwind(AssertUnwindSafe(|| plan_for_seed(world, config.scenario.as_ref(), seed)));
    let plan = plan.map_err(|_| "generating it panicked")?;
    let full_file = full_plan_file(&file);
    write_failure(world, &full_file, &plan, failure)?;

    let Some(shrunk) = is_reproducible.then(|| shrink_safely(world, &plan, config.shrink)).flatten() else {
        return Ok(SavedPlan { file: full_file, limit: None });
    };
    write_failure(world, &file, &shrunk.plan, &shrunk.failure)?;
    Ok(SavedPlan { file, limit: shrunk.limit })
}
