//! Scales long seed loops and exhaustive tables. `make test` runs a fixed sample, and `make test FULL=1` everything.
#![allow(dead_code, reason = "each test binary uses a part of it")]

pub fn is_full_run() -> bool {
    std::env::var_os("SYMBOLON_FULL_TESTS").is_some()
}

/// Returns `sample`, or `full` in a full run.
pub fn sample_or_full<T>(sample: T, full: T) -> T {
    if is_full_run() { full } else { sample }
}

/// Returns every `stride`-th case, or all cases in a full run.
pub fn sample_every<T>(stride: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(sample_or_full(stride, 1))
}
