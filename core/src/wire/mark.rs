//! Marks: signed statements of how far a replica has written. A version vector entry is trusted only up to its
//! author's mark, so no node can claim to have seen another's future writes.

use minicbor::Decoder;

use super::cell::{ReplicaTable, read_replica_index, read_seq};
use crate::codec::{EncodeResult, VecEncoder, WireFault, expect_array_len, read_byte_array};
use crate::crdt::ReplicaId;
use crate::crypto::{Signature, SigningKey, VerifyingKey};

const SIGNATURE_CONTEXT: &[u8] = b"symbolon/mark/v1\0";
/// Length of the signed bytes: the tag, the cluster, the node, its incarnation and the sequence number.
const SIGNED_BYTES: usize = SIGNATURE_CONTEXT.len() + 16 + 16 + 2 * 8;

/// A signed high-water mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// The replica whose writes the mark covers.
    pub replica: ReplicaId,
    /// The replica's highest sequence number.
    pub seq: u64,
    /// The signature of the mark, by the gossip key of the replica's node.
    pub signature: Signature,
}

impl Mark {
    /// Signs how far `replica` has written. `key` is the gossip key of its node.
    pub fn sign(key: &dyn SigningKey, cluster: &[u8; 16], replica: ReplicaId, seq: u64) -> Mark {
        Mark { replica, seq, signature: key.sign(&signed_bytes(cluster, replica, seq)) }
    }

    /// Returns true if the replica's node signed this mark for this cluster.
    pub fn verify(&self, key: &dyn VerifyingKey, cluster: &[u8; 16]) -> bool {
        key.verify(&signed_bytes(cluster, self.replica, self.seq), &self.signature)
    }
}

fn signed_bytes(cluster: &[u8; 16], replica: ReplicaId, seq: u64) -> [u8; SIGNED_BYTES] {
    let mut out = [0; SIGNED_BYTES];
    let mut rest = &mut out[..];
    for part in
        [SIGNATURE_CONTEXT, cluster, &replica.node.0, &replica.incarnation.0.to_be_bytes(), &seq.to_be_bytes()]
    {
        let (slot, tail) = rest.split_at_mut(part.len());
        slot.copy_from_slice(part);
        rest = tail;
    }
    out
}

pub(super) fn write_mark(e: &mut VecEncoder<'_>, mark: &Mark, replicas: &mut ReplicaTable) -> EncodeResult {
    e.array(3)?.u32(replicas.intern(mark.replica))?.u64(mark.seq)?.bytes(&mark.signature)?;
    Ok(())
}

pub(super) fn read_mark(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<Mark, WireFault> {
    expect_array_len(d, 3)?;
    Ok(Mark { replica: read_replica_index(d, table)?, seq: read_seq(d)?, signature: read_byte_array(d)? })
}
