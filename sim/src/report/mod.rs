//! Text and JSON reports of a run. Nothing here decides whether a run passed.

mod coverage;
mod record;
mod screen;

pub use coverage::CoverageReport;
pub use record::NodeRecord;
pub(crate) use record::{EntryRecord, FailureRecord, RunReport, SimulationRecord};
pub(crate) use screen::TerminalReport;
pub use symbolon_engine::report::{out, print_note};
