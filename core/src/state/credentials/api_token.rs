//! API tokens as they are stored, and the conditions under which one is valid.
//!
//! A token records the writes to its owners' status, the recoveries of its creator's account, and the revocations of
//! everything that were known at its creation. A node rejects the token if it knows any further one. A revocation is
//! stored separately from the token, so a concurrent edit cannot undo it.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::text::{check_name, check_text};
use crate::state::{
    Collection, CollectionValue, CredentialRejection, KnownWrites, Requirements, Revocable, RevocationMark,
    RevocationStamp, StatusMark, Sub, TokenGrant, TokenRole, Validity, View, status,
};
use crate::time::Wall;

/// The most owners that a token records, including the current one.
pub(crate) const MAX_TOKEN_OWNERS: usize = 16;
const MAX_NAME_BYTES: usize = 64;
/// The ID of [`StatusMark::Cluster`] among the revocations of tokens. Token IDs are hexadecimal.
pub(super) const ALL_TOKENS: &str = "all";

/// A credential for the admin API. The ID of its cell is the public part of the token.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ApiToken {
    /// The name in lists and in the audit log.
    #[n(0)]
    pub name: String,
    /// The SHA-256 hash of the whole token.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub hash: [u8; 32],
    /// The most that the token may do.
    #[n(2)]
    pub role: TokenRole,
    /// The privileges beyond the role.
    #[n(3)]
    pub grants: BTreeSet<TokenGrant>,
    /// When the token was created.
    #[n(4)]
    pub created: Wall,
    /// When the token expires.
    #[n(5)]
    pub expires: Wall,
    /// The current owner.
    #[n(6)]
    pub owner: TokenOwner,
    /// The creator and earlier owners, oldest first. The token still depends on each until a node that has received the
    /// transfer disables or deletes that user. So a transfer does not protect it from a concurrent disabling.
    #[n(7)]
    pub former_owners: Vec<TokenOwner>,
    /// The known writes of the cell in which earlier releases revoked all tokens.
    #[n(8)]
    pub resets: KnownWrites,
    /// The stamp for [`RevocationMark::Cluster`], as text.
    #[n(9)]
    pub stamp: String,
    /// The administrator who created the token, unless that was done on a host or by an older build. The token ends with
    /// their account, until another administrator transfers it.
    #[n(10)]
    pub creator: Option<TokenOwner>,
    /// The stamp for the creator's [`RevocationMark::Recovery`], as text.
    #[n(12)]
    pub recovery_stamp: Option<String>,
    /// The name and the generation of the source, for the role [`TokenRole::Scim`].
    #[n(87)]
    pub source: Option<(String, u64)>,
    /// Whether the token is independent of the status and role of its owners and creator. A source's token must keep
    /// deactivating users after the administrator who connected it has left.
    #[n(88)]
    pub outlives_owner: Option<bool>,
}

/// A user on whom a token depends.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct TokenOwner {
    /// The login name.
    #[n(0)]
    pub user: String,
    /// The subject identifier, because another user may get the login name later.
    #[n(1)]
    pub sub: Sub,
    /// The writes to the user's status that were known when they became the owner. Disabling and enabling replace them.
    #[n(2)]
    pub status: KnownWrites,
}

/// Whether a token is accepted. Only an active token can change its status, apart from a later revocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenStatus {
    /// The token is accepted, within its owner's current role.
    Active,
    /// The token has reached its expiry time.
    Expired,
    /// The token was revoked, alone, with all others, or by an event that affects its owner or creator.
    Revoked,
}

impl TokenStatus {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            TokenStatus::Active => "active",
            TokenStatus::Expired => "expired",
            TokenStatus::Revoked => "revoked",
        }
    }
}

impl CollectionValue for ApiToken {
    const COLLECTION: Collection = Collection(38);
    const NAME: &'static str = "api_tokens";

    fn check(&self) -> Result<(), Invalid> {
        check_text("name", &self.name, MAX_NAME_BYTES)?;
        check_name("name", &self.name)?;
        if self.role != TokenRole::Admin && !self.grants.is_empty() {
            return Err(Invalid::new("grants", "only a token with the admin role can have grants"));
        }
        self.owners().chain(&self.creator).try_for_each(|owner| check_name("owner", &owner.user))
    }
}

impl ApiToken {
    /// Whether disabling or deleting this user revokes the token.
    pub(crate) fn is_revoked_with(&self, user: &str) -> bool {
        self.depends_on_owner() && self.holders().any(|holder| holder.user == user)
    }

    /// Whether the token's validity and rights follow those of its owners.
    pub(crate) fn depends_on_owner(&self) -> bool {
        self.outlives_owner != Some(true) || self.role != TokenRole::Scim
    }

    /// The current owner and the creator.
    fn holders(&self) -> impl Iterator<Item = &TokenOwner> {
        [&self.owner].into_iter().chain(&self.creator)
    }

    /// The name of the SCIM source to which the token is confined.
    pub fn source_name(&self) -> Option<&str> {
        self.source.as_ref().map(|(name, _)| name.as_str())
    }

    /// The former owners and the current one.
    pub fn owners(&self) -> impl Iterator<Item = &TokenOwner> {
        self.former_owners.iter().chain([&self.owner])
    }
}

/// An API token with its concurrent values, all of which apply.
pub(crate) struct StoredToken<'a> {
    id: &'a str,
    latest: &'a ApiToken,
    versions: Vec<&'a ApiToken>,
}

impl<'a> StoredToken<'a> {
    pub fn find(view: &'a View, id: &'a str) -> Option<StoredToken<'a>> {
        Some(StoredToken { id, latest: view.get(id)?, versions: view.token_versions(id).collect() })
    }
}

impl Revocable for StoredToken<'_> {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let ApiToken { resets, stamp, recovery_stamp, created, .. } = self.latest;
        require.not_denied(status::API_TOKENS, self.id)?;
        require.unchanged_status(StatusMark::Cluster, resets)?;
        require.unrevoked_since_stored(&[RevocationMark::Cluster], &RevocationStamp::from_text(stamp), *created)?;
        // Concurrent transfers leave several versions, and disabling an owner of any of them must revoke the token.
        for token in self.versions.iter().filter(|token| token.depends_on_owner()) {
            token.owners().chain(&token.creator).try_for_each(|owner| require.owner_never_disabled(owner))?;
        }
        // This includes a SCIM source's token, which an attacker with the creator's password could have created too.
        for creator in self.versions.iter().filter_map(|token| token.creator.as_ref()) {
            let stamp = RevocationStamp::from_text(recovery_stamp.as_deref().unwrap_or_default());
            require.unrevoked_since_stored(&[RevocationMark::Recovery(&creator.user)], &stamp, *created)?;
        }
        if let Some((name, generation)) = &self.latest.source {
            require.scim_source_not_removed(name, *generation)?;
        }
        // Expiry comes last, because only a revocation ends the links that the token created.
        require.unexpired(self.latest.expires)
    }
}

impl View {
    /// The record of a user who becomes a token's owner now. `None` if the user does not exist.
    pub fn token_owner(&self, user: &str) -> Option<TokenOwner> {
        let status = self.status_writes(StatusMark::UserStatus(user));
        Some(TokenOwner { user: user.to_owned(), sub: self.user(user)?.sub, status })
    }

    /// The status of a token. `None` if it does not exist.
    pub fn token_status(&self, id: &str, now: Wall) -> Option<TokenStatus> {
        Some(match self.recorded_validity(&StoredToken::find(self, id)?, now) {
            Ok(()) => TokenStatus::Active,
            Err(CredentialRejection::Expired) => TokenStatus::Expired,
            Err(_) => TokenStatus::Revoked,
        })
    }

    /// The active tokens, by ID.
    pub fn active_tokens(&self, now: Wall) -> impl Iterator<Item = (&str, &ApiToken)> {
        let all = self.all::<ApiToken>("").map(|(id, token)| (&**id, token));
        all.filter(move |(id, _)| self.token_status(id, now) == Some(TokenStatus::Active))
    }

    /// The active tokens that end if this user is disabled or deleted.
    pub fn tokens_of<'a>(&'a self, user: &'a str, now: Wall) -> impl Iterator<Item = (&'a str, &'a ApiToken)> {
        self.active_tokens(now)
            .filter(move |(id, _)| self.token_versions(id).any(|token| token.is_revoked_with(user)))
    }

    /// The active tokens that end if this user's account is recovered.
    pub fn tokens_created_by<'a>(
        &'a self,
        user: &'a str,
        now: Wall,
    ) -> impl Iterator<Item = (&'a str, &'a ApiToken)> {
        let all = self.all::<ApiToken>("").map(|(id, token)| (&**id, token));
        all.filter(move |(id, _)| {
            self.is_token_creator(id, user) && self.token_status(id, now) == Some(TokenStatus::Active)
        })
    }

    /// Whether this user created the token, and no other administrator has transferred it since.
    pub(in crate::state) fn is_token_creator(&self, id: &str, user: &str) -> bool {
        self.token_versions(id).filter_map(|token| token.creator.as_ref()).any(|creator| creator.user == user)
    }

    /// The owner or creator who may know a token that outlives them, and is no longer an active administrator.
    pub fn departed_token_holder(&self, id: &str) -> Option<&str> {
        let is_present = |holder: &TokenOwner| {
            self.peek_enabled_user(&holder.user).is_some_and(|(sub, _)| sub == holder.sub)
                && self.is_admin(&holder.user)
        };
        let independent = self.token_versions(id).filter(|token| !token.depends_on_owner());
        independent.flat_map(ApiToken::holders).find(|holder| !is_present(holder)).map(|holder| &*holder.user)
    }

    /// The concurrent values of a token. There are several after concurrent transfers, and all of them apply.
    pub(crate) fn token_versions(&self, id: &str) -> impl Iterator<Item = &ApiToken> + use<'_> {
        let siblings = self.cell(ApiToken::COLLECTION, id).into_iter().flat_map(Cell::siblings);
        siblings.filter_map(|sibling| sibling.value.read())
    }

    /// The token with the owners of all its concurrent values, as the basis for a write that replaces them.
    pub fn merged_token(&self, id: &str) -> Option<ApiToken> {
        let mut merged = self.get::<ApiToken>(id)?.clone();
        for owner in self.token_versions(id).flat_map(ApiToken::owners) {
            if merged.owners().all(|known| known != owner) {
                merged.former_owners.push(owner.clone());
            }
        }
        merged.creator = self.token_versions(id).find_map(|token| token.creator.clone());
        Some(merged)
    }

    /// The IDs of individually revoked tokens, each with the time of its revocation.
    pub(crate) fn token_revocations(&self) -> impl Iterator<Item = (&str, Wall)> {
        let ids = self.ids(status::API_TOKENS, "").map(|id| &**id).filter(|id| *id != ALL_TOKENS);
        ids.filter_map(|id| Some((id, self.written(status::API_TOKENS, id)?)))
    }
}
