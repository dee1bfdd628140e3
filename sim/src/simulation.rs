//! The simulated worlds as the engine runs them: their seeds, their planted bugs, and the build that they belong to.

use std::sync::OnceLock;

use clap::ValueEnum;
use symbolon_engine::fleet::{STEPS_MISSING_TARGET, STEPS_TOTAL};
use symbolon_engine::search::{Branch, Exploration, Outline};
use symbolon_engine::shrink::Bound;
use symbolon_engine::{Bug, Build, Inspection, KeyedRng, Reseed, RunMode, Step};

use crate::coverage::Situation;
use crate::guidance::{Probe, outline};
use crate::mutants::CATALOGUE;
use crate::plan::patterns::Origin;
use crate::plan::{
    Plan, branch, draw, draw_admin_race, draw_busy, draw_candidate, draw_codes, draw_everyday, draw_everyday_http,
    draw_mixed, draw_race, draw_recoveries,
};
use crate::worlds::core_mode::{self, Planted};
use crate::worlds::{Cannot, turmoil_mode};

/// Characters of a hash that are shown to people.
const SHORT: usize = 12;

/// A simulated world, fast enough for many seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum World {
    /// The state machine alone, with simulated network, disks and clocks.
    #[value(name = "core", alias = "quick")]
    Quick,
    /// The production node on a simulated network.
    #[value(name = "turmoil", alias = "whole")]
    Whole,
}

/// A simulated world, perhaps with a planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Simulation {
    pub world: World,
    /// The bug.
    pub planted: Option<Planted>,
}

impl World {
    /// This world with a bug, or without one.
    pub fn with(self, planted: Option<Planted>) -> Simulation {
        Simulation { world: self, planted }
    }

    /// The name on the command line.
    pub fn mode(self) -> &'static str {
        match self {
            World::Quick => "core",
            World::Whole => "turmoil",
        }
    }

    /// Converts a name in JSON output to the name on the command line. An unknown name is returned unchanged.
    pub fn mode_of(name: &str) -> &str {
        match [World::Quick, World::Whole].into_iter().find(|world| world.name() == name) {
            Some(world) => world.mode(),
            None => name,
        }
    }

    /// The name in JSON output, which the command line also accepts.
    pub fn name(self) -> &'static str {
        match self {
            World::Quick => "quick",
            World::Whole => "whole",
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
        self.world.mode()
    }

    fn bugs(&self) -> Vec<Bug> {
        CATALOGUE.iter().map(|member| Bug { name: member.name, does: member.does }).collect()
    }

    fn bug(&self) -> Option<&str> {
        self.planted.map(Planted::name)
    }

    fn with_bug(&self, name: Option<&str>) -> Option<Simulation> {
        Some(self.world.with(name.map(str::parse).transpose().ok()?))
    }

    fn arguments(&self) -> Vec<String> {
        let world = ["--world", self.world.mode()];
        let bug = self.planted.map(|planted| ["--bug", planted.name()]);
        world.into_iter().chain(bug.into_iter().flatten()).map(str::to_owned).collect()
    }

    fn build(&self) -> Build {
        build()
    }

    fn situations(&self) -> Vec<&'static str> {
        Situation::of_seeds().map(Situation::name).collect()
    }

    fn bound(&self) -> Bound {
        match self.world {
            World::Quick => Bound::QUICK,
            World::Whole => Bound::SLOW,
        }
    }

    /// The last digits of the seed select the family of the plan; see `docs/internals/simulation.md`.
    fn draw(&self, seed: u64) -> Plan {
        let plan = match self.world {
            _ if seed % 30 == 19 => draw_admin_race(seed, self.world == World::Whole),
            _ if seed % 10 == 9 => draw_race(seed, self.world == World::Whole),
            _ if matches!(seed % 10, 1 | 2 | 4 | 6 | 7) => draw_mixed(seed, self.world == World::Whole),
            World::Quick if seed % 10 == 5 => draw_everyday(seed),
            _ if seed % 20 == 13 => draw_codes(seed),
            _ if seed % 100 == 48 => draw_recoveries(seed),
            World::Quick => draw(seed),
            World::Whole if seed % 10 == 5 => draw_everyday_http(seed),
            World::Whole => draw_busy(seed),
        };
        Plan {
            origin: self.origin(),
            sqlite: self.world == World::Whole && (plan.has_workload() || seed.count_ones() % 2 == 1),
            ..plan
        }
    }

    fn unsupported(&self, file: &str, plan: &Plan) -> Option<String> {
        let Cannot { line, problem } = match self.world {
            World::Quick => core_mode::cannot(plan),
            World::Whole => turmoil_mode::cannot(plan),
        }?;
        Some(format!("{file}:{line}: {problem}"))
    }

    fn run(&self, plan: &Plan, how: RunMode) -> symbolon_engine::Verdict {
        let (verdict, steps) = match self.world {
            World::Quick => core_mode::play(plan, self.planted, how),
            World::Whole => {
                let outcome = turmoil_mode::play(plan, self.planted, how);
                (outcome.verdict, outcome.steps)
            }
        };
        engine_verdict(verdict, steps)
    }

    fn inspect(&self, plan: &Plan, reseed: Option<Reseed>) -> Inspection {
        let mut verdict = match self.world {
            World::Quick => core_mode::inspect(plan, self.planted, reseed),
            World::Whole => turmoil_mode::inspect(plan, self.planted, reseed),
        };
        let details = std::mem::take(&mut verdict.details);
        Inspection::new(engine_verdict(verdict, Vec::new()), details)
    }

    fn explore(&self, plan: &Plan) -> Exploration {
        let probe = Probe::new(plan);
        let run = if self.world == World::Quick { core_mode::run_with_check } else { turmoil_mode::run_with_check };
        let verdict = run(plan, self.planted, "coverage", Box::new(probe.clone()));
        probe.finish(engine_verdict(verdict, Vec::new()))
    }

    fn branch(&self, from: &Branch<'_, Plan>) -> Option<Plan> {
        Some(Plan { origin: self.origin(), ..branch(from, self.world == World::Whole) })
    }

    fn outline(&self, plan: &Plan) -> Outline {
        outline(plan, self.world == World::Whole)
    }

    fn candidate(&self, seed: u64, rng: KeyedRng) -> Plan {
        Plan { origin: self.origin(), ..draw_candidate(seed, rng, self.world == World::Whole) }
    }
}

impl Simulation {
    fn origin(&self) -> Origin {
        Origin { is_turmoil: self.world == World::Whole, planted: self.planted }
    }
}

/// Converts the result of a run to the engine's type.
fn engine_verdict(verdict: core_mode::Verdict, steps: Vec<Step>) -> symbolon_engine::Verdict {
    let reached = Situation::ALL.iter().map(|situation| (situation.name(), verdict.coverage.times(*situation)));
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

/// The commit and the lock file of this build. Both are fixed when the testbed is built, so nothing is read from the machine that it runs on.
pub fn build() -> Build {
    let commit = COMMIT.get().copied().unwrap_or("unknown");
    let lock = blake3::hash(include_bytes!("../../Cargo.lock")).to_string();
    Build { commit: commit.get(..SHORT).unwrap_or(commit).to_owned(), lock: lock[..SHORT].to_owned() }
}
