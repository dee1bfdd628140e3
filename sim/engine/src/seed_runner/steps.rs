//! Counts the plan steps that simulation runs started, and those that were skipped because their target did not
//! exist.
//!
//! A world reports both numbers in [`Verdict::reached`], under two reserved names that are not listed as situations.

use serde::{Deserialize, Serialize};

use crate::world::Verdict;

/// The name in [`Verdict::reached`] for the number of steps that a run began.
pub const STEPS_TOTAL: &str = "steps:total";
/// The name in [`Verdict::reached`] for the number of steps that were skipped for a missing target.
pub const STEPS_MISSING_TARGET: &str = "steps:missing-target";

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct StepTotals {
    pub total: u64,
    pub missing_target: u64,
    /// `missing_target` as a share of `total`, in thousandths.
    pub missing_target_permille: u64,
}

impl StepTotals {
    fn new(total: u64, missing_target: u64) -> StepTotals {
        let missing_target_permille = missing_target.saturating_mul(1000) / total.max(1);
        StepTotals { total, missing_target, missing_target_permille }
    }

    pub fn from_verdict(verdict: &Verdict) -> StepTotals {
        let count = |wanted: &str| {
            verdict.reached.iter().filter(|(name, _)| *name == wanted).map(|(_, count)| u64::from(*count)).sum()
        };
        StepTotals::new(count(STEPS_TOTAL), count(STEPS_MISSING_TARGET))
    }

    pub fn is_reserved(name: &str) -> bool {
        name == STEPS_TOTAL || name == STEPS_MISSING_TARGET
    }

    /// Whether the world reported no steps.
    pub fn is_empty(&self) -> bool {
        self.total == 0
    }

    pub fn add(&mut self, other: &StepTotals) {
        *self = StepTotals::new(self.total + other.total, self.missing_target + other.missing_target);
    }
}
