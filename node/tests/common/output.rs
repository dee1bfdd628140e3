//! Captures the output of child processes, so that only a failing test shows it.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

/// A stream for a child process, whose lines become part of the calling test's output.
#[allow(clippy::disallowed_methods, reason = "child processes never run under simulation")]
pub fn test_output() -> Stdio {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    // The test harness captures `eprintln!`, also in threads that a test spawns, but not inherited file descriptors.
    std::thread::spawn(move || {
        for line in BufReader::new(reader).split(b'\n').map_while(Result::ok) {
            eprintln!("{}", String::from_utf8_lossy(&line));
        }
    });
    writer.into()
}
