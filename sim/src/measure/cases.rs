//! The cases that `convergence` measures, and the runs that produce their samples.

use anyhow::{Context, Result, bail, ensure};

use super::plan;
use super::probe::ReplicationProbe;
use crate::modes::core_mode;
use crate::plan::Plan;
use crate::runner::Verdict;

/// What happens to an idle cluster while one node revokes a token.
#[derive(Clone, Copy)]
pub(super) enum Disruption {
    None,
    LostPush,
    Partition { length_ms: u64 },
}

pub(super) struct IdleCase {
    /// The name in JSON output.
    pub key: &'static str,
    pub label: &'static str,
    pub disruption: Disruption,
}

pub(super) const IDLE_CASES: [IdleCase; 5] = [
    IdleCase { key: "idle", label: "Idle", disruption: Disruption::None },
    IdleCase { key: "lost_push", label: "Idle, push lost", disruption: Disruption::LostPush },
    IdleCase {
        key: "partition_2s",
        label: "Partition of 2 s",
        disruption: Disruption::Partition { length_ms: 2_000 },
    },
    IdleCase {
        key: "partition_2m",
        label: "Partition of 2 min",
        disruption: Disruption::Partition { length_ms: 120_000 },
    },
    IdleCase {
        key: "partition_1h",
        label: "Partition of 1 h",
        disruption: Disruption::Partition { length_ms: 3_600_000 },
    },
];

impl Disruption {
    /// Takes one sample. The time counts from the heal of a partition, and otherwise from the response.
    pub(super) fn sample_ms(self, nodes: usize, seed: u64) -> Result<u64> {
        let outage_ms = match self {
            Disruption::None => None,
            Disruption::LostPush => Some(plan::PUSH_OUTAGE_MS),
            Disruption::Partition { length_ms } => Some(length_ms),
        };
        let (verdict, probe) = run(&plan::idle(nodes, outage_ms, seed))?;

        let sample_ms = match self {
            Disruption::None | Disruption::LostPush => probe.revocations_ms().pop(),
            Disruption::Partition { .. } => verdict.converged_ms,
        };
        sample_ms.with_context(|| format!("run {seed} produced no sample"))
    }
}

/// Runs a plan until its nodes have converged. Fails if they do not, or if there was nothing to measure.
pub(super) fn run(plan: &Plan) -> Result<(Verdict, ReplicationProbe)> {
    let mut probe = ReplicationProbe::default();
    let verdict = core_mode::run_measurement(plan, &mut probe);

    let seed = plan.seed;
    if let Some(failure) = &verdict.failure {
        bail!("run {seed}: {}: {}", failure.check, failure.what);
    }
    ensure!(verdict.converged_ms.is_some(), "run {seed}: the nodes did not converge");
    ensure!(!probe.revocations_ms().is_empty(), "run {seed}: no revocation reached every node");
    Ok((verdict, probe))
}
