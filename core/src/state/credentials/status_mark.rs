//! Status cells whose writes a stored credential records in addition to its [stamp](super::stamp).
//!
//! Disabling a user ends their API tokens even if the user is enabled again, so a token records the writes of that
//! status. The other cells are where store version 2 made its revocations permanent. Their cutoffs may have expired
//! before the upgrade, so they still apply, also when a node returns with one.

use std::borrow::Cow;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::api_token::ALL_TOKENS;
use crate::codec;
use crate::compact::CompactSort;
use crate::crdt::{Cell, Dot, Op, Sibling};
use crate::state::{AppPassword, Collection, Value, View, WriteVector, status};
use crate::time::Wall;

/// The maximum number of replaced writes that a credential records.
const MAX_REPLACED_WRITES: usize = 8;

/// What the writes of a status cell record. Only earlier releases write the last four.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StatusMark<'a> {
    /// A user was disabled or enabled.
    UserStatus(&'a str),
    /// An app was deleted, or its ID was reused.
    App(&'a str),
    /// Everything in the cluster was revoked.
    Cluster,
    /// A user was signed out everywhere.
    User(&'a str),
    /// A user was signed out everywhere, or all their app passwords were revoked.
    AppPasswords(&'a str),
    /// An app's access to a user's account was revoked.
    Access { user: &'a str, client: &'a str },
}

/// The live writes of one cell at some moment, in the encoding of [`WriteVector`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct KnownWrites(#[n(0)] ByteVec);

impl Default for KnownWrites {
    fn default() -> KnownWrites {
        KnownWrites(Vec::new().into())
    }
}

impl KnownWrites {
    pub(in crate::state) fn from_dots(writes: impl Iterator<Item = Dot>) -> KnownWrites {
        let mut vector = WriteVector::default();
        writes.for_each(|dot| vector.0.raise(dot.replica, dot.seq));
        KnownWrites(vector.to_bytes().into())
    }

    fn dots(&self) -> Vec<Dot> {
        let vector = WriteVector::from_bytes(&self.0).unwrap_or_default();
        vector.0.iter().map(|(replica, seq)| Dot { replica, seq }).collect()
    }

    /// The encoded writes; empty if there are none.
    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl<'a> StatusMark<'a> {
    /// The cells that a consent records.
    pub(crate) fn of_access(user: &'a str, client: &'a str) -> [StatusMark<'a>; 4] {
        [StatusMark::Cluster, StatusMark::App(client), StatusMark::User(user), StatusMark::Access { user, client }]
    }

    /// The collection and the ID of the cell.
    pub fn cell(self) -> (Collection, Cow<'a, str>) {
        match self {
            StatusMark::UserStatus(user) => (status::USERS, user.into()),
            StatusMark::App(id) => (status::CLIENTS, id.into()),
            StatusMark::Cluster => (status::API_TOKENS, ALL_TOKENS.into()),
            StatusMark::User(user) | StatusMark::AppPasswords(user) => (status::APP_PASSWORDS, user.into()),
            StatusMark::Access { user, client } => (status::APP_PASSWORDS, AppPassword::cell_id(user, client).into()),
        }
    }

    /// The writes that a value stands for. [`StatusMark::AppPasswords`] and [`StatusMark::User`] share one cell, so a
    /// write of the former lists the writes of the latter that it replaced.
    fn recorded_writes(self, sibling: Sibling<&Value>) -> Vec<Dot> {
        let replaced =
            matches!(self, StatusMark::User(_)).then(|| codec::from_cbor::<KnownWrites>(sibling.value.raw()).ok());
        replaced.flatten().map_or_else(|| vec![sibling.dot], |replaced| replaced.dots())
    }
}

impl View {
    /// The writes of a status that a new credential records.
    pub(crate) fn status_writes(&self, mark: StatusMark<'_>) -> KnownWrites {
        KnownWrites::from_dots(self.status_values(mark).flat_map(|sibling| mark.recorded_writes(sibling)))
    }

    /// Like [`View::status_writes`], for several cells.
    pub(crate) fn snapshot_statuses(&self, marks: &[StatusMark<'_>]) -> Vec<KnownWrites> {
        let known =
            |mark: &StatusMark<'_>| self.status_writes(*mark).dots().into_iter().chain(self.replaced_writes(*mark));
        marks.iter().map(|mark| KnownWrites::from_dots(known(mark))).collect()
    }

    /// The latest writes that are no longer live, but that a concurrent write of [`StatusMark::AppPasswords`] can list.
    fn replaced_writes(&self, mark: StatusMark<'_>) -> Vec<Dot> {
        let StatusMark::User(_) = mark else { return Vec::new() };
        let mut replaced: Vec<_> = self.status_history(mark).iter().filter(|op| op.value.is_none()).collect();
        replaced.compact_sort_by_key(|op| op.hlc);
        replaced.iter().rev().take(MAX_REPLACED_WRITES).map(|op| op.dot).collect()
    }

    pub(super) fn is_status_unchanged(&self, mark: StatusMark<'_>, known: &KnownWrites) -> bool {
        let known = WriteVector::from_bytes(&known.0).unwrap_or_default().0;
        self.status_writes(mark).dots().into_iter().all(|write| match mark {
            // A listed write can be older than the one that the credential records for its author.
            StatusMark::User(_) => known.get(write.replica) >= write.seq,
            // A forged record must not include writes that are yet to be made.
            _ => known.get(write.replica) == write.seq,
        })
    }

    pub(super) fn has_status_changed_since(&self, mark: StatusMark<'_>, issued: Wall) -> bool {
        self.status_values(mark)
            .any(|sibling| sibling.hlc.wall() > issued && !mark.recorded_writes(sibling).is_empty())
    }

    /// The latest write of each replica, including replaced ones.
    pub(super) fn status_history(&self, mark: StatusMark<'_>) -> &[Op<Value>] {
        let (collection, id) = mark.cell();
        self.cell(collection, &id).map_or(&[], Cell::ops)
    }

    fn status_values(&self, mark: StatusMark<'_>) -> impl Iterator<Item = Sibling<&Value>> + use<'_> {
        let (collection, id) = mark.cell();
        self.cell(collection, &id).into_iter().flat_map(Cell::siblings)
    }
}
