//! In-memory membership state that is not replicated, such as records signed by an impersonator and former members
//! that were notified of their expulsion. This module does not validate statements.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::crdt::{Incarnation, NodeId};
use crate::time::{Tick, Wall};

/// What this process remembers about members.
pub(crate) struct LocalMembership {
    /// Statements about members that were stored with the identity, until they are added to the state.
    statements: Vec<Vec<u8>>,
    /// The ids of the members' statements that are stored with the identity.
    admissions: BTreeSet<[u8; 16]>,
    /// The incarnations of this process.
    own_incarnations: BTreeSet<Incarnation>,
    /// The time in the latest record that another process signed with this node's key.
    latest_foreign_record_at: Wall,
    /// The latest incarnation of another process that made this one switch to a greater number.
    superseded_by: Option<Incarnation>,
    /// Former members, and when they were last notified of their expulsion.
    notified: BTreeMap<NodeId, Tick>,
}

impl LocalMembership {
    /// Starts with the statements that were stored with the identity.
    pub(crate) fn new(first: Incarnation, statements: Vec<Vec<u8>>) -> LocalMembership {
        LocalMembership {
            statements,
            admissions: BTreeSet::new(),
            own_incarnations: [first].into(),
            latest_foreign_record_at: Wall(0),
            superseded_by: None,
            notified: BTreeMap::new(),
        }
    }

    /// Returns the statements that were stored with the identity, once.
    pub(crate) fn take_statements(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.statements)
    }

    /// Records that this statement of a member is stored with the identity. Returns false if it already was.
    pub(crate) fn record_admission(&mut self, id: [u8; 16]) -> bool {
        self.admissions.insert(id)
    }

    /// Removes and returns the ids of the stored statements of members that are no longer needed.
    pub(crate) fn take_stale_admissions(&mut self, is_needed: impl Fn(&[u8; 16]) -> bool) -> Vec<[u8; 16]> {
        let stale = self.admissions.iter().copied().filter(|id| !is_needed(id)).collect();
        self.admissions.retain(is_needed);
        stale
    }

    /// Records that this process continues under another incarnation.
    pub(crate) fn record_incarnation(&mut self, incarnation: Incarnation) {
        self.own_incarnations.insert(incarnation);
    }

    /// Returns true if this process has used the incarnation.
    pub(crate) fn has_used_incarnation(&self, incarnation: Incarnation) -> bool {
        self.own_incarnations.contains(&incarnation)
    }

    /// Returns true if `signed` is later than every record that another process signed with this node's key.
    pub(crate) fn is_latest_foreign_record(&self, signed: Wall) -> bool {
        signed > self.latest_foreign_record_at
    }

    /// Records that another process signed a record with this node's key.
    pub(crate) fn track_foreign_record(&mut self, signed: Wall) {
        self.latest_foreign_record_at = signed;
    }

    /// The latest incarnation of another process that made this one switch to a greater number.
    pub(crate) fn superseded_by(&self) -> Option<Incarnation> {
        self.superseded_by
    }

    /// Sets [`Self::superseded_by`].
    pub(crate) fn set_superseded_by(&mut self, by: Option<Incarnation>) {
        self.superseded_by = by;
    }

    /// Forgets the nodes that were notified of their exclusion longer ago than `age`.
    pub(crate) fn expire_notified(&mut self, age: Duration, now: Tick) {
        self.notified.retain(|_, notified_at| now.since(*notified_at) < age);
    }

    /// Returns true if `node` was recently notified of its exclusion.
    pub(crate) fn was_notified(&self, node: NodeId) -> bool {
        self.notified.contains_key(&node)
    }

    /// Records that `node` is notified of its exclusion.
    pub(crate) fn record_notified(&mut self, node: NodeId, now: Tick) {
        self.notified.insert(node, now);
    }
}
