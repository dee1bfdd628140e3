//! The failure of a run: which check failed, when, on which node and why.

use crate::history::{History, HistoryEvent};

/// A failed check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The name of the check.
    pub check: &'static str,
    /// The true time of the failure.
    pub at_ms: u64,
    /// The index of the node, if the failure is about a single one.
    pub node: Option<usize>,
    /// A description of what was wrong. Random ids are not replaced by names; see [`Failure::with_plan_names`].
    pub what: String,
}

impl Failure {
    /// Returns this failure with the plan's names in place of random ids, as the history of the run has it.
    pub fn with_plan_names(self, history: &History) -> Failure {
        match history.failure().map(|entry| &entry.kind) {
            Some(HistoryEvent::Failed { check, what: message }) if *check == self.check => {
                Failure { what: message.clone(), ..self }
            }
            _ => self,
        }
    }

    /// Describes the failure in one line. `nodes` holds the names of the nodes.
    pub fn describe(&self, nodes: &[String]) -> String {
        let node = self.node.and_then(|node| nodes.get(node));
        describe_failure(self.check, self.at_ms, node.map(String::as_str), &self.what)
    }
}

/// Describes a failure in one line: which check failed, when, at which node, and what was wrong.
pub(crate) fn describe_failure(check: &str, at_ms: u64, node: Option<&str>, message: &str) -> String {
    let location = node.map_or(String::new(), |node| format!(" on {node}"));
    format!("{check} at {}.{:03} s{location}: {message}", at_ms / 1000, at_ms % 1000)
}
