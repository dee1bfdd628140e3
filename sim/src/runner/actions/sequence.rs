//! The `operation` action, which runs a sequence of workload operations on a converged cluster.

use anyhow::bail;

use super::{Action, ActionDefinition};
use crate::plan::action::RunSequence;
use crate::plan::{NodeSelector, Plan};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;
use crate::workload::{Connection, Sequence};

const SIMULATED_ONLY_REASON: &str = "the model observes the state of nodes, so `operation` requires a simulated mode";

impl ActionDefinition for RunSequence {
    fn action(&self) -> Action<'_> {
        Action::new(self.title()).simulated_only(Some(SIMULATED_ONLY_REASON))
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        Some(StepRequest::new(
            (self.clone(), names.workload.clone()),
            |replica, (step, workload)| {
                workload.run_sequence(Connection::Core(replica.clone()), replica.node(), step)
            },
            |_, _| async { bail!(SIMULATED_ONLY_REASON) },
        ))
    }

    fn problem(&self, plan: &Plan, on: &NodeSelector) -> Option<String> {
        let names = Vec::from_iter(Sequence::all().map(|sequence| sequence.name));
        let apps = [&Sequence::APPS[..], &Sequence::SERVICES].concat();
        for (key, value, valid) in [
            ("operation", &self.name, &names[..]),
            ("person", &self.person, &Sequence::USERS),
            ("app", &self.app, &apps),
        ] {
            if !valid.contains(&value.as_str()) {
                return Some(format!("unknown {key} `{value}`; use one of: {}", valid.join(", ")));
            }
        }

        let is_on_one = on.resolve(&plan.nodes).is_ok_and(|nodes| nodes.len() == 1);
        (!is_on_one).then(|| "an operation runs on exactly one node; add a key such as on = \"n1\"".to_owned())
    }
}
