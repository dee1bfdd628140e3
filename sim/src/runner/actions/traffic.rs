//! Sustained traffic: each round gets a token on one node and introspects it on the next, rotating over nodes and clients.

use super::{Action, ActionDefinition, NameRef};
use crate::plan::action::Traffic;
use crate::plan::{NodeSelector, Plan};

/// The maximum number of concurrent request loops in one traffic step.
const MAX_LOOPS: usize = 256;

impl ActionDefinition for Traffic {
    fn action(&self) -> Action<'_> {
        Action::new(format!("generate traffic from {} clients", self.clients.len()))
            .with_names(self.clients.iter().map(|client| NameRef::Needs("client", client)).collect())
    }

    fn problem(&self, _: &Plan, _: &NodeSelector) -> Option<String> {
        let is_valid = (1..=MAX_LOOPS).contains(&self.loops) && !self.clients.is_empty();
        (!is_valid).then(|| format!("`traffic` requires at least one client, and `loops` between 1 and {MAX_LOOPS}"))
    }
}
