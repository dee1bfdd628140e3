//! The invariants of a run itself. The runner reports their violations when it cannot continue with the plan.

use super::{Evidence, Invariant};

pub(crate) static EXPECTATION: Invariant = Invariant {
    name: "expectation",
    statement: "Every expectation of the scenario is met within its time limit.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

pub(crate) static STEP: Invariant = Invariant {
    name: "step",
    statement: "Every step of the scenario finishes, and is rejected only if the scenario expects that.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

pub(crate) static PANIC: Invariant = Invariant {
    name: "panic",
    statement: "Neither a node nor the simulator panics.",
    evidence: Evidence::Mutant("panic-in-task"),
    observer: None,
    only_in: None,
};

pub(crate) static WORLD: Invariant = Invariant {
    name: "world",
    statement: "The simulator can carry out the plan. This failure may be a fault of the simulator, not of a node.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};
