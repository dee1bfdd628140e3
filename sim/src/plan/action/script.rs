//! The action that runs a scripted operation on a converged cluster and checks every response.

use anyhow::bail;
use serde::{Deserialize, Serialize};

use super::{Action, ActionDefinition};
use crate::modes::{NameBindings, StepRequest};
use crate::plan::{NodeSelector, Plan};
use crate::scripts::{self, App, ScriptUser, Task, Transport};

const SIMULATED_ONLY: &str =
    "model-checked operations query a node at future times, so they require a simulated mode";

/// Waits for convergence, then runs one task. The user and the app are created if they are missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Errand {
    #[serde(rename = "operation", alias = "errand")]
    pub task: Task,
    #[serde(default)]
    pub person: ScriptUser,
    #[serde(default)]
    pub app: App,
    /// The seed of the choices within the task, such as the scopes that the app asks for.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub variant: u64,
}

impl ActionDefinition for Errand {
    fn action(&self) -> Action<'_> {
        let title = self.task.title().replace("PERSON", &self.person.to_string());
        Action::new(title.replace("APP", &self.app.to_string())).simulated_only(Some(SIMULATED_ONLY))
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        Some(StepRequest::new(
            (self.clone(), names.ledger.clone()),
            |replica, (errand, ledger)| scripts::run(Transport::Core(replica), errand, ledger),
            |_, _| async { bail!(SIMULATED_ONLY) },
        ))
    }

    fn problem(&self, plan: &Plan, on: &NodeSelector) -> Option<String> {
        let is_on_one = on.resolve(&plan.nodes).is_ok_and(|nodes| nodes.len() == 1);
        (!is_on_one).then(|| "an operation runs on exactly one node; add a key such as on = \"n1\"".to_owned())
    }
}
