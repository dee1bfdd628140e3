//! Runs many seeds on one or more machines. Provides worker threads, progress reporting, sharding, merging of
//! results, and the determinism check. The world decides whether each run passes.

mod confirm;
mod determinism;
mod histogram;
mod interrupt;
mod json_lines;
mod merge;
mod progress;
mod samples;
mod save;
mod scenario;
mod seeds;
mod steps;
mod summary;
mod workers;

pub(crate) use confirm::{Confirmation, ReplayOutcome, confirm_file};
pub(crate) use determinism::Program;
pub(crate) use interrupt::{INTERRUPTED, Interrupt};
pub use json_lines::command_line;
pub(crate) use json_lines::{FailedSeed, Header, OutputLine, RunTotals, StopReason, replay_command};
pub(crate) use merge::{MergedResults, merge, read};
pub(crate) use progress::Progress;
pub(crate) use samples::Minimums;
pub(crate) use save::{SavedPlan, failure_text, full_plan_file, shrink_safely, write_failure};
pub use scenario::{NO_BUG, replay_file, replay_plan_file};
pub(crate) use scenario::{Scenario, replay_saved_failure};
pub use seeds::Seeds;
pub(crate) use seeds::Shard;
pub use steps::{STEPS_MISSING_TARGET, STEPS_TOTAL};
pub(crate) use summary::{count, describe_runs, format_summary};
pub use workers::resolve_names;
pub(crate) use workers::{Run, RunnerConfig, SeedResult, run, run_one, run_plan};

pub use crate::panics::without_panic_output;
