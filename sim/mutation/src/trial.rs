//! Tries a mutation on the cases that reach it, and summarizes the results by file.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::case::{Failure, Input, RecordedCase};
use crate::rewrite::Mutation;
use crate::scratch::{Program, write_if_changed};

const MAX_CORE_SEEDS: usize = 200;
const MAX_TURMOIL_SEEDS: usize = 20;
const MAX_TEST_TIME: Duration = Duration::from_secs(30);

/// The result of a mutation. The order is that of the summary's columns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Invariant,
    SavedPlan,
    Test,
    Panicked,
    Survived,
    NeverReached,
}

const OUTCOMES: [Outcome; 6] = [
    Outcome::Invariant,
    Outcome::SavedPlan,
    Outcome::Test,
    Outcome::Panicked,
    Outcome::Survived,
    Outcome::NeverReached,
];

impl Outcome {
    pub fn name(self) -> &'static str {
        match self {
            Outcome::Invariant => "caught by an invariant",
            Outcome::SavedPlan => "caught by a saved plan",
            Outcome::Test => "caught by a test",
            Outcome::Panicked => "panicked",
            Outcome::Survived => "survived",
            Outcome::NeverReached => "never reached",
        }
    }

    pub fn is_caught(self) -> bool {
        matches!(self, Outcome::Invariant | Outcome::SavedPlan | Outcome::Test | Outcome::Panicked)
    }
}

/// A mutation's outcome, with the case that caught it or the number of cases that did not.
pub struct Trial<'a> {
    pub mutation: &'a Mutation,
    pub outcome: Outcome,
    pub detail: String,
}

impl Trial<'_> {
    /// One line with tab-separated fields.
    pub fn line(&self) -> String {
        format!("{}\t{}\t{}", self.outcome.name(), self.mutation, self.detail)
    }
}

/// The cases to try, in order: the quickest tests, core seeds, turmoil seeds, and then the saved plans.
fn choose_cases<'a>(cases: &'a [RecordedCase<'a>], number: usize) -> Vec<&'a RecordedCase<'a>> {
    let reaching = cases.iter().filter(|case| case.reached.contains(&number));
    let mut tests: Vec<_> = reaching.clone().filter(|it| matches!(it.case.input, Input::Test(_))).collect();
    tests.sort_by_key(|test| test.duration);
    let mut spent = Duration::ZERO;
    tests.retain(|test| {
        let has_time = spent < MAX_TEST_TIME;
        spent += test.duration;
        has_time
    });
    let seeds = |wanted: &'static str| {
        reaching.clone().filter(move |it| matches!(it.case.input, Input::Seed { mode, .. } if mode == wanted))
    };
    tests.extend(seeds("core").take(MAX_CORE_SEEDS).chain(seeds("turmoil").take(MAX_TURMOIL_SEEDS)));
    tests.extend(reaching.filter(|it| matches!(it.case.input, Input::Regression(_) | Input::Costs { .. })));
    tests
}

/// Tries a mutation, unless `dir` has its result for the same programs and cases.
pub fn resume_or_run<'a>(
    mutation: &'a Mutation,
    cases: &[RecordedCase<'_>],
    programs: &[Program],
    dir: &Path,
) -> Result<Trial<'a>> {
    let number = mutation.switch.context("the mutation is not in the build")?;
    let chosen = choose_cases(cases, number);

    let mut inputs = DefaultHasher::new();
    mutation.id().hash(&mut inputs);
    chosen.iter().for_each(|recorded| recorded.case.to_string().hash(&mut inputs));
    // Cargo lists the programs in any order.
    let built_at = programs.iter().filter_map(|program| fs::metadata(&program.path).ok()?.modified().ok()).max();
    built_at.hash(&mut inputs);
    let fingerprint = inputs.finish();

    let file = dir.join(number.to_string());
    if let Some(trial) = parse_saved(&fs::read_to_string(&file).unwrap_or_default(), fingerprint, mutation) {
        return Ok(trial);
    }

    let trial = run(number, mutation, &chosen)?;
    write_if_changed(&file, format!("{fingerprint}\t{}\t{}\n", trial.outcome.name(), trial.detail).as_bytes())?;
    Ok(trial)
}

/// Returns `None` if the saved trial is incomplete or has another fingerprint.
fn parse_saved<'a>(saved: &str, fingerprint: u64, mutation: &'a Mutation) -> Option<Trial<'a>> {
    let fields = saved.strip_prefix(&format!("{fingerprint}\t"))?.strip_suffix('\n')?;
    let (name, detail) = fields.split_once('\t')?;
    let outcome = OUTCOMES.into_iter().find(|outcome| outcome.name() == name)?;
    Some(Trial { mutation, outcome, detail: detail.to_owned() })
}

/// Runs cases with this mutation until one fails.
fn run<'a>(number: usize, mutation: &'a Mutation, chosen: &[&RecordedCase<'_>]) -> Result<Trial<'a>> {
    for (index, recorded) in chosen.iter().enumerate() {
        let place = format!("{}, run {} of {}", recorded.case, index + 1, chosen.len());
        let (outcome, detail) = match recorded.run(number)? {
            None => continue,
            Some(Failure::Invariant(name)) => (Outcome::Invariant, format!("{name} in {place}")),
            Some(Failure::SavedPlan) => (Outcome::SavedPlan, place),
            Some(Failure::Test) => (Outcome::Test, place),
            Some(Failure::Crash) => (Outcome::Panicked, place),
        };
        return Ok(Trial { mutation, outcome, detail });
    }
    let outcome = if chosen.is_empty() { Outcome::NeverReached } else { Outcome::Survived };
    Ok(Trial { mutation, outcome, detail: format!("{} runs", chosen.len()) })
}

/// A table of the outcomes by file.
pub fn summary(trials: &[Trial<'_>]) -> String {
    let (mut files, mut total) = (BTreeMap::<&str, [usize; OUTCOMES.len()]>::new(), [0; OUTCOMES.len()]);
    for trial in trials {
        files.entry(&trial.mutation.file).or_default()[trial.outcome as usize] += 1;
        total[trial.outcome as usize] += 1;
    }
    let width = files.keys().map(|file| file.len()).max().unwrap_or(0);
    let mut table = format!("{:width$}  {}\n", "file", OUTCOMES.map(Outcome::name).join("  "));
    for (file, counts) in files.into_iter().chain([("total", total)]) {
        let cells = counts
            .iter()
            .zip(OUTCOMES.map(Outcome::name))
            .map(|(count, heading)| format!("  {count:>0$}", heading.len()));
        table += &format!("{file:width$}{}\n", String::from_iter(cells));
    }
    table
}
