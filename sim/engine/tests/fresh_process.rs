//! Tests that `fuzz` replays each failure in a fresh process, with a world whose runs depend on earlier runs. The test
//! starts its own binary as the simulator, so it has no test harness.

use std::process::{Command, ExitCode, Output};
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::Value;
use symbolon_engine::cluster::Schedule;
use symbolon_engine::{Bug, Failure, Plan as _, RunMode, Verdict, World, cli};

const TEST: &str = "failures_that_depend_on_earlier_runs_are_simulator_bugs";
/// If this environment variable is set, the binary acts as the simulator.
const AS_SIMULATOR: &str = "ENGINE_TEST_AS_SIMULATOR";

/// State that leaks from the run of seed 0 into later runs of the same process.
static LEAKED: AtomicBool = AtomicBool::new(false);

/// Seed 0 passes, 1 always fails, and 6 always panics. Seeds 2 to 5 each depend on [`LEAKED`] in another way.
#[derive(Clone)]
struct LeakyWorld;

impl World for LeakyWorld {
    type Plan = Schedule<u8>;

    fn program(&self) -> &str {
        "leaky"
    }

    fn name(&self) -> &str {
        "leaky"
    }

    fn bugs(&self) -> Vec<Bug> {
        Vec::new()
    }

    fn bug(&self) -> Option<&str> {
        None
    }

    fn with_bug(&self, _: Option<&str>) -> Option<LeakyWorld> {
        Some(LeakyWorld)
    }

    fn draw(&self, seed: u64) -> Schedule<u8> {
        Schedule::read("", &format!("seed = {seed}\nnodes = [\"n1\"]\nuntil = \"1s\"")).expect("the plan is valid")
    }

    fn run(&self, plan: &Schedule<u8>, _: RunMode) -> Verdict {
        let leaked = LEAKED.fetch_or(plan.seed == 0, Ordering::Relaxed);
        let (check, at_ms, trace) = match (plan.seed, leaked) {
            (0, _) | (2, false) => return Verdict::default(),
            (3, false) => ("other", 1, 0),
            (4, false) => ("check", 2, 0),
            (5, false) => ("check", 1, 1),
            (6, _) => panic!("the world panics"),
            _ => ("check", 1, 0),
        };
        let failure = Some(Failure { check, at_ms, node: None, what: "it failed".into() });
        Verdict { failure, trace: [trace; 32], ..Verdict::default() }
    }
}

fn simulator(arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(std::env::current_exe().expect("the test has a path"));
    let Output { status, stdout, .. } = command.env(AS_SIMULATOR, "1").args(arguments).output().expect("it runs");
    (status.code(), String::from_utf8(stdout).expect("the output is text"))
}

fn test() {
    let (code, text) = simulator(&["fuzz", "--jobs", "1", "--seeds", "0..2"]);
    assert!(code == Some(1) && !text.contains("SIMULATOR BUG"), "{code:?}: {text}");
    let (code, text) = simulator(&["fuzz", "--jobs", "1", "--seeds", "0..3"]);
    assert!(code == Some(3) && text.contains("SIMULATOR BUG"), "{code:?}: {text}");

    let (code, json) = simulator(&["fuzz", "--jobs", "1", "--seeds", "0..7", "--json"]);
    let lines = json.lines().map(|line| serde_json::from_str::<Value>(line).expect("each line is JSON"));
    let reproduced: Vec<_> = lines.filter_map(|line| line["reproduced"].as_bool()).collect();
    assert_eq!((code, reproduced), (Some(3), vec![true, false, false, false, false, true]), "{json}");

    let file = format!("{}/fresh-process-{}.jsonl", env!("CARGO_TARGET_TMPDIR"), std::process::id());
    std::fs::write(&file, json).expect("the directory is writable");
    let (code, text) = simulator(&["merge", &file]);
    std::fs::remove_file(&file).expect("the file exists");
    assert_eq!((code, text.matches("SIMULATOR BUG").count()), (Some(3), 4), "{text}");
}

fn main() -> ExitCode {
    let has = |flag: &str| std::env::args().any(|argument| argument == flag);
    if std::env::var_os(AS_SIMULATOR).is_some() {
        return cli::main(&LeakyWorld);
    }
    match (has("--list"), has("--ignored")) {
        (_, true) => {}
        (true, false) => println!("{TEST}: test"),
        (false, false) => {
            test();
            println!("test {TEST} ... ok");
        }
    }
    ExitCode::SUCCESS
}
