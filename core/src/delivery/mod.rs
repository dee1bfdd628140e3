//! At-least-once delivery to other systems, for back-channel logout, SCIM and webhooks: which node sends, when it
//! retries, and how progress is recorded.
//!
//! There is no leader and no stored queue. Every node derives the pending work from replicated data: what a receiver
//! should have, minus the recorded progress. A node that dies loses only the changes that it had not replicated.
//!
//! Logout shares only the schedule, because it has its own timing and records. The rest applies to SCIM apps and
//! webhooks, which are called destinations.

mod alarms;
mod causes;
mod freshness;
mod health;
mod outbound;
mod progress;
mod schedule;
pub mod webhook;

pub use alarms::{AlarmMonitor, AlarmNotice, AlarmRecipient, NotificationSettings, PeerObservation};
pub use causes::{Alarm, AlarmCause, ObservedCause};
pub use freshness::Freshness;
pub use health::{Dependency, DependencyHealth, FailureKind, HealthRecord};
pub use outbound::{Failure, MAX_RESPONSE_BYTES, OutboundRequest, OutboundResponse, RetryAfter, SendResult, Verdict};
pub use progress::{CommitProgress, clear_failure, obsolete_records, record_activity, record_failure};
pub use schedule::{Backoff, DeliverySchedule, Pending, RetryState, TAKEOVER_DELAY, sender_rank};
