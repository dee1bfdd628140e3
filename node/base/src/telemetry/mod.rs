//! Logs and metrics for operators, derived from the events that the replica reports.
//!
//! The log levels have fixed meanings. ERROR: something is broken, and a person must act. WARN: something went wrong
//! and was handled. INFO: an event that operators want to know about. DEBUG: details for finding the cause of a
//! problem.

mod facts;
mod gossip;
mod info_gauges;
mod log;
mod meters;
mod outage;
mod refusals;
mod request_id;
mod sign_ins;

pub use facts::EventLogger;
pub use info_gauges::InfoGauges;
pub use log::{LogLevel, start as start_logging};
pub use meters::{DriverLoad, Metrics, RouteGroup};
pub(crate) use request_id::{REQUEST_CONTEXT, request_span};
pub use request_id::{RequestId, RequestIdGenerator};
pub use sign_ins::{OK, SignInMethod};
