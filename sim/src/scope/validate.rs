//! Finds the mistakes in a scope before any plan runs. Each error names the file, the line and the remedy.

use symbolon_engine::World;

use super::PlanScope;
use super::plans::{self, PROBE_DELAY_MS};
use super::targets::stops_process;
use crate::modes::core_mode;
use crate::plan::action::ActionKind;
use crate::plan::read::line_of_key;
use crate::plan::read::scope::{FaultEntry, Limits, Onset, Operation, ScopeFile};
use crate::plan::{Plan, PlanEntry, PlanItem, Span, Step};
use crate::runner::validate::validate_plan;
use crate::simulation::{Simulation, SimulationMode};

/// The operation and the probes must fit between two returns.
const MIN_DURATION: Span = Span::from_ms(2 * PROBE_DELAY_MS);
/// Every plan simulates each heartbeat of its outages.
const MAX_DURATION: Span = Span::from_ms(3_600_000);

/// The name and the text of a scope file.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub file: &'a str,
    pub text: &'a str,
}

impl Source<'_> {
    pub(super) fn error(self, line: usize, problem: &str) -> String {
        format!("{}:{line}: {problem}", self.file)
    }

    pub(super) fn error_at_key(self, path: &str, problem: &str) -> String {
        self.error(line_of_key(self.text, path), problem)
    }

    /// Checks what building a plan relies on.
    pub(super) fn check_structure(self, file: &ScopeFile) -> Result<(), String> {
        self.check_limits(&file.limits)?;
        self.check_message_faults(file)?;

        for fault in &file.faults {
            if !fault.step.verb.is_fault() || fault.lasting(file.limits.outage).is_none() {
                let problem = "the scope decides when a fault ends, so this must be a fault that accepts `for` \
                               but does not set it; remove `for`, or move the step to `setup`";
                return Err(self.error(fault.line, problem));
            }
        }

        if file.operations.is_empty() {
            return Err(self.error_at_key("scope", "the scope has no operation; add an [[operation]] table"));
        }
        file.operations.iter().try_for_each(|operation| self.check_operation(operation, &file.settings))
    }

    fn check_limits(self, limits: &Limits) -> Result<(), String> {
        let intervals = limits.intervals.iter().map(|span| ("intervals", *span));
        for (key, span) in intervals.chain([("outage", limits.outage), ("message-delay", limits.message_delay)]) {
            if !(MIN_DURATION..=MAX_DURATION).contains(&span) {
                let problem = format!("`{key}` cannot be {span}; use {MIN_DURATION} to {MAX_DURATION}");
                return Err(self.error_at_key(&format!("scope.{key}"), &problem));
            }
        }

        if !limits.intervals.is_sorted_by(|one, next| one < next) {
            return Err(self.error_at_key("scope.intervals", "list each of the `intervals` once, shortest first"));
        }
        Ok(())
    }

    fn check_message_faults(self, file: &ScopeFile) -> Result<(), String> {
        if file.limits.first_messages == 0 && file.round_faults.is_empty() {
            let problem = "`first-messages` must be at least 1; to affect no message, set `max-message-faults = 0`";
            return Err(self.error_at_key("scope.first-messages", problem));
        }
        if let Some(fault) = file.round_faults.first().filter(|_| file.limits.max_message_faults == 0) {
            return Err(self.error(fault.line, "no plan would have this fault; set `max-message-faults`"));
        }
        if let Some(line) = first_line_without(&file.round_faults, |step| step.verb.is_fault() && step.at.is_none()) {
            return Err(self.error(line, "`round-fault` accepts only faults without `at`; use `when` to time one"));
        }
        Ok(())
    }

    fn check_operation(self, operation: &Operation, settings: &Plan) -> Result<(), String> {
        if operation.run.is_empty() || operation.check.is_empty() {
            let problem = "an operation requires a step in `run`, and an entry in `check` that verifies its effect";
            return Err(self.error(operation.line, problem));
        }
        if !operation.setup.nodes.starts_with(&settings.nodes) {
            return Err(self.error(operation.line, "an operation can only add nodes; list the scope's nodes first"));
        }

        if let Some(line) = first_line_without(&operation.run, Step::is_awaited) {
            return Err(
                self.error(line, "`run` accepts only steps without `at` or `when`; move expectations to `check`")
            );
        }
        let is_probe = |step: &Step| {
            step.verb.kind() == ActionKind::Request && *step == Step::new(None, step.on.clone(), step.verb.clone())
        };
        if let Some(line) = first_line_without(&operation.probe, is_probe) {
            return Err(self.error(line, "`probe` accepts only requests with `on` and `do`; move this to `check`"));
        }
        Ok(())
    }

    /// Checks each operation like a scenario, with all faults at once, so that every entry is checked in its place.
    pub(super) fn check_plans(self, world: &Simulation, scope: &PlanScope) -> Result<(), String> {
        let ScopeFile { operations, limits, round_faults, .. } = &scope.file;
        if world.world != SimulationMode::Core && !scope.messages.is_empty() {
            let problem = "message faults require core mode; set `max-message-faults = 0`, or omit --world";
            return Err(self.error_at_key("scope.max-message-faults", problem));
        }

        let faults = Vec::from_iter(scope.faults.iter().flat_map(|target| &target.faults));
        let mut texts = Vec::new();
        for operation in operations {
            let mut plan = plans::build(operation, limits, &faults, None, round_faults.clone());
            validate_plan(self.file, self.text, &plan).map_err(|error| error.to_string())?;
            // Several returns repeat the probes, which is invalid if they create a client.
            let ordered = plans::build(operation, limits, &faults, limits.intervals.first().copied(), Vec::new());
            validate_plan(self.file, self.text, &ordered).map_err(|error| error.to_string())?;

            world.unsupported(self.file, &plan).map_or(Ok(()), Err)?;
            if world.world == SimulationMode::Core
                && let Some(key) = core_mode::ignored_keys(&plan).first()
            {
                return Err(self.error_at_key(key, &format!("`{key}` requires turmoil mode; add `--world turmoil`")));
            }
            faults.iter().try_for_each(|fault| self.check_operation_can_run(operation, fault))?;

            plan.story.clear();
            let text = plan.to_toml();
            if texts.contains(&text) {
                return Err(self.error(operation.line, "this operation repeats an earlier one; remove it"));
            }
            texts.push(text);
        }
        Ok(())
    }

    fn check_operation_can_run(self, operation: &Operation, fault: &FaultEntry) -> Result<(), String> {
        let names = &operation.setup.nodes;
        let requests = plans::steps(&operation.run).filter(|step| step.verb.can_be_refused());
        let mut nodes = requests.flat_map(|step| step.on.resolve(names).unwrap_or_default());
        let is_early_stop = fault.onset == Onset::Before && stops_process(&fault.step.verb);

        if is_early_stop && nodes.any(|node| fault.step.on.names_node(&names[node])) {
            let problem = format!(
                "this fault stops {} before it can perform the operation on line {}; set begins = \"after\", or \
                 list only other nodes in `on`",
                fault.step.on.label(),
                operation.line
            );
            return Err(self.error(fault.line, &problem));
        }
        Ok(())
    }
}

/// The line of the first entry that is not a step with this property.
fn first_line_without(entries: &[PlanEntry], property: impl Fn(&Step) -> bool) -> Option<usize> {
    let has_property = |entry: &&PlanEntry| matches!(&entry.what, PlanItem::Step(step) if property(step));
    entries.iter().find(|entry| !has_property(entry)).map(|entry| entry.line)
}
