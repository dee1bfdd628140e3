//! Sustained traffic: each round gets a token on one node and introspects it on the next, rotating over nodes and clients.

use super::{Action, ActionDefinition, NameRef};
use crate::client::http::TIMEOUT;
use crate::plan::action::Traffic;
use crate::plan::{NodeSelector, Plan, StepAction};

/// The maximum number of concurrent request loops in one traffic step.
const MAX_LOOPS: usize = 256;

impl ActionDefinition for Traffic {
    fn action(&self) -> Action<'_> {
        Action::new(format!("generate traffic from {} clients", self.clients.len()))
            .with_names(self.clients.iter().map(|client| NameRef::Needs("client", client)).collect())
    }

    fn problem(&self, plan: &Plan, _: &NodeSelector) -> Option<String> {
        if self.keep_running && !reports_running_traffic(plan) {
            let rule = "`keep-running` requires a later `traffic` step without it, and no `traffic` step with `at`";
            return Some(rule.into());
        }
        if self.timeout.is_some_and(|timeout| timeout.0.is_zero() || timeout.0 > TIMEOUT) {
            return Some(format!("the `timeout` of `traffic` must be between 1ms and {}s", TIMEOUT.as_secs()));
        }
        let is_valid = (1..=MAX_LOOPS).contains(&self.loops) && !self.clients.is_empty();
        (!is_valid).then(|| format!("`traffic` requires at least one client, and `loops` between 1 and {MAX_LOOPS}"))
    }
}

/// Whether the traffic steps run one after the other, and the last leaves no loops running with unreported results.
fn reports_running_traffic(plan: &Plan) -> bool {
    let mut is_running = false;
    for step in plan.steps() {
        match &step.verb {
            StepAction::Traffic(_) if step.at.is_some() => return false,
            StepAction::Traffic(traffic) => is_running = traffic.keep_running,
            _ => {}
        }
    }
    !is_running
}
