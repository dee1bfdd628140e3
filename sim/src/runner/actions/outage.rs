//! The simulator action that makes an app unreachable, so that back-channel logout requests to it fail.

use super::impact::Impact;
use super::{Action, ActionDefinition};
use crate::plan::action::AppDown;

const SIMULATED_ONLY_REASON: &str = "live mode runs no apps";

impl ActionDefinition for AppDown {
    fn action(&self) -> Action<'_> {
        let fault = if self.rejects { "rejects logouts" } else { "is down" };
        Action::new(format!("client {} {fault} for {}", self.client, self.lasts))
            .needs_object("client", &self.client)
            .simulated_only(Some(SIMULATED_ONLY_REASON))
            .once()
            .with_effect(move |nodes, _| {
                let Some(stage) = nodes.stage() else { return Impact::refuse(nodes, SIMULATED_ONLY_REASON) };
                let until_ms = stage.at_ms() + self.lasts.ms();
                let run = stage.run_mut();
                match run.names.client(&self.client) {
                    Some(client) => {
                        run.app_outages.add(client.id.clone(), until_ms, self.rejects.then_some(400));
                        Impact::applied_if(self.lasts.ms() > 0, "the duration is zero")
                    }
                    None => {
                        run.targets.record_missing(run.script.current());
                        Impact::skip(stage, "no such client")
                    }
                }
            })
    }
}
