//! Reads the recordings of real nodes, infers the faults that they show, and presents them as a history or a scenario.

mod changes;
mod clocks;
mod file;
mod incident;
mod links;
mod outages;
mod playback;
mod scenario;
mod schedule;

use time::OffsetDateTime;

pub use file::Recording;
pub use incident::{Incident, Window};
pub use scenario::Scenario;

use super::History;

/// The history of the last `last_ms` milliseconds, by the clock of the first node.
pub fn history(recordings: &[Recording], last_ms: u64) -> History {
    Incident::from_recordings(recordings).history(Window { last_ms: Some(last_ms), ..Window::default() })
}

/// A Unix time in milliseconds as a date and a time of day in UTC, such as `2026-03-01 16:40:06`.
fn format_utc(at_ms: i64) -> String {
    let time = OffsetDateTime::from_unix_timestamp(at_ms / 1000).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    format!("{} {:02}:{:02}:{:02}", time.date(), time.hour(), time.minute(), time.second())
}
