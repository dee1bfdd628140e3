//! Reports a test that cannot run on this machine. Rust's test harness counts such a test as passed.

use std::io::Write;

/// Prints a notice, or fails the test if `SYMBOLON_FORBID_SKIPS` is 1, as in `.ci/run`.
#[track_caller]
pub fn skip(reason: &str) {
    let is_forbidden = std::env::var_os("SYMBOLON_FORBID_SKIPS").is_some_and(|value| value == "1");
    assert!(!is_forbidden, "SYMBOLON_FORBID_SKIPS is 1, but this test cannot run: {reason}");

    // The harness would capture `eprintln!`, and discard the output of a test that passes.
    let notice = format!("SKIPPED: {}: {reason}\n", std::thread::current().name().unwrap_or("a test"));
    std::io::stderr().write_all(notice.as_bytes()).ok();
}
