//! Records histories of runs, with readable names instead of ids: what nodes did, which messages carried their changes,
//! and which state the nodes reached. This module also plays back recordings of real nodes.

mod carried;
pub mod names;
pub mod recorded;
mod recorder;

pub use carried::Opener;
pub use names::{Glossary, Subject};
pub use recorder::{MAX_TEXT_CHARS, Recorder};
pub use symbolon_engine::history::{
    Carried, Entry, Fate, History, Holding, Item, Kind, Loss, MOST, Message, Place, Weight, WriteOutcome,
};
