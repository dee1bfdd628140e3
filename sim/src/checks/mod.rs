//! The invariants that every run must satisfy, in folders by subject. Each is declared beside its check, and
//! listed in `registry.rs`. A check reads observations or the state of the cluster, and changes no node.

pub(crate) mod audit;
pub mod availability;
pub(crate) mod credentials;
mod end;
pub(crate) mod execution;
pub mod gossip;
mod healed;
pub(crate) mod integrations;
mod invariant;
pub(crate) mod keys;
mod kinds;
mod log;
pub(crate) mod membership;
mod operator;
mod registry;
mod replicas;
pub mod replication;
mod replication_log;
pub mod runtime;
mod samples;
pub(crate) mod storage;
pub(crate) mod workload;

use anyhow::Result;
pub use symbolon_engine::Failure;

pub use end::{FinalState, IdleTraffic, RunEnd};
pub(crate) use healed::HealedCluster;
pub use invariant::{Evidence, Invariant, OnlyIn, Violation};
pub use kinds::KindSet;
pub use log::{CallLog, LoggedCall};
pub use registry::INVARIANTS;
pub(crate) use registry::statement;
pub use replicas::{ReplicaHosts, Scene};
pub(crate) use replication::convergence::{describe_differences, same_entries};
pub(crate) use replication_log::ReplicationLog;
pub(crate) use samples::Samples;

use crate::client::Call;
use crate::coverage::NamedCounters;
use crate::observation::{DiskContinuity, Moment, Observation};
use crate::plan::{KeyedRng, Plan};

/// The check of an invariant that follows the events of a run. Each method fails with a description of what is wrong.
pub trait Check {
    /// The kinds of observations that [`Check::observe`] is called for.
    fn observed_kinds(&self) -> KindSet {
        KindSet::NONE
    }

    /// Checks one observation of the run.
    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let _ = (moment, observation);
        Ok(())
    }

    /// Checks a call that has just succeeded, the last one in the log.
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let _ = (moment, last, log);
        Ok(())
    }

    /// Checks a call that has just failed. `why` is the error as the caller received it.
    fn rejected(&mut self, moment: Moment<'_>, call: &Call, why: &str) -> Result<()> {
        let _ = (moment, call, why);
        Ok(())
    }

    /// Checks the final state of the run.
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let _ = (end, log);
        Ok(())
    }

    /// The number of cases in which this check could have failed. Only some checks count them.
    fn verdicts(&self) -> u64 {
        0
    }

    /// The number of cases that this check did not judge, by the event that exempted them.
    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// Describes a delivery or key rotation that was still due at the end of the run, and has not been observed since.
    fn outstanding(&self) -> Option<String> {
        None
    }
}

/// The random key that decides whether core mode encrypts the frames of a run.
const SCAN_RNG_KEY: u64 = 60;
/// It does so in all strict plans, and in this many per thousand lenient ones, such as generated plans.
const FRAME_SCAN_PERMILLE: u64 = 5;

/// Whether core mode encrypts the frames of this plan as real nodes do, so that they can be searched for secrets.
pub(crate) fn scans_frames(plan: &Plan) -> bool {
    runs_slow_checks(plan)
        && (!plan.forgiving || KeyedRng::new(plan.seed, SCAN_RNG_KEY).permille(FRAME_SCAN_PERMILLE))
}

/// Whether to run the checks that decode every frame or audit entry, or load a whole disk.
pub(crate) fn runs_slow_checks(plan: &Plan) -> bool {
    !plan.omit_slow_checks
}

pub struct Checks {
    all: Vec<(&'static Invariant, Box<dyn Check>)>,
    /// For each kind of observations, the indices into `all` of the checks that watch that kind.
    checks_by_kind: [Vec<usize>; KindSet::COUNT],
    log: CallLog,
    /// True once the nodes have converged or the convergence deadline has passed. The final checks use the state at
    /// that time.
    is_final: bool,
    failure: Option<Failure>,
}

impl Checks {
    pub fn new(plan: &Plan) -> Checks {
        let mut checks = Checks {
            all: Vec::new(),
            checks_by_kind: Default::default(),
            log: CallLog::default(),
            is_final: false,
            failure: None,
        };
        for invariant in INVARIANTS {
            if let Some(new_observer) = invariant.observer {
                checks.add(invariant, new_observer(plan));
            }
        }
        checks
    }

    /// Adds a check after all others. Its errors violate this invariant.
    pub(crate) fn add(&mut self, invariant: &'static Invariant, check: Box<dyn Check>) {
        for kind in (0..KindSet::COUNT).filter(|kind| check.observed_kinds().contains(*kind)) {
            self.checks_by_kind[kind].push(self.all.len());
        }
        self.all.push((invariant, check));
    }

    /// Passes an observation to all checks that watch its kind. Only the first failure is kept.
    pub fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) {
        if self.failure.is_some() {
            return;
        }
        match observation {
            // Calls that are answered after the final state was taken are ignored: that state may lack their changes.
            Observation::CallSucceeded { .. } if self.is_final => return,
            Observation::CallSucceeded { call, asked_ms, heard } => {
                self.log.record_call(moment, call, heard, *asked_ms);
                return self.check_last_call(moment);
            }
            Observation::Booted { view, disk } => {
                if *disk == DiskContinuity::Broken {
                    self.log.record_disk_loss(moment);
                }
                self.log.record_view(moment, view);
            }
            Observation::Published { after, .. } => self.log.record_view(moment, after),
            _ => {}
        }
        for index in &self.checks_by_kind[KindSet::from_observation(observation).index()] {
            let (invariant, check) = &mut self.all[*index];
            if let Err(problem) = check.observe(moment, observation) {
                self.failure = Some(invariant.violation(problem).on(moment.node).into_failure(moment.at_ms));
                return;
            }
        }
    }

    fn check_last_call(&mut self, moment: Moment<'_>) {
        self.run_all(moment.at_ms, Some(moment.node), |check, log| {
            log.calls().next_back().map_or(Ok(()), |last| check.heard(moment, last, log))
        });
    }

    /// Passes a failed call to all checks.
    pub(crate) fn observe_rejection(&mut self, moment: Moment<'_>, call: &Call, why: &str) {
        self.run_all(moment.at_ms, Some(moment.node), |check, _| check.rejected(moment, call, why));
    }

    /// Marks the current state of the nodes as the one that the final checks use.
    pub(crate) fn mark_final_state(&mut self) {
        self.is_final = true;
    }

    /// Runs all checks on the final state.
    pub fn check_final_state(&mut self, end: &RunEnd<'_>) {
        self.run_all(end.at_ms, None, |check, log| check.end(end, log));
    }

    /// Calls each check until one fails, unless the run has failed already.
    fn run_all(&mut self, at_ms: u64, node: Option<usize>, call: impl Fn(&mut dyn Check, &CallLog) -> Result<()>) {
        if self.failure.is_some() {
            return;
        }
        self.failure = self.all.iter_mut().find_map(|(invariant, check)| {
            let problem = call(check.as_mut(), &self.log).err()?;
            Some(Violation { node, ..invariant.violation(problem) }.into_failure(at_ms))
        });
    }

    /// Records a violation that none of the observers found. Only the first failure is kept.
    pub(crate) fn record_violation(&mut self, at_ms: u64, violation: Violation) {
        self.failure.get_or_insert(violation.into_failure(at_ms));
    }

    /// Adds the verdicts and exemptions of all checks to the run's counters.
    pub(crate) fn count_verdicts(&self, tally: &NamedCounters) {
        for (invariant, check) in &self.all {
            tally.add_verdicts(invariant.name, check.verdicts());
            for (reason, count) in check.exemptions() {
                tally.add_exempt(invariant.name, reason, count);
            }
        }
    }

    /// The first delivery that a check still waits for, as the violation that its absence would be.
    pub(crate) fn pending_delivery(&self) -> Option<Violation> {
        self.all.iter().find_map(|(invariant, check)| Some(invariant.violation(check.outstanding()?)))
    }

    pub(crate) fn log(&self) -> &CallLog {
        &self.log
    }

    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }
}
