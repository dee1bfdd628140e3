//! Logs and metrics for operators, made from the facts that the replica reports. It makes no decisions.
//!
//! The log levels have fixed meanings. ERROR: something is broken, and a person must act. WARN: something went wrong
//! and was handled. INFO: an event that operators want to know about. DEBUG: details for finding the cause of a
//! problem.

mod facts;
mod gossip;
mod log;
mod meters;
mod outage;
mod people;
mod present;
mod refusals;

pub use facts::Facts;
pub use log::{LogLevel, start as start_logging};
pub use meters::{Load, Meters, Route};
pub use people::{OK, SignInMethod};
pub use present::Present;
