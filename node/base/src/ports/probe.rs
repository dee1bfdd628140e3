//! The result of testing settings against the server that they name.

use serde::{Deserialize, Serialize};

/// What one node found when it tested a section of the settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeReport {
    pub has_failed: bool,
    /// One message for each check.
    pub lines: Vec<String>,
}

impl ProbeReport {
    /// Adds the outcome of a check.
    pub fn add(&mut self, outcome: Result<String, String>) {
        self.has_failed |= outcome.is_err();
        self.lines.push(outcome.unwrap_or_else(|problem| problem));
    }
}

impl FromIterator<Result<String, String>> for ProbeReport {
    fn from_iter<I: IntoIterator<Item = Result<String, String>>>(outcomes: I) -> ProbeReport {
        let mut report = ProbeReport::default();
        outcomes.into_iter().for_each(|outcome| report.add(outcome));
        report
    }
}
