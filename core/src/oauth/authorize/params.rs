//! Validates the parameters of an authorization request (RFC 6749, section 4.1.1), whether it comes from a browser or
//! was pushed.

use serde_json::{Map, Value};

use super::pushed::{RawParams, SIGNATURE_REQUIRED};
use super::redirect::Redirect;
use crate::fault::Message;
use crate::oauth::claims::{OFFLINE_ACCESS, allows_standard_scope};
use crate::oauth::grants::{RequestedClaims, find_target};
use crate::oauth::mcp::McpRequest;
use crate::oauth::near_miss::{NearMiss, explained};
use crate::oauth::{Form, OAuthError, authorization_details, jwt, scopes};
use crate::request::Context;
use crate::state::{Client, Scope};

/// The maximum length of `state`. It is large because gateways store entire requests in it.
const MAX_STATE_BYTES: usize = 4096;
/// The maximum length in bytes of `nonce`, which is stored in the authorization code.
const MAX_NONCE_BYTES: usize = 1024;
/// The maximum total length in bytes of the scopes in an authorization code.
pub(in crate::oauth) const MAX_SCOPE_BYTES: usize = 1024;
/// The maximum total length in bytes of the dropped scopes that a grant records.
const MAX_DROPPED_SCOPE_BYTES: usize = 256;
/// The maximum number of claims in the `claims` parameter.
const MAX_CLAIMS: usize = 64;
/// The maximum length in bytes of a claim name.
const MAX_CLAIM_BYTES: usize = 128;
/// The maximum number of `resource` parameters.
const MAX_RESOURCES: usize = 16;

/// The error if no requested scope can be granted. Single unknown scopes are ignored (OpenID Connect Core, section 3.1.2.1), but a token without any
/// scope would puzzle the app later.
pub(in crate::oauth) const UNKNOWN_SCOPES_MESSAGE: &str =
    "no requested scope is available to this client: separate scopes with spaces, as in 'openid email'";

/// The validated parameters of an authorization request, for which a code can be issued.
pub(super) struct AuthorizationParams<'a> {
    pub scope: String,
    pub dropped_scope: Option<String>,
    pub nonce: Option<&'a str>,
    pub challenge: Option<[u8; 32]>,
    /// `prompt=none`: an error instead of a page.
    pub prompt_none: bool,
    /// `prompt=login` or `prompt=select_account`: the user must sign in again.
    pub prompt_login: bool,
    /// `prompt=consent`: the user must consent again.
    pub prompt_consent: bool,
    pub max_age_s: Option<u64>,
    /// The `sub` that the app expects, by `id_token_hint` or `claims`; `Some(None)` if the hint cannot be read.
    pub expected_sub: Option<Option<String>>,
    pub login_hint: Option<&'a str>,
    pub claims: RequestedClaims,
    pub resources: Vec<String>,
    /// The authorization details (RFC 9396).
    pub details: Vec<Value>,
    /// The thumbprint of the DPoP key to which the app binds the code (`dpop_jkt`).
    pub dpop_jkt: Option<&'a str>,
    /// Present if a self-registered client requests an MCP server.
    pub mcp: Option<McpRequest>,
}

impl<'a> AuthorizationParams<'a> {
    pub fn read(
        on: &Context<'_>,
        raw: &'a RawParams,
        redirect: &Redirect<'_>,
    ) -> Result<AuthorizationParams<'a>, OAuthError> {
        let (form, client) = (&raw.form, &*redirect.client);
        check_request_type(raw, client)?;
        let nonce = form.get("nonce");
        if form.get("state").is_some_and(|state| state.len() > MAX_STATE_BYTES) {
            return invalid_request("state must not exceed 4096 bytes");
        }
        if nonce.is_some_and(|nonce| nonce.len() > MAX_NONCE_BYTES) {
            return invalid_request("nonce must not exceed 1024 bytes");
        }
        let mcp = McpRequest::read(on.state, form, (&redirect.key, client), redirect.uri)?;
        let scope = mcp
            .as_ref()
            .map_or_else(|| granted_with_defaults(on, client, form.get("scope")), |mcp| mcp.scope.clone());
        if scope.is_empty() && form.get("scope").is_some() && mcp.is_none() {
            return Err(OAuthError::invalid_scope(UNKNOWN_SCOPES_MESSAGE));
        }
        if scope.len() > MAX_SCOPE_BYTES {
            return Err(OAuthError::invalid_scope("the requested scopes must not exceed 1024 bytes in total"));
        }
        let prompts: Vec<&str> = form.get("prompt").unwrap_or_default().split(' ').collect();
        let prompt_none = prompts.contains(&"none");
        // OpenID Connect Core, section 3.1.2.1 requires an error for this combination.
        if prompt_none && prompts.len() > 1 {
            return invalid_request("prompt=none cannot be combined with other prompt values");
        }
        let max_age_s = form.get("max_age").map(str::parse).transpose();
        let Ok(max_age_s) = max_age_s else { return invalid_request("max_age must be a whole number of seconds") };
        let (requested, named) = parse_claims(form)?;
        if form.get("dpop_jkt").is_some_and(|key| jwt::decode_exact::<32>(key).is_none()) {
            return invalid_request("dpop_jkt must be a base64url-encoded SHA-256 JWK thumbprint");
        }
        Ok(AuthorizationParams {
            dropped_scope: dropped_scopes(form.get("scope"), &scope),
            scope,
            nonce,
            challenge: parse_code_challenge(form, client, mcp.is_some())?,
            prompt_none,
            prompt_login: prompts.iter().any(|prompt| ["login", "select_account"].contains(prompt)),
            prompt_consent: prompts.contains(&"consent"),
            max_age_s: max_age_s.or(client.default_max_age.map(u64::from)),
            // The hint needs no signature check, because it can only restrict which user is accepted.
            expected_sub: form.get("id_token_hint").map(jwt::unverified_subject).or(named.map(Some)),
            login_hint: form.get("login_hint"),
            // An MCP client gets no claims.
            claims: if mcp.is_some() { RequestedClaims::default() } else { requested },
            resources: mcp
                .as_ref()
                .map_or_else(|| parse_resources(form, client), |mcp| Ok(vec![mcp.resource.clone()]))?,
            details: authorization_details::read(client, form)
                .map_err(|problem| OAuthError::with_code(authorization_details::ERROR_CODE, problem))?,
            dpop_jkt: form.get("dpop_jkt"),
            mcp,
        })
    }
}

impl AuthorizationParams<'_> {
    /// Whether the app may refresh its tokens after the session has ended (`offline_access`).
    pub(crate) fn has_offline_access(&self) -> bool {
        self.scope.split(' ').any(|name| name == OFFLINE_ACCESS)
    }

    /// The authorization details as JSON text, for the code; empty if there are none.
    pub(crate) fn details_as_text(&self) -> String {
        if self.details.is_empty() { String::new() } else { Value::from(self.details.clone()).to_string() }
    }
}

fn invalid_request<T>(description: &'static str) -> Result<T, OAuthError> {
    Err(OAuthError::invalid_request(description))
}

/// Checks the response type and the response mode, and whether this client has to push or sign its requests.
fn check_request_type(raw: &RawParams, client: &Client) -> Result<(), OAuthError> {
    let form = &raw.form;
    if let Some(error) = &raw.error {
        return Err(error.clone());
    }
    if !client.grants.contains("authorization_code") {
        return Err(OAuthError::with_code(
            "unauthorized_client",
            "this client's grant_types does not include authorization_code",
        ));
    }
    match form.get("response_type") {
        Some("code") => {}
        Some(_) => {
            return Err(OAuthError::with_code("unsupported_response_type", "only response_type=code is supported"));
        }
        None => return invalid_request("response_type is missing"),
    }
    if form.get("request_uri").is_some() {
        return Err(OAuthError::with_code(
            "request_uri_not_supported",
            "request_uri must come from a pushed authorization request (RFC 9126)",
        ));
    }
    let must_push = client.require_pushed_authorization_requests == Some(true) || client.fapi2 == Some(true);
    if must_push && raw.pushed_id.is_none() {
        return invalid_request(match client.fapi2 {
            Some(true) => "this client must use pushed authorization requests (RFC 9126) because fapi2 is enabled",
            _ => {
                "use a pushed authorization request (RFC 9126), \
                 or set require_pushed_authorization_requests=false on the client"
            }
        });
    }
    // For a pushed request the need for a signature was checked when the app pushed it.
    if client.require_signed_request_object == Some(true) && !raw.is_signed && raw.pushed_id.is_none() {
        return invalid_request(SIGNATURE_REQUIRED);
    }
    match form.get("response_mode") {
        None | Some("query" | "form_post" | "jwt" | "query.jwt" | "form_post.jwt") => Ok(()),
        Some("fragment") if client.is_from_keycloak() => Ok(()),
        Some(_) => invalid_request("response_mode must be query, form_post, jwt, query.jwt or form_post.jwt"),
    }
}

fn parse_code_challenge(form: &Form, client: &Client, is_for_mcp: bool) -> Result<Option<[u8; 32]>, OAuthError> {
    let is_optional = !client.needs_pkce() && !is_for_mcp;
    if form.get("code_challenge").is_none() && form.get("code_challenge_method").is_none() && is_optional {
        return Ok(None);
    }
    let reject = |message| Err(OAuthError::with_message(OAuthError::invalid_request, message));
    let challenge = form.get("code_challenge").and_then(jwt::decode_exact);
    // The `plain` method is rejected, because it reveals the verifier to an attacker who can read the request.
    match challenge.filter(|_| form.get("code_challenge_method") == Some("S256")) {
        Some(challenge) => Ok(Some(challenge)),
        None if client.has_private_credentials() && client.fapi2 != Some(true) && !is_for_mcp => {
            reject(Message::new(
                "pkce_required_unless_optional",
                "PKCE is required: send code_challenge with code_challenge_method=S256, \
                 or set pkce_optional=true on the client",
                &[],
            ))
        }
        None => reject(Message::new(
            "pkce_required",
            "PKCE is required: send code_challenge with code_challenge_method=S256",
            &[],
        )),
    }
}

fn parse_resources(form: &Form, client: &Client) -> Result<Vec<String>, OAuthError> {
    let mut named: Vec<String> = Vec::new();
    for resource in form.all("resource") {
        let Some(resource) = find_target(&client.audience, resource) else {
            return Err(OAuthError::invalid_target(explained!(
                "a requested resource is not in this client's audience",
                NearMiss::find_closest(&client.audience, resource)
            )));
        };
        if named.len() == MAX_RESOURCES {
            return Err(OAuthError::invalid_target("at most 16 resources may be requested"));
        }
        if !named.iter().any(|known| known == resource) {
            named.push(resource.to_owned());
        }
    }
    Ok(named)
}

/// The claims that the app asks for by name (OpenID Connect Core, section 5.5), and the subject if it names one.
fn parse_claims(form: &Form) -> Result<(RequestedClaims, Option<String>), OAuthError> {
    let Some(text) = form.get("claims") else { return Ok((RequestedClaims::default(), None)) };
    let Ok(Value::Object(all)) = serde_json::from_str(text) else {
        return invalid_request("the claims parameter must be a JSON object");
    };
    let empty = Map::new();
    let part = |name: &str| match all.get(name) {
        None | Some(Value::Null) => Ok(&empty),
        Some(Value::Object(claims)) => Ok(claims),
        Some(_) => invalid_request("userinfo and id_token in the claims parameter must be JSON objects"),
    };
    let (userinfo, id_token) = (part("userinfo")?, part("id_token")?);
    let is_long = |name: &String| name.len() > MAX_CLAIM_BYTES;
    if userinfo.len() + id_token.len() > MAX_CLAIMS || userinfo.keys().chain(id_token.keys()).any(is_long) {
        return invalid_request("the claims parameter is limited to 64 claims, with names of up to 128 bytes");
    }
    let named = [id_token, userinfo].into_iter().find_map(|part| part.get("sub")?.get("value")?.as_str());
    let names = |part: &Map<String, Value>| part.keys().cloned().collect();
    Ok((RequestedClaims { userinfo: names(userinfo), id_token: names(id_token) }, named.map(str::to_owned)))
}

/// The scopes that an app gets. Unknown scopes are ignored (OpenID Connect Core, section 3.1.2.1).
pub(in crate::oauth) fn granted_scopes(on: &Context<'_>, client: &Client, requested: Option<&str>) -> String {
    let may_refresh = client.grants.contains("refresh_token");
    let is_grantable = |name: &&str| {
        allows_standard_scope(client, name)
            || *name == OFFLINE_ACCESS && may_refresh
            || (client.scopes.contains(*name) && on.state.get::<Scope>(name).is_some())
    };
    let mut names: Vec<&str> = match requested {
        Some(requested) => requested.split(' ').filter(is_grantable).collect(),
        None => client.scopes_by_default().filter(is_grantable).collect(),
    };
    names.sort_unstable();
    names.dedup();
    names.join(" ")
}

/// The scopes of a new grant: those of the requested and default scopes that the app may have.
pub(in crate::oauth) fn granted_with_defaults(on: &Context<'_>, client: &Client, requested: Option<&str>) -> String {
    granted_scopes(on, client, Some(&scopes::with_defaults(client, requested, |_| true)))
}

/// The requested scopes that are not among the granted ones, as many as a grant has room for. The record lets a refresh
/// ignore them even after an administrator has made them available to the client.
pub(in crate::oauth) fn dropped_scopes(requested: Option<&str>, granted: &str) -> Option<String> {
    let mut list = String::new();
    for name in requested?.split(' ').filter(|name| !name.is_empty()) {
        if list.len() + name.len() <= MAX_DROPPED_SCOPE_BYTES && !granted.split(' ').any(|granted| granted == name) {
            list.extend([name, " "]);
        }
    }
    list.pop().map(|_| list)
}
