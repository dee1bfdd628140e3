//! Log output, which goes to standard error as text or JSON.

use std::io::IsTerminal;

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::{Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Registry, fmt, registry, reload};

/// Changes the log level of the process.
pub struct LogLevel(reload::Handle<Targets, Registry>);

impl LogLevel {
    /// Sets the log level to one of the values that the option `log.level` accepts.
    pub fn set(&self, level: &str) {
        // This fails only if another logger was started first.
        self.0.reload(filter(level)).unwrap_or_default();
    }
}

/// Starts logging for the whole process. Further calls have no effect.
pub fn start(level: &str, json: bool) -> LogLevel {
    let (filter, handle) = reload::Layer::new(filter(level));
    let lines = fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        // The logger's own errors would go to standard error too, and panic if the terminal is gone.
        .log_internal_errors(false);
    let lines = if json { lines.json().flatten_event(true).with_span_list(false).boxed() } else { lines.boxed() };
    // This fails only if logging was already started.
    registry().with(filter).with(lines).try_init().unwrap_or_default();
    LogLevel(handle)
}

/// Applies `level` to every crate whose name begins with `symbolon`. Dependencies log only warnings and errors.
fn filter(level: &str) -> Targets {
    Targets::new().with_default(LevelFilter::WARN).with_target("symbolon", level.parse().unwrap_or(LevelFilter::INFO))
}
