//! Reports of a run, for people and for programs: text and JSON. Nothing here decides whether a run passed.

mod coverage;
mod record;
mod screen;

pub use coverage::CoverageReport;
pub use record::{ActRecord, Failed, NodeRecord, RunReport, Simulated};
pub use screen::Screen;
pub use symbolon_engine::report::{out, remark};
