//! Captures what commands print. They write to the standard streams directly, which bypasses the test harness.

use std::process::Command;

/// Set in the child process that runs a test's body.
const IS_CHILD: &str = "SYMBOLON_TEST_CHILD";

/// Runs the calling test again in a child process, where it calls `body`. Shows the output only if the test fails.
pub fn capture(body: impl FnOnce()) {
    if std::env::var_os(IS_CHILD).is_some() {
        body();
        return;
    }
    let thread = std::thread::current();
    let test = thread.name().expect("the harness names each thread after its test");
    let mut command = Command::new(std::env::current_exe().expect("the test has a path"));
    let output = command.args(["--exact", test]).env(IS_CHILD, "1").output().expect("the test starts");
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    // A name that matches no test would also succeed.
    assert!(output.status.success() && stdout.contains("running 1 test"), "{stdout}{stderr}");
}
