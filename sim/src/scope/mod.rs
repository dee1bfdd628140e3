//! Connects scope files to the engine's enumeration, for `symbolon-sim explore`.

mod plans;
mod targets;
mod validate;

use symbolon_engine::scope::{Case, Dimensions, Enumeration, Scope};
use symbolon_engine::{RunMode, Verdict};

use self::targets::{FaultTarget, MessageTarget};
use self::validate::Source;
use crate::environment::targeted_messages::HIT_COUNTER;
use crate::modes::{core_mode, turmoil_mode};
use crate::plan::read::scope::{self, Onset, ScopeFile};
use crate::plan::{Plan, StepAction};
use crate::runner::phases;
use crate::simulation::{Simulation, SimulationMode, engine_verdict};

/// A valid scope file, and the targets to which the choices of a [`Case`] refer.
pub(crate) struct PlanScope {
    file: ScopeFile,
    faults: Vec<FaultTarget>,
    messages: Vec<MessageTarget>,
    enumeration: Enumeration,
}

impl Scope<Simulation> for PlanScope {
    fn read(world: &Simulation, file: &str, text: &str) -> Result<PlanScope, String> {
        let source = Source { file, text };
        let file = scope::read(file, text).map_err(|error| error.to_string())?;
        source.check_structure(&file)?;
        let faults = targets::fault_targets(&file, source)?;
        let messages = targets::message_targets(&file);

        let mut dimensions = Dimensions::default();
        dimensions.operations = file.operations.len();
        dimensions.faults = faults.iter().map(|target| target.faults.len()).collect();
        dimensions.max_faults = file.limits.max_faults;
        dimensions.intervals = file.limits.intervals.len();
        dimensions.message_faults = messages.iter().map(|target| target.faults.len()).collect();
        dimensions.max_message_faults = file.limits.max_message_faults;
        let enumeration = Enumeration::new(&dimensions).map_err(|error| {
            let remedy = "lower `max-faults`, `max-message-faults` or `first-messages`, or list fewer faults";
            source.error_at_key("scope", &format!("{error}; {remedy}"))
        })?;

        let scope = PlanScope { file, faults, messages, enumeration };
        source.check_plans(world, &scope)?;
        Ok(scope)
    }

    fn describe(&self) -> Vec<String> {
        let ScopeFile { settings, limits, operations, faults, round_faults } = &self.file;
        let mut lines = vec![settings.story.replace('\n', " "), format!("nodes: {}", settings.nodes.join(" "))];
        lines.extend(settings.describe_timer_overrides());

        lines.push("one of these operations:".into());
        for operation in operations {
            let steps =
                plans::steps(&operation.run).map(|step| format!("{}: {}", step.on.label(), step.verb.title()));
            let mut line = format!("  {}", Vec::from_iter(steps).join(", then "));
            if operation.setup.story != settings.story {
                line = format!("{line} ({})", operation.setup.story);
            }
            lines.push(line);
        }

        lines.push(format!("up to {} of these faults:", limits.max_faults.min(self.faults.len())));
        for fault in faults {
            let onset = if fault.onset == Onset::Before { "before" } else { "after" };
            lines.push(format!("  {}: {}, {onset} the operation", fault.step.on.label(), fault.step.verb.title()));
        }

        let orders =
            String::from_iter(limits.intervals.iter().map(|span| format!(", or in each order {span} apart")));
        lines.push(format!("faults end after {}: together{orders}", limits.outage));
        if limits.max_message_faults > 0 && limits.first_messages > 0 {
            lines.push(format!(
                "messages lost or delayed by {}: up to {}, among the first {} on each link",
                limits.message_delay, limits.max_message_faults, limits.first_messages
            ));
        }
        if !round_faults.is_empty() {
            lines.push(format!("up to {} of these faults of rounds:", limits.max_message_faults));
        }
        for step in plans::steps(round_faults) {
            let event = step.when.as_ref().map(|anchor| format!(", at `{}`", anchor.event.name()));
            lines.push(format!("  {}: {}{}", step.on.label(), step.verb.title(), event.unwrap_or_default()));
        }
        lines
    }

    fn enumeration(&self) -> &Enumeration {
        &self.enumeration
    }

    fn plan(&self, case: &Case) -> Plan {
        let limits = &self.file.limits;
        let faults = Vec::from_iter(case.faults.iter().map(|it| &self.faults[it.target].faults[it.alternative]));
        let interval = case.interval.map(|index| limits.intervals[index]);
        let messages = case.message_faults.iter();
        let messages = messages.map(|it| self.messages[it.target].faults[it.alternative].clone());

        plans::build(&self.file.operations[case.operation], limits, &faults, interval, messages.collect())
    }

    fn run(&self, world: &Simulation, plan: &Plan) -> (Verdict, Vec<String>) {
        let verdict = match world.world {
            SimulationMode::Core => core_mode::run_with_mutant(plan, world.planted),
            SimulationMode::Turmoil => turmoil_mode::run_in_mode(plan, world.planted, RunMode::Plain).verdict,
        };
        let exercised = exercised(plan, &verdict);
        (engine_verdict(verdict, Vec::new()), exercised)
    }
}

/// The invariants that reached a verdict, and whether the faults did anything.
fn exercised(plan: &Plan, verdict: &phases::Verdict) -> Vec<String> {
    let invariants = verdict.tally.verdicts().into_keys();
    let mut names = Vec::from_iter(invariants.map(|name| format!("a verdict of `{name}`")));

    let count = |matches: fn(&StepAction) -> bool| plan.steps().filter(|step| matches(&step.verb)).count() as u64;
    let hits: u64 = verdict.tally.group(HIT_COUNTER).values().sum();
    if verdict.counts.faults < count(StepAction::is_fault) || hits < count(StepAction::targets_message) {
        names.push("a fault that had no effect".into());
    }
    names
}
