//! The declaration of an invariant, and its violations.

use super::{Check, Failure};
use crate::plan::Plan;

/// A rule that every run must satisfy. Declare it in the file that checks it, and list it in [`super::INVARIANTS`].
pub struct Invariant {
    /// The stable name with which a failure begins.
    pub name: &'static str,
    /// What the invariant requires, in one sentence. Reports print it.
    pub statement: &'static str,
    pub evidence: Evidence,
    /// Creates the check that receives a run's observations. `None` if the check reads the state of the cluster.
    pub(crate) observer: Option<NewObserver>,
    /// `None` if both simulated modes check it, as they must unless one cannot observe its subject.
    pub only_in: Option<OnlyIn>,
}

/// The only simulated mode that checks an invariant, with the reason why the other cannot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnlyIn {
    Core(&'static str),
    Turmoil(&'static str),
}

type NewObserver = fn(&Plan) -> Box<dyn Check>;

/// What shows that an invariant can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The recorded run of the mutant with this name violates it.
    Mutant(&'static str),
    /// It has a case in `sim/tests/calibration/invariants/`.
    Calibration,
}

/// A case in which an invariant is false.
pub struct Violation {
    pub invariant: &'static Invariant,
    /// The node, if the violation concerns a single one.
    pub node: Option<usize>,
    pub what: String,
}

impl Invariant {
    pub(crate) fn violation(&'static self, what: impl ToString) -> Violation {
        Violation { invariant: self, node: None, what: what.to_string() }
    }
}

impl Violation {
    pub(crate) fn on(self, node: usize) -> Violation {
        Violation { node: Some(node), ..self }
    }

    pub(crate) fn into_failure(self, at_ms: u64) -> Failure {
        Failure { check: self.invariant.name, at_ms, node: self.node, what: self.what }
    }
}
