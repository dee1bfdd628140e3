//! Changes of the state, as questions ask for them. The replica carries them out in one write.

use std::sync::Arc;

use super::Refusal;
use crate::crdt::NodeId;
use crate::crypto::Secret32;
use crate::fault::Invalid;
use crate::mutants::{self, Mutant};
use crate::state::{
    CellId, Collection, EntryId, EntryKind, EntryValue, GrantId, Member, Membership, Namespace, ObjectKind,
    Ownership, PinnedPeer, Profile, Statement, StatementKind, Value, View, status,
};
use crate::time::Wall;

/// One change.
#[derive(Clone)]
pub enum Change {
    /// Put a value into a cell, in place of all values that this node has in that cell.
    Put(CellId, Value),
    /// Remove a member of a collection.
    Remove(CellId),
    /// Remember that something is void.
    Void {
        /// The thing.
        entry: EntryId,
        /// When it expires by itself.
        expiry: Wall,
        /// The cutoff of the owner, which ends all their sessions and tokens. The cutoff is written instead of this
        /// entry if the owner has used up their quota.
        owner: Option<EntryId>,
    },
    /// Remember an expiring entry with a value. If nodes wrote different values, the kind of the entry decides how they merge.
    Enter {
        /// The name of the entry.
        entry: EntryId,
        /// Its value.
        value: EntryValue,
        /// When it is forgotten.
        expiry: Wall,
        /// The cutoff of the owner, which ends all their sessions and tokens. The cutoff is written as well if the
        /// owner has used up their quota.
        owner: Option<EntryId>,
    },
    /// End all sessions and tokens of a subject, by writing a cutoff under this entry id.
    CutOff(EntryId),
    /// Like `CutOff`, for a user who sets up their first second factor. The links that the user created stay valid.
    CutOffForFirstFactor(EntryId),
    /// Add this wrapping key to those of the cluster.
    AddWrappingKey(Secret32),
    /// Put a new wrapping key in place of all others: whatever was sealed before cannot be opened any more.
    ReplaceWrappingKeys,
    /// Clear this node's `unconfirmed` mark, and revoke everything whose revocation its database may lack.
    AcceptDatabase,
    /// Stop waiting for unreachable peers. A node that was restored with its list of members still waits for the given
    /// peer.
    Resume(Option<NodeId>),
    /// Write an audit entry although no state changes, because the answer itself grants access.
    Audit,
    /// Pin this peer, and exchange frames with it from now on.
    Pin(Arc<PinnedPeer>),
    /// Sign a statement about a member of the cluster in this node's name, with the invitation through which the member came.
    Say(StatementKind, NodeId, Option<[u8; 16]>),
    /// Keep a statement that somebody else signed.
    Tell(Arc<Statement>),
    /// Open an invitation: a node that holds the key of this name may join.
    Invite([u8; 16]),
    /// Publish a new signing key; it starts to sign once peers and JWKS caches have it, and then the current one
    /// retires.
    RotateSigningKey,
}

impl Change {
    /// The cell of the collection member that this change affects, if any.
    pub fn cell(&self) -> Option<&CellId> {
        match self {
            Change::Put(cell, _) | Change::Remove(cell) => Some(cell),
            Change::Void { .. }
            | Change::Enter { .. }
            | Change::CutOff(_)
            | Change::CutOffForFirstFactor(_)
            | Change::AddWrappingKey(_)
            | Change::ReplaceWrappingKeys
            | Change::AcceptDatabase
            | Change::Resume(_)
            | Change::Audit
            | Change::Pin(_)
            | Change::Say(..)
            | Change::Tell(_)
            | Change::Invite(_)
            | Change::RotateSigningKey => None,
        }
    }

    /// Puts a new member into its collection.
    ///
    /// # Errors
    /// If the value is beyond its bounds.
    pub fn put<T: Member>(id: impl Into<Arc<str>>, value: &T) -> Result<Change, Invalid> {
        Ok(Change::Put(CellId::of::<T>(id), Value::of(value)?))
    }

    /// Changes a member; fields that a newer build wrote stay as they are. `None` if nothing is different.
    ///
    /// # Errors
    /// If the value is beyond its bounds, or if there is no such member.
    pub fn edit<T: Member>(state: &View, id: &str, value: &T) -> Result<Option<Change>, Refusal> {
        let former = state.value(T::COLLECTION, id).ok_or_else(|| Refusal::not_found(T::NAME, id))?;
        state.check_not_suspended(T::COLLECTION, id)?;
        let edited = Value::edit(value, former)?;
        Ok((edited != *former).then(|| Change::Put(CellId::of::<T>(id), edited)))
    }

    /// Changes a user's profile. `None` if nothing is different.
    ///
    /// # Errors
    /// As [`Change::edit`].
    pub fn edit_profile(state: &View, user: &str, profile: &Profile) -> Result<Option<Change>, Refusal> {
        // The latest stored value may equal `profile` while a concurrent one makes the address unverified. Writing that
        // value again replaces both.
        let differs = state.user(user).is_some_and(|known| known.profile != profile);
        let stored = state.value(Profile::COLLECTION, user).filter(|_| differs);
        let again = || Some(Change::Put(CellId::of::<Profile>(user), stored?.clone()));
        Ok(Change::edit(state, user, profile)?.or_else(again))
    }

    /// Removes a member of a collection.
    pub fn remove<T: Member>(id: &str) -> Change {
        Change::Remove(CellId::of::<T>(id))
    }

    /// Removes a member of a collection, if this node stores it and this build reads it.
    pub(crate) fn remove_if_present<T: Member>(state: &View, id: &str) -> Option<Change> {
        state.value(T::COLLECTION, id).filter(|_| state.knows(T::COLLECTION)).map(|_| Change::remove::<T>(id))
    }

    /// Removes the ownership records for a name, so that no configuration owns a new object with that name.
    pub fn disown(state: &View, kind: ObjectKind, key: &str) -> Vec<Change> {
        state.ownership_ids(kind, key).into_iter().map(Change::remove::<Ownership>).collect()
    }

    /// Removes the members and aliases that other nodes added while former groups with these keys were being deleted.
    pub(crate) fn clear_former_groups(state: &View, keys: &[&str]) -> Vec<Change> {
        let aliases = keys.iter().flat_map(|key| state.alias_cells(Namespace::Groups, key)).map(Change::Remove);
        let members = state.memberships_in(keys).filter(|_| !mutants::on(Mutant::FormerMembersReturn));
        aliases.chain(members.map(Change::remove::<Membership>)).collect()
    }

    /// Denies a user, a client or a key. The denial wins over concurrent changes on other nodes.
    pub fn deny(denials: Collection, id: &str) -> Change {
        Change::Put(CellId::new(denials, id), status::denied())
    }

    /// Lifts a denial that this node has received.
    pub fn reinstate(denials: Collection, id: &str) -> Change {
        Change::Put(CellId::new(denials, id), status::reinstated())
    }

    /// Whether this change ends a grant, with all its tokens.
    pub(crate) fn ends_grant(&self) -> bool {
        matches!(self, Change::Enter { value, .. } if *value == GrantId::over())
    }

    /// Whether this change only records that a TOTP code or a passkey challenge was used.
    pub(crate) fn spends_factor(&self) -> bool {
        matches!(self, Change::Void { entry, .. } if entry.kind == EntryKind::USED_FACTOR)
    }
}

/// Prints no values: they may be secrets.
impl std::fmt::Debug for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Change::Put(cell, _) => write!(f, "Put({cell:?})"),
            Change::Remove(cell) => write!(f, "Remove({cell:?})"),
            Change::Void { entry, .. } => write!(f, "Void({entry:?})"),
            Change::Enter { entry, .. } => write!(f, "Enter({entry:?})"),
            Change::CutOff(entry) => write!(f, "CutOff({entry:?})"),
            Change::CutOffForFirstFactor(entry) => write!(f, "CutOffForFirstFactor({entry:?})"),
            Change::AddWrappingKey(_) => f.write_str("AddWrappingKey"),
            Change::ReplaceWrappingKeys => f.write_str("ReplaceWrappingKeys"),
            Change::AcceptDatabase => f.write_str("AcceptDatabase"),
            Change::Resume(peer) => write!(f, "Resume({peer:?})"),
            Change::Audit => f.write_str("Audit"),
            Change::Pin(peer) => write!(f, "Pin({})", peer.node),
            Change::Say(word, node, _) => write!(f, "Say({word:?}, {node})"),
            Change::Tell(statement) => write!(f, "Tell({:?}, {})", statement.word, statement.subject()),
            Change::Invite(_) => f.write_str("Invite"),
            Change::RotateSigningKey => f.write_str("RotateSigningKey"),
        }
    }
}
