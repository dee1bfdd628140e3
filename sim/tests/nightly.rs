//! Tests the nightly fuzzing job with a fake `gh`. It opens one issue for each kind of failure, and none for a
//! failure that already has an open issue.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::common::skip::skip;

const SEEDS_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../.ci/seeds");
/// A fake `gh` that stores each issue as a file, and lists their titles.
const FAKE_GH: &str = r#"#!/usr/bin/env python3
import json, os, pathlib, sys
issues = pathlib.Path(os.environ["ISSUES"])
if sys.argv[1:3] == ["issue", "list"]:
    print(json.dumps([{"title": json.loads(file.read_text())["title"]} for file in issues.iterdir()]))
elif sys.argv[1:3] == ["issue", "create"]:
    title = sys.argv[sys.argv.index("--title") + 1]
    (issues / str(len(list(issues.iterdir())))).write_text(json.dumps({"title": title, "body": sys.stdin.read()}))
"#;

/// Runs a night of seeds with a `fuzz` command that fails, and returns what it printed.
fn run_nightly(dir: &Path, fuzz: &[&str]) -> String {
    let mut command = Command::new("python3");
    command.args([SEEDS_SCRIPT, "--budget", "20s", "--"]).args(fuzz);
    command.current_dir(dir).env("SYMBOLON_OPEN_ISSUES", "1");
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap_or_default());
    let output = command.env("PATH", path).env("ISSUES", dir.join("issues")).env("FIRST", "1").output();
    let output = output.expect("there is a Python");
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("it prints text")
}

/// A fake `fuzz` with two failures that did not reproduce.
const FLAKY_FUZZ_SCRIPT: &str = r#"for check in one other; do
    echo '{"kind":"failed","seed":1,"check":"'$check'","what":"x","replay":"r","reproduced":false,"divergence":"the replay passed"}'
done
echo '{"kind":"sum","seeds":2,"failed":2}'
exit 3"#;

#[test]
fn a_failure_opens_one_issue() {
    if Command::new("python3").arg("--version").output().is_err() {
        return skip("requires python3");
    }
    let dir = tempfile::tempdir().expect("there is room");
    std::fs::create_dir(dir.path().join("issues")).expect("there is room");
    std::fs::write(dir.path().join("gh"), FAKE_GH).expect("there is room");
    std::fs::set_permissions(dir.path().join("gh"), PermissionsExt::from_mode(0o755)).expect("the file is ours");
    let sim = env!("CARGO_BIN_EXE_symbolon-sim");
    let fuzz = [sim, "fuzz", "--jobs", "1", "--failures", "1", "--shrink-runs", "5", "--bug", "lose-writes"];
    let printed = run_nightly(dir.path(), &fuzz);
    assert!(printed.starts_with("new    Seeds: "), "{printed}");
    let issue = std::fs::read_to_string(dir.path().join("issues/0")).expect("an issue was opened");
    for part in
        ["symbolon-sim replay ", "--bug lose-writes", "story = ", "symbolon-sim replay plan.toml", "[failure]"]
    {
        assert!(issue.contains(part), "{part}: {issue}");
    }
    let again = run_nightly(dir.path(), &fuzz);
    assert!(again.starts_with("known  Seeds: "), "{again}");
    assert_eq!(std::fs::read_dir(dir.path().join("issues")).expect("it is there").count(), 1);
    let bugs = run_nightly(dir.path(), &["sh", "-c", FLAKY_FUZZ_SCRIPT]);
    assert!(bugs.starts_with("new    Seeds: simulator bug: "), "{bugs}");
    assert_eq!(std::fs::read_dir(dir.path().join("issues")).expect("it is there").count(), 2);
}
