//! The report of a check: a line for each step while it goes on, or one JSON document at its end. A step that went well at several nodes in a
//! row takes one line.

use std::cell::RefCell;
use std::time::Duration;

use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::CheckedNode;
use crate::cli::live::show;
use crate::cli::{Failure, print};

/// The label of a report line that applies to all nodes.
const EACH: &str = "each";
/// Steps whose name in the JSON report differs from their label, as (label, name). Scripts match the names.
const JSON_NAMES: [(&str, &str); 16] = [
    ("presents a valid certificate", "shows a certificate that apps take"),
    ("reports the cluster's issuer URL", "names the issuer"),
    ("creates a test user, scope and client", "takes up a test user, a scope and a client"),
    ("creates a test scope and client", "takes up a scope and a test client"),
    ("accepts the authorization request", "asks who comes from the app"),
    ("signs the user in", "signs the person in"),
    ("issues an authorization code", "gives the app a code"),
    ("exchanges the code for tokens", "takes the code for tokens"),
    ("publishes the ID token's signing key", "has the key of the ID token"),
    ("returns the user's claims", "tells the app who it is"),
    ("reports the token as active", "calls the token active"),
    ("rejects the revoked token", "refuses the revoked token"),
    ("shows the sign-out page", "asks whether to sign out"),
    ("signs the user out", "signs the person out"),
    ("rejects the refresh token", "refuses to refresh the token"),
    ("deletes the test objects", "removes them again"),
];

pub(super) struct CheckReport {
    json: bool,
    /// Of the longest name.
    width: usize,
    /// How many nodes are checked.
    places: usize,
    /// The last step that passed. It is not printed yet, since it may pass at the next node, too.
    open: RefCell<Option<PassedStep>>,
    steps: RefCell<Vec<Value>>,
    sums: RefCell<Map<String, Value>>,
}

/// A step of the check, and the nodes at which it passed.
struct PassedStep {
    what: String,
    names: Vec<String>,
    longest: Duration,
}

impl CheckReport {
    pub(super) fn new(json: bool, places: &[CheckedNode]) -> CheckReport {
        let width = places.iter().map(|place| place.name.chars().count()).max().unwrap_or_default().max(EACH.len());
        CheckReport {
            json,
            width,
            places: places.len(),
            open: RefCell::default(),
            steps: RefCell::default(),
            sums: RefCell::default(),
        }
    }

    /// Runs a step at a node. `what` follows the node's name in the report, as in "is ready".
    pub(super) async fn step<T>(
        &self,
        place: &CheckedNode,
        what: &str,
        act: impl Future<Output = Result<T, String>>,
    ) -> Result<T, Failure> {
        let begin = Instant::now();
        let outcome = act.await;
        self.tell(place, what, begin.elapsed(), outcome.as_ref().err().map(String::as_str));
        outcome.map_err(|problem| failed(place, what, &problem))
    }

    /// Reports that a step passed at a node, or failed with `problem`.
    pub(super) fn tell(&self, place: &CheckedNode, what: &str, took: Duration, problem: Option<&str>) {
        let ms = took.as_millis();
        self.steps
            .borrow_mut()
            .push(json!({ "node": place.name, "step": json_name(what), "ms": ms, "problem": problem }));
        if let Some(problem) = problem {
            self.line(&self.words("FAILED", took, &place.name, &format!("{what}: {problem}")));
            return;
        }
        let is_same = self.open.borrow().as_ref().is_some_and(|open| open.what == what);
        if !is_same {
            self.flush();
        }
        let mut open = self.open.borrow_mut();
        let new = || PassedStep { what: what.to_owned(), names: Vec::new(), longest: Duration::ZERO };
        let open = open.get_or_insert_with(new);
        open.names.push(place.name.clone());
        open.longest = open.longest.max(took);
    }

    fn words(&self, verdict: &str, took: Duration, who: &str, what: &str) -> String {
        format!("{verdict:<6}  {:>5} ms  {who:<width$}  {what}", took.as_millis(), width = self.width)
    }

    /// Prints the pending line of the last step that passed.
    fn flush(&self) {
        let Some(PassedStep { what, names, longest }) = self.open.take() else { return };
        let is_each = names.len() > 1 && names.len() == self.places;
        let who = if is_each { EACH.to_owned() } else { names.join(", ") };
        self.print(&self.words("ok", longest, &who, &what));
    }

    /// A line for people.
    pub(super) fn line(&self, text: &str) {
        self.flush();
        self.print(text);
    }

    /// Prints a line. It is no failure if nobody reads it.
    fn print(&self, text: &str) {
        if !self.json {
            print(&format!("{text}\n")).ok();
        }
    }

    /// A figure for programs.
    pub(super) fn sum(&self, name: &str, value: Value) {
        self.sums.borrow_mut().insert(name.to_owned(), value);
    }

    /// Ends the report with the outcome of the check.
    pub(super) fn finish(self, outcome: Result<(), Failure>) -> Result<(), Failure> {
        self.flush();
        if !self.json {
            return outcome;
        }
        let mut all = self.sums.into_inner();
        all.insert("passed".into(), outcome.is_ok().into());
        let problem = outcome.as_ref().err().map(Failure::message);
        all.insert("problem".into(), problem.into());
        all.insert("steps".into(), self.steps.into_inner().into());
        show::json(&Value::Object(all)).and(outcome)
    }
}

/// The name of a step in the JSON report.
fn json_name(label: &str) -> &str {
    JSON_NAMES.into_iter().find(|(known, _)| *known == label).map_or(label, |(_, name)| name)
}

/// The error that names the node and the step at which a check failed.
pub(super) fn failed(place: &CheckedNode, what: &str, problem: &str) -> Failure {
    Failure::Failed(format!("the check failed on {} at step \"{what}\": {problem}", place.name))
}
