//! At-least-once delivery to other systems, for back-channel logout, SCIM and webhooks: which node sends, when it
//! retries, and how progress is recorded. See `docs/internals/delivery.md`.

mod freshness;
mod outbound;
mod progress;
mod schedule;
pub mod webhook;

pub use freshness::Freshness;
pub use outbound::{Failure, MAX_RESPONSE_BYTES, OutboundRequest, OutboundResponse, RetryAfter, SendResult, Verdict};
pub use progress::{CommitProgress, clear_failure, obsolete_records, record_activity, record_failure};
pub use schedule::{Backoff, DeliverySchedule, Pending, RetryState, TAKEOVER_DELAY, sender_rank};
