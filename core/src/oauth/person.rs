//! Persons behind access tokens. A token of a person is valid for as long as the person may use it, whatever its
//! signature and its expiry say.

use minicbor::{Decode, Encode};

use super::mcp::McpGrant;
use super::sealed::{self, SealedKind, UnsealFault};
use super::{AccessTokenClaims, Audience, jwt};
use crate::ask::Context;
use crate::codec;
use crate::state::{Capability, DataKey, GrantId, KnownCutoffs, MissingData, Sub, Subject, View};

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

    /// Whether the sign-in had several factors.
    pub fn is_mfa(&self) -> bool {
        self.mfa == Some(true)
    }

    /// Whether the person may use an app after this sign-in.
    pub fn may_use(&self, view: &View, client: &str) -> bool {
        view.may_use_after(&self.name, client, self.is_mfa()).is_ok()
    }
}

/// Why a person's token is not valid.
pub(super) enum Gone {
    /// The person was shut out, or the grant is over.
    Void,
    /// A peer may know better.
    Missing(MissingData),
}

/// Decrypts the person of a token, without checking that the token is still valid for them.
pub(super) fn unseal(on: &Context<'_>, claims: &AccessTokenClaims) -> Result<Option<Person>, Gone> {
    let Some(hidden) = &claims.person else { return Ok(None) };
    let view = on.state;
    let shown = match sealed::decrypt(on, SealedKind::Person, hidden) {
        Err(UnsealFault::Void) if view.supports(Capability::MCP) => {
            sealed::decrypt(on, SealedKind::McpPerson, hidden)
        }
        result => result,
    };
    let shown = shown.map_err(|flaw| match flaw {
        UnsealFault::Void => Gone::Void,
        UnsealFault::Missing(thing) => Gone::Missing(view.newer(thing)),
    })?;
    codec::value_of(&shown).map(Some).map_err(|_| Gone::Void)
}

/// The person whose token this is; `None` if it belongs to a client alone.
pub(super) fn person(on: &Context<'_>, claims: &AccessTokenClaims) -> Result<Option<Person>, Gone> {
    let Some(person) = unseal(on, claims)? else { return Ok(None) };
    let (view, name) = (on.state, &*person.name);
    let Some(user) = view.user(name) else {
        return Err(Gone::Missing(view.newer(DataKey::User(name.to_owned()))));
    };
    let known = claims.cut.as_deref().and_then(KnownCutoffs::parse).unwrap_or_default();
    let client = person.client_key(&claims.client_id);
    let access = Subject::Access { user: name, client };
    let subjects = [Subject::Everybody, Subject::Client(client), Subject::User(name), access];
    let grant = claims.grant.as_deref().and_then(jwt::exact).map(GrantId);
    let origin = claims.origin.as_deref();
    let origin = origin.map(|client| [Subject::Client(client), Subject::Access { user: name, client }]);
    let is_over = user.sub != person.sub
        || view.voids(&subjects, &known)
        || origin.is_some_and(|subjects| view.voids(&subjects, &known.of_origin()))
        || grant.is_none_or(|grant| view.is_over(grant));
    if is_over {
        return Err(Gone::Void);
    }
    if let Some(mcp) = &person.mcp {
        if !person.may_use(view, client) {
            return Err(Gone::Missing(view.newer_use(name, client)));
        }
        mcp.check(view, &claims.client_id, name, person.is_mfa()).map_err(Gone::Missing)?;
        return Ok(Some(person));
    }
    match barring(view, &person, claims) {
        Some(app) => Err(Gone::Missing(view.newer_use(name, app))),
        None => Ok(Some(person)),
    }
}

/// The app because of which the person may not use this token: its client, the client whose token was the first in a chain of exchanges, a
/// service in the audience of an exchanged token, or an MCP server in the audience of any token.
fn barring<'a>(view: &'a View, person: &Person, claims: &'a AccessTokenClaims) -> Option<&'a str> {
    let audience = match &claims.aud {
        Audience::One(one) => std::slice::from_ref(one),
        Audience::Many(all) => all,
    };
    let (own, first) = (&*claims.client_id, claims.origin.as_deref());
    let shut = [Some(own), first].into_iter().flatten().find(|app| !person.may_use(view, app));
    let of_exchange =
        || first.and_then(|_| view.out_of_reach_after(&person.name, person.sub, audience, person.is_mfa()));
    let mcp_server = || audience.iter().find_map(|url| view.barred_mcp_server(&person.name, url, person.is_mfa()));
    shut.or_else(of_exchange).or_else(|| Some(mcp_server()?.0))
}
