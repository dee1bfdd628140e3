//! Provides the inputs of coverage-guided search: the features of a plan, and the coverage points of a run. Both come
//! from what the invariant checks observe, so neither depends on which mutant is enabled.

mod outline;
mod probe;

pub(crate) use outline::outline;
pub(crate) use probe::CoverageProbe;
