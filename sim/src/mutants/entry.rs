//! The catalogue entry of a mutant, including the run in which a check detects it.

use crate::active_mutant::ActiveMutant;
use crate::plan::Plan;

/// The description of one mutant.
#[derive(Clone, Copy, Debug)]
pub struct CatalogueEntry {
    /// The name on the command line.
    pub name: &'static str,
    pub planted: ActiveMutant,
    /// The effect of the bug.
    pub does: &'static str,
    /// The source of the rule that the mutant violates: a standard, the formal model of the dotted store, the design,
    /// or a project guarantee that a check enforces.
    pub source: &'static str,
    pub shown: DetectionMethod,
}

/// The kind of run in which a check detects a mutant.
#[derive(Clone, Copy, Debug)]
pub enum DetectionMethod {
    /// This seed detected the bug in core mode when the entry was written, so a short search begins with it. If
    /// `sim/tests/shrunk/` has a plan for the mutant, the tests replay that instead, and do not run the seed.
    BySeeds(u64),
    /// Like [`BySeeds`](Self::BySeeds), in turmoil mode.
    ByTurmoilSeeds(u64),
    /// A dedicated scenario detects the mutant in core mode. No seeds are searched.
    ByPlan(&'static DirectedScenario),
    /// A dedicated scenario detects the mutant in turmoil mode. No seeds are searched.
    InTurmoil(&'static DirectedScenario),
}

/// A scenario file that reproduces the history needed to detect a mutant.
#[derive(Debug)]
pub struct DirectedScenario {
    pub file: &'static str,
    pub(super) text: &'static str,
}

impl DirectedScenario {
    pub fn plan(&self) -> Plan {
        Plan::parse(self.file, self.text).expect("a test runs every scenario and every regression")
    }
}

impl CatalogueEntry {
    /// The mutant's dedicated scenario, or `None` if it has a recorded seed.
    pub(crate) fn directed_scenario(&self) -> Option<&'static DirectedScenario> {
        match self.shown {
            DetectionMethod::BySeeds(_) | DetectionMethod::ByTurmoilSeeds(_) => None,
            DetectionMethod::ByPlan(scenario) | DetectionMethod::InTurmoil(scenario) => Some(scenario),
        }
    }
}
