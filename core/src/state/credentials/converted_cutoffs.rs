//! Reads the bulk revocations of store version 2, which were expiring entries called *cutoffs*.
//!
//! A cutoff has a name for each revocation: a replica and a timestamp, like the write of a mark. Credentials recorded
//! these names in the format of today's stamps. Each node converts its cutoffs into permanent cells, which count as part
//! of their marks, so the upgrade ends no credential and revives none. The cells keep the cutoffs' hashed IDs, because
//! the subject cannot always be recovered from the hash.

use std::cmp::Reverse;

use data_encoding::HEXLOWER;
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use crate::compact::CompactSort;
use crate::crdt::{Cell, Incarnation, NodeId, ReplicaId, VersionVector};
use crate::fault::Invalid;
use crate::state::{
    CellId, Collection, CollectionValue, EntryId, EntryKind, MAX_ENTRY_BYTES, RevocationMark, StatusMark, View,
    WriteVector,
};

/// The node ID in the name of a cutoff that the setup of a first factor caused.
const FIRST_FACTOR_AUTHOR: NodeId = NodeId([0; 16]);
/// The author of the one name that replaces too many. No earlier credential records it, so it revokes all of them.
const OVERFLOW_AUTHOR: ReplicaId = ReplicaId { node: NodeId(*b"too many cutoffs"), incarnation: Incarnation(0) };

/// The names of one subject's cutoffs, in the encoding of [`WriteVector`]. Concurrent values are joined.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct ConvertedCutoffs(#[n(0)] ByteVec);

impl CollectionValue for ConvertedCutoffs {
    const COLLECTION: Collection = Collection(54);
    const NAME: &'static str = "converted_cutoffs";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl RevocationMark<'_> {
    /// The entry in which store version 2 kept the cutoffs for this mark, if it had any.
    pub fn cutoff_entry(self) -> Option<EntryId> {
        let (tag, name, suffix) = match self {
            RevocationMark::Cluster => (0, "", ""),
            RevocationMark::User(user) | RevocationMark::Creator(user) => (1, user, ""),
            RevocationMark::App(client) => (2, client, ""),
            RevocationMark::Access { user, client } => (3, user, client),
            RevocationMark::Mailbox(user) => (4, user, ""),
            RevocationMark::Acceptance => (16, "", ""),
            RevocationMark::Group(group) => (44, group, ""),
            RevocationMark::Recovery(_) | RevocationMark::AppPasswords(_) | RevocationMark::McpClients(_) => {
                return None;
            }
        };

        let mut hash = blake3::Hasher::new();
        hash.update(&[tag]).update(name.as_bytes());
        if !suffix.is_empty() {
            hash.update(&[0x1f]).update(suffix.as_bytes());
        }
        let hash = hash.finalize();
        Some(EntryId::new(EntryKind::CUTOFF, std::array::from_fn(|at| hash.as_bytes()[at])))
    }
}

impl View {
    /// The cutoffs that remain to be converted, each with the cell and the value that replace it.
    pub(crate) fn unconverted_cutoffs(&self) -> impl Iterator<Item = (EntryId, CellId, ConvertedCutoffs)> {
        let all = EntryId::new(EntryKind::CUTOFF, [0; 16])..=EntryId::new(EntryKind::CUTOFF, [u8::MAX; 16]);
        self.entries.range(all).map(|(entry, _)| {
            let stored = self.entries.get(entry).and_then(|value| WriteVector::from_bytes(value.bytes()));
            let mut names = stored.unwrap_or_default();
            names.0.join(&self.converted_names(*entry));
            if names.to_bytes().len() > MAX_ENTRY_BYTES {
                let latest = names.0.iter().map(|(_, timestamp)| timestamp).max().unwrap_or_default();
                names = WriteVector::singleton(OVERFLOW_AUTHOR, latest);
            }
            let cell = CellId::of::<ConvertedCutoffs>(HEXLOWER.encode(&entry.id));
            (*entry, cell, ConvertedCutoffs(names.to_bytes().into()))
        })
    }

    /// The names of the converted cutoffs that belong to a mark.
    pub(super) fn converted_cutoffs(&self, mark: RevocationMark<'_>) -> VersionVector {
        let names = mark.cutoff_entry().map(|entry| self.converted_names(entry)).unwrap_or_default();
        match mark {
            RevocationMark::Creator(_) => {
                names.iter().filter(|(author, _)| author.node != FIRST_FACTOR_AUTHOR).collect()
            }
            _ => names,
        }
    }

    fn converted_names(&self, entry: EntryId) -> VersionVector {
        let cell = self.cell(ConvertedCutoffs::COLLECTION, HEXLOWER.encode_mut_str(&entry.id, &mut [0; 32]));
        let values = cell.into_iter().flat_map(Cell::siblings).filter_map(|it| it.value.read::<ConvertedCutoffs>());

        let mut names = VersionVector::new();
        values.filter_map(|value| WriteVector::from_bytes(&value.0)).for_each(|value| names.join(&value.0));
        names
    }

    /// The cutoffs whose change, such as a new password, may still be on a node that awaits its upgrade. A stamp lists
    /// each a second time, under [`awaited_name`].
    pub(super) fn awaited_changes(
        &self,
        mark: RevocationMark<'_>,
        cutoffs: &VersionVector,
    ) -> impl Iterator<Item = (ReplicaId, u64)> {
        let lacks_change =
            |(author, at): &(ReplicaId, u64)| self.has_change_of_cutoff(mark, *author, *at) == Some(false);
        let mut awaited = Vec::from_iter(cutoffs.iter().filter(lacks_change));
        awaited.compact_sort_by_key(|(_, timestamp)| Reverse(*timestamp));
        awaited.into_iter().map(|(author, timestamp)| (awaited_name(author), timestamp))
    }

    /// Whether a credential was issued between a cutoff and the change that caused it, and this node has that change.
    pub(super) fn was_issued_during_revocation(&self, mark: RevocationMark<'_>, known: &VersionVector) -> bool {
        known
            .iter()
            .any(|(name, timestamp)| self.has_change_of_cutoff(mark, awaited_name(name), timestamp) == Some(true))
    }

    /// Whether this node has the write of a status cell that followed a cutoff. `None` if the mark has no such cell.
    fn has_change_of_cutoff(&self, mark: RevocationMark<'_>, author: ReplicaId, timestamp: u64) -> Option<bool> {
        let status = match mark {
            RevocationMark::Cluster => StatusMark::Cluster,
            RevocationMark::Creator(_) if author.node == FIRST_FACTOR_AUTHOR => return None,
            RevocationMark::User(user) | RevocationMark::Creator(user) => StatusMark::User(user),
            RevocationMark::App(client) => StatusMark::App(client),
            RevocationMark::Access { user, client } => StatusMark::Access { user, client },
            _ => return None,
        };
        let is_by_author =
            |replica: ReplicaId| [replica, ReplicaId { node: FIRST_FACTOR_AUTHOR, ..replica }].contains(&author);
        Some(self.status_history(status).iter().any(|op| is_by_author(op.dot.replica) && op.hlc.0 >= timestamp))
    }
}

/// The name with the bits of its node ID inverted, which can share a vector with the name itself.
fn awaited_name(author: ReplicaId) -> ReplicaId {
    ReplicaId { node: NodeId(author.node.0.map(|byte| !byte)), ..author }
}
