//! Standard output and standard error for commands. A reader that stops reading early, as `head` does, is no failure: the
//! command then ends quietly. Nothing here decides what is printed.

use std::io::{self, ErrorKind, Stdout, Write};

/// Standard output. Writing to it fails with [`Unread`] once the reader has closed its end of the pipe.
pub struct Out(Stdout);

/// The reader of standard output has closed it, so the rest of the output is of no use to anybody.
#[derive(Debug, thiserror::Error)]
#[error("standard output was closed")]
pub struct Unread;

/// Standard output, for everything that a command prints as its result.
pub fn out() -> Out {
    Out(io::stdout())
}

/// Prints a line on standard error: progress and remarks, which are not the result. If nobody reads it, it is dropped.
pub fn remark(line: &str) {
    let _ = writeln!(io::stderr(), "{line}");
}

/// Whether a command ended only because nobody reads its output any more.
///
/// A broken connection to a node is a broken pipe too, and is a real failure. So this function looks for [`Unread`],
/// which only [`Out`] reports.
pub fn is_unread(error: &anyhow::Error) -> bool {
    let is_unread = |error: &io::Error| error.get_ref().is_some_and(|inner| inner.is::<Unread>());
    error.chain().any(|cause| cause.downcast_ref::<io::Error>().is_some_and(is_unread))
}

impl Write for Out {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map_err(named)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(named)
    }
}

fn named(error: io::Error) -> io::Error {
    match error.kind() {
        ErrorKind::BrokenPipe => io::Error::new(ErrorKind::BrokenPipe, Unread),
        _ => error,
    }
}
