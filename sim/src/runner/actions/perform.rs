//! The `perform` action, which runs an operation of the mixed workload. Its responses are checked against a model.

use anyhow::bail;

use super::{Action, ActionDefinition};
use crate::plan::action::Perform;
use crate::plan::{NodeSelector, Plan};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;
use crate::workload::{CALLERS, Connection, Operation};

const SIMULATED_ONLY_REASON: &str = "the model observes the state of nodes, so `perform` requires a simulated mode";
const MAX_REPETITIONS: u32 = 1000;

impl ActionDefinition for Perform {
    fn action(&self) -> Action<'_> {
        let action = Action::new(self.title()).simulated_only(Some(SIMULATED_ONLY_REASON));
        if self.user.is_empty() { action } else { action.with_subject(format!("user {}", self.user)) }
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        Some(StepRequest::new(
            (self.clone(), names.workload.clone()),
            |replica, (step, workload)| {
                workload.run_operation(Connection::Core(replica.clone()), replica.node(), step)
            },
            |_, _| async { bail!(SIMULATED_ONLY_REASON) },
        ))
    }

    fn problem(&self, plan: &Plan, _: &NodeSelector) -> Option<String> {
        let Some(operation) = Operation::find_by_name(&self.name) else {
            let names: Vec<&str> = Operation::all().map(|operation| operation.name).collect();
            return Some(format!("unknown operation `{}`; use one of: {}", self.name, names.join(", ")));
        };
        let callers = if operation.has_caller() && !self.by.is_empty() { CALLERS } else { &[] };
        for (key, value, valid) in
            [("user", &self.user, operation.users), ("app", &self.app, operation.apps), ("by", &self.by, callers)]
        {
            if valid.is_empty() && !value.is_empty() {
                return Some(format!("`{}` has no key `{key}`; remove it", self.name));
            } else if !valid.is_empty() && !valid.contains(&value.as_str()) {
                return Some(format!("`{}` requires `{key}` to be one of: {}", self.name, valid.join(", ")));
            }
        }
        if self.times.is_some_and(|times| !(1..=MAX_REPETITIONS).contains(&times)) {
            return Some(format!("`times` must be between 1 and {MAX_REPETITIONS}"));
        }
        if plan.real_cryptography {
            return Some("`perform` cannot be combined with `real-cryptography`".to_owned());
        }
        None
    }
}
