//! The failure of a run: which check failed, when, on which node and why.

use serde::{Deserialize, Serialize};

use crate::history::{History, HistoryEvent};
use crate::span::Span;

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

/// The table `[failure]` of a saved plan: how the plan failed, and in which build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailureRecord {
    /// The name of the check that failed.
    pub check: String,
    /// The true time of the failure.
    pub at: Span,
    /// The commit of the build, or `unknown`.
    pub commit: String,
    /// The mutant that was enabled. Commands enable it again, unless `--bug` selects another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bug: Option<String>,
}

impl FailureRecord {
    /// A sentence that says how a run with this failure, or none, differs from the record. `None` if it is the same.
    pub fn difference(&self, failure: Option<&Failure>) -> Option<String> {
        let outcome = match failure {
            None => "passed".to_owned(),
            Some(failure) if failure.check != self.check => format!("violated `{}`", failure.check),
            Some(failure) if failure.at_ms != self.at.ms() => format!("violated it at {}", seconds(failure.at_ms)),
            Some(_) => return None,
        };

        let FailureRecord { check, at, commit, bug } = self;
        let bug = bug.as_ref().map_or(String::new(), |bug| format!(" with the bug {bug}"));
        let at = seconds(at.ms());
        Some(format!(
            "The file records a violation of `{check}` at {at} (commit {commit}{bug}), but this run {outcome}."
        ))
    }
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1000, ms % 1000)
}

/// Describes a failure in one line: which check failed, when, at which node, and what was wrong.
pub(crate) fn describe_failure(check: &str, at_ms: u64, node: Option<&str>, message: &str) -> String {
    let location = node.map_or(String::new(), |node| format!(" on {node}"));
    format!("{check} at {}{location}: {message}", seconds(at_ms))
}
