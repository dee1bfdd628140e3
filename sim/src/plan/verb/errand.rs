//! Errands: everyday tasks of people and apps, run on nodes that agree. Every answer is checked.

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};

use super::{Action, Describe};
use crate::errands::{self, App, Task, Who};
use crate::plan::{On, Plan};
use crate::worlds::{Ask, Heard, Names};

const QUICK_ONLY: &str = "errands ask what a node would answer days later, which only the quick world can tell";

/// Waits until all nodes agree, and does one task. The person and the app are created if they are missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Errand {
    #[serde(rename = "errand")]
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
        Action::new(title.replace("APP", &self.app.to_string())).unreal(Some(QUICK_ONLY))
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        Some(Ask::new(
            (self.clone(), names.ledger.clone()),
            |replica, (errand, shared)| async move {
                let mut ledger = shared.try_lock().context("another errand is under way")?;
                replica.await_agreement().await;
                Ok(match errands::run(replica, errand, std::mem::take(&mut ledger)).await {
                    Ok(next) => {
                        *ledger = next;
                        Heard::Errand(Ok(()))
                    }
                    Err(broken) => Heard::Errand(Err(format!("{broken:#}"))),
                })
            },
            |_, _| async { bail!(QUICK_ONLY) },
        ))
    }

    fn problem(&self, plan: &Plan, on: &On) -> Option<String> {
        let is_on_one = on.resolve(&plan.nodes).is_ok_and(|nodes| nodes.len() == 1);
        (!is_on_one).then(|| "an errand goes to one node: name it, as in on = \"n1\"".to_owned())
    }
}
