//! The simulator action that makes an app unreachable, so that back-channel logout requests to it fail.

use super::{Action, ActionDefinition};
use crate::plan::action::AppDown;

impl ActionDefinition for AppDown {
    fn action(&self) -> Action<'_> {
        Action::new(format!("client {} is down for {}", self.client, self.lasts))
            .needs_object("client", &self.client)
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
