//! What guided search knows about Symbolon: the features of a plan, and the coverage points of a run. Both come from
//! what the invariants see, so neither depends on which mutant is enabled.

mod outline;
mod probe;

pub use outline::outline;
pub use probe::Probe;
