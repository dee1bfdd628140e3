//! `POST /token` (RFC 6749, section 3.2): authenticates the client, finds the grant, and signs what it grants.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use super::dpop::ProofTarget;
use super::grants::{ALL, Grant, GrantRequest};
use super::keycloak::tokens::RefreshEnvelope;
use super::mcp::authenticate_for_tokens;
use super::sealed::PendingPayload;
use super::{AccessTokenClaims, ClientRequest, Confirmation, OAuthError, UnsignedJwt, jwt};
use crate::compact::CollectTree;
use crate::request::{AuditDetails, Context, Decision, DecisionResult};
use crate::state::{Activity, Client, JwsSigner, Signer, View};
use crate::time::Now;

/// The path below the issuer.
const PATH: &str = "/token";

/// A request at the token endpoint.
#[derive(Debug)]
pub struct IssueToken(pub ClientRequest);

/// The granted tokens. They are signed and encrypted after the decision, so that this happens only once and on the
/// caller's thread.
pub struct GrantedTokens {
    /// The claims of the access token, except the claim `person`.
    pub(super) claims: AccessTokenClaims,
    /// The access token's `person` claim, before encryption.
    pub(super) user_payload: Option<PendingPayload>,
    /// The claims about the user in the access token (`access_token_claims`).
    pub(super) user_claims: Map<String, Value>,
    /// Further claims of the access token.
    pub(super) extra_claims: BTreeMap<String, String>,
    /// The key that signs the access token.
    pub(super) signer: Signer,
    /// The key that signs instead, if the access token has Keycloak's format.
    pub(super) keycloak_signer: Option<JwsSigner>,
    /// The outer form of the refresh token, for an app from Keycloak.
    pub(super) refresh_envelope: Option<RefreshEnvelope>,
    pub(super) id_token: Option<UnsignedJwt>,
    /// The `sid` of the ID token, if the client has a back-channel logout URI.
    pub(super) session_state: Option<String>,
    /// The client's ID, if the user's groups do not fit in its ID token or access token.
    pub(super) group_overage_client: Option<String>,
    pub(super) refresh_token: Option<PendingPayload>,
    /// The presented refresh token, if it stays valid. The response repeats it unless there is a new one.
    pub(super) kept_refresh_token: Option<Zeroizing<String>>,
    /// The `issued_token_type` (RFC 8693), if the token comes from an exchange.
    pub(super) issued_token_type: Option<&'static str>,
}

/// All claims of an access token.
#[derive(Serialize)]
struct AllClaims<'a> {
    #[serde(flatten)]
    claims: &'a AccessTokenClaims,
    #[serde(flatten)]
    user_claims: &'a Map<String, Value>,
    #[serde(flatten)]
    more: &'a BTreeMap<String, String>,
}

/// A successful token response (RFC 6749, section 5.1).
#[derive(Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct TokenReply {
    /// The access token.
    pub access_token: String,
    /// The type of the issued token (RFC 8693, section 2.2.1). Present only after a token exchange.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issued_token_type: Option<&'static str>,
    /// The token type: `Bearer` or `DPoP`.
    pub token_type: &'static str,
    /// The access token's lifetime in seconds.
    pub expires_in: u64,
    /// The granted scopes, separated by spaces. Omitted if no scope was granted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// The ID token (OpenID Connect Core, section 3.1.3.3). Present only if the `openid` scope was granted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id_token: Option<String>,
    /// The `sid` claim of the ID token. Present only if the client has a back-channel logout URI or `keycloak_realm`.
    /// Keycloak, as a broker, matches logout tokens to its sessions by this value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session_state: Option<String>,
    /// The refresh token to use next. After a refresh without rotation, it is the token that was presented.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refresh_token: Option<String>,
    /// The refresh token's remaining lifetime in seconds. Present only if the client has `keycloak_realm`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refresh_expires_in: Option<u64>,
    /// The granted authorization details (RFC 9396, section 7). Present only if the client requested them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Map<String, Value>>")]
    pub authorization_details: Vec<Value>,
}

impl Decision for IssueToken {
    type Value = GrantedTokens;
    type Fault = OAuthError;

    const NAME: &'static str = "token";

    fn subject(&self) -> String {
        self.0.audit_name()
    }

    /// Records the user and the MCP server for which the token was requested.
    fn details(&self, _before: &View) -> AuditDetails {
        let found = [("user", &self.0.user), ("mcp_server", &self.0.mcp_server)].into_iter();
        found.filter_map(|(name, value)| Some((name.to_owned(), value.get()?.as_str().into()))).collect_tree()
    }

    /// Polling for a pending authorization is not a rejection, so it gets no audit entry.
    fn is_audited(answer: &Result<GrantedTokens, OAuthError>) -> bool {
        !answer.as_ref().is_err_and(OAuthError::is_pending)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
        let IssueToken(request) = self;
        let signer = current_signer(on.state, on.now)?;
        let caller = authenticate_for_tokens(on, request)?;
        let form = &request.form;
        let name = form.get("grant_type").ok_or_else(|| OAuthError::invalid_request("grant_type is missing"))?;
        let grant = Grant::parse(name).ok_or_else(unsupported_grant)?;
        if !caller.client.grants.contains(name) || !(grant.for_public || caller.client.is_confidential()) {
            return Err(OAuthError::unauthorized_client(&format!(
                "this client is not allowed to use the grant type {name}"
            ))
            .into());
        }
        let binding = token_binding(on, request, caller.client)?;
        let ClientRequest { decrypted, user: person, .. } = request;
        let (tag, binding) = (request.request_tag(on), binding.as_ref());
        let request = Some(request);
        (grant.issue)(&GrantRequest {
            on,
            caller: &caller,
            form,
            decrypt_cache: decrypted,
            signer,
            binding,
            redemption_id: tag,
            user: person,
            client_request: request,
        })
    }
}

/// Returns the `cnf` claim for this request's tokens: the key of its DPoP proof or, if the client uses
/// certificate-bound tokens, its TLS client certificate.
fn token_binding(
    on: &Context<'_>,
    request: &ClientRequest,
    client: &Client,
) -> Result<Option<Confirmation>, OAuthError> {
    let target = ProofTarget { method: "POST", path: PATH, token: None };
    if let Some(proof) = &request.proof {
        return Ok(Some(Confirmation { jkt: Some(proof.verify(on, &target)?), certificate: None }));
    }
    if client.dpop_bound_access_tokens != Some(true)
        && let Some(certificate) = request.certificate.as_ref().filter(|_| client.binds_to_certificate())
    {
        return Ok(Some(Confirmation { jkt: None, certificate: Some(certificate.thumbprint().to_owned()) }));
    }
    match client.binds_tokens() {
        false => Ok(None),
        true if client.tls_client_certificate_bound_access_tokens == Some(true) => {
            let problem = "this client requires certificate-bound tokens: use the endpoints in mtls_endpoint_aliases";
            Err(OAuthError::invalid_request(problem))
        }
        true => Err(OAuthError::with_code("invalid_dpop_proof", "this client must send a DPoP proof")),
    }
}

fn unsupported_grant() -> OAuthError {
    let names: Vec<&str> = ALL.iter().map(|grant| grant.name).collect();
    OAuthError::unsupported_grant_type(&format!("the supported grant types are {}", names.join(", ")))
}

/// The key that signs tokens on this node. There is none while the node is not ready, and from the instant that its
/// clock jumps.
pub(super) fn current_signer(view: &View, now: Now) -> Result<&Signer, OAuthError> {
    if !view.may(Activity::Issue(now)) {
        let has_jumped = !view.trusts(now);
        let cause =
            if has_jumped { "this node's clock has jumped: try again later" } else { "this node is not ready" };
        return Err(OAuthError::temporarily_unavailable(cause));
    }
    view.signer.as_ref().ok_or_else(|| OAuthError::temporarily_unavailable("this node has no active signing key yet"))
}

impl GrantedTokens {
    /// The lifetime of the access token in seconds.
    pub(super) fn expires_in(&self) -> u64 {
        self.claims.exp - self.claims.iat
    }

    /// Whether signing is expensive enough that the caller must limit its concurrency.
    pub fn is_slow(&self) -> bool {
        self.id_token.as_ref().is_some_and(UnsignedJwt::is_slow)
            || self.keycloak_signer.as_ref().is_some_and(|signer| signer.algorithm.is_slow())
    }

    /// The client's ID, if the user has too many groups for its ID token or access token, so that only userinfo
    /// returns them.
    pub fn lacks_groups(&self) -> Option<&str> {
        self.group_overage_client.as_deref()
    }

    /// Signs and encrypts the tokens.
    pub fn sign(self) -> TokenReply {
        let expires_in = self.expires_in();
        let GrantedTokens {
            user_payload: person,
            user_claims,
            extra_claims: mut more,
            signer,
            id_token,
            session_state,
            refresh_token,
            issued_token_type,
            ..
        } = self;
        // Both maps are flattened into one JSON object, which must not contain a claim twice.
        more.retain(|name, _| !user_claims.contains_key(name));
        let kept = self.kept_refresh_token.map(|token| token.to_string());
        let claims = AccessTokenClaims { person: person.map(PendingPayload::seal), ..self.claims };
        let all = AllClaims { claims: &claims, user_claims: &user_claims, more: &more };
        let access_token = match self.keycloak_signer {
            Some(signer) => signer.build_jwt("JWT", &all).sign(),
            None => jwt::sign(jwt::encode_unsigned(&signer.access_header, &all), &*signer.key),
        };
        let (refresh_token, refresh_expires_in) =
            match (refresh_token.map(PendingPayload::seal).or(kept), self.refresh_envelope) {
                (Some(sealed), Some(envelope)) => {
                    let expires_in = envelope.expires_s.saturating_sub(claims.iat);
                    (Some(envelope.wrap(&sealed, &claims)), Some(expires_in))
                }
                (sealed, _) => (sealed, None),
            };
        TokenReply {
            access_token,
            issued_token_type,
            token_type: Confirmation::token_type(claims.cnf.as_ref()),
            expires_in,
            scope: claims.scope,
            id_token: id_token.map(UnsignedJwt::sign),
            session_state,
            refresh_token,
            refresh_expires_in,
            authorization_details: claims.authorization_details,
        }
    }
}

impl std::fmt::Debug for GrantedTokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GrantedTokens").field("scope", &self.claims.scope).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for TokenReply {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TokenReply").field("scope", &self.scope).finish_non_exhaustive()
    }
}
