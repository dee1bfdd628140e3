//! Validation errors for deltas received from a peer or read from disk. Each has a stable name and contains no data.

use std::fmt;

/// The reason why a delta or recovered rows were refused. Nothing of them was applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DeltaFault {
    /// A cell has no ops.
    EmptyContext,
    /// The context of one cell names a replica twice.
    RepeatedReplica,
    /// A sequence number is 0 or greater than [`MAX_SEQ`](super::MAX_SEQ).
    SequenceOutOfRange,
    /// The context of a cell names ops that the delta's vector does not cover.
    ContextBeyondVector,
    /// The GC floor names ops that the delta's vector does not cover.
    GcFloorBeyondVector,
    /// A key occurs twice.
    RepeatedKey,
    /// One op occurs in the cells of two keys.
    RepeatedDot,
}

impl DeltaFault {
    /// The stable name for logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            DeltaFault::EmptyContext => "empty_context",
            DeltaFault::RepeatedReplica => "repeated_replica",
            DeltaFault::SequenceOutOfRange => "sequence_out_of_range",
            DeltaFault::ContextBeyondVector => "context_beyond_vector",
            DeltaFault::GcFloorBeyondVector => "gc_floor_beyond_vector",
            DeltaFault::RepeatedKey => "repeated_key",
            DeltaFault::RepeatedDot => "repeated_dot",
        }
    }
}

impl fmt::Display for DeltaFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl std::error::Error for DeltaFault {}
