//! Exchanges changes with peers, and makes all changes durable before they take effect.

mod exchange;
mod frames;
mod merge;
pub(super) mod parts;
mod probes;
mod pull;
mod release;
mod stats;
mod write;
