//! Listing and revoking the invitations with which nodes join.
//!
//! A revocation replaces the invitation's entry with the same bytes behind a marker. Every build keeps the greater of two
//! values and refuses one that is not a statement, so older members enforce and relay the revocation too.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};

use super::Invitation;
use super::members::{Join, name_of};
use crate::ask::{Change, Context, Decided, Decision, Refusal, Stop};
use crate::config::INVITATION_TTL;
use crate::crdt::NodeId;
use crate::crypto::Crypto;
use crate::state::{DataKey, EntryId, EntryKind, EntryValue, InvitationStatus, Statement, View, WriteKind};
use crate::time::Wall;

/// CBOR `false`, which is greater than the first byte of any CBOR map.
const REVOKED: u8 = 0xf4;

/// A node invitation that has not expired yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedInvitation {
    /// The value of [`Invitation::id`].
    pub id: String,
    /// The member that created it.
    pub inviter: NodeId,
    /// When it expires.
    pub expires: Wall,
    /// Whether it can be used.
    pub status: InvitationStatus,
    /// The nodes that joined with it. A revoked invitation has one if the node joined concurrently.
    pub joined: Vec<NodeId>,
}

/// Revokes a node invitation that has not been used.
#[derive(Debug)]
pub struct RevokeNodeInvitation {
    /// The value of [`Invitation::id`].
    pub id: String,
}

impl Invitation {
    /// The ID under which members list the invitation. It does not reveal the invitation.
    pub fn id(&self, crypto: &Crypto) -> String {
        HEXLOWER.encode(&name_of(&self.key(crypto).public()))
    }
}

/// The original value of a revoked invitation; `None` if the invitation is not revoked.
pub(super) fn revoked_value(value: &EntryValue) -> Option<EntryValue> {
    value.bytes().strip_prefix(&[REVOKED]).map(EntryValue::new)
}

/// The node invitations that have not expired, in the order of their expiry.
pub fn node_invitations(state: &View, now: Wall, crypto: &Crypto) -> Vec<ListedInvitation> {
    let all = EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]);
    let list = |entry: &EntryId| {
        let value = state.entries.get(entry)?;
        let revoked = revoked_value(value);
        let statement = Statement::from_bytes(revoked.as_ref().unwrap_or(value).bytes())?;
        let mut joined: Vec<NodeId> = state.roster.guests(entry.id).collect();
        joined.sort_unstable();
        joined.dedup();
        let status = if revoked.is_some() {
            InvitationStatus::Revoked
        } else if !joined.is_empty() {
            InvitationStatus::UsedUp
        } else if Join::is_open(value, entry.id, (state, now), crypto) {
            InvitationStatus::Open
        } else {
            InvitationStatus::Invalidated
        };
        let (inviter, expires) = (statement.author(state.roster.key()?)?, statement.made.after(INVITATION_TTL));
        let id = HEXLOWER.encode(&entry.id);
        (!state.has_expired(expires, now)).then_some(ListedInvitation { id, inviter, expires, status, joined })
    };
    let mut invitations: Vec<ListedInvitation> = state.entries.range(all).filter_map(|(id, _)| list(id)).collect();
    invitations.sort_by_key(|invitation| invitation.expires);
    invitations
}

impl Decision for RevokeNodeInvitation {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "revoke_node_invitation";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        let (state, unknown) = (on.state, || Refusal::not_found("invitation", self.id.as_str()));
        let name = HEXLOWER_PERMISSIVE.decode(self.id.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
        let entry = EntryId::new(EntryKind::INVITATION, name.ok_or_else(unknown)?);
        let Some((value, expiry)) = state.entries.get(&entry).zip(state.entries.expiry(&entry)) else {
            // The invitation may have been created on another node a moment ago.
            return Err(Stop::Missing(state.newer(DataKey::Entry(entry)), unknown()));
        };
        if revoked_value(value).is_some() {
            return Ok(((), Vec::new()));
        }
        if let Some(node) = state.roster.guest(entry.id) {
            let name = state.nodes.get(&node).map_or_else(|| node.to_string(), |record| record.name.to_string());
            let problem = format!("node {name} has already joined with this invitation: to remove it, expel it");
            return Err(Refusal::invalid("invitation", problem).into());
        }
        let value = EntryValue::new(&[&[REVOKED], value.bytes()].concat());
        Ok(((), vec![Change::Enter { entry, value, expiry, owner: None }]))
    }
}
