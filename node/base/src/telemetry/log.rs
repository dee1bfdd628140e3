//! Log output, which goes to standard error as text or JSON.

use std::io::IsTerminal;

use tracing::{Event, Subscriber};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::{Layer, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Registry, fmt, registry, reload};

use super::{REQUEST_CONTEXT, RequestId, request_span};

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
    let lines = if json {
        lines.json().flatten_event(true).with_span_list(false).map_event_format(InRequestSpan).boxed()
    } else {
        lines.map_event_format(InRequestSpan).boxed()
    };
    // This fails only if logging was already started.
    registry().with(filter).with(lines).try_init().unwrap_or_default();
    LogLevel(handle)
}

/// Formats a line within the span of the current task's request, if no span is open yet.
struct InRequestSpan<F>(F);

impl<S, N, F> FormatEvent<S, N> for InRequestSpan<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        writer: Writer<'_>,
        event: &Event<'_>,
    ) -> std::fmt::Result {
        let id =
            REQUEST_CONTEXT.try_with(|(_, id)| *id).ok().flatten().filter(|_| context.lookup_current().is_none());
        let _span = request_span(id.as_ref().map(RequestId::as_str)).entered();
        self.0.format_event(context, writer, event)
    }
}

/// Applies `level` to every crate whose name begins with `symbolon`. Dependencies log only warnings and errors.
fn filter(level: &str) -> Targets {
    Targets::new().with_default(LevelFilter::WARN).with_target("symbolon", level.parse().unwrap_or(LevelFilter::INFO))
}
