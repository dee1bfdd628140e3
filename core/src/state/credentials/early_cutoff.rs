//! Revokes credentials that a node issues after a bulk revocation (cutoff) has arrived, but before the change that
//! caused it, such as a new password.
//!
//! Cutoffs replicate ahead of other data. In between, a node may still accept the old password, and the new session
//! lists the cutoff as known. The session therefore also records that the cutoff's permanent mark, which replicates
//! with the change, was missing. Any node that has the mark rejects the session. The record is an extra entry in the
//! cutoff vector.

use std::cmp::Reverse;

use crate::compact::CompactSort;
use crate::crdt::{NodeId, ReplicaId};
use crate::state::{CutoffSubject, CutoffVector, FIRST_FACTOR_AUTHOR, RevocationMark, View};

/// Only the latest cutoffs without a mark are recorded, which limits the size of cookies.
const MAX_AWAITED_MARKS: usize = 4;

/// The name under which a credential records a cutoff of this author whose mark was missing.
pub(super) fn awaited_mark_key(author: ReplicaId) -> ReplicaId {
    // Inverting the node ID gives a key that can share a vector with the author's real entry.
    ReplicaId { node: NodeId(author.node.0.map(|byte| !byte)), ..author }
}

/// The mark that is written directly after a cutoff of this subject.
fn mark_for_subject(subject: CutoffSubject<'_>) -> Option<RevocationMark<'_>> {
    match subject {
        CutoffSubject::Everybody => Some(RevocationMark::Cluster),
        CutoffSubject::User(user) => Some(RevocationMark::User(user)),
        CutoffSubject::Client(id) => Some(RevocationMark::App(id)),
        CutoffSubject::Access { user, client } => Some(RevocationMark::Access { user, client }),
        CutoffSubject::Acceptance | CutoffSubject::Mailbox(_) | CutoffSubject::Group(_) => None,
    }
}

impl View {
    /// Adds a name for each of the subject's cutoffs whose mark may still arrive.
    pub(super) fn with_awaited_marks(&self, subject: CutoffSubject<'_>, mut names: CutoffVector) -> CutoffVector {
        let Some(mark) = mark_for_subject(subject) else { return names };
        let own = ReplicaId { node: self.identity.node, incarnation: self.identity.incarnation };
        // This node writes its own cutoffs and marks together, so neither can arrive early.
        let is_awaited =
            |(author, number): &(ReplicaId, u64)| *author != own && !self.has_mark(mark, *author, *number);
        let mut awaited: Vec<_> = names.0.iter().filter(is_awaited).collect();
        awaited.compact_sort_by_key(|(_, number)| Reverse(*number));
        names.0.extend(
            awaited.into_iter().take(MAX_AWAITED_MARKS).map(|(author, number)| (awaited_mark_key(author), number)),
        );
        names
    }

    /// Whether a credential that records these names awaited a mark of this author, and it has arrived.
    pub(super) fn awaited_mark_arrived(
        &self,
        subject: CutoffSubject<'_>,
        known: &CutoffVector,
        author: ReplicaId,
    ) -> bool {
        let number = known.0.get(awaited_mark_key(author));
        number > 0 && mark_for_subject(subject).is_some_and(|mark| self.has_mark(mark, author, number))
    }

    /// Whether the author of a cutoff has written the mark since. A write counts even after it was replaced.
    fn has_mark(&self, mark: RevocationMark<'_>, author: ReplicaId, number: u64) -> bool {
        self.mark_history(mark).iter().any(|op| {
            let names = [op.dot.replica, ReplicaId { node: FIRST_FACTOR_AUTHOR, ..op.dot.replica }];
            names.contains(&author) && op.hlc.0 >= number
        })
    }
}
