//! The state changes that a request can produce. The replica applies all changes of a request in one write.

use std::sync::Arc;

use super::Refusal;
use crate::crdt::{Hlc, NodeId, ReplicaId};
use crate::crypto::Secret32;
use crate::fault::Invalid;
use crate::state::{
    AppHost, AppSessions, CellId, Collection, CollectionValue, EntryId, EntryKind, EntryValue, GrantId, Membership,
    Namespace, ObjectKind, Ownership, PinnedPeer, Profile, ScimMark, Statement, StatementKind, Value, View,
    check_cell_limits, check_entry_limit, status, suspension_error,
};
use crate::time::Wall;

/// A single state change.
#[derive(Clone)]
pub enum Change {
    /// Write a value to a cell, replacing all siblings that this node has.
    Put(CellId, Value),
    /// Remove an item from a collection.
    Remove(CellId),
    /// Record that a credential is revoked or has been used.
    Invalidate {
        /// The entry that identifies the credential.
        entry: EntryId,
        /// When the credential expires, after which the entry is not needed.
        expiry: Wall,
        /// The owner's revocation mark, which is written instead of this entry if the owner has used up their quota.
        owner: Option<CellId>,
    },
    /// Insert an expiring entry with a value. The entry's kind determines how concurrent values merge.
    InsertEntry {
        /// The entry's ID.
        entry: EntryId,
        /// Its value.
        value: EntryValue,
        /// When the entry expires.
        expiry: Wall,
        /// The owner's revocation mark, which is written as well if the owner has used up their quota.
        owner: Option<CellId>,
    },
    /// Add this wrapping key to those of the cluster.
    AddWrappingKey(Secret32),
    /// Replace all wrapping keys with a new one, so that nothing encrypted earlier can be decrypted.
    ReplaceWrappingKeys,
    /// Clear this node's `unconfirmed` mark, and revoke everything whose revocation its database may lack.
    AcceptDatabase,
    /// Stop waiting for unreachable peers. A node that was restored with its list of members still waits for the given
    /// peer.
    Resume(Option<NodeId>),
    /// Treat this node's database as an older copy.
    MarkRolledBack,
    /// End the isolation of this node after a conflict with its clone.
    ClearClone,
    /// Write an audit entry although no state changes, because the answer itself grants access.
    Audit,
    /// Pin this peer, and exchange frames with it from now on.
    Pin(Arc<PinnedPeer>),
    /// Sign a membership statement about a node. The last field is the ID of the invitation that it used, if any.
    SignStatement(StatementKind, NodeId, Option<[u8; 16]>),
    /// Store a membership statement signed by another node or by the cluster key.
    AddStatement(Arc<Statement>),
    /// Create a node invitation. The ID is a hash of the public key with which a node may join.
    Invite([u8; 16]),
    /// Publish a new signing key; it starts to sign once peers and JWKS caches have it, and then the current one
    /// retires.
    RotateSigningKey,
}

impl Change {
    /// The cell that this change affects, if any.
    pub fn cell(&self) -> Option<&CellId> {
        match self {
            Change::Put(cell, _) | Change::Remove(cell) => Some(cell),
            Change::Invalidate { .. }
            | Change::InsertEntry { .. }
            | Change::AddWrappingKey(_)
            | Change::ReplaceWrappingKeys
            | Change::AcceptDatabase
            | Change::Resume(_)
            | Change::MarkRolledBack
            | Change::ClearClone
            | Change::Audit
            | Change::Pin(_)
            | Change::SignStatement(..)
            | Change::AddStatement(_)
            | Change::Invite(_)
            | Change::RotateSigningKey => None,
        }
    }

    /// Checks that peers would accept what this change stores.
    pub(crate) fn check_limits(&self) -> Result<(), Invalid> {
        match self {
            Change::Put(cell, value) => check_cell_limits(cell, value),
            Change::InsertEntry { value, .. } => check_entry_limit(value),
            // The other changes store values of a fixed size, or none.
            _ => Ok(()),
        }
    }

    /// Applies a change of a cell to a copy of the state, on which the next step of a request is decided.
    pub(crate) fn preview(&self, state: &mut View) {
        let replica = ReplicaId { node: state.identity.node, incarnation: state.identity.incarnation };
        let stamp = Hlc::at(state.read.wall);
        let merges = self.cell().map(|cell| state.merges_affected_by(cell)).unwrap_or_default();
        match self {
            Change::Put(cell, value) => _ = state.cells.write(replica, cell.clone(), value.clone(), stamp),
            Change::Remove(cell) => _ = state.cells.remove(replica, cell, stamp),
            _ => {}
        }
        if let Some(cell) = self.cell() {
            // Later decisions read this copy of the state, so its indexes must stay current.
            state.update_user_name_index(cell);
            state.update_settings_index(cell);
            state.update_merge_index(cell);
        }
        for merge in merges {
            state
                .merge_renewal(&merge)
                .into_iter()
                .for_each(|value| Change::Put(merge.clone(), value).preview(state));
        }
    }

    pub(crate) fn scim_mark(id: String) -> Change {
        Change::Put(CellId::of::<ScimMark>(id), ScimMark::value())
    }

    /// Marks a forward auth host, which is then retired whenever no app lists it. `None` if the host cannot be stored.
    pub(crate) fn mark_host(host: &str, app: &str) -> Option<Change> {
        // The app's ID is only informative, so one that cannot be stored must not prevent the mark.
        let mark = Change::put(host, &AppHost { app: app.to_owned() });
        mark.or_else(|_| Change::put(host, &AppHost::default())).ok()
    }

    /// Writes an item to its collection.
    ///
    /// # Errors
    /// Fails if the ID or the value exceeds its limits.
    pub fn put<T: CollectionValue>(id: impl Into<Arc<str>>, value: &T) -> Result<Change, Invalid> {
        let change = Change::Put(CellId::of::<T>(id), Value::of(value)?);
        change.check_limits().map(|()| change)
    }

    /// Updates an item, preserving fields written by a newer build. Returns `None` if nothing changes.
    ///
    /// # Errors
    /// Fails if the value exceeds its limits, or if the item is missing or suspended.
    pub fn edit<T: CollectionValue>(state: &View, id: &str, value: &T) -> Result<Option<Change>, Refusal> {
        let previous = state.value(T::COLLECTION, id).ok_or_else(|| Refusal::not_found(T::NAME, id))?;
        state.check_not_suspended(T::COLLECTION, id)?;
        let edited = Value::edit(value, previous)?;
        Ok((edited != *previous).then(|| Change::Put(CellId::of::<T>(id), edited)))
    }

    /// Changes a user's profile. `None` if nothing is different.
    ///
    /// # Errors
    /// As [`Change::edit`].
    pub fn edit_profile(state: &View, user: &str, profile: &Profile) -> Result<Option<Change>, Refusal> {
        // The latest stored value may equal `profile` while a concurrent one makes the address unverified. Writing that
        // value again replaces both.
        let differs = state.user(user).is_some_and(|known| known.profile != profile);
        if differs && state.is_suspended(Profile::COLLECTION, user) {
            // The merged profile lacks all claims and attributes, and an edit would make that loss permanent.
            return Err(suspension_error().into());
        }
        let stored = state.value(Profile::COLLECTION, user).filter(|_| differs);
        let rewrite = || Some(Change::Put(CellId::of::<Profile>(user), stored?.clone()));
        Ok(Change::edit(state, user, profile)?.or_else(rewrite))
    }

    /// Removes an item from a collection.
    pub fn remove<T: CollectionValue>(id: &str) -> Change {
        Change::Remove(CellId::of::<T>(id))
    }

    /// Removes an item if this node stores it.
    pub(crate) fn remove_if_present<T: CollectionValue>(state: &View, id: &str) -> Option<Change> {
        state.value(T::COLLECTION, id).map(|_| Change::remove::<T>(id))
    }

    /// Removes the ownership records for a name, so that no configuration owns a new object with that name.
    pub(crate) fn disown(state: &View, kind: ObjectKind, key: &str) -> Vec<Change> {
        state.ownership_ids(kind, key).into_iter().map(Change::remove::<Ownership>).collect()
    }

    /// Removes the members and aliases that other nodes added while former groups with these keys were being deleted.
    pub(crate) fn clear_previous_groups(state: &View, keys: &[&str]) -> Vec<Change> {
        let aliases = keys.iter().flat_map(|key| state.alias_cells(Namespace::Groups, key)).map(Change::Remove);
        let members = state.memberships_in(keys);
        aliases.chain(members.map(Change::remove::<Membership>)).collect()
    }

    /// Denies a user, a client or a key. The denial wins over concurrent changes on other nodes.
    pub fn deny(denials: Collection, id: &str) -> Change {
        Change::Put(CellId::new(denials, id), status::denied_value())
    }

    /// Lifts a denial that this node has received.
    pub fn reinstate(denials: Collection, id: &str) -> Change {
        Change::Put(CellId::new(denials, id), status::reinstated_value())
    }

    /// Whether this change ends a grant, with all its tokens.
    pub(crate) fn ends_grant(&self) -> bool {
        matches!(self, Change::InsertEntry { value, .. } if *value == GrantId::revoked_value())
    }

    /// Whether this change only records a sign-in to an app, or a logout token that the app has not confirmed.
    pub(crate) fn tracks_app_session(&self) -> bool {
        let Change::InsertEntry { entry, value, .. } = self else { return false };
        entry.kind == EntryKind::APP_SESSIONS
            && AppSessions::read(value).is_some_and(|update| !update.has_confirmation())
    }

    /// Whether this change only records that a TOTP code or a passkey challenge was used.
    pub(crate) fn marks_factor_used(&self) -> bool {
        matches!(self, Change::Invalidate { entry, .. } if entry.kind == EntryKind::USED_FACTOR)
    }
}

/// Prints no values: they may be secrets.
impl std::fmt::Debug for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Change::Put(cell, _) => write!(f, "Put({cell:?})"),
            Change::Remove(cell) => write!(f, "Remove({cell:?})"),
            Change::Invalidate { entry, .. } => write!(f, "Invalidate({entry:?})"),
            Change::InsertEntry { entry, .. } => write!(f, "InsertEntry({entry:?})"),
            Change::AddWrappingKey(_) => f.write_str("AddWrappingKey"),
            Change::ReplaceWrappingKeys => f.write_str("ReplaceWrappingKeys"),
            Change::AcceptDatabase => f.write_str("AcceptDatabase"),
            Change::Resume(peer) => write!(f, "Resume({peer:?})"),
            Change::MarkRolledBack => f.write_str("MarkRolledBack"),
            Change::ClearClone => f.write_str("ClearClone"),
            Change::Audit => f.write_str("Audit"),
            Change::Pin(peer) => write!(f, "Pin({})", peer.node),
            Change::SignStatement(kind, node, _) => write!(f, "SignStatement({kind:?}, {node})"),
            Change::AddStatement(statement) => {
                write!(f, "AddStatement({:?}, {})", statement.word, statement.subject())
            }
            Change::Invite(_) => f.write_str("Invite"),
            Change::RotateSigningKey => f.write_str("RotateSigningKey"),
        }
    }
}
