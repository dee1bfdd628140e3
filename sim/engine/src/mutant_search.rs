//! Searches for a seed that detects a mutant, which is a deliberately injected bug. The seed's run fails with the
//! mutant enabled and passes without it. A check that no mutant triggers may be ineffective.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::failure::Failure;
use crate::world::{RunMode, World};

/// A run that detected a mutant.
#[derive(Clone, Debug)]
pub struct Detection<P> {
    /// The seed.
    pub seed: u64,
    /// The plan of the seed.
    pub plan: P,
    /// The check that failed.
    pub failure: Failure,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct SearchOutcome<P> {
    /// The first run that detected the mutant, or `None` if none did within the time limit.
    pub catch: Option<Detection<P>>,
    /// The number of seeds that were run.
    pub runs: u64,
    /// The processor time that the search took.
    pub spent: Duration,
}

/// Runs seeds starting at `first`, until one detects the world's mutant or the CPU time limit is reached.
pub fn find_mutant<W: World>(world: &W, first: u64, cpu_limit: Duration) -> SearchOutcome<W::Plan> {
    let before = thread_cpu_time();
    let mut runs = 0;
    loop {
        let seed = first + runs;
        let plan = world.draw(seed);
        let detection = mutant_failure(world, &plan).map(|failure| Detection { seed, plan, failure });
        runs += 1;
        let cpu_time = thread_cpu_time().saturating_sub(before);
        if detection.is_some() || cpu_time >= cpu_limit {
            return SearchOutcome { catch: detection, runs, spent: cpu_time };
        }
    }
}

/// The failure that the world's mutant causes in this plan. Returns `None` if the plan passes, or also fails without
/// the mutant.
pub fn mutant_failure<W: World>(world: &W, plan: &W::Plan) -> Option<Failure> {
    let failure = world.run(plan, RunMode::Plain).failure?;
    let baseline = world.with_bug(None)?;
    baseline.run(plan, RunMode::Plain).failure.is_none().then_some(failure)
}

/// The processor time of this thread.
pub fn thread_cpu_time() -> Duration {
    let cpu = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(cpu.tv_sec as u64, cpu.tv_nsec as u32)
}
