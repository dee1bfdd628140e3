//! Tests guided search on a combination lock, whose bug needs eight right digits in a row.

mod output;

use std::time::Duration;

use clap::Parser;
use symbolon_engine::cli::{CommandStatus, SearchCommand};
use symbolon_engine::cluster::Schedule;
use symbolon_engine::search::{self, Branch, Exploration, Explorer};
use symbolon_engine::{Bug, Failure, Plan as _, RunMode, Verdict, World};

/// The hexadecimal digits of a plan's seed are entered one per millisecond, the lowest first.
const COMBINATION: u64 = 0x5ca1_ab1e;
const DIGITS: u64 = 8;

#[derive(Clone)]
struct CombinationLock {
    has_bug: bool,
    /// Whether the lock reports its right digits as coverage.
    has_coverage: bool,
}

const LOCK: CombinationLock = CombinationLock { has_bug: true, has_coverage: true };

fn right_digits(plan: &Schedule<u8>) -> u64 {
    u64::from((plan.seed ^ COMBINATION).trailing_zeros() / 4).min(DIGITS)
}

impl World for CombinationLock {
    type Plan = Schedule<u8>;

    fn program(&self) -> &str {
        "lock"
    }

    fn name(&self) -> &str {
        "lock"
    }

    fn bugs(&self) -> Vec<Bug> {
        Vec::new()
    }

    fn bug(&self) -> Option<&str> {
        self.has_bug.then_some("opens")
    }

    fn with_bug(&self, name: Option<&str>) -> Option<CombinationLock> {
        Some(CombinationLock { has_bug: name.is_some(), ..*self })
    }

    fn draw(&self, seed: u64) -> Schedule<u8> {
        Schedule::read("", &format!("seed = {seed}\nnodes = [\"n1\"]\nuntil = \"1s\"")).expect("the plan is valid")
    }

    fn run(&self, plan: &Schedule<u8>, _: RunMode) -> Verdict {
        let failure = Failure { check: "locked", at_ms: DIGITS, node: None, what: "the lock opened".into() };
        Verdict { failure: (self.has_bug && right_digits(plan) == DIGITS).then_some(failure), ..Verdict::default() }
    }

    fn explore(&self, plan: &Schedule<u8>) -> Exploration {
        let mut exploration = Exploration::from_verdict(self.run(plan, RunMode::Plain));
        if self.has_coverage {
            (0..=right_digits(plan)).for_each(|digits| exploration.record_point(digits, digits));
        }
        exploration
    }

    fn branch(&self, from: &Branch<'_, Schedule<u8>>) -> Option<Schedule<u8>> {
        let mut plan = from.plan.clone();
        plan.seed ^= from.rng.below(16) << (4 * from.at_ms);
        Some(plan)
    }
}

fn runs_until_open(lock: &CombinationLock, start: u64) -> Option<usize> {
    let mut explorer = Explorer::new(lock, start);
    (0..4_000).position(|_| explorer.run_next().1.failure.is_some())
}

#[test]
fn coverage_leads_to_a_failure_that_is_not_found_without_it() {
    assert!((0..3).all(|start| runs_until_open(&LOCK, start).is_some()));
    assert_eq!(runs_until_open(&CombinationLock { has_coverage: false, ..LOCK }, 0), None);
}

#[test]
fn the_start_determines_the_plans() {
    let seeds = |start| {
        let mut explorer = Explorer::new(&LOCK, start);
        (0..200).map(|_| explorer.run_next().0.seed).collect::<Vec<_>>()
    };
    assert_eq!(seeds(1), seeds(1));
    assert_ne!(seeds(1), seeds(2));
}

#[test]
fn a_search_around_a_scenario_runs_the_scenario_first() {
    let (plan, verdict) = Explorer::from_scenario(&LOCK, 0, LOCK.draw(COMBINATION)).run_next();
    assert!(plan.seed == COMBINATION && verdict.failure.is_some());
}

#[test]
fn mutant_search_returns_the_failing_plan_or_stops_at_its_limit() {
    let catch = search::find_mutant(&LOCK, 0, Duration::from_secs(60)).catch.expect("the lock opens");
    assert_eq!(right_digits(&catch.plan), DIGITS);
    let hunt = search::find_mutant(&LOCK, 0, Duration::ZERO);
    assert!(hunt.catch.is_none() && hunt.runs == 1);
}

#[test]
fn the_command_saves_one_failure_per_failed_check_and_none_without_a_failure() {
    output::capture(|| {
        #[derive(Parser)]
        struct Arguments {
            #[command(flatten)]
            search: SearchCommand,
        }
        let dir = tempfile::tempdir().expect("a temporary directory");
        let search = |lock: &CombinationLock, runs: &str| {
            let keep = dir.path().to_str().expect("the path is text");
            let arguments = ["search", "--jobs", "2", "--runs", runs, "--keep", keep];
            let ended = Arguments::parse_from(arguments).search.run(lock).expect("the search runs");
            let files = std::fs::read_dir(dir.path()).expect("the directory exists").flatten();
            (ended, files.flat_map(|file| std::fs::read_to_string(file.path())).collect::<Vec<_>>())
        };
        assert!(
            matches!(search(&CombinationLock { has_bug: false, ..LOCK }, "100"), (CommandStatus::Well, files) if files.is_empty())
        );
        let (ended, files) = search(&LOCK, "20000");
        assert!(matches!(ended, CommandStatus::Badly) && files.len() == 2, "the full and the shrunk plan");
        for file in &files {
            assert_eq!(Schedule::read("", file).map(|plan| right_digits(&plan)), Ok(DIGITS));
        }
    });
}
