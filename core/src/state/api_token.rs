//! API tokens as they are stored, and the conditions under which one is valid.
//!
//! A token outlives cutoffs, so it records two kinds of permanent marks instead: the writes to its owners' status, and
//! the writes that revoked all tokens. It is invalid wherever a write is known that it does not record. A revocation
//! has its own cell, so no concurrent write to the token can undo it.

use std::collections::BTreeSet;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::text::{check_name, check_text};
use super::{CellId, Collection, KnownCutoffs, Member, Names, Sub, Subject, TokenGrant, TokenRole, View, status};
use crate::crdt::{Cell, Dot};
use crate::fault::Invalid;
use crate::mutants::{self, Mutant};
use crate::time::Wall;

/// The most owners that a token records, including the current one.
pub const MAX_TOKEN_OWNERS: usize = 16;
const MAX_NAME_BYTES: usize = 64;
/// The ID of the revocation that applies to all earlier tokens. Token IDs are hexadecimal.
const ALL_TOKENS: &str = "all";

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
    /// The revocations of all tokens that were known at creation.
    #[n(8)]
    pub resets: KnownWrites,
    /// The cluster-wide cutoffs that were known at creation. An older build writes only these when it revokes everything.
    #[n(9)]
    pub cutoffs: String,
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

/// The live writes of one cell at some moment, in the encoding of [`Names`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct KnownWrites(#[n(0)] ByteVec);

/// Whether a token is accepted. Only an active token can change its status, apart from a later revocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenStatus {
    /// The token is accepted, within its owner's current role.
    Active,
    /// The token has reached its expiry time.
    Expired,
    /// The token was revoked, alone or with all others, or its owner was disabled or deleted.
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

impl Default for KnownWrites {
    fn default() -> KnownWrites {
        KnownWrites(Vec::new().into())
    }
}

impl KnownWrites {
    pub(super) fn of(writes: impl Iterator<Item = Dot>) -> KnownWrites {
        let mut names = Names::default();
        writes.for_each(|dot| names.0.raise(dot.replica, dot.seq));
        KnownWrites(names.to_bytes().into())
    }

    /// Compares for equality, so that a forged record cannot include writes that are yet to be made.
    pub(super) fn include(&self, mut writes: impl Iterator<Item = Dot>) -> bool {
        let names = Names::from_bytes(&self.0).unwrap_or_default();
        writes.all(|dot| names.0.get(dot.replica) == dot.seq)
    }
}

impl Member for ApiToken {
    const COLLECTION: Collection = Collection(38);
    const NAME: &'static str = "api_tokens";

    fn check(&self) -> Result<(), Invalid> {
        check_text("name", &self.name, MAX_NAME_BYTES)?;
        check_name("name", &self.name)?;
        if self.role != TokenRole::Admin && !self.grants.is_empty() {
            return Err(Invalid::new("grants", "only a token with the admin role can have grants"));
        }
        self.owners().try_for_each(|owner| check_name("owner", &owner.user))
    }
}

impl ApiToken {
    /// The cell whose every write revokes all existing tokens and app passwords.
    pub fn reset_cell() -> CellId {
        CellId::new(status::API_TOKENS, ALL_TOKENS)
    }

    /// The former owners and the current one.
    pub fn owners(&self) -> impl Iterator<Item = &TokenOwner> {
        self.former_owners.iter().chain([&self.owner])
    }
}

impl View {
    /// The record of a user who becomes a token's owner now. `None` if the user does not exist.
    pub fn token_owner(&self, user: &str) -> Option<TokenOwner> {
        let status = KnownWrites::of(self.live_writes(status::USERS, user));
        Some(TokenOwner { user: user.to_owned(), sub: self.user(user)?.sub, status })
    }

    /// The revocations of all tokens that a new token records.
    pub fn token_resets(&self) -> KnownWrites {
        KnownWrites::of(self.live_writes(status::API_TOKENS, ALL_TOKENS))
    }

    /// Whether a credential was created with knowledge of every revocation of everything.
    pub(super) fn knows_token_resets(&self, known: &KnownWrites) -> bool {
        known.include(self.live_writes(status::API_TOKENS, ALL_TOKENS))
    }

    /// The status of a token. `None` if it does not exist.
    pub fn token_status(&self, id: &str, now: Wall) -> Option<TokenStatus> {
        let token = self.get::<ApiToken>(id)?;
        let has_expired = self.has_expired(token.expires, now) && !mutants::on(Mutant::ApiTokenNeverExpires);
        Some(if self.is_token_revoked(id, token) {
            TokenStatus::Revoked
        } else if has_expired {
            TokenStatus::Expired
        } else {
            TokenStatus::Active
        })
    }

    /// The active tokens, by ID.
    pub fn active_tokens(&self, now: Wall) -> impl Iterator<Item = (&str, &ApiToken)> {
        let all = self.all::<ApiToken>("").map(|(id, token)| (&**id, token));
        all.filter(move |(id, _)| self.token_status(id, now) == Some(TokenStatus::Active))
    }

    /// The active tokens that end if this user is disabled or deleted.
    pub fn tokens_of<'a>(&'a self, user: &'a str, now: Wall) -> impl Iterator<Item = (&'a str, &'a ApiToken)> {
        self.active_tokens(now).filter(move |(id, _)| self.token_versions(id).any(|token| token.owner.user == user))
    }

    /// The concurrent values of a token. There are several after concurrent transfers, and all of them apply.
    pub fn token_versions(&self, id: &str) -> impl Iterator<Item = &ApiToken> + use<'_> {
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
        Some(merged)
    }

    /// The IDs of individually revoked tokens, each with the time of its revocation.
    pub fn token_revocations(&self) -> impl Iterator<Item = (&str, Wall)> {
        let ids = self.ids(status::API_TOKENS, "").map(|id| &**id).filter(|id| *id != ALL_TOKENS);
        ids.filter_map(|id| Some((id, self.written(status::API_TOKENS, id)?)))
    }

    fn is_token_revoked(&self, id: &str, token: &ApiToken) -> bool {
        let is_overwritten = mutants::on(Mutant::TransferRevivesApiToken)
            && self.written(ApiToken::COLLECTION, id) > self.written(status::API_TOKENS, id);
        let cutoffs = KnownCutoffs::parse(&token.cutoffs).unwrap_or_default();
        self.is_denied(status::API_TOKENS, id) && !is_overwritten
            || !self.knows_token_resets(&token.resets)
            || self.voids(&[Subject::Everybody], &cutoffs)
            || !self.token_versions(id).flat_map(ApiToken::owners).all(|owner| self.is_unchanged(owner))
    }

    /// Whether the user has existed and been enabled ever since they became an owner.
    fn is_unchanged(&self, owner: &TokenOwner) -> bool {
        let was_never_disabled = owner.status.include(self.live_writes(status::USERS, &owner.user))
            || mutants::on(Mutant::ApiTokenOutlivesOwner);
        was_never_disabled && self.user(&owner.user).is_some_and(|user| user.sub == owner.sub && !user.is_disabled)
    }

    pub(super) fn live_writes(&self, collection: Collection, id: &str) -> impl Iterator<Item = Dot> + use<'_> {
        self.cell(collection, id).into_iter().flat_map(Cell::siblings).map(|sibling| sibling.dot)
    }
}
