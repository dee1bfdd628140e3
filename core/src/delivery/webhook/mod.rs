//! Webhooks: each replicated audit entry becomes one signed message, which is delivered at least once. The audit log
//! is the queue, and only the progress through it is replicated.

mod message;
mod progress;
mod queue;
mod text;

pub use message::WebhookMessage;
pub(crate) use progress::queue_early_entry;
pub use progress::{WebhookBatch, first_deliverable, is_unsent, obsolete_records, search_range};
pub use queue::{AttemptOutcome, Backlog, WebhookQueue};
pub use text::TextMessage;
pub(super) use text::escape_values;
