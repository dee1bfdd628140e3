//! The action that runs a scripted operation on a converged cluster and checks every response.

use anyhow::bail;

use super::{Action, ActionDefinition};
use crate::plan::action::Errand;
use crate::plan::{NodeSelector, Plan};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;
use crate::scripts::{self, Transport};

const SIMULATED_ONLY_REASON: &str =
    "model-checked operations query a node at future times, so they require a simulated mode";

impl ActionDefinition for Errand {
    fn action(&self) -> Action<'_> {
        Action::new(self.title()).simulated_only(Some(SIMULATED_ONLY_REASON))
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        Some(StepRequest::new(
            (self.clone(), names.ledger.clone()),
            |replica, (errand, ledger)| scripts::run(Transport::Core(replica), errand, ledger),
            |_, _| async { bail!(SIMULATED_ONLY_REASON) },
        ))
    }

    fn problem(&self, plan: &Plan, on: &NodeSelector) -> Option<String> {
        let is_on_one = on.resolve(&plan.nodes).is_ok_and(|nodes| nodes.len() == 1);
        (!is_on_one).then(|| "an operation runs on exactly one node; add a key such as on = \"n1\"".to_owned())
    }
}
