//! Standard output and standard error for commands. If the reader closes the pipe early, as `head` does, the command
//! exits quietly instead of failing.

use std::io::{self, ErrorKind, Stdout, Write};

/// Standard output. Writing to it fails with [`OutputClosed`] once the reader has closed its end of the pipe.
pub struct CommandOutput(Stdout);

/// The error returned when the reader of standard output has closed the pipe.
#[derive(Debug, thiserror::Error)]
#[error("standard output was closed")]
pub struct OutputClosed;

/// Standard output, for everything that a command prints as its result.
pub fn out() -> CommandOutput {
    CommandOutput(io::stdout())
}

/// Prints a progress or diagnostic line to standard error. Write errors are ignored.
pub fn print_note(line: &str) {
    let _ = writeln!(io::stderr(), "{line}");
}

/// Whether a command failed only because its standard output was closed.
///
/// A broken connection to a node is a broken pipe too, and is a real failure. So this function looks for [`OutputClosed`],
/// which only [`CommandOutput`] reports.
pub fn is_output_closed(error: &anyhow::Error) -> bool {
    let is_closed = |error: &io::Error| error.get_ref().is_some_and(|inner| inner.is::<OutputClosed>());
    error.chain().any(|cause| cause.downcast_ref::<io::Error>().is_some_and(is_closed))
}

impl Write for CommandOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map_err(map_broken_pipe)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(map_broken_pipe)
    }
}

fn map_broken_pipe(error: io::Error) -> io::Error {
    match error.kind() {
        ErrorKind::BrokenPipe => io::Error::new(ErrorKind::BrokenPipe, OutputClosed),
        _ => error,
    }
}
