//! Outages of apps.

use serde::{Deserialize, Serialize};

use super::{Action, ActionDefinition};
use crate::plan::Span;

/// The app does not accept back-channel logout requests. It is not part of the cluster, so the heal does not end this.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AppDown {
    #[serde(rename = "app-down")]
    pub client: String,
    #[serde(rename = "for")]
    pub lasts: Span,
}

impl ActionDefinition for AppDown {
    fn action(&self) -> Action<'_> {
        Action::new(format!("client {} is down for {}", self.client, self.lasts))
            .needs("client", &self.client)
            .simulated_only(Some("live mode runs no apps"))
            .once()
            .with_effect(move |nodes, _| {
                let Some(stage) = nodes.stage() else { return };
                let until_ms = stage.at_ms() + self.lasts.ms();
                let run = stage.run_mut();
                match run.names.client(&self.client) {
                    Some(client) => run.app_outages.add(client.id.clone(), until_ms),
                    None => {
                        run.targets.record_missing(run.script.next);
                        stage.refuse("no such client");
                    }
                }
            })
    }
}
