//! Measures the costs of one run. The meter observes the run like a check, and changes nothing.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use anyhow::Result;
use serde::Deserialize;
use symbolon_core::replica::CallId;
use symbolon_core::state::View;

use crate::checks::{Check, KindSet, same_entries};
use crate::observation::{Moment, Observation};
use crate::plan::Plan;
use crate::runner::Verdict;

/// Nothing is measured before this time, so that a plan can create its users and apps.
const SETUP_MS: u64 = 20_000;

/// A cost of a run, summed over its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Figure {
    /// Gossip requests.
    Rounds,
    /// The size of all frames.
    Bytes,
    /// Transactions on the disks.
    Commits,
    /// The time for which running nodes were not ready.
    UnreadyMs,
    /// The time for which running nodes had raised an alarm.
    AlarmMs,
    /// The time for which the running nodes did not all have the same changes and revocations.
    DivergedMs,
    /// The convergence times after the faults that no other fault overlapped.
    ConvergenceMs,
    /// The time that the replicas took to respond to clients.
    ResponseMs,
}

impl Figure {
    pub(super) const ALL: [Figure; 8] = [
        Figure::Rounds,
        Figure::Bytes,
        Figure::Commits,
        Figure::UnreadyMs,
        Figure::AlarmMs,
        Figure::DivergedMs,
        Figure::ConvergenceMs,
        Figure::ResponseMs,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Figure::Rounds => "rounds",
            Figure::Bytes => "bytes",
            Figure::Commits => "commits",
            Figure::UnreadyMs => "unready-ms",
            Figure::AlarmMs => "alarm-ms",
            Figure::DivergedMs => "diverged-ms",
            Figure::ConvergenceMs => "convergence-ms",
            Figure::ResponseMs => "response-ms",
        }
    }
}

/// The figures of one run.
#[derive(Clone, Copy, Default)]
pub(super) struct Costs([u64; Figure::ALL.len()]);

impl Costs {
    pub(super) fn get(&self, figure: Figure) -> u64 {
        self.0[figure as usize]
    }

    fn add(&mut self, figure: Figure, amount: u64) {
        self.0[figure as usize] += amount;
    }
}

/// A handle to the measurement, so that the caller can keep one while the run owns another.
#[derive(Clone)]
pub(super) struct CostMeter(Rc<RefCell<Measurement>>);

struct Measurement {
    costs: Costs,
    /// The latest view of each node that is running.
    views: Vec<Option<Arc<View>>>,
    /// The time up to which the durations have been added.
    measured_until_ms: u64,
    asked_ms: BTreeMap<CallId, u64>,
}

impl CostMeter {
    pub(super) fn new(plan: &Plan) -> CostMeter {
        CostMeter(Rc::new(RefCell::new(Measurement {
            costs: Costs::default(),
            views: vec![None; plan.nodes.len()],
            measured_until_ms: SETUP_MS,
            asked_ms: BTreeMap::new(),
        })))
    }

    pub(super) fn finish(self, verdict: &Verdict) -> Costs {
        let mut costs = self.0.borrow().costs;
        // A time that includes waiting for another fault would hide the short ones.
        for fault in verdict.convergence.iter().filter(|fault| fault.ended_ms >= SETUP_MS && !fault.overlapped) {
            costs.add(Figure::ConvergenceMs, fault.elapsed_ms);
        }
        costs
    }
}

impl Measurement {
    /// Adds the time since the previous observation to the conditions that were true meanwhile.
    fn advance(&mut self, at_ms: u64) {
        let elapsed_ms = at_ms.saturating_sub(self.measured_until_ms);
        if elapsed_ms == 0 {
            return;
        }
        self.measured_until_ms = at_ms;

        let running: Vec<&Arc<View>> = self.views.iter().flatten().collect();
        for view in &running {
            self.costs.add(Figure::UnreadyMs, elapsed_ms * u64::from(!view.readiness.is_ready()));
            self.costs.add(Figure::AlarmMs, elapsed_ms * u64::from(!view.readiness.alarms.is_empty()));
        }
        let agree = |one: &View, other: &View| one.cells.vector() == other.cells.vector() && same_entries(one, other);
        if running.array_windows().any(|[one, other]| !agree(one, other)) {
            self.costs.add(Figure::DivergedMs, elapsed_ms);
        }
    }
}

impl Check for CostMeter {
    fn observed_kinds(&self) -> KindSet {
        let states = KindSet::BOOTED | KindSet::PUBLISHED | KindSet::ENDED;
        states | KindSet::REQUESTED | KindSet::SENT | KindSet::WROTE | KindSet::ASKED | KindSet::ANSWERED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let mut measurement = self.0.borrow_mut();
        measurement.advance(moment.at_ms);

        match observation {
            Observation::Booted { view, .. } | Observation::Published { after: view, .. } => {
                measurement.views[moment.node] = Some(Arc::clone(view));
            }
            Observation::Ended => measurement.views[moment.node] = None,
            _ if moment.at_ms < SETUP_MS => {}
            Observation::Requested { .. } => measurement.costs.add(Figure::Rounds, 1),
            Observation::Sent(frame) => measurement.costs.add(Figure::Bytes, frame.len() as u64),
            Observation::Wrote(_) => measurement.costs.add(Figure::Commits, 1),
            Observation::Asked(call) => {
                measurement.asked_ms.insert(*call, moment.at_ms);
            }
            Observation::Answered { call, .. } => {
                if let Some(asked_ms) = measurement.asked_ms.remove(call) {
                    measurement.costs.add(Figure::ResponseMs, moment.at_ms - asked_ms);
                }
            }
            _ => {}
        }
        Ok(())
    }
}
