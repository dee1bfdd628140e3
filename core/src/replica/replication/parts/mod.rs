//! The [parts](crate::replica::Replica#parts) that store the replicated state with its pending writes, and that
//! encrypt frames.

mod frames;
mod journal;

pub use frames::Freshness;
pub(crate) use frames::{FrameCodec, OpenedFrame, OutboundMessage, RejectedFrame};
pub(crate) use journal::{
    AckRequirement, BatchOutcome, Journal, MAX_ENTRY_AHEAD, PendingWrite, PurgedEntries, RecordRewrite,
    WaitingCaller, former_records_of, is_retired_in, is_unretired, last_token_expiry_of,
};
pub use journal::{ChangeScope, Continuation, DeferredEffect, RowStream, Stall};
