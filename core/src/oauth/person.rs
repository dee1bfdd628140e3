//! Persons behind access tokens. A token of a person is valid for as long as the person may use it, whatever its
//! signature and its expiry say.

use minicbor::{Decode, Encode};

use super::mcp::McpGrant;
use super::mcp::audience::{ServerAccess, ServerRecord, record};
use super::sealed::{self, SealedKind, UnsealFault};
use super::verify::{Flaw, Proof, VerifiedToken, verify};
use super::{AccessTokenClaims, Audience, jwt};
use crate::ask::{Context, Stop};
use crate::codec;
use crate::state::{
    Activity, Capability, CredentialKind, DataKey, GrantId, KnownCutoffs, MissingData, Rejection, Requirements,
    Revocable, Sub, Subject, Validity, View,
};
use crate::time::Wall;

/// The person of an access token, in a claim that only nodes can decrypt.
#[derive(Clone, Debug, Encode, Decode)]
pub(super) struct Person {
    /// The login name.
    #[n(0)]
    pub name: String,
    /// The subject identifier. The client may know a pairwise one instead.
    #[n(1)]
    pub sub: Sub,
    /// Claims that the client asked userinfo for by name.
    #[n(2)]
    pub told: Vec<String>,
    /// Present if the sign-in had several factors. Older builds omit it.
    #[n(3)]
    pub mfa: Option<bool>,
    /// The MCP servers in the audience of an ordinary app's token.
    #[n(4)]
    pub servers: Option<Vec<ServerRecord>>,
    /// Present in a token for an MCP server.
    #[n(90)]
    pub mcp: Option<McpGrant>,
}

impl Person {
    /// The kind under which this person is sealed.
    pub fn kind(&self) -> SealedKind {
        if self.mcp.is_some() { SealedKind::McpPerson } else { SealedKind::Person }
    }

    /// The name of the token's client in consents and cutoffs.
    pub fn client_key<'a>(&'a self, client_id: &'a str) -> &'a str {
        self.mcp.as_ref().map_or(client_id, |mcp| &mcp.client_key)
    }

    /// This person in a new token, with the records of the MCP servers in its audience.
    pub fn for_audience(&self, view: &View, audience: &[&str]) -> Person {
        let servers = match self.mcp {
            Some(_) => None,
            None => record(view, &self.name, audience, self.servers.as_deref().unwrap_or_default()),
        };
        Person { servers, ..self.clone() }
    }

    /// Whether the sign-in had several factors.
    pub fn is_mfa(&self) -> bool {
        self.mfa == Some(true)
    }

    /// Whether the person may use an app after this sign-in.
    pub fn may_use(&self, view: &View, client: &str) -> bool {
        view.may_use_after(&self.name, client, self.is_mfa()).is_ok()
    }
}

/// An access token that this node accepts.
pub(crate) struct AcceptedToken {
    pub claims: AccessTokenClaims,
    /// `None` if the token belongs to a client alone.
    pub(super) person: Option<Person>,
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
    pub fn stop<E>(self, invalid: E, unavailable: E) -> Stop<E> {
        match self {
            TokenFault::Unavailable => unavailable.into(),
            TokenFault::Malformed | TokenFault::Invalid => invalid.into(),
            TokenFault::Missing(wanted) => Stop::Missing(wanted, invalid),
        }
    }
}

impl Revocable for (&AccessTokenClaims, &Person) {
    const KIND: CredentialKind = CredentialKind::AccessToken;

    fn dependencies(&self, require: &mut Requirements<'_>) -> Validity {
        let (claims, person) = *self;
        let known = claims.cut.as_deref().and_then(KnownCutoffs::parse).unwrap_or_default();
        require.cutoffs(&Subject::of_access(&person.name, person.client_key(&claims.client_id)), &known)?;
        if let Some(origin) = &claims.origin {
            require.cutoffs(&Subject::of_app(&person.name, origin), &known.of_origin())?;
        }
        require.grant(GrantId(claims.grant.as_deref().and_then(jwt::exact).ok_or(Rejection::Revoked)?))?;
        require.user(&person.name, person.sub)
    }
}

/// Validates an access token completely. Every endpoint that accepts one calls this.
pub(crate) fn validate_access_token(
    on: &Context<'_>,
    token: &str,
    proof: &Proof,
) -> Result<AcceptedToken, TokenFault> {
    if !on.state.may(Activity::Validate) {
        return Err(TokenFault::Unavailable);
    }
    let VerifiedToken { claims, .. } = verify(on.state, token, on.now.wall, proof).map_err(|flaw| match flaw {
        Flaw::UnknownKey(kid) => TokenFault::Missing(on.state.newer(DataKey::TokenKey(kid))),
        Flaw::Malformed => TokenFault::Malformed,
        _ => TokenFault::Invalid,
    })?;
    let person = person(on, &claims)?;
    if person.as_ref().is_none_or(|person| person.mcp.is_none()) {
        let access = ServerAccess {
            user: person.as_ref().map(|person| &*person.name),
            records: person.as_ref().and_then(|person| person.servers.as_deref()).unwrap_or_default(),
            // `iat` is rounded down.
            issued: Wall::from_seconds(claims.iat.saturating_add(1)),
        };
        audience(&claims).iter().try_for_each(|name| access.check(on, name)).map_err(|_| TokenFault::Invalid)?;
    }
    Ok(AcceptedToken { claims, person })
}

fn audience(claims: &AccessTokenClaims) -> &[String] {
    match &claims.aud {
        Audience::One(one) => std::slice::from_ref(one),
        Audience::Many(all) => all,
    }
}

/// Decrypts the person of a token, without checking that the token is still valid for them.
pub(super) fn unseal(on: &Context<'_>, claims: &AccessTokenClaims) -> Result<Option<Person>, TokenFault> {
    let Some(hidden) = &claims.person else { return Ok(None) };
    let view = on.state;
    let shown = match sealed::decrypt(on, SealedKind::Person, hidden) {
        Err(UnsealFault::Void) if view.supports(Capability::MCP) => {
            sealed::decrypt(on, SealedKind::McpPerson, hidden)
        }
        result => result,
    };
    let shown = shown.map_err(|flaw| match flaw {
        UnsealFault::Void => TokenFault::Invalid,
        UnsealFault::Missing(thing) => TokenFault::Missing(view.newer(thing)),
    })?;
    codec::value_of(&shown).map(Some).map_err(|_| TokenFault::Invalid)
}

/// The person whose token this is; `None` if it belongs to a client alone.
fn person(on: &Context<'_>, claims: &AccessTokenClaims) -> Result<Option<Person>, TokenFault> {
    let Some(person) = unseal(on, claims)? else { return Ok(None) };
    let (view, name) = (on.state, &*person.name);
    let client = person.client_key(&claims.client_id);
    view.check(&(claims, &person), on.now.wall).map_err(|rejection| match rejection {
        Rejection::Unavailable => TokenFault::Unavailable,
        Rejection::UnknownUser => TokenFault::Missing(view.referenced(DataKey::User(name.to_owned()))),
        Rejection::DisabledUser => TokenFault::Missing(view.newer_use(name, client)),
        _ => TokenFault::Invalid,
    })?;
    if let Some(mcp) = &person.mcp {
        if !person.may_use(view, client) {
            return Err(TokenFault::Missing(view.newer_use(name, client)));
        }
        mcp.check(view, &claims.client_id, name, person.is_mfa()).map_err(TokenFault::Missing)?;
        return Ok(Some(person));
    }
    match barring(view, &person, claims) {
        Some(app) => Err(TokenFault::Missing(view.newer_use(name, app))),
        None => Ok(Some(person)),
    }
}

/// The app because of which the person may not use this token: its client, the client whose token was the first in a chain of exchanges, a
/// service in the audience of an exchanged token, or an MCP server in the audience of any token.
fn barring<'a>(view: &'a View, person: &Person, claims: &'a AccessTokenClaims) -> Option<&'a str> {
    let audience = audience(claims);
    let (own, first) = (&*claims.client_id, claims.origin.as_deref());
    let shut = [Some(own), first].into_iter().flatten().find(|app| !person.may_use(view, app));
    let of_exchange =
        || first.and_then(|_| view.out_of_reach_after(&person.name, person.sub, audience, person.is_mfa()));
    let mcp_server = || audience.iter().find_map(|url| view.barred_mcp_server(&person.name, url, person.is_mfa()));
    shut.or_else(of_exchange).or_else(|| Some(mcp_server()?.0))
}
