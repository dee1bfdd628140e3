//! The fixed-width encoding of a version vector, in which credentials and other values record the writes that they know.

use crate::crdt::{Incarnation, NodeId, ReplicaId, VersionVector};

/// The length of one entry, which consists of the node ID, the incarnation and a number.
const ENTRY_BYTES: usize = 32;

/// A set of writes, as the greatest number of each replica. It includes that replica's earlier writes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteVector(pub VersionVector);

impl WriteVector {
    /// One write.
    pub fn singleton(replica: ReplicaId, number: u64) -> WriteVector {
        let mut writes = VersionVector::new();
        writes.raise(replica, number);
        WriteVector(writes)
    }

    /// Reads [`WriteVector::to_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Option<WriteVector> {
        let (entries, rest) = bytes.as_chunks::<ENTRY_BYTES>();
        let mut writes = VersionVector::new();
        for entry in entries {
            let number = |at: usize| u64::from_be_bytes(std::array::from_fn(|index| entry[at + index]));
            let node = NodeId(std::array::from_fn(|index| entry[index]));
            writes.raise(ReplicaId { node, incarnation: Incarnation(number(16)) }, number(24));
        }
        rest.is_empty().then_some(WriteVector(writes))
    }

    /// The entries as bytes, in the order of the replicas.
    pub fn to_bytes(&self) -> Vec<u8> {
        let entry = |(replica, number): (ReplicaId, u64)| {
            [&replica.node.0[..], &replica.incarnation.0.to_be_bytes(), &number.to_be_bytes()].concat()
        };
        self.0.iter().flat_map(entry).collect()
    }
}
