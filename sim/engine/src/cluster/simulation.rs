//! The simulated cluster as a [`World`], with its settings.

use super::run::{RecordingMode, run};
use super::system::has_requests;
use super::{CallOf, FaultMix, Schedule, System, branch, explanation};
use crate::history::RunDetails;
use crate::panics::without_panic_output;
use crate::search::{Branch, Exploration};
use crate::span::Span;
use crate::world::{Bug, Build, Inspection, Reseed, RunMode, Verdict, World};

/// A cluster of a system's nodes, with simulated network, clocks and disks.
///
/// A run injects the faults of its plan, ends them all, and then requires the cluster to recover; see [`Liveness`].
#[derive(Clone, Debug)]
pub struct Simulation<S> {
    pub(super) system: S,
    pub(super) mutant: Option<&'static str>,
    pub(super) mix: FaultMix,
    pub(super) liveness: Liveness,
    pub(super) build: Build,
}

/// How the cluster must recover after all faults have ended. There are three phases: the nodes converge without
/// requests; every node answers a [probe](System::probe), and at least one probe succeeds; the nodes converge again,
/// and their agreement lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Liveness {
    /// The time limit of each phase. The default is 30 s.
    pub deadline: Span,
    /// The time after which a node that has not answered receives another probe. The default is 500 ms.
    pub retry: Span,
    /// How long the final agreement must last. The default is 1 s.
    pub stable_for: Span,
    /// Whether the first phase applies. Set it to false if replicas catch up only when clients send requests.
    pub converges_when_idle: bool,
}

impl Default for Liveness {
    fn default() -> Liveness {
        Liveness {
            deadline: Span::from_ms(30_000),
            retry: Span::from_ms(500),
            stable_for: Span::from_ms(1000),
            converges_when_idle: true,
        }
    }
}

impl<S> Simulation<S> {
    /// Creates the simulation of a system, with the default settings and without a mutant.
    pub fn new(system: S) -> Simulation<S> {
        let (mix, liveness, build) = Default::default();
        Simulation { system, mutant: None, mix, liveness, build }
    }

    /// Configures the plans that seeds generate. Times are limited to 400 days.
    #[must_use]
    pub fn with_faults(mut self, configure: impl FnOnce(&mut FaultMix)) -> Simulation<S> {
        configure(&mut self.mix);
        self.mix.apply_limits();
        self
    }

    /// Configures the liveness checks. Times are limited to 400 days.
    #[must_use]
    pub fn with_liveness(mut self, configure: impl FnOnce(&mut Liveness)) -> Simulation<S> {
        configure(&mut self.liveness);
        let Liveness { deadline, retry, stable_for, .. } = &mut self.liveness;
        [deadline, retry, stable_for].into_iter().for_each(|span| *span = span.clamp_to_max());
        self
    }
}

impl<S: System> Simulation<S> {
    /// The mix, without requests if the system has none.
    fn fault_mix(&self) -> FaultMix {
        FaultMix { call: if has_requests::<S>() { self.mix.call } else { 0 }, ..self.mix.clone() }
    }
}

impl<S: System> World for Simulation<S> {
    type Plan = Schedule<CallOf<S>>;

    fn program(&self) -> &str {
        S::PROGRAM
    }

    fn name(&self) -> &str {
        "simulation"
    }

    fn bugs(&self) -> Vec<Bug> {
        S::BUGS.to_vec()
    }

    fn bug(&self) -> Option<&str> {
        self.mutant
    }

    fn with_bug(&self, name: Option<&str>) -> Option<Simulation<S>> {
        let bug = match name {
            Some(name) => Some(S::BUGS.iter().find(|bug| bug.name == name)?.name),
            None => None,
        };
        Some(Simulation { mutant: bug, ..self.clone() })
    }

    fn build(&self) -> Build {
        self.build.clone()
    }

    fn draw(&self, seed: u64) -> Self::Plan {
        self.fault_mix().generate_plan(seed, &|rng| self.system.draw(rng))
    }

    fn run(&self, plan: &Self::Plan, mode: RunMode) -> Verdict {
        let (record, reseed) = match mode {
            RunMode::Plain => (RecordingMode::Nothing, None),
            RunMode::WithHistory => (RecordingMode::History, None),
            RunMode::Stepwise => (RecordingMode::Trace, None),
            RunMode::Reseeded(reseed) => (RecordingMode::Nothing, Some(reseed)),
        };
        run(self, plan, record, reseed).verdict
    }

    fn inspect(&self, plan: &Self::Plan, reseed: Option<Reseed>) -> Inspection {
        let finished = run(self, plan, RecordingMode::History, reseed);
        let Some(log) = finished.log else { return Inspection::new(finished.verdict, RunDetails::default()) };
        let rerun = |plan: &Self::Plan| {
            without_panic_output(|| run(self, plan, RecordingMode::Nothing, reseed)).verdict.failure
        };
        let explanation = explanation::explain_failure(plan, &finished.verdict, &log, rerun);
        Inspection { verdict: finished.verdict, details: log.details, story: explanation, warnings: Vec::new() }
    }

    fn explore(&self, plan: &Self::Plan) -> Exploration {
        let finished = run(self, plan, RecordingMode::Coverage, None);
        let mut exploration = finished.exploration.unwrap_or_default();
        exploration.verdict = finished.verdict;
        exploration
    }

    fn branch(&self, from: &Branch<'_, Self::Plan>) -> Option<Self::Plan> {
        branch::branch_plan(from, &self.fault_mix(), &|rng| self.system.draw(rng))
    }
}
