//! Listing and revoking the invitations with which nodes join.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};

use super::Invitation;
use super::members::{Join, invitation_id};
use crate::compact::CompactSort;
use crate::config::{INVITATION_TTL, MAX_CLOCK_CORRECTION};
use crate::crdt::NodeId;
use crate::crypto::Crypto;
use crate::request::{Actor, Change, Context, Decision, DecisionResult, EarlyExit, Refusal, Revocation};
use crate::state::{
    DataKey, EntryId, EntryKind, InvitationStatus, MissingData, NodeInvitation, NodeInviter, Statement, View,
    WriteKind,
};
use crate::time::Wall;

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
        HEXLOWER.encode(&invitation_id(&self.key(crypto).public()))
    }
}

/// If the changes create a node invitation for an administrator, adds the record that makes it depend on them.
pub(super) fn record_inviter(on: &Context<'_>, actor: &Actor, changes: &mut Vec<Change>) -> Result<(), Refusal> {
    let id = changes.iter().find_map(|change| if let Change::Invite(id) = change { Some(*id) } else { None });
    let Some((id, user)) = id.zip(actor.user()) else {
        return Ok(());
    };
    let account = on.state.token_owner(user).ok_or_else(|| Refusal::not_found("user", user))?;
    let api_token = if let Actor::ApiToken(token) = actor { Some(token.id.clone()) } else { None };
    let stamp = Some(on.state.stamp(&NodeInviter::revocation_marks(user)).to_text());
    let (entry, value) = NodeInviter { account, api_token, stamp }.to_entry(id);
    changes.push(Change::InsertEntry { entry, value, expiry: on.now.wall.after(INVITATION_TTL), owner: None });
    Ok(())
}

/// The node invitations that have not expired, in the order of their expiry.
pub fn node_invitations(state: &View, now: Wall, crypto: &Crypto) -> Vec<ListedInvitation> {
    let list = |stored: NodeInvitation<'_>| {
        let (entry, statement) = (stored.entry, Statement::from_bytes(stored.statement)?);
        let mut joined: Vec<NodeId> = state.roster.invited_nodes(entry.id).collect();
        joined.compact_sort();
        joined.dedup();
        let status = if stored.is_revoked {
            InvitationStatus::Revoked
        } else if !joined.is_empty() {
            InvitationStatus::UsedUp
        } else if Join::is_invitation_valid(stored.statement, entry.id, (state, now), crypto)
            && state.recorded_validity(&stored, now).is_ok()
        {
            InvitationStatus::Open
        } else {
            InvitationStatus::Invalidated
        };
        let (inviter, expires) = (statement.author(state.roster.key()?)?, statement.made.after(INVITATION_TTL));
        let id = HEXLOWER.encode(&entry.id);
        (!state.has_expired(expires, now)).then_some(ListedInvitation { id, inviter, expires, status, joined })
    };
    let mut invitations: Vec<ListedInvitation> = state.stored_node_invitations().filter_map(list).collect();
    invitations.compact_sort_by_key(|invitation| invitation.expires);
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

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, unknown) = (on.state, || Refusal::not_found("invitation", self.id.as_str()));
        let name = HEXLOWER_PERMISSIVE.decode(self.id.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
        let entry = EntryId::new(EntryKind::INVITATION, name.ok_or_else(unknown)?);
        let Some(stored) = state.node_invitation(entry.id) else {
            // It may be usable on an unreachable inviter, so every peer must respond before it counts as unknown.
            let missing = MissingData { of_all: true, ..state.newer_lookup(DataKey::Entry(entry)) };
            return Err(EarlyExit::Missing(missing, unknown()));
        };
        if stored.is_revoked {
            return Ok(((), Vec::new()));
        }
        // The entry is about to be purged for good. If the clock is wrong, a peer would then restore it unrevoked.
        if stored.expiry.after(MAX_CLOCK_CORRECTION) < on.now.wall {
            return Err(unknown().into());
        }
        if let Some(node) = state.roster.invited_node(entry.id) {
            let name = state.nodes.get(&node).map_or_else(|| node.to_string(), |record| record.name.to_string());
            let problem = format!("node {name} has already joined with this invitation: to remove it, expel it");
            return Err(Refusal::invalid("invitation", problem).into());
        }
        Ok(((), Change::revoke(Revocation::NodeInvitation(entry.id), state)))
    }
}
