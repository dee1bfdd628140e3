//! The `refresh_token` grant (RFC 6749, section 6): an app renews its tokens while the user is signed in, or for
//! longer with `offline_access`. A refresh token is a self-contained encrypted value that every node accepts.
//!
//! A client that authenticates, or that bound the token to a key, keeps its refresh token: a thief lacks the proof. Any other client gets a new one
//! with each use (rotation), and a second use of an old one ends the grant (RFC 9700, section 4.14.2). An MCP server can
//! suspend the rotation of its tokens.

use std::time::Duration;

use minicbor::{Decode, Encode};

use super::super::authorize::granted_scopes;
use super::super::client::CallingClient;
use super::super::keycloak::tokens::without_envelope;
use super::super::mcp::McpGrant;
use super::super::scopes;
use super::super::sealed::{DecryptCache, DecryptError, PayloadKind, PendingPayload};
use super::super::token::GrantedTokens;
use super::super::{Confirmation, OAuthError};
use super::sign_in::SignIn;
use super::{Grant, GrantRequest};
use crate::login::sign_out::sign_out;
use crate::mutants::mutate;
use crate::request::{Change, Context, DecisionResult, EarlyExit};
use crate::state::{
    CredentialRejection, DataKey, GrantId, MAX_ACCESS_TTL_S, REDEMPTION_BYTES, RefreshRotation, Requirements,
    Revocable, RevocationMark, TAG_BYTES, Validity,
};
use crate::time::Wall;

/// This grant's entry in the grant table.
pub(super) const GRANT: Grant = Grant {
    name: "refresh_token",
    about: "An app renews its tokens while the user is signed in, or for longer with offline access.",
    for_public: true,
    for_people: true,
    by_default: true,
    issue: issue_tokens,
};

/// A refresh token expires if it is not used for this long.
const IDLE_TTL: Duration = Duration::from_secs(15 * 24 * 3600);
/// Within this time a client can repeat a request whose answer was lost.
const RETRY_WINDOW: Duration = Duration::from_secs(300);

/// The encrypted content of a refresh token.
#[derive(Clone, Debug, Encode, Decode)]
struct RefreshPayload {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    grant: [u8; 16],
    #[n(1)]
    client: String,
    #[n(2)]
    sign_in: SignIn,
    /// The id of the redemption of the authorization code, which every node remembers.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    redemption: [u8; REDEMPTION_BYTES],
    /// The refresh token's number in the rotation, from 1 on; 0 if the token is not rotated.
    #[n(4)]
    rotation_index: u32,
    #[n(5)]
    #[cbor(with = "minicbor::bytes")]
    tag: [u8; TAG_BYTES],
    #[n(6)]
    issued: Wall,
    /// The thumbprint of the DPoP key to which the token of a public client is bound.
    #[n(7)]
    dpop_jkt: Option<String>,
    /// The thumbprint of the client certificate to which the refresh token is bound instead of a DPoP key.
    #[n(8)]
    certificate: Option<String>,
}

impl Revocable for RefreshPayload {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        require.unrevoked_grant(GrantId(self.grant))?;
        require.unexpired(self.issued.after(IDLE_TTL))
    }
}

impl RefreshPayload {
    /// Checks the dependencies that the token has in addition to those of its sign-in.
    fn validate(&self, on: &Context<'_>) -> Result<(), OAuthError> {
        on.state.check(self, on.now.wall).map_err(|rejection| match rejection {
            CredentialRejection::Unavailable => OAuthError::not_ready(),
            CredentialRejection::Expired => {
                OAuthError::invalid_grant("the refresh token has expired due to inactivity")
            }
            _ => OAuthError::invalid_grant("the refresh token was revoked"),
        })
    }

    fn kind(&self) -> PayloadKind {
        if self.sign_in.mcp.is_some() { PayloadKind::McpRefresh } else { PayloadKind::Refresh }
    }
}

/// The refresh token that comes with the first tokens of a grant, if the client may have one.
pub(super) fn initial_token(
    request: &GrantRequest<'_>,
    grant: GrantId,
    sign_in: &SignIn,
    redemption: [u8; REDEMPTION_BYTES],
) -> Option<PendingPayload> {
    let GrantRequest { on, caller, binding, .. } = request;
    if !caller.client.grants.contains(GRANT.name) {
        return None;
    }
    let is_public = !caller.client.has_private_credentials();
    // Only a public client's token is bound to its key. Client authentication protects the others (RFC 9449, section
    // 5).
    let Confirmation { jkt, certificate } = binding.filter(|_| is_public).cloned().unwrap_or_default();
    let is_single_use = is_public && binding.is_none();
    let refresh = RefreshPayload {
        grant: grant.0,
        client: caller.id.to_string(),
        sign_in: sign_in.clone(),
        redemption,
        rotation_index: u32::from(is_single_use),
        tag: *on.crypto.bytes(),
        issued: on.now.wall,
        dpop_jkt: jkt,
        certificate,
    };
    PendingPayload::signed(on, refresh.kind(), request.signer, &refresh)
}

/// The latest possible expiry of an access token obtained by refreshing this sign-in.
pub(in crate::oauth) fn last_token_expiry(sign_in: &SignIn) -> Wall {
    Wall(sign_in.expires.0.saturating_add(u64::from(MAX_ACCESS_TTL_S) * 1000))
}

/// When a refresh token that was issued at this time expires, unless it is used.
pub(super) fn idle_expiry(sign_in: &SignIn, issued: Wall) -> Wall {
    sign_in.expires.min(issued.after(IDLE_TTL))
}

fn issue_tokens(request: &GrantRequest<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    let invalid = OAuthError::invalid_grant;
    let presented =
        form.get("refresh_token").ok_or_else(|| OAuthError::invalid_request("refresh_token is missing"))?;
    let presented = without_envelope(presented);
    let refresh = decrypt_callers_token(on, caller, presented, request.decrypt_cache)?;
    let binding = Confirmation { jkt: refresh.dpop_jkt.clone(), certificate: refresh.certificate.clone() };
    if binding != Confirmation::default() && request.binding != Some(&binding) {
        return Err(invalid("the refresh token is bound to a different key or certificate").into());
    }
    let grant = GrantId(refresh.grant);
    refresh.sign_in.authorize(request)?;
    let server = refresh.sign_in.mcp_server(on.state)?;
    refresh.validate(on)?;
    let scope = narrow_scope(request, &refresh.sign_in)?;
    let allows_reuse = server.is_some_and(|(_, server)| on.state.reuses_mcp_refresh_tokens(server));
    // A token that was spent before reuse was allowed stays spent.
    let is_reusable = allows_reuse && on.state.rotation(grant).is_none_or(|last| last.index < refresh.rotation_index);
    let rotates = refresh.rotation_index != 0 && !is_reusable;
    let changes = if rotates { mark_used(on, &refresh)? } else { Vec::new() };
    let mut issued = refresh.sign_in.issue_tokens(request, grant, &scope, None)?;
    issued.refresh_token = next_refresh_token(request, &refresh, rotates);
    if let Some(envelope) = issued.refresh_envelope.as_mut().filter(|_| issued.refresh_token.is_none()) {
        // The client keeps its current token, so the response must report that token's expiry.
        envelope.expires_s = idle_expiry(&refresh.sign_in, refresh.issued).seconds();
    }
    // Some clients discard their refresh token if the response has none.
    issued.kept_refresh_token = (!rotates).then(|| presented.to_owned().into());
    Ok((issued, changes))
}

/// The scopes of the new access token: those of the grant that the request names and the client may still have.
///
/// Many clients repeat the list from their authorization request, so scopes that were dropped there, or would be
/// dropped now, are ignored. Any other scope outside the grant is an error (RFC 6749, section 6).
fn narrow_scope(request: &GrantRequest<'_>, sign_in: &SignIn) -> Result<String, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    if let Some((_, server)) = sign_in.mcp_server(on.state)? {
        return McpGrant::token_scope(server, &sign_in.scope, form.get("scope"));
    }
    let Some(requested) = form.get("scope") else {
        return Ok(granted_scopes(on, caller.client, Some(&sign_in.scope)));
    };
    let has = |list: &str, name: &str| list.split_whitespace().any(|listed| listed == name);
    let is_in_grant = |name: &str| has(&sign_in.scope, name);
    let was_dropped = |name: &str| has(sign_in.dropped_scope.as_deref().unwrap_or_default(), name);
    let requested = scopes::with_defaults(caller.client, Some(requested), is_in_grant);
    let available = granted_scopes(on, caller.client, Some(&requested));
    let (kept, excess): (Vec<&str>, Vec<&str>) = available.split_whitespace().partition(|name| is_in_grant(name));
    if !excess.into_iter().all(was_dropped) || !requested.split(' ').any(is_in_grant) {
        return Err(OAuthError::invalid_scope("the requested scopes exceed those granted to the refresh token"));
    }
    Ok(kept.join(" "))
}

/// Opens a refresh token that was issued to the caller.
fn decrypt_callers_token(
    on: &Context<'_>,
    caller: &CallingClient<'_>,
    presented: &str,
    decrypted: &DecryptCache,
) -> Result<RefreshPayload, EarlyExit<OAuthError>> {
    let invalid = OAuthError::invalid_grant;
    let refresh = decrypt_token(on, presented, decrypted).map_err(|fault| match fault {
        DecryptError::Invalid => invalid("the refresh token is invalid or has expired").into(),
        DecryptError::Missing(key) => EarlyExit::Missing(
            on.state.newer_lookup(key),
            invalid("no reachable node has the key to verify the refresh token"),
        ),
    })?;
    if refresh.client != caller.id {
        return Err(invalid("the refresh token was issued to another client").into());
    }
    Ok(refresh)
}

/// Opens a refresh token. If the key that signed it is gone, the redemption of its code proves that it is genuine: all
/// nodes store the redemption.
fn decrypt_token(
    on: &Context<'_>,
    presented: &str,
    decrypted: &DecryptCache,
) -> Result<RefreshPayload, DecryptError> {
    let is_remembered = |refresh: &RefreshPayload| {
        let known = on.state.entries.get(&GrantId(refresh.grant).entry());
        known.is_some_and(|known| known.bytes() == refresh.redemption)
    };
    match decrypted.open_long_lived(on, PayloadKind::Refresh, presented, is_remembered) {
        Err(DecryptError::Invalid) => {
            decrypted.open_long_lived(on, PayloadKind::McpRefresh, presented, is_remembered)
        }
        result => result,
    }
}

/// Marks a single-use refresh token as used. The client may present it again a little later, since the response may
/// have been lost.
fn mark_used(on: &Context<'_>, refresh: &RefreshPayload) -> Result<Vec<Change>, EarlyExit<OAuthError>> {
    let (grant, now) = (GrantId(refresh.grant), on.now.wall);
    let RefreshPayload { rotation_index: index, tag, sign_in, .. } = refresh;
    mutate!(RefreshNeverSpent, { return Ok(Vec::new()) });
    let (owner, expiry) = (Some(RevocationMark::User(&sign_in.user).cell()), last_token_expiry(sign_in));
    let is_retry = |when: Wall| now <= when.after(RETRY_WINDOW);
    match on.state.rotation(grant) {
        Some(last) if last.index == *index && last.tag == *tag && is_retry(last.when) => Ok(Vec::new()),
        Some(last) if last.index > *index && was_rotated_while_waiting(on, last.when) => Err(
            OAuthError::invalid_grant("the refresh token was used on another node while this request was pending")
                .into(),
        ),
        // A used token has been replayed. The server cannot tell the client from a thief, so it revokes the whole
        // grant.
        Some(last) if last.index >= *index => {
            let revoke = Change::InsertEntry { entry: grant.entry(), value: GrantId::revoked_value(), expiry, owner };
            let error =
                OAuthError::invalid_grant("the refresh token has already been used; the user must sign in again");
            Err(EarlyExit::RefusedWithChanges(error, vec![revoke]))
        }
        Some(_) | None => {
            let value = RefreshRotation { index: *index, tag: *tag, when: now }.write();
            Ok(vec![Change::InsertEntry { entry: RefreshRotation::entry_id(grant), value, expiry, owner }])
        }
    }
}

/// Whether this request had to wait here, and the refresh token was used elsewhere after the request arrived, as far as
/// two clocks can tell. Then the app itself turned to another node, and no stolen copy was used.
fn was_rotated_while_waiting(on: &Context<'_>, last: Wall) -> bool {
    let drift = on.state.config.gossip.max_clock_drift;
    on.known.arrival_time().is_some_and(|requested| requested <= last.after(drift))
}

/// The next refresh token, if there is a new one: always if tokens are rotated, else when half of the idle time has passed.
fn next_refresh_token(request: &GrantRequest<'_>, refresh: &RefreshPayload, rotates: bool) -> Option<PendingPayload> {
    let GrantRequest { on, signer, .. } = request;
    let is_recent = on.now.wall < refresh.issued.after(IDLE_TTL / 2);
    if !rotates && is_recent {
        return None;
    }
    let mut next = RefreshPayload { issued: on.now.wall, ..refresh.clone() };
    if rotates {
        (next.rotation_index, next.tag) = (refresh.rotation_index.saturating_add(1), *on.crypto.bytes());
    }
    PendingPayload::signed(on, next.kind(), signer, &next)
}

/// The changes that end the grant of a refresh token, with all its tokens; none if no node of this cluster made the
/// token. The inner error names a key that this node lacks and that may open the token.
pub(in crate::oauth) fn revoke(
    on: &Context<'_>,
    caller: &CallingClient<'_>,
    token: &str,
) -> Result<Result<Vec<Change>, DataKey>, OAuthError> {
    let RefreshPayload { grant, client, sign_in, .. } = match decrypt_token(on, token, &DecryptCache::default()) {
        Ok(refresh) => refresh,
        // Revoking an invalid token is not an error (RFC 7009, section 2.2).
        Err(DecryptError::Invalid) => return Ok(Ok(Vec::new())),
        Err(DecryptError::Missing(key)) => return Ok(Err(key)),
    };
    // A client may revoke only its own tokens (RFC 7009, section 2.1).
    if client != caller.id {
        return Err(OAuthError::invalid_grant("the token was issued to another client"));
    }
    Ok(Ok(vec![grant_revocation(GrantId(grant), &sign_in)]))
}

/// The session of a refresh token that was not revoked and has not expired, and the change that ends its grant.
pub(in crate::oauth) fn end_grant(
    on: &Context<'_>,
    caller: &CallingClient<'_>,
    token: &str,
    decrypted: &DecryptCache,
) -> Result<([u8; 16], Change), EarlyExit<OAuthError>> {
    let refresh = decrypt_callers_token(on, caller, without_envelope(token), decrypted)?;
    refresh.validate(on)?;
    // Each app of a session may send this request. The later ones end only their own grants.
    if sign_out(on, refresh.sign_in.sid, None).is_some() {
        refresh.sign_in.validate(on, &caller.id)?;
    }
    Ok((refresh.sign_in.sid, grant_revocation(GrantId(refresh.grant), &refresh.sign_in)))
}

fn grant_revocation(grant: GrantId, sign_in: &SignIn) -> Change {
    let owner = Some(RevocationMark::User(&sign_in.user).cell());
    Change::InsertEntry {
        entry: grant.entry(),
        value: GrantId::revoked_value(),
        expiry: last_token_expiry(sign_in),
        owner,
    }
}
