//! Stores the invitations with which new nodes join the cluster. An unused invitation becomes invalid when the
//! administrator who created it is disabled or deleted, or their account is recovered.
//!
//! A revocation replaces the invitation's entry with the same bytes behind a marker. It wins every merge, because the
//! greater of two values is kept. The creator's record is a second entry of the same kind.

use minicbor::{Decode, Encode};

use crate::codec;
use crate::config::INVITATION_TTL;
use crate::mutants::{Mutant, enforce};
use crate::state::{
    CredentialRejection, EntryId, EntryKind, EntryValue, Requirements, Revocable, RevocationMark, RevocationStamp,
    TokenOwner, Validity, View,
};
use crate::time::Wall;

/// CBOR `false`, which is greater than the first byte of any CBOR map.
const REVOKED_MARKER: u8 = 0xf4;

/// The administrator who created a node invitation. An invitation from a node's host or an older build has none.
#[derive(Encode, Decode)]
pub(crate) struct NodeInviter {
    #[n(0)]
    pub account: TokenOwner,
    /// The ID of the API token that made the request.
    #[n(1)]
    pub api_token: Option<String>,
    /// The stamp for [`NodeInviter::revocation_marks`], as text.
    #[n(3)]
    pub stamp: Option<String>,
}

/// The entries of a node invitation.
pub(crate) struct NodeInvitation<'a> {
    pub entry: EntryId,
    pub expiry: Wall,
    pub is_revoked: bool,
    /// The inviting member's signed statement.
    pub statement: &'a [u8],
    /// The encoded [`NodeInviter`]. It is absent once a node has joined, which may still have to repeat its request.
    inviter: Option<&'a [u8]>,
}

impl NodeInviter {
    /// The marks that revoke the node invitations of this administrator.
    pub(crate) fn revocation_marks(user: &str) -> [RevocationMark<'_>; 2] {
        [RevocationMark::Cluster, RevocationMark::Recovery(user)]
    }

    /// The entry that stores this record for an invitation.
    pub fn to_entry(&self, invitation: [u8; 16]) -> (EntryId, EntryValue) {
        (inviter_entry(invitation), EntryValue::new(&codec::to_cbor(self)))
    }
}

fn inviter_entry(invitation: [u8; 16]) -> EntryId {
    let hash = blake3::derive_key("symbolon 2026 creator of a node invitation", &invitation);
    EntryId::new(EntryKind::INVITATION, std::array::from_fn(|at| hash[at]))
}

impl NodeInvitation<'_> {
    /// The administrator on whom the invitation depends while it is unused.
    pub fn inviter(&self) -> Option<NodeInviter> {
        codec::from_cbor(self.inviter?).ok()
    }

    /// The value of the invitation's entry after a revocation.
    pub fn revoked_value(&self) -> EntryValue {
        EntryValue::new(&[&[REVOKED_MARKER], self.statement].concat())
    }
}

impl Revocable for NodeInvitation<'_> {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        if self.is_revoked {
            enforce(Mutant::RevokedNodeInvitationAccepted, Err(CredentialRejection::Revoked))?;
        }
        // The invitation's signed statement records the acceptances, so only an announced one remains to be checked.
        require.no_revocation_since(&[RevocationMark::Acceptance], Wall(u64::MAX))?;
        if self.inviter.is_none() {
            return Ok(());
        }
        // A creator record that cannot be decoded invalidates the invitation, because its conditions cannot be
        // checked.
        let NodeInviter { account, api_token, stamp } = self.inviter().ok_or(CredentialRejection::CreatorChanged)?;
        let marks = NodeInviter::revocation_marks(&account.user);
        match stamp {
            Some(stamp) => require.unrevoked(&marks, &RevocationStamp::from_text(&stamp))?,
            // Store version 2 recorded no stamp.
            None => require.no_revocation_since(&marks, self.expiry.before(INVITATION_TTL))?,
        }
        require.owner_never_disabled(&account)?;
        api_token.map_or(Ok(()), |id| require.creator_token_not_revoked(&id))
    }
}

impl View {
    /// The node invitation with this ID. Its statement is not verified.
    pub(crate) fn node_invitation(&self, id: [u8; 16]) -> Option<NodeInvitation<'_>> {
        let entry = EntryId::new(EntryKind::INVITATION, id);
        let value = self.entries.get(&entry)?.bytes();
        let revoked = value.strip_prefix(&[REVOKED_MARKER]);
        let inviter = self.entries.get(&inviter_entry(id)).filter(|_| self.roster.invited_node(id).is_none());
        Some(NodeInvitation {
            entry,
            expiry: self.entries.expiry(&entry)?,
            is_revoked: revoked.is_some(),
            statement: revoked.unwrap_or(value),
            inviter: inviter.map(EntryValue::bytes),
        })
    }

    /// The usable node invitations that end if this user's account is recovered.
    pub(crate) fn node_invitations_created_by(&self, user: &str, now: Wall) -> Vec<NodeInvitation<'_>> {
        let is_by_user = |inviter: NodeInviter| {
            inviter.account.user == user || inviter.api_token.is_some_and(|id| self.is_token_creator(&id, user))
        };
        self.stored_node_invitations()
            .filter(|invitation| invitation.inviter().is_some_and(is_by_user))
            .filter(|invitation| !self.has_expired(invitation.expiry, now))
            .filter(|invitation| self.recorded_validity(invitation, now).is_ok())
            .collect()
    }

    /// All entries that may be node invitations.
    pub(crate) fn stored_node_invitations(&self) -> impl Iterator<Item = NodeInvitation<'_>> {
        let all = EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]);
        self.entries.range(all).filter_map(|(entry, _)| self.node_invitation(entry.id))
    }
}
