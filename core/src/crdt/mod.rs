//! Replicated data types: dots, version vectors, hybrid logical clocks, the dotted store, expiring entries.
//!
//! This module knows no tokens and no encodings and does no IO. Of this crate it imports only [`crate::time`] and the
//! hooks of [`crate::mutants`]. All types here are persistent data structures: cloning a store, a vector or a cut
//! takes the same time however much it holds.

mod cell;
mod clock;
mod compact_map;
mod delta;
mod digest;
mod dot;
mod expiring;
mod fault;
mod index;
mod load;
mod store;
mod vector;

pub use cell::{Cell, Op, Sibling, earliest, latest};
pub use clock::{Hlc, HybridClock};
pub(crate) use compact_map::CompactMap;
pub use delta::{Changes, CutPart, Delta, DeltaCut};
pub use digest::{BUCKETS, Digest, Fingerprint};
pub use dot::{Dot, Incarnation, MAX_SEQ, NodeId, NodeIdError, ReplicaId};
pub(crate) use expiring::MAX_ARRIVAL_BYTES;
pub use expiring::{ArrivalCursor, EPOCH_MS, Entry, Epoch, ExpiringMap, MAX_ARRIVALS, MAX_ARRIVALS_AT_ONCE, Span};
pub use fault::DeltaFault;
pub(crate) use load::DigestBuilder;
pub use load::StoreLoader;
pub use store::DottedStore;
pub use vector::VersionVector;
