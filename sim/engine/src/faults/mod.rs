//! Fault models for simulated worlds: links, messages, clocks, pauses and disks.
//!
//! The types here store the state of a fault and compute its effect. They schedule nothing: the world decides when a
//! fault begins and ends. Nodes are indices, times are milliseconds, and rates are in thousandths. Every random choice
//! derives from a [`KeyedRng`](crate::KeyedRng) that the world passes in, so a change to a key changes existing runs.

mod clock;
mod disk;
mod links;
mod messages;
mod pause;

pub use clock::Clock;
pub use disk::{Backups, Commit, CommitOutcome, Crash, Store, WriteQueue};
pub use links::{Link, LinkFaults, isolate, one_way, partition, random_split};
pub use messages::{Delivery, MessageKeys, MessageRates};
pub use pause::Pause;
