//! Marks: signed statements of how far a replica has written. An entry of a version vector is believed only up to the
//! mark of its author, so nobody can claim that another node's future writes were seen.

use minicbor::Decoder;

use super::cell::{ReplicaTable, read_place, read_seq};
use crate::codec::{Enc, Step, WireFault, fixed, tuple};
use crate::crdt::ReplicaId;
use crate::crypto::{Signature, SigningKey, VerifyingKey};

const TAG: &[u8] = b"symbolon/mark/v1\0";
/// Length of the signed bytes: the tag, the cluster, the node, its incarnation and the sequence number.
const SIGNED_BYTES: usize = TAG.len() + 16 + 16 + 2 * 8;

/// A signed high-water mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// Whose writes.
    pub replica: ReplicaId,
    /// It has written this far.
    pub seq: u64,
    /// The signature of the mark, by the gossip key of the replica's node.
    pub signature: Signature,
}

impl Mark {
    /// Signs how far `replica` has written. `key` is the gossip key of its node.
    pub fn sign(key: &dyn SigningKey, cluster: &[u8; 16], replica: ReplicaId, seq: u64) -> Mark {
        Mark { replica, seq, signature: key.sign(&signed(cluster, replica, seq)) }
    }

    /// Returns true if the replica's node signed this mark for this cluster.
    pub fn verify(&self, key: &dyn VerifyingKey, cluster: &[u8; 16]) -> bool {
        key.verify(&signed(cluster, self.replica, self.seq), &self.signature)
    }
}

fn signed(cluster: &[u8; 16], replica: ReplicaId, seq: u64) -> [u8; SIGNED_BYTES] {
    let mut out = [0; SIGNED_BYTES];
    let mut rest = &mut out[..];
    for part in [TAG, cluster, &replica.node.0, &replica.incarnation.0.to_be_bytes(), &seq.to_be_bytes()] {
        let (place, behind) = rest.split_at_mut(part.len());
        place.copy_from_slice(part);
        rest = behind;
    }
    out
}

pub(super) fn write_mark(e: &mut Enc<'_>, mark: &Mark, names: &mut ReplicaTable) -> Step {
    e.array(3)?.u32(names.place(mark.replica))?.u64(mark.seq)?.bytes(&mark.signature)?;
    Ok(())
}

pub(super) fn read_mark(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<Mark, WireFault> {
    tuple(d, 3)?;
    Ok(Mark { replica: read_place(d, table)?, seq: read_seq(d)?, signature: fixed(d)? })
}
