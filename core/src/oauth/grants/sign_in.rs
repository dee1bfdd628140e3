//! A user's sign-in, as carried in authorization codes and refresh tokens. All tokens that an app receives for the
//! user are derived from it.

use minicbor::{Decode, Encode};
use serde::Serialize;
use serde_json::{Map, Value};

use super::super::claims::{ClaimSelector, GROUPS, OFFLINE_ACCESS, has_id_token_claims};
use super::super::keycloak::roles;
use super::super::keycloak::tokens::{self, RefreshEnvelope};
use super::super::mapping::{self, ClaimMapper, ClaimSubject};
use super::super::mcp::McpGrant;
use super::super::mcp::audience::{McpServerAccess, McpServerRecord, build_server_records};
use super::super::rp_logout::app_sid;
use super::super::token::GrantedTokens;
use super::super::token_user::TokenUser;
use super::super::{OAuthError, UnsignedJwt, client_signing_alg, pairwise, signer_for};
use super::access_token::{self, AudienceRef, TokenSubject};
use super::{GrantRequest, refresh_token};
use crate::fault::Message;
use crate::login::Session;
use crate::login::session::amr;
use crate::request::{Context, EarlyExit};
use crate::state::{
    ClaimTarget, Client, CredentialRejection, DataKey, EntryId, GrantId, Requirements, Revocable, RevocationMark,
    RevocationStamp, Sub, Validity, View,
};
use crate::time::Wall;

/// Who signed in, when, and for what.
#[derive(Clone, Debug, Encode, Decode)]
pub(in crate::oauth) struct SignIn {
    #[n(0)]
    pub user: String,
    #[n(1)]
    pub sub: Sub,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub sid: [u8; 16],
    #[n(3)]
    pub authenticated: Wall,
    /// When the sign-in expires: with the session, or later with the scope `offline_access`.
    #[n(4)]
    pub expires: Wall,
    #[n(5)]
    pub scope: String,
    /// The stamp for [`RevocationMark::of_access`], as text.
    #[n(6)]
    pub encoded_stamp: String,
    /// Claims that the app asked for by name.
    #[n(7)]
    pub claims: RequestedClaims,
    /// The resources that the tokens of this sign-in are for; empty means those of the client.
    #[n(8)]
    pub resources: Vec<String>,
    /// The authentication methods (RFC 8176).
    #[n(9)]
    #[cbor(default)]
    pub amr: Vec<String>,
    /// The authorization details (RFC 9396) as JSON; empty for none.
    #[n(10)]
    #[cbor(default)]
    pub authorization_details: String,
    /// The requested scopes that were not granted, separated by spaces. A refresh request may repeat them.
    #[n(11)]
    pub dropped_scope: Option<String>,
    /// The MCP servers in the audience of an ordinary app.
    #[n(12)]
    pub mcp_servers: Option<Vec<McpServerRecord>>,
    /// Present if the tokens are for an MCP server. The server's marks then follow the others in the stamp.
    #[n(90)]
    pub mcp: Option<McpGrant>,
}

/// Claims that an app asks for by name (OpenID Connect Core, section 5.5).
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(in crate::oauth) struct RequestedClaims {
    /// At userinfo.
    #[n(0)]
    pub userinfo: Vec<String>,
    /// In the ID token.
    #[n(1)]
    pub id_token: Vec<String>,
}

/// An ID token (OpenID Connect Core, section 2).
#[derive(Serialize)]
struct IdTokenClaims<'a> {
    iss: &'a str,
    sub: &'a str,
    aud: AudienceRef<'a>,
    exp: u64,
    iat: u64,
    auth_time: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    sid: Option<String>,
    acr: &'a str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    amr: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    nonce: Option<&'a str>,
    #[serde(flatten)]
    told: Map<String, Value>,
}

/// The size limit for user claims in an ID token, which must stay small because apps send it in a URL at logout.
/// Above the limit, groups are available only from userinfo.
const MAX_ID_CLAIMS_BYTES: usize = 4096;

/// The `acr` values, for one factor and for several.
pub(in crate::oauth) const ACR_VALUES: [&str; 2] = ["1", "2"];

fn mcp_denied_error() -> OAuthError {
    OAuthError::invalid_grant("the MCP server was deleted, or no longer accepts this user or client")
}

fn session_ended_error() -> OAuthError {
    let message = Message::new("grant_user_signed_out", "the user's session has ended or access was revoked", &[]);
    OAuthError::with_message(OAuthError::invalid_grant, message)
}

/// A sign-in with the key of its client.
impl Revocable for (&str, &SignIn) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (client, sign_in) = *self;
        let (user, known) = (&sign_in.user, sign_in.stamp());
        require.enabled_user(user, sign_in.sub)?;
        require.unexpired(sign_in.expires)?;
        if let Some(mcp) = &sign_in.mcp {
            require.unrevoked(&mcp.revocation_marks(user), &known.for_original_client())?;
        }
        let subjects = &RevocationMark::of_access(user, client);
        // An app with the scope `offline_access` outlives the session.
        if sign_in.scope.split(' ').any(|name| name == OFFLINE_ACCESS) {
            return require.unrevoked(subjects, &known);
        }
        require.unrevoked(subjects, &known)?;
        require.not_revoked(EntryId::session(sign_in.sid))
    }
}

impl SignIn {
    /// The sign-in of a session at this client: without claims by name, and for all resources of the client.
    pub fn new(on: &Context<'_>, session: &Session, client: &str, scope: String) -> SignIn {
        let servers = on
            .state
            .get::<Client>(client)
            .and_then(|app| build_server_records(on.state, &session.user, &app.audience, &[]));
        // The session may list a revocation that this node has not received yet.
        let [cluster, user] = [0, 1].map(|index| session.known.0.get(index).cloned().unwrap_or_default());
        let [client, access] = [RevocationMark::App(client), RevocationMark::Access { user: &session.user, client }]
            .map(|subject| on.state.stamp(&[subject]).0);
        SignIn {
            user: session.user.clone(),
            sub: session.sub,
            sid: session.sid,
            authenticated: session.authenticated,
            expires: session.expires,
            scope,
            encoded_stamp: RevocationStamp([vec![cluster], client, vec![user], access].concat()).to_text(),
            claims: RequestedClaims::default(),
            resources: Vec::new(),
            amr: session.amr.clone(),
            authorization_details: String::new(),
            dropped_scope: None,
            mcp_servers: servers,
            mcp: None,
        }
    }

    /// This sign-in, for an MCP server if there is one.
    pub(crate) fn for_mcp(self, view: &View, mcp: Option<&McpGrant>) -> SignIn {
        let Some(mcp) = mcp else { return self };
        let known = RevocationStamp([self.stamp().0, view.stamp(&mcp.revocation_marks(&self.user)).0].concat());
        SignIn { encoded_stamp: known.to_text(), mcp: Some(mcp.clone()), ..self }
    }

    /// The name of the client in consents, revocations and lists.
    pub(crate) fn client_key<'a>(&'a self, client_id: &'a str) -> &'a str {
        self.mcp.as_ref().map_or(client_id, |mcp| &mcp.client_key)
    }

    /// The MCP server that the tokens are for, with its ID.
    pub fn mcp_server<'a>(&'a self, view: &'a View) -> Result<Option<(&'a str, &'a Client)>, OAuthError> {
        let server = |mcp: &'a McpGrant| Some((mcp.server.as_str(), mcp.current_server(view)?));
        self.mcp.as_ref().map(|mcp| server(mcp).ok_or_else(mcp_denied_error)).transpose()
    }

    /// Checks that this sign-in has not been ended by a logout, a revocation or a disabled account, and that the user
    /// may still use the app.
    pub fn authorize(&self, request: &GrantRequest<'_>) -> Result<(), EarlyExit<OAuthError>> {
        let view = request.on.state;
        if let Some(mcp) = &self.mcp {
            let presentation = request.client_request.ok_or_else(session_ended_error)?;
            mcp.authenticate_client(request.on, &request.caller.id, presentation)?;
            presentation.mcp_server.get_or_init(|| mcp.server.clone());
        } else if view.unstored_client_kind(&request.caller.id).is_some() {
            // An administrator chose an ID of this form, and the app has not reached this node. Its secret was not checked.
            return Err(EarlyExit::Missing(
                view.reference_lookup(DataKey::Client(request.caller.id.to_string())),
                session_ended_error(),
            ));
        }
        let client = self.client_key(&request.caller.id);
        self.validate(request.on, &request.caller.id)?;
        // A request that is decided several times has the same user each time.
        request.user.get_or_init(|| self.user.clone());
        if let Some(mcp) = &self.mcp {
            let verdict = mcp.check_access(view, &request.caller.id, &self.user, self.is_mfa());
            verdict.map_err(|wanted| EarlyExit::Missing(wanted, mcp_denied_error()))?;
        }
        let denied = || OAuthError::invalid_grant("the user is not allowed to use this client");
        let verdict = view.may_use_after(&self.user, client, self.is_mfa());
        // Access may have been granted on another node a moment ago, so peers are asked before the request fails.
        verdict.map_err(|_| EarlyExit::Missing(view.app_access_lookup(&self.user, client), denied()))
    }

    /// Checks that this sign-in to a client has neither expired nor been revoked.
    pub fn validate(&self, on: &Context<'_>, client_id: &str) -> Result<(), EarlyExit<OAuthError>> {
        on.state.check(&(self.client_key(client_id), self), on.now.wall).map_err(|rejection| match rejection {
            CredentialRejection::Unavailable => OAuthError::not_ready().into(),
            CredentialRejection::UnknownUser => {
                EarlyExit::Missing(on.state.reference_lookup(DataKey::User(self.user.clone())), session_ended_error())
            }
            _ => session_ended_error().into(),
        })
    }

    /// The grant's resources without the MCP servers whose access was revoked. If none remains, the grant has ended.
    fn remaining_resources(&self, request: &GrantRequest<'_>) -> Result<Vec<String>, OAuthError> {
        let all = if self.resources.is_empty() { &request.caller.client.audience } else { &self.resources };
        let records = self.mcp_servers.as_deref().unwrap_or_default();
        let access = McpServerAccess { user: Some(&self.user), records, issued: self.authenticated };
        let is_valid = |name: &String| access.check(request.on, name).is_ok();
        if self.mcp.is_some() || all.iter().all(is_valid) {
            return Ok(self.resources.clone());
        }
        if all.iter().any(|name| access.check(request.on, name) == Err(CredentialRejection::Unavailable)) {
            return Err(OAuthError::not_ready());
        }
        let remaining: Vec<String> = all.iter().filter(|name| is_valid(name)).cloned().collect();
        // An empty list would stand for all resources of the client.
        if remaining.is_empty() { Err(mcp_denied_error()) } else { Ok(remaining) }
    }

    fn is_mfa(&self) -> bool {
        self.amr.iter().any(|method| method == amr::MFA)
    }

    /// An access token with these scopes, and an ID token if `openid` is among them.
    pub(crate) fn issue_tokens(
        &self,
        request: &GrantRequest<'_>,
        grant: GrantId,
        scope: &str,
        nonce: Option<&str>,
    ) -> Result<GrantedTokens, EarlyExit<OAuthError>> {
        let (view, known) = (request.on.state, self.stamp());
        // An MCP server gets the same `sub` for a user, whichever client they use.
        let server = self.mcp_server(view)?;
        let (id, client) = server.unwrap_or((&*request.caller.id, request.caller.client));
        let sub = pairwise::subject(view, id, client, &self.user, self.sub)?;
        let user = TokenUser {
            name: self.user.clone(),
            sub: self.sub,
            userinfo_claims: self.claims.userinfo.clone(),
            mfa: self.is_mfa().then_some(true),
            servers: self.mcp_servers.clone(),
            mcp: self.mcp.clone().map(|mcp| McpGrant { jwks_uri: None, ..mcp }),
        };
        let details = Some(&self.authorization_details).filter(|details| !details.is_empty());
        let details: Vec<Value> = details.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        let (resources, details) = (&self.remaining_resources(request)?, &details);
        let owner = TokenSubject::User { user: &user, resources, sub: &sub, grant, known: &known, details };
        if let Some(server) = server {
            return access_token::issue_for_mcp(request, &owner, server, scope);
        }
        let mut issued = access_token::issue(request, &owner, (!scope.is_empty()).then(|| scope.to_owned()))?;
        if scope.split(' ').any(|name| name == "openid") {
            let mut audience = Vec::new();
            let (user_claims, is_complete) =
                match ClaimMapper::new(view, (id, client), ClaimSubject::User(&self.user), scope) {
                    Some(mapper) => {
                        let is_allowed =
                            |name: &str| name != id && !access_token::is_audience_denied(view, &user, name);
                        mapper.extend_audience(ClaimTarget::IdToken, &mut audience, is_allowed);
                        let defaults = || self.default_id_claims(request, &mapper.permitted_scope(scope));
                        let claims = mapper.map_claims(ClaimTarget::IdToken, &sub, defaults);
                        let budget = mapping::MAX_CLAIMS_BYTES.saturating_sub(audience.iter().map(String::len).sum());
                        let (claims, lacks_groups) = access_token::drop_oversized_claims(claims, budget);
                        (claims, !lacks_groups)
                    }
                    None => self.id_token_claims(request, scope),
                };
            issued.id_token =
                Some(self.build_id_token(request, &sub, nonce, issued.expires_in(), (user_claims, &audience))?);
            let logout_uri = request.caller.client.backchannel_logout_uri.as_ref();
            issued.session_state = logout_uri.map(|_| app_sid(self.sid, &request.caller.id));
            if !is_complete {
                issued.group_overage_client = Some(request.caller.id.to_string());
            }
        }
        if request.caller.client.is_from_keycloak() {
            self.add_keycloak_session(request, nonce, &mut issued);
        }
        Ok(issued)
    }

    /// Names the session in the response, the access token and the refresh token, as Keycloak does.
    fn add_keycloak_session(&self, request: &GrantRequest<'_>, nonce: Option<&str>, issued: &mut GrantedTokens) {
        let sid = app_sid(self.sid, &request.caller.id);
        let claims = tokens::session_claims(&sid, nonce);
        issued.user_claims.extend(claims.clone());
        issued.user_claims.insert("auth_time".into(), self.authenticated.seconds().into());
        issued.user_claims.insert("acr".into(), ACR_VALUES[usize::from(self.is_mfa())].into());
        issued.session_state = Some(sid);
        // The password login has no client request, and its own kind of refresh token.
        let expires_s = refresh_token::idle_expiry(self, request.on.now.wall).seconds();
        issued.refresh_envelope = request.client_request.map(|_| RefreshEnvelope { claims, expires_s });
    }

    fn stamp(&self) -> RevocationStamp {
        RevocationStamp::parse(&self.encoded_stamp).unwrap_or_default()
    }

    fn default_id_claims(&self, request: &GrantRequest<'_>, scope: &str) -> Map<String, Value> {
        let (client, named) = (request.caller.client, &self.claims.id_token);
        let scopes: Vec<&str> = scope.split(' ').filter(|_| has_id_token_claims(client)).collect();
        ClaimSelector { view: request.on.state, client: Some(client), scopes: &scopes, requested_claims: named }
            .for_user(&self.user)
    }

    /// Returns the user claims for an ID token, and `false` if the groups had to be omitted.
    fn id_token_claims(&self, request: &GrantRequest<'_>, scope: &str) -> (Map<String, Value>, bool) {
        let (client, named) = (request.caller.client, &self.claims.id_token);
        let mut user_claims = self.default_id_claims(request, scope);
        let is_too_long = |user_claims: &Map<String, Value>| {
            serde_json::to_string(user_claims).is_ok_and(|text| text.len() > MAX_ID_CLAIMS_BYTES)
        };
        if client.is_from_keycloak() && is_too_long(&user_claims) {
            user_claims.retain(|name, _| !roles::ROLE_CLAIMS.contains(&name.as_str()));
        }
        // An app that requested the groups claim by name gets it regardless of its size.
        let may_shrink = user_claims.contains_key(GROUPS) && !named.iter().any(|name| name == GROUPS);
        let is_long = may_shrink && is_too_long(&user_claims);
        if is_long {
            user_claims.remove(GROUPS);
        }
        (user_claims, !is_long)
    }

    fn build_id_token(
        &self,
        request: &GrantRequest<'_>,
        sub: &str,
        nonce: Option<&str>,
        expires_in: u64,
        (mut user_claims, other_audiences): (Map<String, Value>, &[String]),
    ) -> Result<UnsignedJwt, OAuthError> {
        let GrantRequest { on, caller, .. } = request;
        let signer =
            signer_for(on.state, client_signing_alg(caller.client, &caller.client.id_token_signed_response_alg))?;
        let now = on.now.wall.seconds();
        let client = caller.client;
        let uses_logout = client.backchannel_logout_uri.is_some() || !client.post_logout_redirect_uris.is_empty();
        if client.is_from_keycloak() {
            user_claims.extend(tokens::session_claims(&app_sid(self.sid, &caller.id), None));
            user_claims.extend([("azp".to_owned(), caller.id.to_string().into()), ("typ".to_owned(), "ID".into())]);
        }
        let mut aud = AudienceRef::One(&caller.id);
        if !other_audiences.is_empty() {
            aud = AudienceRef::Many(
                [&*caller.id].into_iter().chain(other_audiences.iter().map(String::as_str)).collect(),
            );
            // With several audiences, `azp` identifies the client to which the token was issued.
            user_claims.insert("azp".to_owned(), caller.id.to_string().into());
        }
        let issuer = on.state.issuer_for(client);
        let claims = IdTokenClaims {
            iss: &issuer,
            sub,
            aud,
            exp: now.saturating_add(expires_in),
            iat: now,
            auth_time: self.authenticated.seconds(),
            sid: (uses_logout && !client.is_from_keycloak()).then(|| app_sid(self.sid, &caller.id)),
            acr: ACR_VALUES[usize::from(self.is_mfa())],
            amr: &self.amr,
            nonce,
            told: user_claims,
        };
        Ok(signer.build_jwt("JWT", &claims))
    }
}
