//! Guided search: keeps the runs that reach new coverage points, and branches new plans from them.

mod exploration;

pub use exploration::{Branch, Exploration, Moment, fingerprint};
