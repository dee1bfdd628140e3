//! Records histories of runs, with readable names instead of ids: what nodes did, which messages carried their changes,
//! and which state the nodes reached. This module also plays back recordings of real nodes.

mod frames;
pub mod names;
pub mod recorded;
mod recorder;

pub use frames::FrameDecoder;
pub(crate) use frames::ItemId;
pub(crate) use names::NameTable;
pub use names::Subject;
pub use recorder::{MAX_TEXT_CHARS, Recorder};
pub use symbolon_engine::history::{
    DeliveryOutcome, Entry, History, HistoryEvent, Index, ItemEvent, LossReason, MAX_ENTRIES, Message,
    MessageSummary, ReplicatedItem, Severity, WriteOutcome,
};
