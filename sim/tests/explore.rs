//! `symbolon-sim explore`: the enumeration, scope files, shards and saved failures.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use symbolon_engine::scope::{Dimensions, Enumeration, MAX_PLANS};

/// Six plans: no fault, one of two, or both, which end together or in either order.
const SCOPE: &str = r#"story = "s"
nodes = 3
start = "converged"
omit-slow-checks = true
[scope]
max-faults = 2
[[fault]]
on = ["n1", "n2"]
do = { kill = true }
[[operation]]
run = [{ on = "n3", do = { define-scope = "a" } }]
check = [{ within = "9s", scope = { id = "a", is = "visible" } }]
"#;

struct Workspace(tempfile::TempDir);

impl Workspace {
    fn with_scope(text: &str) -> Workspace {
        let dir = tempfile::tempdir().expect("a directory can be created");
        fs::write(dir.path().join("s.toml"), text).expect("the scope can be written");
        Workspace(dir)
    }

    /// Runs the simulator, requires this exit code, and returns all output.
    #[track_caller]
    fn run(&self, arguments: &str, code: i32) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        let output = command.current_dir(&self.0).args(arguments.split(' ')).output().expect("the simulator starts");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("the output is text");
        assert_eq!(output.status.code(), Some(code), "{text}");
        text
    }
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing from:\n{text}");
}

#[test]
fn enumeration_has_each_valid_case_once() {
    let mut dimensions = Dimensions::default();
    dimensions.operations = 2;
    dimensions.faults = vec![3, 2, 1, 1];
    dimensions.max_faults = 3;
    dimensions.intervals = 2;
    dimensions.message_faults = vec![2; 3];
    dimensions.max_message_faults = 2;
    let enumeration = Enumeration::new(&dimensions).unwrap();

    // (1 + 3x)(1 + 2x)(1 + x)² = 1 + 7x + 17x² + 17x³ + 6x⁴, and (1 + 2x)³ = 1 + 6x + 12x² + 8x³.
    let expected = 2 * (1 + 7 + 17 * (1 + 2 * 2) + 17 * (1 + 2 * 6)) * (1 + 6 + 12);
    let cases = BTreeSet::from_iter((0..).map_while(|number| enumeration.case(number)));
    assert_eq!(enumeration.count(), expected);
    assert_eq!(cases.len() as u64, expected);

    for case in cases {
        assert!(case.operation < 2 && case.faults.len() <= 3 && case.message_faults.len() <= 2);
        assert!(case.interval.map_or(case.faults.is_sorted(), |index| index < 2 && case.faults.len() > 1));
        assert!(case.message_faults.is_sorted());
        for (choices, sizes) in
            [(&case.faults, &dimensions.faults), (&case.message_faults, &dimensions.message_faults)]
        {
            assert!(choices.iter().all(|choice| choice.alternative < sizes[choice.target]));
            assert_eq!(BTreeSet::from_iter(choices.iter().map(|choice| choice.target)).len(), choices.len());
        }
    }
}

#[test]
fn enumeration_refuses_more_than_the_limit_without_overflow() {
    let mut dimensions = Dimensions::default();
    dimensions.operations = MAX_PLANS as usize;
    assert!(Enumeration::new(&dimensions).is_ok());
    dimensions.operations += 1;
    assert!(Enumeration::new(&dimensions).is_err());

    dimensions.intervals = 1;
    dimensions.max_faults = usize::MAX;
    for faults in [vec![1; 23], vec![usize::MAX; 10_000]] {
        dimensions.faults = faults;
        assert!(Enumeration::new(&dimensions).is_err());
    }
}

#[test]
fn shipped_scopes_pass_a_sample_and_have_the_counts_in_the_manual() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let manual = fs::read_to_string(root.join("docs/internals/explore.md")).unwrap();

    for entry in fs::read_dir(root.join("scenarios/scopes")).unwrap() {
        let path = entry.unwrap().path();
        let start = format!("| `{}` |", path.file_stem().unwrap().display());
        let row = manual.lines().find(|line| line.starts_with(&start)).expect("the manual lists every scope");
        let count = row.rsplit('|').nth(1).unwrap().trim().replace(',', "");

        // A sample takes the operations in turn.
        let text = fs::read_to_string(&path).unwrap();
        let operations = text.matches("[[operation]]").count();
        let output = Workspace::with_scope(&text).run(&format!("explore s.toml --sample {operations}"), 0);
        assert_contains(&output, &format!("PARTIAL: {operations} of {count} plans passed"));
        assert_contains(&output, &format!(" {operations} plans with a verdict of `expectation`"));
    }
}

#[test]
fn plans_return_the_nodes_in_each_order() {
    let workspace = Workspace::with_scope(SCOPE);
    let outages = (0..6).map(|number| {
        let plan: toml::Table = workspace.run(&format!("explore s.toml --plan {number}"), 0).parse().unwrap();
        let outage = |step: &toml::Value| {
            let span = step["do"].get("for")?.as_str()?;
            Some(format!("{} {span}", step["on"].as_str()?))
        };
        Vec::from_iter(plan["step"].as_array().unwrap().iter().filter_map(outage)).join(", ")
    });

    assert_eq!(
        Vec::from_iter(outages),
        ["", "n1 1s", "n2 1s", "n1 1s, n2 1s", "n1 1s, n2 1300ms", "n2 1s, n1 1300ms"]
    );
    workspace.run("explore s.toml --plan 6", 2);
}

#[test]
fn shards_resume_after_a_torn_write_and_not_after_an_edit() {
    let workspace = Workspace::with_scope(SCOPE);
    let output = workspace.run("explore s.toml --state state --shard 1/2", 0);
    assert_contains(&output, "PARTIAL: 3 of 6");

    let file = fs::read_dir(workspace.0.path().join("state")).unwrap().next().unwrap().unwrap().path();
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, &bytes[..bytes.len() - 5]).unwrap();
    assert_contains(&workspace.run("explore s.toml --state state --shard 1/2", 0), "running 1 plans; 2 passed");
    assert_contains(&workspace.run("explore s.toml --state state --shard 2/2", 0), "running 3 plans; 0 passed");

    let output = workspace.run("explore s.toml --state state", 0);
    for part in ["running 0 plans", "PASSED: 6 of 6", " 6 distinct traces", " 5 plans with a verdict of `freshness`"]
    {
        assert_contains(&output, part);
    }

    fs::write(workspace.0.path().join("s.toml"), SCOPE.replace("9s", "8s")).unwrap();
    assert_contains(&workspace.run("explore s.toml --state state --sample 1", 0), "running 1 plans; 0 passed");
}

#[test]
fn message_that_is_never_sent_is_reported() {
    // Of the six links, four lead to or from a node that never starts.
    let scope = SCOPE
        .replace("nodes = 3", "nodes = 3\nabsent = [\"n1\"]")
        .replace("max-faults = 2", "max-faults = 0\nmax-message-faults = 1")
        .replace("{ within", "{ on = \"n2\", within");
    let output = Workspace::with_scope(&scope).run("explore s.toml", 0);
    assert_contains(&output, "PASSED: 13 of 13");
    assert_contains(&output, " 8 plans with a fault that had no effect");
}

#[test]
fn failing_plan_is_saved_replays_shrinks_and_fails_again_when_resumed() {
    // The change is lost if its only copy is destroyed while the other node is down.
    let scope = SCOPE.replace("nodes = 3", "nodes = [\"n1\", \"n3\"]").replace(", \"n2\"", "").replace(
        "[[operation]]",
        "[[fault]]\non = \"n3\"\nbegins = \"after\"\ndo = { lose-disk = true }\n[[operation]]",
    );
    let workspace = Workspace::with_scope(&scope.replace("9s", "1s"));
    for _ in 0..2 {
        let output = workspace.run("explore s.toml --state state", 1);
        assert_contains(&output, "replay failures/s-3-expectation.toml");
        assert!(!output.contains("plan s-0") && !output.contains("plan s-1"), "{output}");
    }

    assert_contains(&workspace.run("plan failures/s-3-expectation.toml", 0), "[failure]\ncheck = \"expectation\"");
    assert!(!workspace.run("replay failures/s-3-expectation.toml", 1).contains("The file records"));
    assert_contains(&workspace.run("shrink failures/s-3-expectation.toml --shrink-runs 6", 1), "lose-disk");
}

#[test]
fn mistakes_name_the_file_the_line_and_the_remedy() {
    let operation = &SCOPE[SCOPE.find("[[operation]]").unwrap()..];
    let cases = [
        ("[scope]\nmax-faults = 2", "", 1, "add a [scope] table"),
        ("nodes = 3", "nodes = 3\nlenient = true", 3, "remove it"),
        ("max-faults = 2", "max-message-faults = 9999\nfirst-messages = 255", 5, "lower `max-faults`"),
        ("max-faults", "max-fault", 6, "`max-faults`"),
        ("max-faults = 2", "outage = \"1ms\"", 6, "use 100ms"),
        ("max-faults = 2", "intervals = [\"2h\"]", 6, "use 100ms"),
        ("max-faults = 2", "intervals = [\"1s\", \"1s\"]", 6, "once"),
        ("max-faults = 2", "first-messages = 0", 6, "at least 1"),
        ("\"n2\"", "\"n4\"", 7, "the nodes are n1, n2, n3"),
        ("\"n2\"", "\"n1\"", 7, "remove one"),
        ("\"n2\"", "\"n3\"", 7, "begins = \"after\""),
        ("kill = true", "kill = true, for = \"1s\"", 7, "remove `for`"),
        ("kill = true", "silence = \"host\"", 7, "`setup`"),
        ("kill = true", "restore = \"b\"", 7, "no earlier step creates"),
        ("[[operation]]", "[[round-fault]]\ndo = { kill = true }\n[[operation]]", 10, "set `max-message-faults`"),
        ("max-faults = 2", "max-message-faults = 1\n[[round-fault]]\ndo = { heal = true }", 7, "only faults"),
        ("check = ", "setup = ", 10, "`check`"),
        ("on = \"n3\"", "at = \"1s\"", 11, "without `at`"),
        ("check = ", "probe = [{ ready = true }]\ncheck = ", 12, "move this to `check`"),
        (operation, "", 5, "add an [[operation]]"),
        (operation, &operation.repeat(2), 13, "repeats"),
    ];

    for (right, wrong, line, remedy) in cases {
        let output = Workspace::with_scope(&SCOPE.replace(right, wrong)).run("explore s.toml", 2);
        assert!(output.starts_with(&format!("s.toml:{line}: ")), "{wrong}: {output}");
        assert_contains(&output, remedy);
    }
}
