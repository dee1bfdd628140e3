//! The invariants of the audit log and of log events.

pub(crate) mod accountability;
pub(crate) mod content;
pub(crate) mod facts;
pub(crate) mod trail;
