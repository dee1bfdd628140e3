//! API tokens: creating, authenticating, revoking and transferring them.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use crate::compact::{CollectTree, CompactSort};
use crate::config::MAX_USER_INVITATION_TTL;
use crate::request::{
    Actor, AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Refusal, Revocation,
};
use crate::state::{
    Activity, ApiToken, CellId, CredentialRejection, DataKey, MAX_TOKEN_OWNERS, RevocationMark, StatusMark,
    StoredToken, TokenAccess, TokenDenial, TokenGrant, TokenOwner, TokenRole, TokenStatus, View, WriteKind, status,
};
use crate::time::Wall;

/// The start of every API token, by which secret scanners can recognize one.
pub const API_TOKEN_PREFIX: &str = "symbolon_api_";
/// The most active tokens at which a node still creates another. Concurrent creations on other nodes may exceed it.
pub const MAX_ACTIVE_TOKENS: usize = 200;
/// The number of expired and revoked tokens that stay listed. Creating a token removes the oldest beyond that.
pub const MAX_INACTIVE_TOKENS: usize = 100;
/// The number of recently expired tokens that are kept in addition, because links that they created may still be valid.
pub const MAX_RECENTLY_EXPIRED_TOKENS: usize = 1000;
/// The lifetime of a token unless its creator chooses another.
pub const DEFAULT_TOKEN_LIFETIME: Duration = Duration::from_secs(90 * DAY_S);

const DAY_S: u64 = 24 * 3600;
const MIN_LIFETIME: Duration = Duration::from_secs(60);
const MAX_LIFETIME: Duration = Duration::from_secs(366 * DAY_S);
/// A revocation is kept until its token has expired, with a margin for clock errors.
const REVOCATION_TTL: Duration = Duration::from_secs(MAX_LIFETIME.as_secs() + 30 * DAY_S);
/// The lengths of a token's ID in hexadecimal, and of its 256-bit secret in base64url.
const ID_CHARS: usize = 16;
const SECRET_CHARS: usize = 43;

/// Creates an API token.
#[derive(Debug)]
pub struct CreateApiToken {
    /// A name that no active token has.
    pub name: String,
    /// The role.
    pub role: TokenRole,
    /// The privileges beyond the role.
    pub grants: BTreeSet<TokenGrant>,
    /// How long the token is valid: from one minute to 366 days.
    pub lifetime: Duration,
    /// The owner's login name. Defaults to the creator, so the operator must name one.
    pub owner: Option<String>,
    /// The operator, or an administrator who has signed in recently.
    pub creator: Actor,
}

/// Creates the token with which a SCIM source authenticates.
#[derive(Debug)]
pub struct CreateScimToken {
    /// The source's name.
    pub source: String,
    /// The token, with the role [`TokenRole::Scim`].
    pub token: CreateApiToken,
}

/// A new token. Only its hash is stored.
pub struct CreatedApiToken {
    /// The public part of the token.
    pub id: String,
    /// The whole token.
    pub token: Zeroizing<String>,
}

/// Revokes an API token permanently.
#[derive(Debug)]
pub struct RevokeApiToken {
    /// The token's ID.
    pub id: String,
}

/// Gives an active API token another owner.
#[derive(Debug)]
pub struct TransferApiToken {
    /// The token's ID.
    pub id: String,
    /// The new owner's login name.
    pub owner: String,
    /// The operator, or an administrator who has signed in recently.
    pub by: Actor,
}

/// Checks a presented API token, and returns its current rights.
pub struct AuthenticateApiToken {
    /// The token as the caller sent it.
    pub token: Zeroizing<String>,
}

/// Why an API token is not accepted. Only a caller with the correct secret learns the token's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApiTokenFault {
    /// No token matches.
    #[error("the API token is not valid: check that it was copied completely")]
    Unknown,
    /// The token has expired.
    #[error("the API token has expired: create a new one")]
    Expired,
    /// The token was revoked.
    #[error("the API token was revoked, or its owner was disabled or deleted: create a new one")]
    Revoked,
    /// This node may lack revocations.
    #[error("this node is not ready")]
    NotReady,
}

/// The ID in a well-formed API token.
pub fn api_token_id(token: &str) -> Option<&str> {
    let (id, secret) = token.strip_prefix(API_TOKEN_PREFIX)?.split_once('_')?;
    let is_base64url = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    (is_token_id(id) && secret.len() == SECRET_CHARS && secret.bytes().all(is_base64url)).then_some(id)
}

fn is_token_id(text: &str) -> bool {
    text.len() == ID_CHARS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn hash_token(token: &str) -> [u8; 32] {
    Sha256::digest(token.as_bytes()).into()
}

/// The user who manages tokens, or `None` for the operator.
fn managing_user<'a>(state: &View, actor: &'a Actor) -> Result<Option<&'a str>, Refusal> {
    match actor {
        // The operator has access to the node's host, and needs no account.
        Actor::Operator => Ok(None),
        Actor::User(user) if state.is_admin(user) && state.user(user).is_some_and(|user| !user.is_disabled) => {
            Ok(Some(user))
        }
        _ => Err(Refusal::Forbidden(TokenDenial::Never)),
    }
}

/// Checks that a user may own a token with this role.
fn eligible_owner(state: &View, user: &str, role: TokenRole) -> Result<TokenOwner, Refusal> {
    let owner = state.token_owner(user).ok_or_else(|| Refusal::not_found("user", user))?;
    let problem = match role {
        _ if state.user(user).is_some_and(|user| user.is_disabled) => {
            format!("{user} is disabled: enable the user first")
        }
        TokenRole::HelpDesk if !state.has_effective_role(user) => {
            format!("{user} is neither an administrator nor a help desk member, so cannot own an API token")
        }
        TokenRole::Admin | TokenRole::ReadOnly | TokenRole::Scim if !state.is_admin(user) => {
            format!("{user} is not an administrator, so cannot own an API token with this role")
        }
        _ => return Ok(owner),
    };
    Err(Refusal::invalid("owner", problem))
}

/// Finds a token, which another node may have created a moment ago.
fn find_token(state: &View, id: &str) -> Result<ApiToken, EarlyExit<Refusal>> {
    state.merged_token(id).ok_or_else(|| match is_token_id(id) {
        true => EarlyExit::Missing(
            state.newer_lookup(DataKey::ApiToken(id.to_owned())),
            Refusal::not_found("API token", id),
        ),
        // The text may be a whole token, which must not reach the audit log.
        false => Refusal::invalid("id", "an API token's ID consists of 16 hexadecimal digits").into(),
    })
}

/// The audit log's subject for a token's ID.
fn audit_subject(id: &str) -> String {
    if is_token_id(id) { id.to_owned() } else { String::new() }
}

fn non_null_details<const N: usize>(fields: [(&str, serde_json::Value); N]) -> AuditDetails {
    fields
        .into_iter()
        .filter(|(_, value)| !value.is_null())
        .map(|(key, value)| (key.to_owned(), value))
        .collect_tree()
}

impl CreateApiToken {
    fn owner(&self) -> Option<&str> {
        match (&self.owner, &self.creator) {
            (Some(user), _) | (None, Actor::User(user)) => Some(user),
            (None, _) => None,
        }
    }

    fn validate_request(&self, state: &View, now: Wall) -> Result<(), Refusal> {
        if !(MIN_LIFETIME..=MAX_LIFETIME).contains(&self.lifetime) {
            return Err(Refusal::invalid("expires_in", "an API token's lifetime must be from 1 minute to 366 days"));
        }
        if state.active_tokens(now).any(|(_, token)| token.name == self.name) {
            return Err(Refusal::Exists { what: "API token", name: self.name.clone() });
        }
        if state.active_tokens(now).count() >= MAX_ACTIVE_TOKENS {
            let problem = format!("the cluster already has {MAX_ACTIVE_TOKENS} active API tokens: revoke one first");
            return Err(Refusal::invalid("tokens", problem));
        }
        Ok(())
    }
}

/// Removes the oldest inactive tokens. Their revocations stay longer, because a concurrent transfer restores a record.
fn prune_inactive_tokens(state: &View, now: Wall) -> Vec<Change> {
    let (mut inactive, mut recent) = (Vec::new(), Vec::new());
    for (id, token) in state.all::<ApiToken>("") {
        // No link lasts longer than a reusable invitation.
        let may_have_links = now < token.expires.after(MAX_USER_INVITATION_TTL);
        match state.token_status(id, now) {
            Some(TokenStatus::Active) => {}
            Some(TokenStatus::Expired) if may_have_links => recent.push((token.expires, &**id)),
            _ => inactive.push((token.created, &**id)),
        }
    }
    recent.compact_sort();
    inactive.extend(recent.into_iter().rev().skip(MAX_RECENTLY_EXPIRED_TOKENS));
    inactive.compact_sort();
    let tokens = inactive.into_iter().rev().skip(MAX_INACTIVE_TOKENS).map(|(_, id)| Change::remove::<ApiToken>(id));
    let is_obsolete = |(id, revoked): &(&str, Wall)| {
        state.get::<ApiToken>(id).is_none() && state.has_expired(revoked.after(REVOCATION_TTL), now)
    };
    let revocations = state.token_revocations().filter(is_obsolete);
    tokens.chain(revocations.map(|(id, _)| Change::Remove(CellId::new(status::API_TOKENS, id)))).collect()
}

impl Decision for CreateApiToken {
    type Value = CreatedApiToken;
    type Fault = Refusal;

    const NAME: &'static str = "create_api_token";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let grants: Vec<&str> = self.grants.iter().map(|grant| grant.name()).collect();
        non_null_details([
            ("owner", json!(self.owner())),
            ("role", json!(self.role.name())),
            ("grants", json!(grants)),
            ("expires_in", json!(self.lifetime.as_secs())),
        ])
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<CreatedApiToken> {
        self.create(on, None)
    }
}

impl Decision for CreateScimToken {
    type Value = CreatedApiToken;
    type Fault = Refusal;

    const NAME: &'static str = CreateApiToken::NAME;

    fn subject(&self) -> String {
        self.token.subject()
    }

    fn details(&self, before: &View) -> AuditDetails {
        let mut details = self.token.details(before);
        details.insert("source".to_owned(), json!(self.source));
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<CreatedApiToken> {
        let source = on.state.scim_source(&self.source);
        let source = source.ok_or_else(|| Refusal::not_found("section", format!("scim.{}", self.source)))?;
        self.token.create(on, Some((source.name, source.generation)))
    }
}

impl CreateApiToken {
    fn create(&self, on: &Context<'_>, source: Option<(String, u64)>) -> DecisionResult<CreatedApiToken> {
        if source.is_some() != (self.role == TokenRole::Scim) {
            return Err(Refusal::Forbidden(TokenDenial::Role).into());
        }
        let (state, now) = (on.state, on.now.wall);
        let creator = managing_user(state, &self.creator)?;
        self.validate_request(state, now)?;
        let missing_owner =
            || Refusal::invalid("owner", "an API token that is created on a node's host needs an owner");
        let owner = eligible_owner(state, self.owner().ok_or_else(missing_owner)?, self.role)?;
        let creator = creator.and_then(|user| state.token_owner(user));
        let former_owners = creator.iter().filter(|creator| creator.user != owner.user).cloned().collect();
        let id = format!("{:016x}", u64::from_be_bytes(*on.idempotent_bytes("API token ID", &self.name)));
        let secret = Zeroizing::new(URL_SAFE_NO_PAD.encode(&on.idempotent_bytes::<32>("API token", &id)[..]));
        let token = Zeroizing::new([API_TOKEN_PREFIX, &id, "_", &secret].concat());
        let record = ApiToken {
            name: self.name.clone(),
            hash: hash_token(&token),
            role: self.role,
            grants: self.grants.clone(),
            created: now,
            expires: now.after(self.lifetime),
            owner,
            former_owners,
            recovery_stamp: creator.as_ref().map(|it| state.stamp(&[RevocationMark::Recovery(&it.user)]).to_text()),
            creator,
            outlives_owner: source.as_ref().map(|_| true),
            source,
            resets: state.status_writes(StatusMark::Cluster),
            stamp: state.stamp(&[RevocationMark::Cluster]).to_text(),
        };
        let mut changes = vec![Change::put(id.as_str(), &record)?];
        changes.extend(prune_inactive_tokens(state, now));
        Ok((CreatedApiToken { id, token }, changes))
    }
}

impl Decision for RevokeApiToken {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "revoke_api_token";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        audit_subject(&self.id)
    }

    fn details(&self, before: &View) -> AuditDetails {
        non_null_details([("name", json!(before.get::<ApiToken>(&self.id).map(|token| &token.name)))])
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        find_token(on.state, &self.id)?;
        Ok(((), Change::revoke(Revocation::ApiToken(&self.id), on.state)))
    }
}

impl Decision for TransferApiToken {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "transfer_api_token";

    fn subject(&self) -> String {
        audit_subject(&self.id)
    }

    fn details(&self, before: &View) -> AuditDetails {
        let token = before.get::<ApiToken>(&self.id);
        non_null_details([
            ("name", json!(token.map(|token| &token.name))),
            ("former_owner", json!(token.map(|token| &token.owner.user))),
            ("owner", json!(self.owner)),
        ])
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, id) = (on.state, self.id.as_str());
        let by = managing_user(state, &self.by)?;
        let mut token = find_token(state, id)?;
        if state.token_status(id, on.now.wall) != Some(TokenStatus::Active) {
            return Err(Refusal::invalid("id", "an expired or revoked API token cannot be transferred").into());
        }
        let owner = eligible_owner(state, &self.owner, token.role)?;
        // The creator stays a former owner, so a concurrent disabling still ends the token.
        let released = token.creator.take_if(|creator| by != Some(&creator.user) && creator.user != owner.user);
        if released.is_none() && state.token_versions(id).all(|version| version.owner == owner) {
            return Ok(((), Vec::new()));
        }
        let former = std::mem::replace(&mut token.owner, owner);
        token.former_owners.push(former);
        token.former_owners.retain(|former| former.user != self.owner);
        // The current owner counts toward the limit.
        token.former_owners.drain(..token.former_owners.len().saturating_sub(MAX_TOKEN_OWNERS - 1));
        // The write is needed even if it repeats the latest value, because it replaces the concurrent ones.
        let change = Change::edit(state, id, &token)?.map_or_else(|| Change::put(id, &token), Ok)?;
        Ok(((), vec![change]))
    }
}

impl Decision for AuthenticateApiToken {
    type Value = TokenAccess;
    type Fault = ApiTokenFault;

    const NAME: &'static str = "use_api_token";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<TokenAccess, ApiTokenFault> {
        let state = on.state;
        if !state.may(Activity::Validate) {
            return Err(ApiTokenFault::NotReady.into());
        }
        let id = api_token_id(&self.token).ok_or(ApiTokenFault::Unknown)?;
        let Some(record) = state.get::<ApiToken>(id) else {
            // Another node may have just created the token, so ask peers before rejecting it.
            return Err(EarlyExit::Missing(
                state.newer_lookup(DataKey::ApiToken(id.to_owned())),
                ApiTokenFault::Unknown,
            ));
        };
        // The secret is checked first, so that the public ID alone does not reveal the token's status.
        if !bool::from(record.hash[..].ct_eq(&hash_token(&self.token)[..])) {
            return Err(ApiTokenFault::Unknown.into());
        }
        Ok((active_token_access(state, id, on.now.wall)?, Vec::new()))
    }
}

/// The rights of a token, if it is active.
pub(super) fn active_token_access(state: &View, id: &str, now: Wall) -> Result<TokenAccess, ApiTokenFault> {
    match state.check(&StoredToken::find(state, id).ok_or(ApiTokenFault::Unknown)?, now) {
        Ok(()) => state.token_access(id).ok_or(ApiTokenFault::Unknown),
        Err(CredentialRejection::Unavailable) => Err(ApiTokenFault::NotReady),
        Err(CredentialRejection::Expired) => Err(ApiTokenFault::Expired),
        Err(_) => Err(ApiTokenFault::Revoked),
    }
}

/// Prints only the ID.
impl std::fmt::Debug for CreatedApiToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CreatedApiToken").field("id", &self.id).finish_non_exhaustive()
    }
}
