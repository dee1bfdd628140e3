//! Connects the simulated modes to the engine: plan generation, mutants and build identification.

use std::sync::OnceLock;

use symbolon_engine::history::{History, HistoryEvent};
use symbolon_engine::report::describe;
use symbolon_engine::report::story::Sentence;
use symbolon_engine::search::{Branch, Exploration, PlanOutline};
use symbolon_engine::seed_runner::{STEPS_MISSING_TARGET, STEPS_TOTAL};
use symbolon_engine::shrink::ShrinkLimits;
use symbolon_engine::{Bug, Build, Inspection, KeyedRng, Reseed, RunMode, TraceStep};

use crate::active_mutant::ActiveMutant;
use crate::checks::execution::WORLD;
use crate::checks::{INVARIANTS, Invariant, OnlyIn};
use crate::coverage::Situation;
use crate::generators::{
    branch_plan, generate, generate_admin_race, generate_audit_transfer, generate_candidate,
    generate_code_redemptions, generate_deliveries, generate_fault_pairs, generate_idle_partition,
    generate_integrations, generate_key_rotation, generate_key_stages, generate_late_results, generate_lookups,
    generate_mixed, generate_operator_commands, generate_partial_changes, generate_promise, generate_race,
    generate_recoveries, generate_replacements, generate_sequences, generate_with_load, runs_audit_transfer,
    runs_fault_pairs, runs_promise, with_aimed_faults, with_revocation, with_stalled_disk, with_timers_of_seed,
    with_variations,
};
use crate::guidance::{CoverageProbe, outline};
use crate::modes::{UnsupportedPlan, core_mode, turmoil_mode};
use crate::mutants::CATALOGUE;
pub use crate::plan::SimulationMode;
use crate::plan::patterns::PlanOrigin;
use crate::plan::{Plan, PlanItem, RECONNECT_MS, StepAction};
use crate::runner::actions::no_effect_warning;
use crate::runner::{FaultConvergence, phases};

/// The number of hash characters that reports show.
const SHORT_HASH_LEN: usize = 12;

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

    /// Whether the invariant is declared for this mode.
    pub fn checks(self, invariant: &Invariant) -> bool {
        match invariant.only_in {
            None => true,
            Some(OnlyIn::Core(_)) => self == SimulationMode::Core,
            Some(OnlyIn::Turmoil(_)) => self == SimulationMode::Turmoil,
        }
    }

    /// The name on the command line and in JSON output.
    pub fn name(self) -> &'static str {
        match self {
            SimulationMode::Core => "core",
            SimulationMode::Turmoil => "turmoil",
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
        let world = ["--world", self.world.name()];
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
            // Runs are shorter than in turmoil mode, but an event costs almost as much.
            SimulationMode::Core => ShrinkLimits { runs: ShrinkLimits::QUICK.runs, ..ShrinkLimits::SLOW },
            SimulationMode::Turmoil => ShrinkLimits::SLOW,
        }
    }

    fn invariant(&self, check: &str) -> Option<&'static str> {
        crate::checks::statement(check)
    }

    fn checked_invariants(&self, plan: &Plan, verdict: &symbolon_engine::Verdict) -> Vec<&'static str> {
        let has_workload = plan.has_workload();
        let checks = [
            ("expectation", plan.acts.iter().any(|act| matches!(act.what, PlanItem::Expect(_)))),
            ("convergence", verdict.converged_ms.is_some()),
            ("serving", true),
            ("freshness", true),
            ("one-way", plan.steps().any(|step| matches!(step.verb, StepAction::BlockInbound(_)))),
            ("vector", true),
            ("revocation", true),
            ("credentials", has_workload),
            ("edits", has_workload),
            ("requests", has_workload),
            ("authority", has_workload),
            ("readiness", true),
            ("availability", true),
        ];

        let is_in_mode = |name| INVARIANTS.iter().any(|it| it.name == name && self.world.checks(it));
        checks.into_iter().filter_map(|(name, applies)| (applies && is_in_mode(name)).then_some(name)).collect()
    }

    fn plan_kind(&self, plan: &Plan) -> Option<&'static str> {
        let seed = plan.story.strip_prefix("Generated from seed ")?.strip_suffix('.')?.parse().ok()?;
        // A saved plan keeps its story, although it may have been edited, or generated by another mode or build.
        (self.draw(seed).acts == plan.acts).then(|| self.family(seed).0)
    }

    fn actors(&self, plan: &Plan) -> Option<&'static str> {
        crate::workload::actors(plan)
    }

    fn fault_kind<'a>(&self, plan: &Plan, title: &'a str) -> &'a str {
        let fault = plan.steps().find(|step| step.verb.is_fault() && step.verb.title() == title);
        // The title differs from the plan's if the step resolved a pattern.
        match fault.map_or_else(|| title.split(' ').next().unwrap_or(title), |step| step.verb.key()) {
            // The rows of these faults do not contain their keys.
            "silence" => "drop packets",
            "clog" => "delay messages",
            "change-address" => "change the address",
            "share-address" => "route the address",
            "blackhole-links" => "blackhole",
            "forge" => "inject a frame",
            "boot-clock" => "restart with the clock off",
            key => key,
        }
    }

    fn draw(&self, seed: u64) -> Plan {
        let (family, generate) = self.family(seed);
        let plan = generate(seed, self.world == SimulationMode::Turmoil);
        let is_scripted = [LATE_RESULTS, LOOKUPS, PARTIAL_CHANGES, KEY_STAGES].contains(&family);
        if is_scripted || runs_fault_pairs(seed, self.world == SimulationMode::Turmoil) {
            // Any further fault would separate a pair, or change the outcome that a script expects.
            return Plan { origin: self.origin(), ..plan };
        }

        if runs_audit_transfer(seed, self.world == SimulationMode::Turmoil) {
            // A further restart would begin a full comparison, which hides a skipped entry.
            return Plan { origin: self.origin(), ..plan };
        }

        let plan = with_aimed_faults(with_variations(plan, self.world == SimulationMode::Turmoil));
        let plan = crate::generators::with_store_faults(plan, self.world == SimulationMode::Turmoil);
        let plan =
            crate::generators::with_caller_habits(with_revocation(plan), self.world == SimulationMode::Turmoil);
        Plan { origin: self.origin(), ..plan }
    }

    fn adopt(&self, plan: &mut Plan) {
        plan.mode = Some(self.world);
        plan.origin = self.origin();
    }

    fn refusal(&self, file: &str, plan: &Plan) -> Option<String> {
        let UnsupportedPlan { line, problem } = plan.acts.iter().find_map(core_mode::unsupported_expectation)?;
        (self.world == SimulationMode::Core).then(|| format!("{file}:{line}: {problem}"))
    }

    fn unsupported(&self, file: &str, plan: &Plan) -> Option<String> {
        let UnsupportedPlan { line, problem } = match self.world {
            SimulationMode::Core => core_mode::find_unsupported(plan),
            SimulationMode::Turmoil => turmoil_mode::find_unsupported(plan),
        }?;
        Some(format!("{file}:{line}: {problem}"))
    }

    fn warnings(&self, file: &str, plan: &Plan) -> Vec<String> {
        let ignored = match self.world {
            SimulationMode::Core => core_mode::ignored_keys(plan),
            SimulationMode::Turmoil => Vec::new(),
        };
        [mode_warnings(file, plan, self.world.name(), &ignored), plan.warnings(file)].concat()
    }

    fn run(&self, plan: &Plan, run_mode: RunMode) -> symbolon_engine::Verdict {
        let (verdict, steps) = match self.world {
            SimulationMode::Core => core_mode::run_plan(plan, self.planted, run_mode),
            SimulationMode::Turmoil => {
                let outcome = turmoil_mode::run_in_mode(plan, self.planted, run_mode);
                (outcome.verdict, outcome.steps)
            }
        };
        engine_verdict(verdict, steps)
    }

    fn inspect(&self, plan: &Plan, reseed: Option<Reseed>) -> Inspection {
        let mut verdict = match self.world {
            SimulationMode::Core => core_mode::inspect_plan(plan, self.planted, reseed),
            SimulationMode::Turmoil => turmoil_mode::inspect(plan, self.planted, reseed),
        };
        let details = std::mem::take(&mut verdict.details);
        let warnings = step_warnings(&verdict);

        let mut inspection = Inspection::new(engine_verdict(verdict, Vec::new()), details);
        inspection.warnings = warnings;
        if let Some(sentence) = inspection.verdict.history.as_deref().and_then(|history| explain_skew(plan, history))
        {
            // The failure remains the last sentence.
            inspection.story.insert(inspection.story.len().saturating_sub(1), sentence);
        }
        inspection
    }

    fn explore(&self, plan: &Plan) -> Exploration {
        let probe = CoverageProbe::new(plan);
        let run =
            if self.world == SimulationMode::Core { core_mode::run_with_check } else { turmoil_mode::run_with_check };
        let verdict = run(plan, self.planted, &WORLD, Box::new(probe.clone()));
        probe.finish(engine_verdict(verdict, Vec::new()))
    }

    fn branch(&self, from: &Branch<'_, Plan>) -> Option<Plan> {
        Some(Plan { origin: self.origin(), ..branch_plan(from, self.world == SimulationMode::Turmoil) })
    }

    fn outline(&self, plan: &Plan) -> PlanOutline {
        outline(plan, self.world == SimulationMode::Turmoil)
    }

    fn candidate(&self, seed: u64, rng: KeyedRng) -> Plan {
        Plan { origin: self.origin(), ..generate_candidate(seed, rng, self.world == SimulationMode::Turmoil) }
    }
}

/// Generates a plan from a seed. The flag is true in turmoil mode.
type Generator = fn(u64, bool) -> Plan;

const OPERATOR_COMMANDS: &str = "an operator's commands, each followed by a fault";
const LOOKUPS: &str = "lookups of objects that a peer has just created";
const PARTIAL_CHANGES: &str = "credentials that are issued amid a revocation";
const LATE_RESULTS: &str = "results of rounds that arrive after a gap";
const KEY_STAGES: &str = "changes of membership amid key rotations";

impl Simulation {
    /// The description and generator of a seed's plan. The last digits of the seed select them; see
    /// `docs/internals/workloads.md`.
    fn family(&self, seed: u64) -> (&'static str, Generator) {
        const DELIVERIES: &str = "repeated losses of access while a node fails";

        match self.world {
            world if runs_fault_pairs(seed, world == SimulationMode::Turmoil) => {
                ("pairs of faults on one node", generate_fault_pairs)
            }
            world if runs_audit_transfer(seed, world == SimulationMode::Turmoil) => {
                ("an interrupted transfer of the audit log", |seed, _| generate_audit_transfer(seed))
            }
            _ if seed % 30 == 19 => ("administrators race to change the same objects", generate_admin_race),
            _ if runs_promise(seed) => ("a promise after a mixed workload", generate_promise),
            _ if seed % 10 == 9 => ("a few operations race across a partition", generate_race),
            SimulationMode::Turmoil if seed % 20 == 4 => (DELIVERIES, generate_deliveries),
            _ if matches!(seed % 10, 1 | 4) => ("mixed workload under faults", generate_mixed),
            SimulationMode::Core if seed % 40 == 38 => (DELIVERIES, generate_deliveries),
            _ if seed % 10 == 5 => ("operations on a converged cluster", generate_sequences),
            SimulationMode::Core if seed % 40 == 18 => {
                ("a long partition of an idle cluster", |seed, _| generate_idle_partition(seed))
            }
            SimulationMode::Core if seed % 100 == 28 => {
                ("scheduled key rotation", |seed, _| generate_key_rotation(seed))
            }
            _ if seed % 20 == 13 => ("codes without PKCE", |seed, _| generate_code_redemptions(seed)),
            _ if seed % 100 == 48 => ("repeated recoveries", |seed, _| generate_recoveries(seed)),
            _ if matches!(seed % 100, 20 | 40 | 43 | 60 | 80) => {
                ("replaced machines", |seed, _| generate_replacements(seed))
            }
            _ if seed % 40 == 23 => (OPERATOR_COMMANDS, generate_operator_commands),
            SimulationMode::Turmoil if seed % 100 == 3 => (OPERATOR_COMMANDS, generate_operator_commands),
            SimulationMode::Core if matches!(seed % 200, 83 | 123 | 163) => {
                (LATE_RESULTS, |seed, _| generate_late_results(seed))
            }
            SimulationMode::Core if matches!(seed % 100, 68 | 88) => {
                (KEY_STAGES, |seed, _| generate_key_stages(seed))
            }
            SimulationMode::Turmoil if seed % 200 == 83 => (KEY_STAGES, |seed, _| generate_key_stages(seed)),
            SimulationMode::Core if matches!(seed % 200, 90 | 190) => (LOOKUPS, |seed, _| generate_lookups(seed)),
            SimulationMode::Core if matches!(seed % 200, 130 | 150 | 170) => {
                (PARTIAL_CHANGES, |seed, _| generate_partial_changes(seed))
            }
            SimulationMode::Core => ("random requests and faults", |seed, is_turmoil| {
                with_timers_of_seed(with_stalled_disk(generate(seed)), is_turmoil)
            }),
            SimulationMode::Turmoil if seed % 10 == 8 => ("SCIM and webhooks", |seed, _| generate_integrations(seed)),
            SimulationMode::Turmoil => ("random faults under client load", |seed, is_turmoil| {
                with_timers_of_seed(with_stalled_disk(generate_with_load(seed)), is_turmoil)
            }),
        }
    }

    fn origin(&self) -> PlanOrigin {
        PlanOrigin { is_turmoil: self.world == SimulationMode::Turmoil, planted: self.planted }
    }
}

/// The warnings about running a plan in the named mode, which ignores these of its keys.
pub(crate) fn mode_warnings(file: &str, plan: &Plan, mode: &str, ignored_keys: &[&str]) -> Vec<String> {
    let own_mode = plan.mode.map(SimulationMode::name).filter(|own| *own != mode);
    let overridden =
        own_mode.map(|own| format!("warning: {file}: the plan is for {own} mode, but runs in {mode} mode"));
    let ignored = ignored_keys.iter().map(|key| format!("warning: {file}: {mode} mode ignores `{key}`"));
    overridden.into_iter().chain(ignored).collect()
}

/// Connects the plan's clock offsets with the messages that were rejected as stale shortly before a failure. Earlier
/// rejections are omitted, because the nodes have had time to reconnect since.
fn explain_skew(plan: &Plan, history: &History) -> Option<Sentence> {
    // Late synchronization explains only the failures that are about waiting.
    const DELAY_CHECKS: [&str; 6] = ["convergence", "expectation", "step", "serving", "readiness", "availability"];
    let is_delay =
        |kind: &HistoryEvent| matches!(kind, HistoryEvent::Failed { check, .. } if DELAY_CHECKS.contains(check));
    let failed_ms = history.failure().filter(|failure| is_delay(&failure.kind))?.at_ms;
    let offset_ms = |node: &String| plan.clocks.get(node).map_or(0, |clock| clock.offset.0);
    let offsets_ms = || plan.nodes.iter().map(offset_ms);
    let (behind_ms, ahead_ms) = (offsets_ms().min()?, offsets_ms().max()?);
    let rejections = history.entries.iter().enumerate().filter(|(_, entry)| {
        matches!(entry.kind, HistoryEvent::Refused { reason: "stale", .. }) && entry.at_ms + RECONNECT_MS >= failed_ms
    });
    let entries: Vec<usize> = rejections.map(|(index, _)| index).collect();
    if entries.is_empty() || behind_ms == ahead_ms {
        return None;
    }
    let text = format!(
        "{}  Messages were rejected as stale, and the clocks start {} apart: a node rejects frames dated before its \
         own start, so skew delays the first synchronization.",
        describe::seconds(failed_ms),
        describe::span(ahead_ms.abs_diff(behind_ms)),
    );
    Some(Sentence { text, entries, messages: Vec::new() })
}

/// The line of each written step that had no effect, and its warning.
pub(crate) fn step_warnings(verdict: &phases::Verdict) -> Vec<(usize, String)> {
    let warnings = verdict.acts.iter().filter_map(|result| {
        let entry = &verdict.plan.acts[result.act];
        let PlanItem::Step(step) = &entry.what else { return None };
        Some((entry.line, no_effect_warning(&step.verb.title(), result.saw.as_ref().ok()?)?))
    });
    warnings.filter(|(line, _)| *line > 0).collect()
}

/// Converts the result of a run to the engine's type.
pub(crate) fn engine_verdict(verdict: phases::Verdict, steps: Vec<TraceStep>) -> symbolon_engine::Verdict {
    let reached = Situation::ALL.iter().map(|situation| (situation.name(), verdict.coverage.hit_count(*situation)));
    let counted = [(STEPS_TOTAL, verdict.steps.total), (STEPS_MISSING_TARGET, verdict.steps.missing_target)];
    let injected = verdict.tally.group("injected");
    let faults = StepAction::KEYS.iter().zip(StepAction::FAULT_COUNTERS);
    let faults = faults.filter_map(|(key, counter)| Some((*counter, *injected.get(*key)? as u32)));
    symbolon_engine::Verdict {
        reached: reached.chain(counted).chain(faults).collect(),
        samples: verdict.tally.samples(),
        failure: verdict.failure,
        trace: verdict.trace,
        counts: verdict.counts,
        converged_ms: verdict.converged_ms,
        disturbed_convergence: FaultConvergence::disturbed(&verdict.convergence),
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
