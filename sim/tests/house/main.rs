//! The house rules of the project as tests. They keep the code as ARCHITECTURE.md describes it.
//!
//! Every rule is a pure function from sources to findings. For every rule a test plants a violation and expects the
//! rule to find it. Rules read files and never change any.

mod binaries;
mod determinism;
mod docs;
mod features;
mod hooks;
mod imports;
mod purity;
mod revocation;
mod shape;
mod source;
mod texts;

use std::fmt;

/// A violation: its place, what is wrong, and what would be right.
#[derive(Debug, PartialEq, Eq)]
struct Finding {
    path: String,
    line: usize,
    wrong: String,
    right: String,
}

impl Finding {
    fn new(path: &str, line: usize, wrong: impl Into<String>, right: impl Into<String>) -> Finding {
        Finding { path: path.to_owned(), line, wrong: wrong.into(), right: right.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}\n    right: {}", self.path, self.line, self.wrong, self.right)
    }
}

/// Fails if there are findings. The message lists them, with the command that runs the rule again. `rule` is the path
/// of the test.
#[track_caller]
fn uphold(rule: &str, findings: &[Finding]) {
    if findings.is_empty() {
        return;
    }
    let list: Vec<String> = findings.iter().map(Finding::to_string).collect();
    panic!(
        "{} broken in {} place(s):\n\n{}\n\nrerun: make test AREA=house ONLY={rule}\n",
        rule,
        findings.len(),
        list.join("\n")
    );
}

/// The lines of the findings, for the tests of the rules.
#[track_caller]
fn lines(findings: &[Finding]) -> Vec<usize> {
    findings.iter().map(|finding| finding.line).collect()
}

#[test]
#[should_panic(expected = "a.rs:7: it is so\n    right: it is otherwise")]
fn a_broken_rule_fails_with_place_wrong_and_right() {
    uphold("some::rule", &[Finding::new("a.rs", 7, "it is so", "it is otherwise")]);
}
