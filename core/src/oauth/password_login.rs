//! Issues tokens for a username and password, for programs that cannot use a browser. An operator enables this by
//! naming the client to which all these tokens belong. Each access token comes with a *renewal*: a single-use refresh
//! token that works on every node and expires no later than the access token.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};

use super::authorize::granted_scopes;
use super::client::CallingClient;
use super::connected_apps::{TokenSource, record_connected_app};
use super::grants::{GrantRequest, SignIn, refresh_token};
use super::sealed::{self, DecryptCache, DecryptError, PayloadKind, PendingPayload};
use super::token::{GrantedTokens, current_signer};
use super::{Form, OAuthError};
use crate::compact::CollectTree;
use crate::login::Session;
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit};
use crate::state::{
    AppProtocol, ClaimTarget, Claims, Client, DataKey, EntryValue, GrantId, REDEMPTION_BYTES, RevocationMark,
    TOKEN_CLAIMS, View,
};
use crate::time::Wall;

/// The maximum number of renewals after one sign-in.
const MAX_RENEWALS: u32 = 1024;
/// The maximum size in bytes of all claims in one token.
const MAX_CLAIMS_BYTES: usize = 2048;
/// Claims that only access tokens of this cluster have. A user's claim with such a name is left out of the token.
const RESERVED_CLAIMS: [&str; 5] = ["cut", "grant", "person", "origin", "authorization_details"];

/// The user's claims that the caller requires, and those that it wants in the token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ClaimRequest {
    /// The user must have all claims of at least one of these maps; an empty value accepts any. Without maps, nothing is required.
    #[n(0)]
    pub required: Vec<BTreeMap<String, String>>,
    /// The claims that go into the token; all if this is empty.
    #[n(1)]
    pub filter: Vec<String>,
}

/// Issues tokens for a user who has just signed in.
#[derive(Debug)]
pub struct IssueForLogin {
    /// The user's new session.
    pub session: Session,
    /// Which claims the user must have, and which go into the token.
    pub wish: ClaimRequest,
}

/// Exchanges a renewal for new tokens.
pub struct RenewLogin {
    /// The renewal (single-use refresh token) that came with the last tokens.
    pub renewal: String,
}

/// The encrypted content of a renewal.
#[derive(Debug, Encode, Decode)]
struct RenewalPayload {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    grant: [u8; 16],
    #[n(1)]
    client: String,
    #[n(2)]
    sign_in: SignIn,
    #[n(3)]
    claim_request: ClaimRequest,
    /// The number of earlier renewals.
    #[n(4)]
    index: u32,
    /// A random id, which distinguishes two renewals at the same step of the rotation.
    #[n(5)]
    #[cbor(with = "minicbor::bytes")]
    tag: [u8; REDEMPTION_BYTES],
    #[n(6)]
    expires: Wall,
}

impl Decision for IssueForLogin {
    type Value = GrantedTokens;
    type Fault = OAuthError;

    const NAME: &'static str = "password_login";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
        let id = login_client_id(on.state)?;
        let client = find_login_client(on, id)?;
        let sign_in = SignIn::new(on, &self.session, id, granted_scopes(on, client, None));
        let grant = *on.crypto.bytes();
        let next = RenewalPayload::new(on, grant, id, sign_in, self.wish.clone());
        Ok((issue_tokens(on, client, next)?, Vec::new()))
    }
}

impl Decision for RenewLogin {
    type Value = GrantedTokens;
    type Fault = OAuthError;

    const NAME: &'static str = "renew_login";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
        let invalid = OAuthError::invalid_grant;
        let id = login_client_id(on.state)?;
        let renewal = RenewalPayload::decrypt(on, &self.renewal)?;
        let renewal = renewal.ok_or_else(|| invalid("the refresh token is invalid or has expired"))?;
        if renewal.client != id || on.state.has_expired(renewal.expires, on.now.wall) || renewal.index >= MAX_RENEWALS
        {
            return Err(invalid("the refresh token has expired: sign in again").into());
        }
        if let Err(rejection) = on.state.check(&GrantId(renewal.grant), on.now.wall) {
            return Err(invalid("the session has been revoked: sign in again").or_not_ready(rejection).into());
        }
        // The server cannot tell the legitimate client from a thief, so reuse revokes the tokens of both.
        if renewal.is_reused(on.state) {
            let error = invalid("the refresh token was reused, so the session has been revoked: sign in again");
            return Err(EarlyExit::RefusedWithChanges(error, vec![renewal.revocation_change()]));
        }
        let client = find_login_client(on, id)?;
        let listing = record_connected_app(on, id, client, &renewal.sign_in, TokenSource::PasswordLogin);
        let changes = vec![renewal.mark_used(), listing];
        let RenewalPayload { grant, sign_in, claim_request, index, .. } = renewal;
        let next = RenewalPayload { index: index + 1, ..RenewalPayload::new(on, grant, id, sign_in, claim_request) };
        Ok((issue_tokens(on, client, next)?, changes))
    }
}

/// The changes that end the log-in of a renewal, with all its tokens; none if no node of this cluster made it.
pub(super) fn revoke(
    on: &Context<'_>,
    caller: &CallingClient<'_>,
    renewal: &str,
) -> Result<Vec<Change>, EarlyExit<OAuthError>> {
    match RenewalPayload::decrypt(on, renewal)? {
        None => Ok(Vec::new()),
        Some(renewal) if renewal.client == caller.id => Ok(vec![renewal.revocation_change()]),
        Some(_) => Err(OAuthError::invalid_grant("the token was issued to another client").into()),
    }
}

impl RenewalPayload {
    /// The first renewal of a log-in.
    fn new(
        on: &Context<'_>,
        grant: [u8; 16],
        client: &str,
        sign_in: SignIn,
        claim_request: ClaimRequest,
    ) -> RenewalPayload {
        let tag = *on.crypto.bytes();
        RenewalPayload { grant, client: client.to_owned(), sign_in, claim_request, index: 0, tag, expires: Wall(0) }
    }

    /// Opens a renewal; `None` if no node of this cluster made it.
    fn decrypt(on: &Context<'_>, sealed: &str) -> Result<Option<RenewalPayload>, EarlyExit<OAuthError>> {
        match sealed::open(on, PayloadKind::LoginRenewal, sealed) {
            Ok(renewal) => Ok(Some(renewal)),
            Err(DecryptError::Invalid) => Ok(None),
            Err(DecryptError::Missing(key)) => {
                let error = OAuthError::invalid_grant("no reachable node has the key to verify the refresh token");
                Err(EarlyExit::Missing(on.state.newer_lookup(key), error))
            }
        }
    }

    /// The ID under which the renewal used at this index is recorded. The record merges like a code's redemptions:
    /// two different values mean that the grant is revoked.
    fn redemption_id(&self, index: u32) -> GrantId {
        let hash = Sha256::new()
            .chain_update(b"symbolon renewal\0")
            .chain_update(self.grant)
            .chain_update(index.to_be_bytes());
        let hash = hash.finalize();
        GrantId(std::array::from_fn(|at| hash[at]))
    }

    /// Whether a second party has used this sign-in, on any node: either a different renewal with the same index was
    /// used, or this one's successor was. Until its successor is used, the same renewal may be presented again,
    /// because the response may have been lost.
    fn is_reused(&self, state: &View) -> bool {
        let used = state.entries.get(&self.redemption_id(self.index).entry());
        let is_first = used.is_none_or(|tag| tag.bytes() == self.tag);
        let has_successor = state.is_redeemed(self.redemption_id(self.index + 1));
        !is_first || has_successor || (0..self.index).any(|index| state.is_grant_revoked(self.redemption_id(index)))
    }

    /// Remembers that this renewal was used.
    fn mark_used(&self) -> Change {
        let (entry, value) = (self.redemption_id(self.index).entry(), EntryValue::new(&self.tag));
        Change::InsertEntry {
            entry,
            value,
            expiry: self.sign_in.expires,
            owner: Some(RevocationMark::User(&self.sign_in.user).cell()),
        }
    }

    /// Ends the log-in with all its tokens.
    fn revocation_change(&self) -> Change {
        let (entry, value) = (GrantId(self.grant).entry(), GrantId::revoked_value());
        let expiry = refresh_token::last_token_expiry(&self.sign_in);
        Change::InsertEntry { entry, value, expiry, owner: Some(RevocationMark::User(&self.sign_in.user).cell()) }
    }
}

/// An access token with the user's claims as they are now, and the renewal that comes with it.
fn issue_tokens(
    on: &Context<'_>,
    client: &Client,
    mut next: RenewalPayload,
) -> Result<GrantedTokens, EarlyExit<OAuthError>> {
    // This flow has no DPoP proof or client certificate to which a token could be bound.
    if client.binds_tokens() {
        return Err(OAuthError::unauthorized_client(
            "this client requires sender-constrained tokens, so users must sign in with a browser",
        )
        .into());
    }
    let signer = current_signer(on.state, on.now)?;
    let caller = CallingClient { id: next.client.as_str().into(), client };
    let form = Form::parse(b"").expect("an empty form is one");
    let (decrypted, tag, user) = (&DecryptCache::default(), *on.crypto.bytes(), &OnceLock::new());
    let request = GrantRequest {
        client_request: None,
        on,
        caller: &caller,
        form: &form,
        decrypt_cache: decrypted,
        signer,
        binding: None,
        redemption_id: tag,
        user,
    };
    next.sign_in.authorize(&request)?;
    let claims = on.state.claims_of(&next.sign_in.user);
    if !next.claim_request.is_satisfied_by(&claims) {
        return Err(OAuthError::invalid_grant("the user does not have the required claims").into());
    }
    let mut issued = next.sign_in.issue_tokens(&request, GrantId(next.grant), &next.sign_in.scope, None)?;
    issued.id_token = None;
    issued.extra_claims = next.claim_request.select_claims(&claims);
    issued.extra_claims.retain(|name, _| !caller.client.replaces_claim(name, ClaimTarget::AccessToken));
    if issued.extra_claims.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > MAX_CLAIMS_BYTES {
        let problem = "the user's claims exceed 2048 bytes: use filter_claims to select the claims you need";
        return Err(OAuthError::invalid_request(problem).into());
    }
    next.expires = Wall(on.now.wall.0.saturating_add(issued.expires_in() * 1000)).min(next.sign_in.expires);
    let renewal = PendingPayload::signed(on, PayloadKind::LoginRenewal, signer, &next);
    let too_long = || OAuthError::invalid_request("required_claims and filter_claims are too long");
    issued.refresh_token = Some(renewal.ok_or_else(too_long)?);
    Ok(issued)
}

impl ClaimRequest {
    fn is_satisfied_by(&self, claims: &Claims) -> bool {
        let has = |(name, value): (&String, &String)| {
            claims.get(name).is_some_and(|values| value.is_empty() || values.contains(value))
        };
        self.required.is_empty() || self.required.iter().any(|all| all.iter().all(has))
    }

    /// The claims for the token, each with its values joined by commas.
    fn select_claims(&self, claims: &Claims) -> BTreeMap<String, String> {
        let is_reserved = |name: &str| RESERVED_CLAIMS.contains(&name) || TOKEN_CLAIMS.contains(&name);
        let is_chosen = |name: &String| self.filter.is_empty() || self.filter.contains(name);
        let chosen = claims.iter().filter(|(name, _)| is_chosen(name) && !is_reserved(name));
        chosen.map(|(name, values)| (name.clone(), values.join(","))).collect_tree()
    }
}

fn login_client_id(state: &View) -> Result<&str, OAuthError> {
    let id = state.config.tokens.password_login.as_str();
    let off = "password-based token requests are disabled: set tokens.password_login to enable them";
    if id.is_empty() { Err(OAuthError::unauthorized_client(off)) } else { Ok(id) }
}

fn find_login_client<'a>(on: &Context<'a>, id: &str) -> Result<&'a Client, EarlyExit<OAuthError>> {
    let unknown =
        || OAuthError::temporarily_unavailable("the client specified in tokens.password_login does not exist");
    let missing = || EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(id.to_owned())), unknown());
    let client = on.state.get::<Client>(id).ok_or_else(missing)?;
    match client.protocol() == AppProtocol::OpenId {
        true => Ok(client),
        false => Err(OAuthError::unauthorized_client(super::client::NOT_OAUTH).into()),
    }
}

impl std::fmt::Debug for RenewLogin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RenewLogin")
    }
}
