//! Revokes the credentials that a node issues after a cutoff has arrived, but before the rest of its change.
//!
//! Cutoffs replicate ahead of cells. In between, a node may still accept the former password, and the new session lists
//! the cutoff as known. The session therefore also records which changes of the cutoff's author the node had, and a
//! later write of the subject's mark by that author revokes it. The record is an extra name, which older builds ignore.

use std::cmp::Reverse;

use super::{FIRST_FACTOR_AUTHOR, Mark, Names, Subject, View};
use crate::crdt::{NodeId, ReplicaId};
use crate::mutants::{self, Mutant};

/// Only the latest cutoffs without a mark are recorded, which limits the size of cookies.
const MAX_AWAITED: usize = 4;

/// The name under which a credential records the first sequence number of this author that its issuer lacked.
pub(super) fn awaiting(author: ReplicaId) -> ReplicaId {
    ReplicaId { node: NodeId(author.node.0.map(|byte| !byte)), ..author }
}

/// The mark that is written directly after a cutoff of this subject.
fn mark_of(subject: Subject<'_>) -> Option<Mark<'_>> {
    match subject {
        Subject::Everybody => Some(Mark::Cluster),
        Subject::User(user) => Some(Mark::User(user)),
        Subject::Client(id) => Some(Mark::App(id)),
        Subject::Access { user, client } => Some(Mark::Access { user, client }),
        Subject::Acceptance | Subject::Mailbox(_) | Subject::Group(_) => None,
    }
}

impl View {
    /// Adds a name for each of the subject's cutoffs whose mark may still arrive.
    pub(super) fn with_awaited_marks(&self, subject: Subject<'_>, mut names: Names) -> Names {
        let Some(mark) = mark_of(subject).filter(|_| !mutants::on(Mutant::EarlyCutoffMisses)) else { return names };
        let own = ReplicaId { node: self.identity.node, incarnation: self.identity.incarnation };
        let mut awaited = Vec::new();
        for (name, number) in names.0.iter() {
            let authors = self.possible_authors(name);
            if !self.mark_values(mark).any(|write| authors.contains(&write.dot.replica) && write.hlc.0 >= number) {
                awaited.extend(
                    authors.into_iter().filter(|author| *author != own).map(|author| (Reverse(number), author)),
                );
            }
        }
        awaited.sort_unstable();
        for (_, author) in awaited.into_iter().take(MAX_AWAITED) {
            names.0.raise(awaiting(author), self.cells.vector().get(author).saturating_add(1));
        }
        names
    }

    /// Whether a mark has arrived that was awaited when a credential recorded these names.
    pub(super) fn has_awaited_mark(&self, subject: Subject<'_>, known: &Names) -> bool {
        let mut writes = mark_of(subject).into_iter().flat_map(|mark| self.known_writes(mark).dots());
        writes.any(|dot| (1..=dot.seq).contains(&known.0.get(awaiting(dot.replica))))
    }

    /// The cutoff for a first factor names only the incarnation of its author, whose node may have restarted since.
    fn possible_authors(&self, name: ReplicaId) -> Vec<ReplicaId> {
        if name.node != FIRST_FACTOR_AUTHOR {
            return vec![name];
        }
        let all = || self.nodes.keys().map(|node| ReplicaId { node: *node, ..name });
        let known: Vec<ReplicaId> = all().filter(|replica| self.cells.vector().get(*replica) > 0).collect();
        if known.is_empty() { all().collect() } else { known }
    }
}
