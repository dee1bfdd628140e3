//! Runs many seeds, on one machine or on many: worker threads, progress, shares, merged totals, and the check that a
//! seed always has the same trace. It judges no run, and uses the world only to run seeds.

mod confirm;
mod determinism;
mod interrupt;
mod keep;
mod line;
mod merge;
mod progress;
mod scenario;
mod seeds;
mod spread;
mod steps;
mod summary;
mod work;

pub(crate) use confirm::{Confirmation, Outcome, confirm_file};
pub(crate) use determinism::Program;
pub(crate) use interrupt::{INTERRUPTED, Interrupt};
pub(crate) use keep::Kept;
pub use line::command;
pub(crate) use line::{Failed, Head, Line, Why, replay};
pub(crate) use merge::{Merged, merge, read};
pub(crate) use progress::Progress;
pub(crate) use scenario::Scenario;
pub use scenario::replay_file;
pub use seeds::Seeds;
pub(crate) use seeds::Shard;
pub use steps::{STEPS_MISSING_TARGET, STEPS_TOTAL};
pub(crate) use summary::summary;
pub use work::named;
pub(crate) use work::{Done, Order, Run, run, run_one, run_plan};

pub use crate::panics::quietly;
