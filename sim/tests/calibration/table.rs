//! Runs the rows of `table.toml` in every mode that supports them. The head of that file describes its format.

use std::collections::BTreeSet;
use std::sync::Mutex;

use serde::Deserialize;
use serde_json::Value;
use symbolon_sim::modes::{core_mode, live, turmoil_mode};
use symbolon_sim::plan::{Expect, Plan, StepAction};
use toml::Table;

use super::command::{Report, simulate};
use super::startup::AWAIT_STARTUP_WRITES;
use crate::common::sample::sample_every;

/// Short timers keep the runs cheap. No row measures them.
const SETTINGS: &str = r#"story = "A row of the calibration table."
nodes = 2
start = "converged"
gossip = { interval = "200ms", heartbeat = "1s" }"#;

/// Replaces a time limit that live mode should not reach, however busy the machine is.
const GENEROUS_LIMIT: &str = "60s";

/// Several rows run at once, because live runs also wait in real time.
const CONCURRENT_ROWS: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Mode {
    Core,
    Turmoil,
    Live,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Verdict {
    #[default]
    Pass,
    Fail,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Row {
    covers: String,
    modes: Option<Vec<Mode>>,
    #[serde(default)]
    settings: Table,
    #[serde(default)]
    awaits_startup: bool,
    #[serde(default)]
    before: Vec<Table>,
    cause: Table,
    after: Vec<Table>,
    #[serde(default)]
    verdict: Verdict,
    reports: Option<String>,
    no_effect_after: Option<Vec<Table>>,
}

impl Mode {
    const ALL: [Mode; 3] = [Mode::Core, Mode::Turmoil, Mode::Live];

    fn supports(self, plan: &Plan) -> bool {
        match self {
            Mode::Core => core_mode::find_unsupported(plan).is_none(),
            Mode::Turmoil => turmoil_mode::find_unsupported(plan).is_none(),
            Mode::Live => live::find_unsupported(plan).is_none(),
        }
    }

    fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    fn run(self, scenario: &str) -> Report {
        simulate(scenario, &["run", "--world", &self.name(), "--ports", "auto", "--json"])
    }

    fn replay(self, scenario: &str) -> Report {
        simulate(scenario, &["replay", "--world", &self.name()])
    }
}

/// Formats steps and expectations. In live mode, it extends the limits that must not decide the verdict.
fn format_entries(entries: &[Table], mode: Mode, verdict: Verdict) -> String {
    let extended = if verdict == Verdict::Pass { "within" } else { "for" };
    let mut text = String::new();
    for entry in entries {
        text += if entry.contains_key("do") { "[[step]]\n" } else { "[[expect]]\n" };
        for (key, value) in entry {
            let value = if mode == Mode::Live && key == extended { &GENEROUS_LIMIT.into() } else { value };
            text += &format!("{key} = {value}\n");
        }
    }
    text
}

impl Row {
    /// The scenario up to the cause.
    fn setup(&self, mode: Mode) -> String {
        let mut settings: Table = SETTINGS.parse().expect("the settings are valid TOML");
        settings.extend(self.settings.clone());
        let startup = if mode == Mode::Live && self.awaits_startup { AWAIT_STARTUP_WRITES } else { "" };
        settings.to_string() + startup + &format_entries(&self.before, mode, Verdict::Pass)
    }

    fn cause(&self, mode: Mode) -> String {
        format_entries(std::slice::from_ref(&self.cause), mode, Verdict::Pass)
    }

    fn plan(&self) -> Plan {
        let mode = Mode::Core;
        let text = self.setup(mode) + &self.cause(mode) + &format_entries(&self.after, mode, self.verdict);
        Plan::parse(&self.covers, &text).expect("the row is a valid scenario")
    }

    fn runs_in(&self, mode: Mode) -> bool {
        mode.supports(&self.plan()) && self.modes.as_ref().is_none_or(|modes| modes.contains(&mode))
    }

    /// Whether the mode supports the covered fault or expectation, regardless of the row's other entries.
    fn is_subject_supported(&self, mode: Mode) -> bool {
        let mut plan = self.plan();
        let is_action = self.cause["do"].get(&self.covers).is_some();
        let index = if is_action { self.before.len() } else { plan.acts.len() - 1 };
        plan.acts = vec![plan.acts.remove(index)];
        mode.supports(&plan)
    }

    fn check(&self, mode: Mode) -> Result<(), String> {
        let without_cause = self.setup(mode);
        let with_cause = self.setup(mode) + &self.cause(mode);
        let opposite = if self.verdict == Verdict::Pass { Verdict::Fail } else { Verdict::Pass };

        self.check_verdict(mode, &with_cause, self.verdict).map_err(|why| format!("with the cause: {why}"))?;
        self.check_verdict(mode, &without_cause, opposite).map_err(|why| format!("without the cause: {why}"))?;
        self.check_no_effect(mode)
    }

    /// Runs the entries of `after` at the end of `start`. Only they may fail, and no step may be without an effect.
    fn check_verdict(&self, mode: Mode, start: &str, verdict: Verdict) -> Result<(), String> {
        let scenario = start.to_owned() + &format_entries(&self.after, mode, verdict);
        if let Some(text) = &self.reports {
            let report = if mode == Mode::Live { mode.run(&scenario) } else { mode.replay(&scenario) };
            let during_faults = report.stdout.split("heal all faults").next().unwrap_or_default();
            let is_expected = report.code == Some(0) && during_faults.contains(text) == (verdict == Verdict::Pass);
            return is_expected.then_some(()).ok_or(report.stdout + &report.stderr);
        }

        let report = mode.run(&scenario);
        let json: Value = serde_json::from_str(&report.stdout).map_err(|_| report.stderr.clone())?;
        let failed = json["acts"].as_array().into_iter().flatten().find(|act| act["pass"] == false);
        let failed_line = failed.and_then(|act| act["line"].as_u64());
        let is_expected = match verdict {
            Verdict::Pass => report.code == Some(0),
            Verdict::Fail => report.code == Some(1) && failed_line > Some(start.lines().count() as u64),
        };

        if is_expected && !report.stderr.contains("had no effect") {
            return Ok(());
        }
        let failure = failed.unwrap_or(&json["simulated"]["failed"]);
        Err(format!("expected {verdict:?}, but the exit code is {:?}: {failure} {}", report.code, report.stderr))
    }

    fn check_no_effect(&self, mode: Mode) -> Result<(), String> {
        let Some(entries) = &self.no_effect_after else { return Ok(()) };
        let start = self.setup(mode) + &format_entries(entries, mode, Verdict::Pass);
        let line = start.lines().count() + 1;
        let report = mode.run(&(start + &self.cause(mode)));

        let has_warned = report.code == Some(0) && report.stderr.contains(&format!(":{line}: `"));
        // Live mode rejects a signal or a frame for a process that does not exist.
        let json: Value = serde_json::from_str(&report.stdout).map_err(|_| report.stderr.clone())?;
        let mut acts = json["acts"].as_array().into_iter().flatten();
        let is_rejected = mode == Mode::Live && acts.any(|act| act["line"] == line && act["pass"] == false);
        (has_warned || is_rejected).then_some(()).ok_or(format!("no warning about a step without effect: {json}"))
    }
}

fn rows() -> Vec<Row> {
    let text = std::fs::read_to_string("tests/calibration/table.toml").expect("the table exists");
    let mut file: Table = text.parse().expect("the table is valid TOML");
    file.remove("row").expect("the table has rows").try_into().expect("the rows are valid")
}

fn check_rows(mode: Mode) {
    // Each row starts several clusters.
    let stride = match mode {
        Mode::Core => 1,
        Mode::Turmoil => 2,
        Mode::Live => 4,
    };
    let queue = Mutex::new(sample_every(stride, rows().into_iter().filter(|row| row.runs_in(mode))));
    let next_row = || queue.lock().expect("no row panics").next();

    let problems: Vec<String> = std::thread::scope(|scope| {
        let work = || {
            let rows = std::iter::from_fn(next_row);
            Vec::from_iter(rows.filter_map(|row| Some(format!("{}: {}", row.covers, row.check(mode).err()?))))
        };
        let workers = Vec::from_iter((0..CONCURRENT_ROWS).map(|_| scope.spawn(work)));
        workers.into_iter().flat_map(|worker| worker.join().expect("no row panics")).collect()
    });
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn every_fault_and_expectation_has_a_row_in_each_mode_that_supports_it() {
    let expectation = serde_json::to_value(Expect::default()).unwrap();
    let mut missing = BTreeSet::from_iter(expectation.as_object().unwrap().keys().cloned());
    missing.remove("scene");
    missing.extend(StepAction::fault_keys().map(str::to_owned));

    let rows = rows();
    for row in &rows {
        let key = &row.covers;
        let is_used = row.cause["do"].get(key).is_some() || row.after.last().unwrap().contains_key(key);
        assert!(is_used, "the row for `{key}` has it neither in its cause nor in its last entry");
        missing.remove(key);

        for mode in Mode::ALL.into_iter().filter(|mode| row.is_subject_supported(*mode)) {
            assert!(rows.iter().any(|row| row.covers == *key && row.runs_in(mode)), "no {mode:?} row for `{key}`");
        }
    }
    assert!(missing.is_empty(), "add rows for {missing:?} to sim/tests/calibration/table.toml");
}

#[test]
fn verdicts_follow_their_causes_in_core_mode() {
    check_rows(Mode::Core);
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn verdicts_follow_their_causes_in_turmoil_mode() {
    check_rows(Mode::Turmoil);
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn verdicts_follow_their_causes_in_live_mode() {
    check_rows(Mode::Live);
}
