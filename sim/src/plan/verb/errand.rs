//! Errands: everyday tasks of people and apps, run on nodes that agree. Every answer is checked.

use anyhow::bail;
use serde::{Deserialize, Serialize};

use super::{Action, Describe};
use crate::plan::{On, Plan};
use crate::scripts::{self, App, Task, Transport, Who};
use crate::worlds::{Ask, Names};

const SIMULATED_ONLY: &str =
    "model-checked operations query a node at future times, so they require a simulated mode";

/// Waits until all nodes agree, and does one task. The person and the app are created if they are missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Errand {
    #[serde(rename = "operation", alias = "errand")]
    pub task: Task,
    #[serde(default)]
    pub person: Who,
    #[serde(default)]
    pub app: App,
    /// The seed of the choices within the task, such as the scopes that the app asks for.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub variant: u64,
}

impl Describe for Errand {
    fn action(&self) -> Action<'_> {
        let title = self.task.title().replace("PERSON", &self.person.to_string());
        Action::new(title.replace("APP", &self.app.to_string())).unreal(Some(SIMULATED_ONLY))
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        Some(Ask::new(
            (self.clone(), names.ledger.clone()),
            |replica, (errand, ledger)| scripts::run(Transport::Core(replica), errand, ledger),
            |_, _| async { bail!(SIMULATED_ONLY) },
        ))
    }

    fn problem(&self, plan: &Plan, on: &On) -> Option<String> {
        let is_on_one = on.resolve(&plan.nodes).is_ok_and(|nodes| nodes.len() == 1);
        (!is_on_one).then(|| "an operation runs on exactly one node; add a key such as on = \"n1\"".to_owned())
    }
}
