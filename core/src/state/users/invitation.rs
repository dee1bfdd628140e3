//! Reusable invitations, with which visitors create their own accounts.
//!
//! An invitation is written once. Each use and the revocation are separate replicated values, so a merge loses none
//! of them.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::HEXLOWER;
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};

use crate::compact::{CollectTree, CompactSort};
use crate::config::{MAX_INVITATION_GROUPS, MAX_INVITATION_USES};
use crate::fault::Invalid;
use crate::state::text::{check_name, check_text};
use crate::state::{
    Collection, CollectionValue, CredentialRejection, Group, Requirements, Revocable, RevocationMark,
    RevocationStamp, Sub, Validity, View, WriteVector, status,
};
use crate::time::Wall;

/// The length of the prefix of the secret's hash that identifies an invitation.
const ID_BYTES: usize = 8;
const MAX_DESCRIPTION_BYTES: usize = 200;

/// A reusable invitation. Its cell is named by [`UserInvitation::id_from_secret`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct UserInvitation {
    /// The SHA-256 of the secret in the link.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub hash: [u8; 32],
    /// A note for administrators; may be empty.
    #[n(1)]
    pub description: String,
    /// When it was created.
    #[n(2)]
    pub created: Wall,
    /// When it expires.
    #[n(3)]
    pub expires: Wall,
    /// The number of accounts that it may create.
    #[n(4)]
    pub max_uses: u32,
    /// The groups of new users, each with the stamp for its mark in the encoding of [`WriteVector`].
    #[n(5)]
    pub groups: BTreeMap<String, ByteVec>,
    /// The stamp for [`RevocationMark::Cluster`], in the same encoding.
    #[n(6)]
    pub stamp: ByteVec,
    /// The administrator who created it; `None` for the operator.
    #[n(7)]
    pub creator: Option<InvitationCreator>,
}

/// The administrator on whose account and role an invitation depends.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct InvitationCreator {
    /// The login name.
    #[n(0)]
    pub user: String,
    /// The subject identifier.
    #[n(1)]
    pub sub: Sub,
    /// The stamp for [`RevocationMark::Creator`], in the encoding of [`WriteVector`].
    #[n(2)]
    pub stamp: ByteVec,
    /// The writes that made the user an administrator, in the same encoding.
    #[n(3)]
    pub role: ByteVec,
    /// The ID of the API token that created the invitation. Its revocation ends the invitation, but its expiry does not.
    #[n(4)]
    pub api_token: Option<String>,
}

/// An account that was created with an invitation. It still counts after the user is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct InvitationUse {
    /// The login name.
    #[n(0)]
    pub user: String,
    /// The subject identifier.
    #[n(1)]
    pub sub: Sub,
    /// When the account was created.
    #[n(2)]
    pub at: Wall,
}

/// Whether an invitation can be used, and if not, why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvitationStatus {
    /// It can be used.
    Open,
    /// An administrator revoked it.
    Revoked,
    /// It has no uses left.
    UsedUp,
    /// Its lifetime is over.
    Expired,
    /// Something on which it depends has changed, such as its creator's role.
    Invalidated,
}

impl InvitationStatus {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            InvitationStatus::Open => "open",
            InvitationStatus::Revoked => "revoked",
            InvitationStatus::UsedUp => "used_up",
            InvitationStatus::Expired => "expired",
            InvitationStatus::Invalidated => "invalidated",
        }
    }
}

impl UserInvitation {
    /// The value of [`UserInvitation::hash`] for a secret.
    pub(crate) fn hash_secret(secret: &str) -> [u8; 32] {
        Sha256::digest(secret).into()
    }

    /// The ID of the invitation with this secret. It does not reveal the secret.
    pub fn id_from_secret(secret: &str) -> String {
        HEXLOWER.encode(&UserInvitation::hash_secret(secret)[..ID_BYTES])
    }

    /// By how many accounts this number of uses exceeds the limit. Only concurrent uses can cause an excess.
    pub fn excess_uses(&self, uses: usize) -> usize {
        uses.saturating_sub(self.max_uses as usize)
    }
}

impl InvitationUse {
    /// The ID of the cell that records this user's use of an invitation.
    pub(crate) fn id(invitation: &str, sub: Sub) -> String {
        format!("{invitation}/{sub}")
    }
}

impl CollectionValue for UserInvitation {
    const COLLECTION: Collection = Collection(44);
    const NAME: &'static str = "invitations";

    fn check(&self) -> Result<(), Invalid> {
        check_text("description", &self.description, MAX_DESCRIPTION_BYTES)?;
        if !(1..=MAX_INVITATION_USES).contains(&self.max_uses) {
            return Err(Invalid::new(
                "max_uses",
                format!("an invitation must allow 1 to {MAX_INVITATION_USES} uses"),
            ));
        }
        if self.groups.len() > MAX_INVITATION_GROUPS {
            return Err(Invalid::new("groups", format!("must list at most {MAX_INVITATION_GROUPS} groups")));
        }
        self.groups.keys().try_for_each(|group| check_name("groups", group))
    }
}

impl CollectionValue for InvitationUse {
    const COLLECTION: Collection = Collection(45);
    const NAME: &'static str = "invitation_uses";

    fn check(&self) -> Result<(), Invalid> {
        check_name("user", &self.user)
    }
}

/// An invitation with its ID.
impl Revocable for (&str, &UserInvitation) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (id, invitation) = *self;
        require.not_denied(status::INVITATIONS, id)?;
        require.unexpired(invitation.expires)?;
        let unrevoked = |mark, stamp: &[u8]| {
            require.unrevoked_since_stored(&[mark], &RevocationStamp::from_bytes(stamp), invitation.created)
        };
        unrevoked(RevocationMark::Cluster, &invitation.stamp)?;
        let Some(InvitationCreator { user, sub, stamp, role, api_token }) = &invitation.creator else {
            return Ok(());
        };
        require.enabled_administrator(user, *sub)?;
        require.creator_keeps_role(user, role)?;
        unrevoked(RevocationMark::Creator(user), stamp)?;
        api_token.as_ref().map_or(Ok(()), |id| require.creator_token_not_revoked(id))
    }
}

impl View {
    /// The invitation with this secret and its ID, whatever its status.
    pub fn find_invitation(&self, secret: &str) -> Option<(String, &UserInvitation)> {
        let id = UserInvitation::id_from_secret(secret);
        let invitation = self.get::<UserInvitation>(&id)?;
        // The ID is only a short prefix of the hash, so it does not prove knowledge of the secret.
        (invitation.hash == UserInvitation::hash_secret(secret)).then_some((id, invitation))
    }

    /// The status of an invitation, according to the changes that this node has received.
    pub fn invitation_status(&self, id: &str, invitation: &UserInvitation, now: Wall) -> InvitationStatus {
        let is_used_up = || self.invitation_use_ids(id).count() >= invitation.max_uses as usize;
        match self.recorded_validity(&(id, invitation), now) {
            Err(CredentialRejection::Revoked) if self.is_denied(status::INVITATIONS, id) => InvitationStatus::Revoked,
            _ if is_used_up() => InvitationStatus::UsedUp,
            Err(CredentialRejection::Expired) => InvitationStatus::Expired,
            Err(_) => InvitationStatus::Invalidated,
            Ok(()) => InvitationStatus::Open,
        }
    }

    /// The accounts that were created with an invitation, oldest first.
    pub fn invitation_uses(&self, id: &str) -> Vec<&InvitationUse> {
        let mut uses: Vec<&InvitationUse> = self.invitation_use_ids(id).filter_map(|id| self.get(id)).collect();
        uses.compact_sort_by_key(|one| one.at);
        uses
    }

    /// The preset groups that a new user receives now. A group is omitted if it was deleted after the invitation was
    /// created, even if its name is in use again, or if it now grants a role.
    pub fn invitation_groups(&self, invitation: &UserInvitation) -> BTreeSet<String> {
        let is_granted = |(group, known): &(&String, &ByteVec)| {
            let was_deleted = self.was_group_deleted_since(group, known);
            self.get::<Group>(group).is_some() && !was_deleted && self.may_invite_to_group(group)
        };
        invitation.groups.iter().filter(is_granted).map(|(group, _)| group.clone()).collect_tree()
    }

    /// Whether a group was deleted after this stamp was taken, even if its name is in use again.
    pub(crate) fn was_group_deleted_since(&self, group: &str, stamp: &[u8]) -> bool {
        self.has_revocation_since(&[RevocationMark::Group(group)], &RevocationStamp::from_bytes(stamp))
    }

    /// Whether an invitation may add users to this group. The administrator and help desk groups are excluded.
    pub fn may_invite_to_group(&self, group: &str) -> bool {
        group != self.admin_group() && group != self.helper_group()
    }

    /// The IDs of the cells that record an invitation's uses.
    pub(crate) fn invitation_use_ids<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let prefix = format!("{id}/");
        self.ids(InvitationUse::COLLECTION, &prefix).map(|id| &**id).take_while(move |id| id.starts_with(&prefix))
    }

    /// The dependencies of an invitation that this user creates now. `None` unless the user is an active administrator.
    pub(crate) fn invitation_creator(&self, user: &str) -> Option<InvitationCreator> {
        let sub = self.user(user).filter(|known| !known.is_disabled && self.is_admin(user))?.sub;
        let mut role = WriteVector::default();
        for dot in self.membership_writes(user, self.admin_group()) {
            role.0.raise(dot.replica, dot.seq);
        }
        let stamp = self.encoded_stamp(RevocationMark::Creator(user));
        Some(InvitationCreator { api_token: None, user: user.to_owned(), sub, stamp, role: role.to_bytes().into() })
    }
}
