//! Searches for a seed that detects a planted bug: its run fails with the bug and passes without it. A check that no
//! planted bug trips may check nothing.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::failure::Failure;
use crate::world::{RunMode, World};

/// A run that noticed a bug.
#[derive(Clone, Debug)]
pub struct Catch<P> {
    /// The seed.
    pub seed: u64,
    /// The plan of the seed.
    pub plan: P,
    /// The check that failed.
    pub failure: Failure,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Hunt<P> {
    /// The first run that noticed the bug. `None` if none did in time.
    pub catch: Option<Catch<P>>,
    /// The number of seeds that were run.
    pub runs: u64,
    /// The processor time that the search took.
    pub spent: Duration,
}

/// Runs seeds from `first` on, until one notices the bug of this world or the processor time is used up.
pub fn hunt<W: World>(world: &W, first: u64, most: Duration) -> Hunt<W::Plan> {
    let before = spent();
    let mut runs = 0;
    loop {
        let seed = first + runs;
        let plan = world.draw(seed);
        let catch = noticed(world, &plan).map(|failure| Catch { seed, plan, failure });
        runs += 1;
        let spent = spent().saturating_sub(before);
        if catch.is_some() || spent >= most {
            return Hunt { catch, runs, spent };
        }
    }
}

/// The failure of a plan with the planted bug of this world. `None` if the plan passes, or fails without the bug too.
pub fn noticed<W: World>(world: &W, plan: &W::Plan) -> Option<Failure> {
    let failure = world.run(plan, RunMode::Plain).failure?;
    let sound = world.with_bug(None)?;
    sound.run(plan, RunMode::Plain).failure.is_none().then_some(failure)
}

/// The processor time of this thread.
pub fn spent() -> Duration {
    let cpu = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(cpu.tv_sec as u64, cpu.tv_nsec as u32)
}
