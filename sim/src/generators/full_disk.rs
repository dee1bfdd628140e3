//! Generates a disk that stays full for a while, so that the node's attempts to boot from it fail too.

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, step};
use crate::plan::action::{FailDisk, TrueFlag};
use crate::plan::{KeyedRng, Plan, Step};

const RNG_KEY: u64 = 71;
/// The share of plans with a full disk, in thousandths.
const SHARE_PERMILLE: u64 = 200;
/// A node retries its disk once a second, so a fault at this interval makes every attempt fail.
const INTERVAL_MS: u64 = 800;
const MAX_FAULTS: u64 = 4;

/// The steps that keep one node's disk full, in some plans.
pub(super) fn full_disk_steps(plan: &Plan) -> Vec<Step> {
    let rng = KeyedRng::new(plan.seed, RNG_KEY);
    if !rng.permille(SHARE_PERMILLE) {
        return Vec::new();
    }
    let node = rng.at(0).below(plan.nodes.len() as u64);
    let first_ms = rng.at(1).between(FIRST_STEP_MS, FAULT_PHASE_MS - MAX_FAULTS * INTERVAL_MS);
    let fault = |number| step(first_ms + number * INTERVAL_MS, node, FailDisk { yes: TrueFlag, lasts: None }.into());
    (0..rng.at(2).between(2, MAX_FAULTS)).map(fault).collect()
}
