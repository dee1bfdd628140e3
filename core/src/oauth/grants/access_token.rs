//! Builds the access tokens (RFC 9068) of all grant types, with their scopes, audience, lifetime and the data for
//! later revocation checks. Each grant type authorizes its request before it calls this module.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Serialize;
use serde_json::{Map, Value};

use super::super::claims::{GROUPS, for_access_token};
use super::super::keycloak::{roles, scopes, tokens};
use super::super::mapping::{self, ClaimMapper, ClaimSubject};
use super::super::mcp::McpGrant;
use super::super::mcp::audience::{McpServerRecord, limit_to_server_scopes};
use super::super::near_miss::{NearMiss, explained};
use super::super::sealed::PendingPayload;
use super::super::token::GrantedTokens;
use super::super::token_user::TokenUser;
use super::super::{
    AccessTokenClaims, ActClaim, Audience, Form, OAuthError, authorization_details, client_signing_alg, signer_for,
};
use super::GrantRequest;
use crate::codec;
use crate::compact::CompactSort;
use crate::crypto::JwsAlgorithm;
use crate::fault::Message;
use crate::request::EarlyExit;
use crate::state::{
    ClaimTarget, Client, GrantId, JwsSigner, MAX_ACCESS_TTL_S, RevocationMark, RevocationStamp, View,
};
use crate::uri;

/// The maximum number of targets (`resource`, `audience`) in one request.
const MAX_REQUESTED_AUDIENCES: usize = 16;
/// The maximum size of the user claims in an access token, in bytes.
const MAX_USER_CLAIMS_BYTES: usize = 4096;
/// Claims about the user are added only up to this payload size. With its encoding, header and signature, the token
/// then stays below [`crate::oauth::MAX_TOKEN_BYTES`], and fits the 8 KiB that proxies allow for a header line.
const MAX_PAYLOAD_BYTES: usize = 5600;
/// The same for an app with claim mappings, whose tokens stay below [`crate::oauth::MAX_MAPPED_TOKEN_BYTES`].
const MAX_MAPPED_PAYLOAD_BYTES: usize = 10_800;
/// An upper bound for the bytes that encryption and its name add to the claim `person`.
const ENCRYPTED_USER_OVERHEAD_BYTES: usize = 128;
/// The space reserved for the custom claims that the password login adds to its tokens.
const PASSWORD_LOGIN_CLAIMS_BYTES: usize = 2560;

/// The audience of a token: one name, or a list.
#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum AudienceRef<'a> {
    One(&'a str),
    Many(Vec<&'a str>),
}

impl AudienceRef<'_> {
    /// All names in it.
    pub fn names(&self) -> &[&str] {
        match self {
            AudienceRef::One(one) => std::slice::from_ref(one),
            AudienceRef::Many(all) => all,
        }
    }
}

impl From<AudienceRef<'_>> for Audience {
    fn from(audience: AudienceRef<'_>) -> Audience {
        match audience {
            AudienceRef::One(one) => Audience::One(one.to_owned()),
            AudienceRef::Many(all) => Audience::Many(all.into_iter().map(str::to_owned).collect()),
        }
    }
}

/// The party that an access token represents.
pub(super) enum TokenSubject<'a> {
    /// The client itself.
    Client,
    /// Another service, whose token the client exchanged (RFC 8693).
    Service {
        /// Its subject.
        sub: &'a str,
        /// The new token's stamp.
        known: &'a RevocationStamp,
    },
    /// A user, under a grant.
    User {
        /// The user's identity.
        user: &'a TokenUser,
        /// The resources that the grant is for; empty means those of the client.
        resources: &'a [String],
        /// The subject identifier, as the client knows it.
        sub: &'a str,
        /// The grant.
        grant: GrantId,
        /// The stamp of the user's sign-in.
        known: &'a RevocationStamp,
        /// The authorization details of the grant (RFC 9396).
        details: &'a [Value],
    },
}

impl TokenSubject<'_> {
    fn user(&self) -> Option<&TokenUser> {
        match self {
            TokenSubject::User { user, .. } => Some(user),
            TokenSubject::Service { .. } | TokenSubject::Client => None,
        }
    }

    fn claim_mapper<'a>(&'a self, request: &'a GrantRequest<'_>, scope: &'a str) -> Option<ClaimMapper<'a>> {
        let account = match self {
            TokenSubject::User { user, .. } => ClaimSubject::User(&user.name),
            TokenSubject::Client => ClaimSubject::Service,
            TokenSubject::Service { .. } => ClaimSubject::OtherService,
        };
        ClaimMapper::new(request.on.state, (&request.caller.id, request.caller.client), account, scope)
    }

    fn mcp_server_records(&self) -> &[McpServerRecord] {
        match self {
            TokenSubject::User { user, .. } => user.servers.as_deref().unwrap_or_default(),
            TokenSubject::Service { .. } | TokenSubject::Client => &[],
        }
    }
}

/// The scopes, the audience, the lifetime and further limits of a token.
pub(super) struct TokenLimits<'a> {
    /// The space-separated scopes.
    pub scope: Option<String>,
    /// The audience.
    pub aud: AudienceRef<'a>,
    /// The lifetime in seconds.
    pub expires_in: u64,
    /// The party that acts on behalf of the subject (RFC 8693, section 4.1).
    pub act: Option<ActClaim>,
    /// The client of the first token in a chain of token exchanges, or the MCP server that the token is for.
    pub origin: Option<&'a str>,
    /// The authorization details (RFC 9396).
    pub details: Vec<Value>,
}

/// An access token for the calling client, to be signed: with the audience that the grant and the request allow, and the lifetime from the
/// client's profile.
pub(super) fn issue(
    request: &GrantRequest<'_>,
    owner: &TokenSubject<'_>,
    scope: Option<String>,
) -> Result<GrantedTokens, EarlyExit<OAuthError>> {
    let GrantRequest { on, caller, form, .. } = request;
    let with_roles = |user| {
        roles::extend_audience(
            on.state,
            (&caller.id, caller.client),
            user,
            allowed_audiences(on.state, caller.client),
        )
    };
    let allowed: Cow<'_, [String]> = match owner {
        // A grant for specific resources must not widen to the client's whole audience.
        TokenSubject::User { resources, .. } if !resources.is_empty() => Cow::Borrowed(*resources),
        _ if caller.client.maps_claims() => {
            mapped_audience(request, owner, scope.as_deref().unwrap_or_default()).into()
        }
        TokenSubject::User { user: token_user, .. } if caller.client.is_from_keycloak() => {
            with_roles(Some(&*token_user.name)).into()
        }
        TokenSubject::Client if caller.client.is_from_keycloak() => with_roles(None).into(),
        TokenSubject::User { .. } | TokenSubject::Service { .. } | TokenSubject::Client => {
            allowed_audiences(on.state, caller.client).into()
        }
    };
    let allowed = match owner {
        TokenSubject::User { user: token_user, resources, .. } => {
            match without_denied_apps(on.state, token_user, &allowed) {
                Some(rest) => rest,
                None if !resources.is_empty() => {
                    return Err(OAuthError::invalid_target(&denied_resource().text).into());
                }
                // The default audience may be valid at other APIs, whereas the client's ID opens nothing new.
                None => Cow::Owned(vec![caller.id.to_string()]),
            }
        }
        TokenSubject::Service { .. } | TokenSubject::Client => Cow::Borrowed(&*allowed),
    };
    let (aud, expires_in) = (resolve_audience(&*allowed, form)?, token_ttl_s(on.state, caller.client));
    let details = match owner {
        TokenSubject::User { details: granted, .. } => {
            authorization_details::narrow_details(caller.client, form, granted)?
        }
        TokenSubject::Client => authorization_details::read_for_client(caller.client, form)
            .map_err(authorization_details::invalid_details)?,
        TokenSubject::Service { .. } => Vec::new(),
    };
    issue_with_limits(request, owner, TokenLimits { scope, aud, expires_in, act: None, origin: None, details })
}

/// The audience of an app with claim mappings.
fn mapped_audience(request: &GrantRequest<'_>, owner: &TokenSubject<'_>, scope: &str) -> Vec<String> {
    let (view, app, token_user) = (request.on.state, request.caller.client, owner.user());
    let mut all = app.audience.clone();
    if app.is_from_keycloak()
        && app.mapped_claims_only != Some(true)
        && !matches!(owner, TokenSubject::Service { .. })
    {
        let user = token_user.map(|token_user| &*token_user.name);
        all = roles::extend_audience(view, (&request.caller.id, app), user, allowed_audiences(view, app));
    }
    if let Some(mapper) = owner.claim_mapper(request, scope) {
        let is_allowed = |name: &str| token_user.is_none_or(|token_user| !is_audience_denied(view, token_user, name));
        mapper.extend_audience(ClaimTarget::AccessToken, &mut all, is_allowed);
    }
    all.retain(|name| token_user.is_none_or(|token_user| !is_audience_denied(view, token_user, name)));
    let may_be_empty = app.is_from_keycloak() && app.mapped_claims_only == Some(true);
    // RFC 9068 requires an audience, whereas Keycloak's format does not.
    if all.is_empty() && !may_be_empty { vec![view.config.issuer.clone()] } else { all }
}

/// Whether an audience names an app or an MCP server that the user may not use.
pub(super) fn is_audience_denied(view: &View, user: &TokenUser, audience: &str) -> bool {
    view.get::<Client>(audience).is_some() && !user.may_use_app(view, audience)
        || view.denied_mcp_server(&user.name, audience, user.is_mfa()).is_some()
        || audience != view.config.issuer
            && view.services_behind(audience, user.sub).any(|id| !user.may_use_app(view, id))
}

/// The granted scopes without those that require a role which the owner lacks.
fn permitted_scope(request: &GrantRequest<'_>, owner: &TokenSubject<'_>, scope: String) -> Option<String> {
    if request.caller.client.keycloak_scope_roles.is_none() {
        return Some(scope);
    }
    Some(owner.claim_mapper(request, &scope)?.permitted_scope(&scope)).filter(|scope| !scope.is_empty())
}

/// An access token for the MCP server of a grant, with those of its scopes that the server still has.
pub(super) fn issue_for_mcp(
    request: &GrantRequest<'_>,
    owner: &TokenSubject<'_>,
    (id, server): (&str, &Client),
    scope: &str,
) -> Result<GrantedTokens, EarlyExit<OAuthError>> {
    let GrantRequest { on, caller, form, .. } = request;
    McpGrant::check_targets(server, form)?;
    let scope = Some(McpGrant::token_scope(server, scope, None)?).filter(|scope| !scope.is_empty());
    let aud = AudienceRef::One(server.mcp_resource.as_deref().unwrap_or_default());
    // Without a refresh token, the end of a grant is remembered only for the lifetime of the client's own tokens.
    let limit_s =
        if caller.client.grants.contains("refresh_token") { u64::MAX } else { token_ttl_s(on.state, caller.client) };
    let expires_in = token_ttl_s(on.state, server).min(limit_s);
    // As the token's origin, the server's deletion and revocations end it.
    issue_with_limits(
        request,
        owner,
        TokenLimits { scope, aud, expires_in, act: None, origin: Some(id), details: Vec::new() },
    )
}

fn denied_resource() -> Message {
    Message::new("resource_denied", "the user may not use the requested resource", &[])
}

/// An audience without the client IDs and URLs of apps that the user may not use, since such an app may verify tokens
/// offline. `None` if nothing remains.
fn without_denied_apps<'a>(view: &View, user: &TokenUser, audience: &'a [String]) -> Option<Cow<'a, [String]>> {
    let is_excluded = |name: &String| is_audience_denied(view, user, name);
    if !audience.iter().any(is_excluded) {
        return Some(Cow::Borrowed(audience));
    }
    let rest: Vec<String> = audience.iter().filter(|name| !is_excluded(name)).cloned().collect();
    (!rest.is_empty()).then_some(Cow::Owned(rest))
}

/// An access token for the calling client, to be signed, within these limits.
pub(super) fn issue_with_limits(
    request: &GrantRequest<'_>,
    owner: &TokenSubject<'_>,
    limits: TokenLimits<'_>,
) -> Result<GrantedTokens, EarlyExit<OAuthError>> {
    let GrantRequest { on, caller, signer, binding, .. } = request;
    let TokenLimits { scope, aud, expires_in, act, origin, details } = limits;
    let (view, now) = (on.state, on.now.wall);
    let scope = scope.and_then(|scope| permitted_scope(request, owner, scope));
    let scope = scope.and_then(|scope| limit_to_server_scopes(view, aud.names(), owner.mcp_server_records(), scope));
    let (sub, known, grant, user) = match owner {
        TokenSubject::Client => {
            // The token lists the revocations that exist now, so that only later ones revoke it.
            let known = view.stamp(&[RevocationMark::Cluster, RevocationMark::App(&caller.id)]);
            (view.service_subject(caller.client).unwrap_or(&caller.id), known, None, None)
        }
        TokenSubject::Service { sub, known } => (*sub, (*known).clone(), None, None),
        TokenSubject::User { user, sub, grant, known, .. } => {
            let user = PendingPayload::unsigned(on, user.kind(), &user.for_audience(view, aud.names()));
            let user = user.ok_or_else(|| OAuthError::temporarily_unavailable("this node has no wrapping key"))?;
            (*sub, (*known).clone(), Some(URL_SAFE_NO_PAD.encode(grant.0)), Some(user))
        }
    };
    let mut claims = AccessTokenClaims {
        iss: view.access_token_issuer(caller.client),
        cluster_issuer: caller.client.is_from_keycloak().then(|| view.config.issuer.clone()),
        sub: sub.to_owned(),
        aud: aud.into(),
        client_id: caller.id.to_string(),
        exp: now.seconds().saturating_add(expires_in),
        iat: now.seconds(),
        nbf: None,
        jti: URL_SAFE_NO_PAD.encode(*on.crypto.bytes::<16>()),
        scope,
        cut: stamp_claim(&known),
        grant,
        person: None,
        act,
        origin: origin.map(str::to_owned),
        cnf: binding.cloned(),
        authorization_details: details,
    };
    let (user_claims, lacks_groups) = account_claims(request, owner, &claims);
    claims.scope = claims.scope.take().and_then(|scope| scopes::listed_scopes(caller.client, scope));
    let keycloak_signer = keycloak_signer(view, caller.client)?;
    Ok(GrantedTokens {
        claims,
        user_claims,
        user_payload: user,
        extra_claims: BTreeMap::new(),
        signer: (*signer).clone(),
        keycloak_signer,
        refresh_envelope: None,
        id_token: None,
        session_state: None,
        group_overage_client: lacks_groups.then(|| caller.id.to_string()),
        refresh_token: None,
        kept_refresh_token: None,
        issued_token_type: None,
    })
}

/// The key for the access tokens of an app from Keycloak: RS256 if its ID tokens use that, otherwise ES256.
fn keycloak_signer(view: &View, client: &Client) -> Result<Option<JwsSigner>, OAuthError> {
    let rsa = || {
        client_signing_alg(client, &client.id_token_signed_response_alg)
            .filter(|it| *it == JwsAlgorithm::Rs256.name())
    };
    client.is_from_keycloak().then(|| signer_for(view, rsa())).transpose()
}

/// The claims about the user or service account that fit into a token, and whether the groups were left out.
fn account_claims(
    request: &GrantRequest<'_>,
    owner: &TokenSubject<'_>,
    token: &AccessTokenClaims,
) -> (Map<String, Value>, bool) {
    let (view, caller, token_user) = (request.on.state, request.caller, owner.user());
    let budget = |payload_bytes: usize| {
        // Base64 encodes three bytes as four characters.
        let sealed = token_user
            .map_or(0, |token_user| codec::to_cbor(token_user).len() * 4 / 3 + ENCRYPTED_USER_OVERHEAD_BYTES);
        let reserved = if caller.id == view.config.tokens.password_login { PASSWORD_LOGIN_CLAIMS_BYTES } else { 0 };
        let reserved = reserved + if caller.client.is_from_keycloak() { tokens::RESERVED_BYTES } else { 0 };
        payload_bytes.saturating_sub(json_bytes(token) + sealed + reserved)
    };
    let user = token_user.map(|token_user| &*token_user.name);
    if let Some(mapper) = ClaimMapper::for_token(view, caller.client, token, user) {
        let claims = mapper.access_claims(ClaimTarget::AccessToken, token);
        return drop_oversized_claims(claims, budget(MAX_MAPPED_PAYLOAD_BYTES).min(mapping::MAX_CLAIMS_BYTES));
    }
    let claims = user.map(|user| for_access_token(view, caller.client, user, token.scope.as_deref()));
    let claims = claims.filter(|claims| !claims.is_empty());
    let (mut claims, lacks_groups) = claims
        .map(|claims| drop_oversized_claims(claims, budget(MAX_PAYLOAD_BYTES).min(MAX_USER_CLAIMS_BYTES)))
        .unwrap_or_default();
    if caller.client.is_from_keycloak() {
        claims.extend(tokens::access_claims(view, caller.client, token));
    }
    (claims, lacks_groups)
}

/// Drops claims until the rest fit into `budget` bytes, and reports whether the groups were dropped. The largest
/// claims go first, and always entirely, because a service could mistake a truncated list for a complete one.
pub(super) fn drop_oversized_claims(mut claims: Map<String, Value>, mut budget: usize) -> (Map<String, Value>, bool) {
    let mut sizes: Vec<(usize, String)> = claims.iter().map(|claim| (json_bytes(&claim), claim.0.clone())).collect();
    sizes.compact_sort();
    let mut lacks_groups = false;
    for (size, name) in sizes {
        if size <= budget {
            budget -= size;
        } else {
            claims.remove(&name);
            lacks_groups |= name == GROUPS;
        }
    }
    (claims, lacks_groups)
}

fn json_bytes(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).expect("claims are valid JSON").len()
}

/// The stamp as a claim; most tokens have none.
fn stamp_claim(known: &RevocationStamp) -> Option<String> {
    (!known.is_empty()).then(|| known.to_text())
}

/// The lifetime of the access tokens and ID tokens that a client receives, in seconds.
pub fn token_ttl_s(view: &View, client: &Client) -> u64 {
    let ttl_s = client.access_token_ttl_s.map_or(view.access_ttl().as_secs(), u64::from);
    ttl_s.clamp(1, u64::from(MAX_ACCESS_TTL_S))
}

/// All audiences that a client's tokens may have.
pub(in crate::oauth) fn allowed_audiences<'a>(view: &'a View, client: &'a Client) -> &'a [String] {
    let issuer = std::slice::from_ref(&view.config.issuer);
    if client.audience.is_empty() { issuer } else { client.audience.as_slice() }
}

/// The targets that a request names (`resource` of RFC 8707, `audience` of RFC 8693). All of them have to be allowed.
pub(in crate::oauth) fn requested_targets<'a>(
    allowed: impl IntoIterator<Item = &'a String> + Copy,
    form: &Form,
) -> Result<Vec<&'a str>, OAuthError> {
    let mut named = Vec::new();
    for target in form.all("resource").chain(form.all("audience")) {
        let target = find_target(allowed, target).ok_or_else(|| {
            OAuthError::invalid_target(explained!(
                "a requested resource or audience is not allowed for this client",
                NearMiss::find_closest(allowed, target)
            ))
        })?;
        if named.len() == MAX_REQUESTED_AUDIENCES {
            return Err(OAuthError::invalid_target("at most 16 resources may be requested"));
        }
        if !named.contains(&target) {
            named.push(target);
        }
    }
    Ok(named)
}

/// The allowed target that a request names, by the same text or else by an equivalent URL. The result has the registered
/// spelling, because resource servers and access rules compare `aud` exactly.
pub(in crate::oauth) fn find_target<'a>(
    allowed: impl IntoIterator<Item = &'a String> + Copy,
    requested: &str,
) -> Option<&'a str> {
    let equivalent = || {
        let requested = uri::normalize_url(requested)?;
        allowed.into_iter().find(|allowed| uri::normalize_url(allowed).as_ref() == Some(&requested))
    };
    allowed.into_iter().find(|allowed| *allowed == requested).or_else(equivalent).map(String::as_str)
}

/// The audience of a token: the targets that the request names, or all that are allowed.
pub(super) fn resolve_audience<'a>(
    allowed: impl IntoIterator<Item = &'a String> + Copy,
    form: &Form,
) -> Result<AudienceRef<'a>, OAuthError> {
    let mut named = requested_targets(allowed, form)?;
    if named.is_empty() {
        named.extend(allowed.into_iter().map(String::as_str));
    }
    Ok(match named.as_slice() {
        [one] => AudienceRef::One(one),
        _ => AudienceRef::Many(named),
    })
}
