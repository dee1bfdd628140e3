//! Validates access tokens against the current state of their user. Even a correctly signed, unexpired token is valid
//! only while the user may still use it.

use minicbor::{Decode, Encode};

use super::mcp::McpGrant;
use super::mcp::audience::{McpServerAccess, McpServerRecord, build_server_records};
use super::sealed::{self, DecryptError, PayloadKind};
use super::verify::{SignatureCache, TokenError, VerifiedToken, verify};
use super::{AccessTokenClaims, Audience, jwt};
use crate::codec;
use crate::request::{Context, EarlyExit};
use crate::state::{
    Activity, CredentialRejection, DataKey, GrantId, MissingData, Requirements, Revocable, RevocationMark,
    RevocationStamp, Sub, Validity, View,
};
use crate::time::Wall;

/// The user of an access token, stored in the encrypted `person` claim.
#[derive(Clone, Debug, Encode, Decode)]
pub(super) struct TokenUser {
    /// The login name.
    #[n(0)]
    pub name: String,
    /// The subject identifier. The client may know a pairwise one instead.
    #[n(1)]
    pub sub: Sub,
    /// Claims that the client asked userinfo for by name.
    #[n(2)]
    pub userinfo_claims: Vec<String>,
    /// Present if the sign-in had several factors. Older builds omit it.
    #[n(3)]
    pub mfa: Option<bool>,
    /// The MCP servers in the audience of an ordinary app's token.
    #[n(4)]
    pub servers: Option<Vec<McpServerRecord>>,
    /// Present in a token for an MCP server.
    #[n(90)]
    pub mcp: Option<McpGrant>,
}

impl TokenUser {
    /// The purpose under which this value is encrypted.
    pub fn kind(&self) -> PayloadKind {
        if self.mcp.is_some() { PayloadKind::McpUser } else { PayloadKind::User }
    }

    /// The name of the token's client in consents and revocations.
    pub(crate) fn client_key<'a>(&'a self, client_id: &'a str) -> &'a str {
        self.mcp.as_ref().map_or(client_id, |mcp| &mcp.client_key)
    }

    /// Returns a copy for a new token, with records for the MCP servers in its audience.
    pub(crate) fn for_audience(&self, view: &View, audience: &[&str]) -> TokenUser {
        let servers = match self.mcp {
            Some(_) => None,
            None => build_server_records(view, &self.name, audience, self.servers.as_deref().unwrap_or_default()),
        };
        TokenUser { servers, ..self.clone() }
    }

    /// Whether the sign-in had several factors.
    pub fn is_mfa(&self) -> bool {
        self.mfa == Some(true)
    }

    /// Whether the user may use an app with this sign-in.
    pub(crate) fn may_use_app(&self, view: &View, client: &str) -> bool {
        view.may_use_after(&self.name, client, self.is_mfa()).is_ok()
    }
}

/// An access token that this node accepts.
pub(crate) struct AcceptedToken {
    pub claims: AccessTokenClaims,
    /// `None` if the token belongs to a client alone.
    pub(super) user: Option<TokenUser>,
}

/// Why an access token is not accepted.
pub(crate) enum TokenFault {
    /// This node may lack revocations.
    Unavailable,
    /// The token does not have this cluster's format.
    Malformed,
    /// The token is forged, has expired or was revoked.
    Invalid,
    /// The token is invalid, unless a peer has newer data.
    Missing(MissingData),
}

impl TokenFault {
    /// Ends a request with one of its endpoint's errors.
    pub(crate) fn into_early_exit<E>(self, invalid: E, unavailable: E) -> EarlyExit<E> {
        match self {
            TokenFault::Unavailable => unavailable.into(),
            TokenFault::Malformed | TokenFault::Invalid => invalid.into(),
            TokenFault::Missing(lookup) => EarlyExit::Missing(lookup, invalid),
        }
    }
}

impl Revocable for (&AccessTokenClaims, &TokenUser) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (claims, user) = *self;
        let known = claims.cut.as_deref().and_then(RevocationStamp::parse).unwrap_or_default();
        require.unrevoked(&RevocationMark::of_access(&user.name, user.client_key(&claims.client_id)), &known)?;
        if let Some(origin) = &claims.origin {
            require.unrevoked(&RevocationMark::of_app(&user.name, origin), &known.for_original_client())?;
        }
        require.unrevoked_grant(GrantId(
            claims.grant.as_deref().and_then(jwt::decode_exact).ok_or(CredentialRejection::Revoked)?,
        ))?;
        require.enabled_user(&user.name, user.sub)
    }
}

/// Validates an access token completely. Every endpoint that accepts one calls this.
pub(crate) fn validate_access_token(
    on: &Context<'_>,
    token: &str,
    proof: &SignatureCache,
) -> Result<AcceptedToken, TokenFault> {
    // A node that may lack revocations could accept a revoked token.
    if !on.state.may(Activity::Validate) {
        return Err(TokenFault::Unavailable);
    }
    let VerifiedToken { claims, id, .. } =
        verify(on.state, token, on.now.wall, proof).map_err(|error| match error {
            // Another node may have signed with a key that has not replicated here yet.
            TokenError::UnknownKey(kid) => TokenFault::Missing(on.state.newer_lookup(DataKey::TokenKey(kid))),
            TokenError::Malformed => TokenFault::Malformed,
            _ => TokenFault::Invalid,
        })?;
    let user = validate_user(on, &claims)?;
    let to_fault = |rejection| match rejection {
        CredentialRejection::Unavailable => TokenFault::Unavailable,
        _ => TokenFault::Invalid,
    };
    if user.is_none() {
        // `verify` ignores notices of revocations. For a user's token, `validate_user` has checked them.
        on.state.check(&(&claims, id), on.now.wall).map_err(to_fault)?;
    }
    if user.as_ref().is_none_or(|user| user.mcp.is_none()) {
        let access = McpServerAccess {
            user: user.as_ref().map(|user| &*user.name),
            records: user.as_ref().and_then(|user| user.servers.as_deref()).unwrap_or_default(),
            // `iat` is rounded down.
            issued: Wall::from_seconds(claims.iat.saturating_add(1)),
        };
        audience_list(&claims).iter().try_for_each(|name| access.check(on, name)).map_err(to_fault)?;
    }
    Ok(AcceptedToken { claims, user })
}

fn audience_list(claims: &AccessTokenClaims) -> &[String] {
    match &claims.aud {
        Audience::One(one) => std::slice::from_ref(one),
        Audience::Many(all) => all,
    }
}

/// Decrypts a token's user, without checking that the token is still valid for them.
pub(super) fn decrypt_user(on: &Context<'_>, claims: &AccessTokenClaims) -> Result<Option<TokenUser>, TokenFault> {
    let Some(encrypted) = &claims.person else { return Ok(None) };
    let view = on.state;
    let plaintext = match sealed::decrypt(on, PayloadKind::User, encrypted) {
        // The claim does not reveal its kind, and each kind has its own key, so both are tried.
        Err(DecryptError::Invalid) => sealed::decrypt(on, PayloadKind::McpUser, encrypted),
        result => result,
    };
    let plaintext = plaintext.map_err(|error| match error {
        DecryptError::Invalid => TokenFault::Invalid,
        DecryptError::Missing(key) => TokenFault::Missing(view.newer_lookup(key)),
    })?;
    codec::from_cbor(&plaintext).map(Some).map_err(|_| TokenFault::Invalid)
}

/// Decrypts and validates a token's user. Returns `None` for a client's own token.
fn validate_user(on: &Context<'_>, claims: &AccessTokenClaims) -> Result<Option<TokenUser>, TokenFault> {
    let Some(user) = decrypt_user(on, claims)? else { return Ok(None) };
    let (view, name) = (on.state, &*user.name);
    let client = user.client_key(&claims.client_id);
    view.check(&(claims, &user), on.now.wall).map_err(|rejection| match rejection {
        CredentialRejection::Unavailable => TokenFault::Unavailable,
        CredentialRejection::UnknownUser => {
            TokenFault::Missing(view.reference_lookup(DataKey::User(name.to_owned())))
        }
        CredentialRejection::DisabledUser => TokenFault::Missing(view.app_access_lookup(name, client)),
        _ => TokenFault::Invalid,
    })?;
    if let Some(mcp) = &user.mcp {
        if !user.may_use_app(view, client) {
            return Err(TokenFault::Missing(view.app_access_lookup(name, client)));
        }
        mcp.check_access(view, &claims.client_id, name, user.is_mfa()).map_err(TokenFault::Missing)?;
        return Ok(Some(user));
    }
    match find_denied_app(view, &user, claims) {
        Some(app) => Err(TokenFault::Missing(view.app_access_lookup(name, app))),
        None => Ok(Some(user)),
    }
}

/// Finds an app that the user may not use and that therefore invalidates the token: its client, the first client in a
/// chain of exchanges, a service in an exchanged token's audience, or an MCP server in any token's audience.
fn find_denied_app<'a>(view: &'a View, user: &TokenUser, claims: &'a AccessTokenClaims) -> Option<&'a str> {
    let audience = audience_list(claims);
    let (own, first) = (&*claims.client_id, claims.origin.as_deref());
    let denied = [Some(own), first].into_iter().flatten().find(|app| !user.may_use_app(view, app));
    let of_exchange =
        || first.and_then(|_| view.denied_audience_after(&user.name, user.sub, audience, user.is_mfa()));
    let mcp_server = || audience.iter().find_map(|url| view.denied_mcp_server(&user.name, url, user.is_mfa()));
    denied.or_else(of_exchange).or_else(|| Some(mcp_server()?.0))
}
