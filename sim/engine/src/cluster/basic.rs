//! A basic cluster simulation with a fixed set of faults. Its plans are [`Script`]s.

use super::simulation::SimulationKind;
use super::{CallOf, Script, Simulation, System};
use crate::world::{Bug, Inspection, Reseed, RunMode, Verdict, World};

/// A simulation with a fixed set of four kinds of fault and no liveness check. Prefer [`Simulation`], which runs the
/// same systems and reads the same plan files.
///
/// Its random draws never change, so a saved seed or plan keeps its result.
#[derive(Clone, Debug)]
pub struct Cluster<S>(Simulation<S>);

impl<S> Cluster<S> {
    /// Creates the simulated world for this system, with no mutant enabled.
    pub fn new(system: S) -> Cluster<S> {
        Cluster(Simulation { kind: SimulationKind::Basic, ..Simulation::new(system) })
    }
}

impl<S: System> World for Cluster<S> {
    type Plan = Script<CallOf<S>>;

    fn program(&self) -> &str {
        S::PROGRAM
    }

    fn name(&self) -> &str {
        "cluster"
    }

    fn bugs(&self) -> Vec<Bug> {
        S::BUGS.to_vec()
    }

    fn bug(&self) -> Option<&str> {
        self.0.mutant
    }

    fn with_bug(&self, name: Option<&str>) -> Option<Cluster<S>> {
        self.0.with_bug(name).map(Cluster)
    }

    fn draw(&self, seed: u64) -> Self::Plan {
        Script::generate(seed, |rng| self.0.system.draw(rng))
    }

    fn run(&self, plan: &Self::Plan, mode: RunMode) -> Verdict {
        self.0.run(&plan.into(), mode)
    }

    fn inspect(&self, plan: &Self::Plan, reseed: Option<Reseed>) -> Inspection {
        self.0.inspect(&plan.into(), reseed)
    }
}
