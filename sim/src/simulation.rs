//! Connects the simulated modes to the engine: plan generation, mutants and build identification.

use std::sync::OnceLock;

use clap::ValueEnum;
use symbolon_engine::search::{Branch, Exploration, PlanOutline};
use symbolon_engine::seed_runner::{STEPS_MISSING_TARGET, STEPS_TOTAL};
use symbolon_engine::shrink::ShrinkLimits;
use symbolon_engine::{Bug, Build, Inspection, KeyedRng, Reseed, RunMode, TraceStep};

use crate::active_mutant::ActiveMutant;
use crate::coverage::Situation;
use crate::generators::{
    branch_plan, generate, generate_admin_race, generate_candidate, generate_code_redemptions, generate_integrations,
    generate_mixed, generate_race, generate_recoveries, generate_replacements, generate_scripted,
    generate_scripted_http, generate_with_load,
};
use crate::guidance::{CoverageProbe, outline};
use crate::modes::{UnsupportedPlan, core_mode, turmoil_mode};
use crate::mutants::CATALOGUE;
use crate::plan::Plan;
use crate::plan::patterns::PlanOrigin;
use crate::runner::phases;

/// The number of hash characters that reports show.
const SHORT_HASH_LEN: usize = 12;

/// A simulation mode that is fast enough to run many seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SimulationMode {
    /// The state machine alone, with simulated network, disks and clocks.
    #[value(name = "core", alias = "quick")]
    Quick,
    /// The production node on a simulated network.
    #[value(name = "turmoil", alias = "whole")]
    Whole,
}

/// A simulated mode with an optional mutant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Simulation {
    pub world: SimulationMode,
    /// The active mutant, if any.
    pub planted: Option<ActiveMutant>,
}

impl SimulationMode {
    /// Combines this mode with an optional mutant.
    pub fn with_mutant(self, mutant: Option<ActiveMutant>) -> Simulation {
        Simulation { world: self, planted: mutant }
    }

    /// The name on the command line.
    pub fn cli_name(self) -> &'static str {
        match self {
            SimulationMode::Quick => "core",
            SimulationMode::Whole => "turmoil",
        }
    }

    /// Converts a name in JSON output to the name on the command line. An unknown name is returned unchanged.
    pub fn cli_name_for(name: &str) -> &str {
        match [SimulationMode::Quick, SimulationMode::Whole].into_iter().find(|world| world.name() == name) {
            Some(world) => world.cli_name(),
            None => name,
        }
    }

    /// The name in JSON output, which the command line also accepts.
    pub fn name(self) -> &'static str {
        match self {
            SimulationMode::Quick => "quick",
            SimulationMode::Whole => "whole",
        }
    }
}

impl symbolon_engine::World for Simulation {
    type Plan = Plan;

    fn program(&self) -> &str {
        "symbolon-sim"
    }

    fn name(&self) -> &str {
        self.world.name()
    }

    fn mode_name(&self) -> &str {
        self.world.cli_name()
    }

    fn bugs(&self) -> Vec<Bug> {
        CATALOGUE.iter().map(|member| Bug { name: member.name, does: member.does }).collect()
    }

    fn bug(&self) -> Option<&str> {
        self.planted.map(ActiveMutant::name)
    }

    fn with_bug(&self, name: Option<&str>) -> Option<Simulation> {
        Some(self.world.with_mutant(name.map(str::parse).transpose().ok()?))
    }

    fn arguments(&self) -> Vec<String> {
        let world = ["--world", self.world.cli_name()];
        let bug = self.planted.map(|mutant| ["--bug", mutant.name()]);
        world.into_iter().chain(bug.into_iter().flatten()).map(str::to_owned).collect()
    }

    fn build(&self) -> Build {
        build_info()
    }

    fn situations(&self) -> Vec<&'static str> {
        Situation::reachable_by_seeds().map(Situation::name).collect()
    }

    fn bound(&self) -> ShrinkLimits {
        match self.world {
            SimulationMode::Quick => ShrinkLimits::QUICK,
            SimulationMode::Whole => ShrinkLimits::SLOW,
        }
    }

    /// The last digits of the seed select the family of the plan; see `docs/internals/simulation.md`.
    fn draw(&self, seed: u64) -> Plan {
        let plan = match self.world {
            _ if seed % 30 == 19 => generate_admin_race(seed, self.world == SimulationMode::Whole),
            _ if seed % 10 == 9 => generate_race(seed, self.world == SimulationMode::Whole),
            _ if matches!(seed % 10, 1 | 2 | 4 | 6 | 7) => generate_mixed(seed, self.world == SimulationMode::Whole),
            SimulationMode::Quick if seed % 10 == 5 => generate_scripted(seed),
            _ if seed % 20 == 13 => generate_code_redemptions(seed),
            _ if seed % 100 == 48 => generate_recoveries(seed),
            _ if matches!(seed % 100, 20 | 40 | 43 | 60 | 80) => generate_replacements(seed),
            SimulationMode::Quick => generate(seed),
            SimulationMode::Whole if seed % 10 == 5 => generate_scripted_http(seed),
            SimulationMode::Whole if seed % 10 == 8 => generate_integrations(seed),
            SimulationMode::Whole => generate_with_load(seed),
        };
        Plan {
            origin: self.origin(),
            sqlite: self.world == SimulationMode::Whole && (plan.has_workload() || seed.count_ones() % 2 == 1),
            ..plan
        }
    }

    fn unsupported(&self, file: &str, plan: &Plan) -> Option<String> {
        let UnsupportedPlan { line, problem } = match self.world {
            SimulationMode::Quick => core_mode::find_unsupported(plan),
            SimulationMode::Whole => turmoil_mode::find_unsupported(plan),
        }?;
        Some(format!("{file}:{line}: {problem}"))
    }

    fn run(&self, plan: &Plan, run_mode: RunMode) -> symbolon_engine::Verdict {
        let (verdict, steps) = match self.world {
            SimulationMode::Quick => core_mode::run_plan(plan, self.planted, run_mode),
            SimulationMode::Whole => {
                let outcome = turmoil_mode::run_in_mode(plan, self.planted, run_mode);
                (outcome.verdict, outcome.steps)
            }
        };
        engine_verdict(verdict, steps)
    }

    fn inspect(&self, plan: &Plan, reseed: Option<Reseed>) -> Inspection {
        let mut verdict = match self.world {
            SimulationMode::Quick => core_mode::inspect_plan(plan, self.planted, reseed),
            SimulationMode::Whole => turmoil_mode::inspect(plan, self.planted, reseed),
        };
        let details = std::mem::take(&mut verdict.details);
        Inspection::new(engine_verdict(verdict, Vec::new()), details)
    }

    fn explore(&self, plan: &Plan) -> Exploration {
        let probe = CoverageProbe::new(plan);
        let run = if self.world == SimulationMode::Quick {
            core_mode::run_with_check
        } else {
            turmoil_mode::run_with_check
        };
        let verdict = run(plan, self.planted, "coverage", Box::new(probe.clone()));
        probe.finish(engine_verdict(verdict, Vec::new()))
    }

    fn branch(&self, from: &Branch<'_, Plan>) -> Option<Plan> {
        Some(Plan { origin: self.origin(), ..branch_plan(from, self.world == SimulationMode::Whole) })
    }

    fn outline(&self, plan: &Plan) -> PlanOutline {
        outline(plan, self.world == SimulationMode::Whole)
    }

    fn candidate(&self, seed: u64, rng: KeyedRng) -> Plan {
        Plan { origin: self.origin(), ..generate_candidate(seed, rng, self.world == SimulationMode::Whole) }
    }
}

impl Simulation {
    fn origin(&self) -> PlanOrigin {
        PlanOrigin { is_turmoil: self.world == SimulationMode::Whole, planted: self.planted }
    }
}

/// Converts the result of a run to the engine's type.
fn engine_verdict(verdict: phases::Verdict, steps: Vec<TraceStep>) -> symbolon_engine::Verdict {
    let reached = Situation::ALL.iter().map(|situation| (situation.name(), verdict.coverage.hit_count(*situation)));
    let counted = [(STEPS_TOTAL, verdict.steps.total), (STEPS_MISSING_TARGET, verdict.steps.missing_target)];
    symbolon_engine::Verdict {
        reached: reached.chain(counted).collect(),
        failure: verdict.failure,
        trace: verdict.trace,
        counts: verdict.counts,
        converged_ms: verdict.converged_ms,
        history: verdict.history,
        steps,
    }
}

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Sets the commit that [`build`] reports, which is otherwise `unknown`. Only the first call has an effect. The binary
/// supplies it, so that a new commit does not rebuild this library.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// The commit and lock file hash of this build. Both are fixed at compile time, so nothing is read from the host.
pub fn build_info() -> Build {
    let commit = COMMIT.get().copied().unwrap_or("unknown");
    let lock = blake3::hash(include_bytes!("../../Cargo.lock")).to_string();
    Build {
        commit: commit.get(..SHORT_HASH_LEN).unwrap_or(commit).to_owned(),
        lock: lock[..SHORT_HASH_LEN].to_owned(),
    }
}

// Released names.
#[doc(hidden)]
pub use self::{SimulationMode as World, build_info as build};
