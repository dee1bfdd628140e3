//! Saves a run as a scenario, with expectations for the state in which its plan leaves the nodes.

use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use symbolon_engine::seed_runner::replay_file;
use symbolon_engine::{RunMode, World as _};

use super::{Revision, SIMULATION};
use crate::plan::Plan;

pub(super) const USER_ACTIONS: &[&str] = &["add-user", "disable-user", "enable-user", "delete-user"];

/// Each kind of expectation, the actions that name its objects, and its possible values.
const SUBJECTS: [(&str, &[&str], &[&str]); 3] = [
    ("token", &["token"], &["active", "inactive"]),
    ("user", USER_ACTIONS, &["enabled", "disabled", "gone"]),
    ("client", &["create-client"], &["visible", "gone"]),
];

// Trying an expectation costs one run, so both the objects of each kind and the nodes are limited.
const MAX_OBJECTS: usize = 4;
const MAX_NODES: usize = 5;
const MAX_NAME_LEN: usize = 64;

/// Writes `name.toml` in `directory`, and returns a message for the user. An existing file is never replaced.
pub(super) fn save(revision: &Revision, directory: &Path, name: &str) -> Result<String> {
    let stem = name.strip_suffix(".toml").unwrap_or(name);
    let is_plain = stem.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    ensure!(
        is_plain && (1..=MAX_NAME_LEN).contains(&stem.len()),
        "invalid file name {name:?}: use 1 to {MAX_NAME_LEN} letters, digits, `-` and `_`"
    );
    let passes = revision.run.verdict.failure.is_none();
    let text = if passes { with_expectations(revision) } else { revision.plan.to_toml() };
    let path = directory.join(format!("{stem}.toml"));
    let shown = path.display();
    std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
    match File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes())) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            bail!("{shown} already exists: choose another name")
        }
        result => result.with_context(|| format!("cannot write {shown}"))?,
    }
    let purpose = if passes { "replay it" } else { "reproduce the failure" };
    Ok(format!("Saved. To {purpose}, run: {}", replay_file(&SIMULATION, &path, None)))
}

/// The distinct names that steps with these actions give or refer to, the latest first.
pub(super) fn object_names(plan: &Plan, actions: &[&str]) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for step in plan.steps().filter(|step| actions.contains(&step.verb.key())) {
        let table = serde_json::to_value(&step.verb).unwrap_or_default();
        if let Some(name) = table[step.verb.key()].as_str().filter(|name| !name.contains(['*', '|'])) {
            names.retain(|other| other != name);
            names.insert(0, name.to_owned());
        }
    }
    names
}

/// The plan's text, followed by each expectation with which it still passes and has the same trace.
fn with_expectations(revision: &Revision) -> String {
    let plan = &revision.plan;
    let text = plan.to_toml();
    let first_true = |on: &str, conditions: &[String]| {
        conditions.iter().map(|condition| format!("\n[[expect]]\n{on}{condition}\n")).find(|expectation| {
            Plan::parse("plan", &format!("{text}{expectation}")).is_ok_and(|plan| {
                let verdict = SIMULATION.run(&plan, RunMode::Plain);
                verdict.failure.is_none() && verdict.trace == revision.run.verdict.trace
            })
        })
    };
    let mut subjects = vec![vec!["ready = true".to_owned(), "ready = false".to_owned()]];
    for (kind, actions, values) in SUBJECTS {
        for name in object_names(plan, actions).into_iter().take(MAX_OBJECTS) {
            let id = toml::Value::String(name);
            subjects.push(values.iter().map(|value| format!("{kind} = {{ id = {id}, is = \"{value}\" }}")).collect());
        }
    }
    let mut expectations = String::new();
    for conditions in &subjects {
        let nodes = plan.nodes.iter().take(MAX_NODES);
        let for_each_node =
            || nodes.filter_map(|node| first_true(&format!("on = \"{node}\"\n"), conditions)).collect();
        expectations.push_str(&first_true("", conditions).unwrap_or_else(for_each_node));
    }
    expectations.extend(first_true("", &["converged = true".to_owned()]));
    format!("{text}{expectations}")
}
