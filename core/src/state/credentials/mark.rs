//! Permanent records of revocations (marks). Long-lived credentials need them, because the ordinary revocation
//! markers (cutoffs) expire.
//!
//! A mark is a replicated value that is never removed. A credential records the mark's writes at issuance, and is
//! revoked on every node that has another write, however late that write or the credential arrives.

use std::borrow::Cow;

use super::api_token::ALL_TOKENS;
use crate::codec;
use crate::compact::CompactSort;
use crate::crdt::{Cell, Dot, Op, Sibling};
use crate::state::{AppPassword, Collection, KnownWrites, Value, View, status};
use crate::time::Wall;

/// The maximum number of replaced writes that a credential records, which limits the size of cookies.
const MAX_REPLACED_WRITES: usize = 8;

/// Takes the place of the app's ID in the cell of [`RevocationMark::Recovery`]. No app's ID has a control character.
const RECOVERY_SUFFIX: &str = "\u{1f}recovery";

/// What the writes of a mark record.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RevocationMark<'a> {
    /// Everything in the cluster was revoked.
    Cluster,
    /// A user was signed out everywhere.
    User(&'a str),
    /// A user was signed out everywhere, or all their app passwords were revoked.
    AppPasswords(&'a str),
    /// An app's access to a user's account was revoked.
    Access { user: &'a str, client: &'a str },
    /// A user with this normalized name or alias was deleted.
    FormerName(&'a str),
    /// A user's account was recovered from a possible theft.
    Recovery(&'a str),
    /// A user was disabled or enabled.
    UserStatus(&'a str),
    /// An app was deleted, or everything that was issued for it was revoked.
    App(&'a str),
    /// The API token with this ID was revoked.
    ApiToken(&'a str),
    /// The reusable invitation with this ID was revoked.
    Invitation(&'a str),
}

impl<'a> RevocationMark<'a> {
    /// The marks that revoke a user's credentials.
    pub fn for_user(user: &'a str) -> [RevocationMark<'a>; 2] {
        [RevocationMark::Cluster, RevocationMark::User(user)]
    }

    /// The marks that revoke a user's credentials for one app.
    pub(crate) fn for_user_and_app(user: &'a str, client: &'a str) -> [RevocationMark<'a>; 4] {
        [
            RevocationMark::Cluster,
            RevocationMark::App(client),
            RevocationMark::User(user),
            RevocationMark::Access { user, client },
        ]
    }

    /// The collection and the ID of the mark's cell.
    pub fn cell(self) -> (Collection, Cow<'a, str>) {
        match self {
            RevocationMark::Cluster => (status::API_TOKENS, ALL_TOKENS.into()),
            RevocationMark::User(user) | RevocationMark::AppPasswords(user) => (status::APP_PASSWORDS, user.into()),
            RevocationMark::Access { user, client } => {
                (status::APP_PASSWORDS, AppPassword::cell_id(user, client).into())
            }
            // No app has an empty ID, so this revokes nothing of a user who is concurrently created with the name.
            RevocationMark::FormerName(user) => RevocationMark::Access { user, client: "" }.cell(),
            RevocationMark::Recovery(user) => RevocationMark::Access { user, client: RECOVERY_SUFFIX }.cell(),
            RevocationMark::UserStatus(user) => (status::USERS, user.into()),
            RevocationMark::App(id) => (status::CLIENTS, id.into()),
            RevocationMark::ApiToken(id) => (status::API_TOKENS, id.into()),
            RevocationMark::Invitation(id) => (status::INVITATIONS, id.into()),
        }
    }

    /// The writes of this mark that a value in its cell stands for. See [`View::app_passwords_mark`].
    fn recorded_writes(self, sibling: Sibling<&Value>) -> Vec<Dot> {
        let replaced = matches!(self, RevocationMark::User(_))
            .then(|| codec::from_cbor::<KnownWrites>(sibling.value.raw()).ok());
        replaced.flatten().map_or_else(|| vec![sibling.dot], |replaced| replaced.dots())
    }
}

impl View {
    /// The writes of a mark that a new credential records.
    pub(crate) fn current_mark_writes(&self, mark: RevocationMark<'_>) -> KnownWrites {
        KnownWrites::from_dots(self.mark_values(mark).flat_map(|sibling| mark.recorded_writes(sibling)))
    }

    /// The recoveries of an account that a credential records when this user creates it. `None` if there are none.
    pub(crate) fn known_recoveries(&self, user: &str) -> Option<KnownWrites> {
        Some(self.current_mark_writes(RevocationMark::Recovery(user))).filter(|writes| !writes.as_bytes().is_empty())
    }

    /// Like [`View::current_mark_writes`], for several marks.
    pub(crate) fn snapshot_marks(&self, marks: &[RevocationMark<'_>]) -> Vec<KnownWrites> {
        let known = |mark: &RevocationMark<'_>| {
            self.current_mark_writes(*mark).dots().into_iter().chain(self.replaced_writes(*mark))
        };
        marks.iter().map(|mark| KnownWrites::from_dots(known(mark))).collect()
    }

    /// The latest writes that are no longer live, but that a concurrent [`View::app_passwords_mark`] can preserve.
    fn replaced_writes(&self, mark: RevocationMark<'_>) -> Vec<Dot> {
        let RevocationMark::User(_) = mark else { return Vec::new() };
        let mut replaced: Vec<_> = self.mark_history(mark).iter().filter(|op| op.value.is_none()).collect();
        replaced.compact_sort_by_key(|op| op.hlc);
        replaced.iter().rev().take(MAX_REPLACED_WRITES).map(|op| op.dot).collect()
    }

    /// The value that revokes only a user's app passwords. [`RevocationMark::AppPasswords`] and [`RevocationMark::User`]
    /// share one cell, so the value preserves the writes of the latter, which it replaces.
    pub(crate) fn app_passwords_mark(&self, user: &str) -> Value {
        Value::from_bytes(&codec::to_cbor(&self.current_mark_writes(RevocationMark::User(user)))[..])
    }

    pub(super) fn is_mark_unchanged(&self, mark: RevocationMark<'_>, known: &KnownWrites) -> bool {
        let mut writes = self.current_mark_writes(mark).dots().into_iter();
        match mark {
            // A preserved write can be older than the one that the credential records for its author. A forged
            // record can therefore escape this mark, but not the cluster's.
            RevocationMark::User(_) => writes
                .all(|write| known.dots().iter().any(|dot| dot.replica == write.replica && dot.seq >= write.seq)),
            _ => known.includes_all(writes),
        }
    }

    pub(super) fn is_revoked_since(&self, mark: RevocationMark<'_>, issued: Wall) -> bool {
        self.mark_values(mark).any(|sibling| sibling.hlc.wall() > issued && !mark.recorded_writes(sibling).is_empty())
    }

    /// The latest write of each replica, including replaced ones.
    pub(super) fn mark_history(&self, mark: RevocationMark<'_>) -> &[Op<Value>] {
        let (collection, id) = mark.cell();
        self.cell(collection, &id).map_or(&[], Cell::ops)
    }

    fn mark_values(&self, mark: RevocationMark<'_>) -> impl Iterator<Item = Sibling<&Value>> + use<'_> {
        let (collection, id) = mark.cell();
        self.cell(collection, &id).into_iter().flat_map(Cell::siblings)
    }
}
