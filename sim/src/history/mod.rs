//! Records histories of runs, in names that people can read: what nodes did, which messages carried their changes, and
//! what the nodes came to hold. This module plays back recordings of real nodes, too.

mod carried;
pub mod names;
pub mod recorded;
mod recorder;

pub use carried::Opener;
pub use names::{Glossary, Subject};
pub use recorder::Recorder;
pub use symbolon_engine::history::{
    Carried, Entry, Fate, History, Holding, Item, Kind, Loss, MOST, Message, Place, Weight,
};
