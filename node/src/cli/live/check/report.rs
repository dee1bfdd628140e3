//! The output of a check: one line per step as it runs, or one JSON document at the end. A step that passes on
//! several nodes in a row shares one line.

use std::cell::RefCell;
use std::time::Duration;

use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::CheckedNode;
use crate::cli::live::show;
use crate::cli::{Failure, print};

/// The label of a report line that applies to all nodes.
const ALL_NODES_LABEL: &str = "each";

pub(super) struct CheckReport {
    json: bool,
    /// The length of the longest node name, for aligning columns.
    width: usize,
    /// How many nodes are checked.
    node_count: usize,
    /// The last step that passed. It is not printed yet, since it may pass at the next node, too.
    pending: RefCell<Option<PassedStep>>,
    steps: RefCell<Vec<Value>>,
    summary: RefCell<Map<String, Value>>,
}

/// A step of the check, and the nodes at which it passed.
struct PassedStep {
    label: String,
    node_names: Vec<String>,
    max_duration: Duration,
}

impl CheckReport {
    pub(super) fn new(json: bool, nodes: &[CheckedNode]) -> CheckReport {
        let width =
            nodes.iter().map(|node| node.name.chars().count()).max().unwrap_or_default().max(ALL_NODES_LABEL.len());
        CheckReport {
            json,
            width,
            node_count: nodes.len(),
            pending: RefCell::default(),
            steps: RefCell::default(),
            summary: RefCell::default(),
        }
    }

    /// Runs a step on a node. `label` follows the node's name in the report, as in "is ready".
    pub(super) async fn run_step<T>(
        &self,
        node: &CheckedNode,
        label: &str,
        act: impl Future<Output = Result<T, String>>,
    ) -> Result<T, Failure> {
        let begin = Instant::now();
        let outcome = act.await;
        self.record_step(node, label, begin.elapsed(), outcome.as_ref().err().map(String::as_str));
        outcome.map_err(|problem| step_failure(node, label, &problem))
    }

    /// Reports that a step passed at a node, or failed with `problem`.
    pub(super) fn record_step(&self, node: &CheckedNode, label: &str, elapsed: Duration, problem: Option<&str>) {
        let ms = elapsed.as_millis();
        self.steps.borrow_mut().push(json!({ "node": node.name, "step": label, "ms": ms, "problem": problem }));
        if let Some(problem) = problem {
            self.print_line(&self.format_line("FAILED", elapsed, &node.name, &format!("{label}: {problem}")));
            return;
        }
        let is_same = self.pending.borrow().as_ref().is_some_and(|pending| pending.label == label);
        if !is_same {
            self.flush();
        }
        let mut pending = self.pending.borrow_mut();
        let new = || PassedStep { label: label.to_owned(), node_names: Vec::new(), max_duration: Duration::ZERO };
        let pending = pending.get_or_insert_with(new);
        pending.node_names.push(node.name.clone());
        pending.max_duration = pending.max_duration.max(elapsed);
    }

    fn format_line(&self, verdict: &str, elapsed: Duration, who: &str, label: &str) -> String {
        format!("{verdict:<6}  {:>5} ms  {who:<width$}  {label}", elapsed.as_millis(), width = self.width)
    }

    /// Prints the pending line of the last step that passed.
    fn flush(&self) {
        let Some(PassedStep { label, node_names: names, max_duration: longest }) = self.pending.take() else {
            return;
        };
        let is_each = names.len() > 1 && names.len() == self.node_count;
        let who = if is_each { ALL_NODES_LABEL.to_owned() } else { names.join(", ") };
        self.print_unless_json(&self.format_line("ok", longest, &who, &label));
    }

    /// Prints a line of text output, after any pending step.
    pub(super) fn print_line(&self, text: &str) {
        self.flush();
        self.print_unless_json(text);
    }

    /// Prints a line unless the output is JSON. Errors such as a closed pipe are ignored.
    fn print_unless_json(&self, text: &str) {
        if !self.json {
            print(&format!("{text}\n")).ok();
        }
    }

    /// Sets a top-level field of the JSON report.
    pub(super) fn set_field(&self, name: &str, value: Value) {
        self.summary.borrow_mut().insert(name.to_owned(), value);
    }

    /// Ends the report with the outcome of the check.
    pub(super) fn finish(self, outcome: Result<(), Failure>) -> Result<(), Failure> {
        self.flush();
        if !self.json {
            return outcome;
        }
        let mut all = self.summary.into_inner();
        all.insert("passed".into(), outcome.is_ok().into());
        let problem = outcome.as_ref().err().map(Failure::message).filter(|message| !message.is_empty());
        all.insert("problem".into(), problem.into());
        all.insert("steps".into(), self.steps.into_inner().into());
        show::json(&Value::Object(all)).and(outcome)
    }
}

/// The error that names the node and the step at which a check failed.
pub(super) fn step_failure(node: &CheckedNode, label: &str, problem: &str) -> Failure {
    Failure::Failed(format!("the check failed on {} at step \"{label}\": {problem}", node.name))
}
