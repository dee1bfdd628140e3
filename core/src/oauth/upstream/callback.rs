//! Handles the callback from an upstream provider and redeems its authorization code.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use super::id_token::{self, ExpectedClaims, MAX_SUBJECT_CHARS};
use super::refusal::ProviderRefusal;
use super::{
    FLOW_TTL_MS, MAX_CLOCK_SKEW_S, Metadata, UpstreamLogin, bearer_request, fetch, find_provider, github, hash,
    parse_object, redirect_uri, userinfo,
};
use crate::config::{Upstream, UpstreamAuthMethod, UpstreamProtocol};
use crate::login::{ExternalIdentity, UpstreamFault};
use crate::oauth::Form;
use crate::oauth::near_miss::{NearMiss, explained};
use crate::oauth::sealed::{self, DecryptError, PayloadKind};
use crate::request::{Context, EarlyExit, Outcome, Question, UpstreamRequest};
use crate::state::View;
use crate::time::Wall;

/// A sign-in counts as this old if the provider neither received `prompt=login` nor reports when the user signed in.
const ASSUMED_AUTH_AGE_MS: u64 = 3600 * 1000;
/// The issuer of Sign in with Apple.
const APPLE_ISSUER: &str = "https://appleid.apple.com";

/// Continues the sign-in of a user who returns from an upstream provider.
pub struct UpstreamCallback {
    /// The provider, by its name in the callback URL.
    pub upstream: String,
    /// The authorization response: `code` or `error`, `state`, and optionally `iss`.
    pub answer: Form,
    /// The cookie that the browser got when it was redirected to the provider.
    pub cookie: Option<Zeroizing<String>>,
}

/// The result of a callback from an upstream provider.
#[derive(Debug)]
pub struct UpstreamCallbackResult {
    /// The query string of the request to resume, or `None` if this browser did not start the sign-in.
    pub request: Option<String>,
    /// The session of a user who wants to link the upstream account to their own; empty for a plain sign-in.
    pub ties: Vec<u8>,
    /// The upstream account, or why there is none.
    pub who: Result<ExternalIdentity, UpstreamFault>,
    /// The provider's own reason for a failure, if it is known.
    pub refusal: Option<ProviderRefusal>,
}

impl Question for UpstreamCallback {
    type Answer = UpstreamCallbackResult;

    const NAME: &'static str = "come_back_from_upstream";

    fn subject(&self) -> String {
        self.upstream.clone()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<UpstreamCallbackResult> {
        let flow = match self.decrypt_flow_state(on) {
            Ok(flow) => flow,
            Err(stop) => {
                return stop.into_outcome(|fault| UpstreamCallbackResult {
                    request: None,
                    ties: Vec::new(),
                    who: Err(fault),
                    refusal: None,
                });
            }
        };
        let identity = self.fetch_identity(on, &flow);
        let returned = |identity: Result<ExternalIdentity, UpstreamFault>| UpstreamCallbackResult {
            request: Some(flow.resume_query),
            ties: flow.link_session,
            refusal: match &identity {
                Err(UpstreamFault::Declined) => ProviderRefusal::from_response(&self.answer),
                Err(UpstreamFault::Unreachable) => on.known.failed_call().map(ProviderRefusal::from_call),
                _ => None,
            },
            who: identity,
        };
        match identity {
            Ok(identity) => Outcome::answer(returned(Ok(identity))),
            Err(stop) => stop.into_outcome(|fault| returned(Err(fault))),
        }
    }
}

impl UpstreamCallback {
    /// Decrypts the sign-in's state, and checks that it belongs to this browser and provider and has not expired.
    fn decrypt_flow_state(&self, on: &Context<'_>) -> Result<UpstreamLogin, EarlyExit<UpstreamFault>> {
        let stale = UpstreamFault::Stale;
        let (Some(state), Some(cookie)) = (self.answer.get("state"), &self.cookie) else { return Err(stale.into()) };
        // If the encrypted state is too long for the `state` parameter, the cookie contains it, and the parameter
        // only identifies the sign-in.
        let (cookie, state_in_cookie) = cookie.split_once('.').unwrap_or((cookie, ""));
        let sealed = if state_in_cookie.is_empty() { state } else { state_in_cookie };
        let flow: UpstreamLogin =
            sealed::open(on, PayloadKind::UpstreamLogin, sealed).map_err(|error| match error {
                DecryptError::Invalid => stale.into(),
                DecryptError::Missing(key) => EarlyExit::Missing(on.state.newer_lookup(key), stale),
            })?;
        let ends = Wall(flow.started_at.0.saturating_add(FLOW_TTL_MS));
        let state_matches = state_in_cookie.is_empty() || flow.nonce() == state;
        // The cookie check prevents login CSRF, in which an attacker has the victim's browser complete the attacker's
        // sign-in.
        let is_ours = flow.upstream == self.upstream && flow.cookie_hash == hash(cookie) && state_matches;
        if is_ours && !on.state.has_expired(ends, on.now.wall) { Ok(flow) } else { Err(stale.into()) }
    }

    fn fetch_identity(
        &self,
        on: &Context<'_>,
        flow: &UpstreamLogin,
    ) -> Result<ExternalIdentity, EarlyExit<UpstreamFault>> {
        let upstream = find_provider(on.state, &self.upstream)?;
        // Checking `iss` before the code is redeemed prevents mix-up attacks (RFC 9207).
        if self.answer.get("iss").is_some_and(|issuer| issuer != upstream.issuer) {
            let near_miss = NearMiss::find_closest(self.answer.get("iss"), &upstream.issuer);
            let problem = explained!("the iss parameter does not match the provider's issuer URL", near_miss);
            return Err(UpstreamFault::Untrue(problem).into());
        }
        let code = self.answer.get("code").filter(|_| self.answer.get("error").is_none());
        let code = code.ok_or(UpstreamFault::Declined)?;
        let metadata = Metadata::last_known(on, upstream)?;
        // Otherwise an attacker could evade the mix-up check by removing the parameter (RFC 9207, section 2.4).
        if metadata.authorization_response_iss_parameter_supported && self.answer.get("iss").is_none() {
            return Err(UpstreamFault::Untrue(
                "the iss parameter is missing, although the provider advertises support for it",
            )
            .into());
        }
        let response = fetch(on, token_request(on.state, upstream, &metadata, code, &flow.pkce_verifier()))?;
        let tokens =
            parse_object(response).or_else(|fault| parse_form_token_response(upstream, response).ok_or(fault))?;
        // GitHub and others report errors with status 200.
        if tokens.get("error").is_some_and(Value::is_string) {
            return Err(UpstreamFault::Unreachable.into());
        }
        let (mut claims, authenticated) = account_claims(on, upstream, &metadata, flow, &tokens)?;
        if upstream.issuer == APPLE_ISSUER {
            claims.extend(self.names_from_apple());
        }
        ExternalIdentity::map_claims(upstream, &mut claims);
        let subject = subject_claim(&claims).ok_or(UpstreamFault::Untrue(
            "the userinfo response has no user ID; map its field with the claims option, as in sub = id",
        ))?;
        Ok(ExternalIdentity { upstream: upstream.name.clone(), subject, claims, authenticated })
    }

    /// Apple sends the user's name only in the first authorization response. That parameter is not signed, so nothing
    /// but display names is read from it.
    fn names_from_apple(&self) -> Vec<(String, Value)> {
        let user: Value =
            self.answer.get("user").and_then(|user| serde_json::from_str(user).ok()).unwrap_or_default();
        let [given, family] = ["firstName", "lastName"].map(|part| user["name"][part].as_str().unwrap_or_default());
        let full = format!("{given} {family}");
        let names = [("given_name", given), ("family_name", family), ("name", full.trim())].into_iter();
        names.filter(|(_, name)| !name.is_empty()).map(|(claim, name)| (claim.to_owned(), name.into())).collect()
    }
}

/// A form-encoded token response, which plain OAuth 2.0 providers that predate RFC 6749 send.
fn parse_form_token_response(upstream: &Upstream, response: &str) -> Option<Map<String, Value>> {
    let tokens: Map<String, Value> = serde_urlencoded::from_str(response.trim()).ok()?;
    let is_token_response = tokens.contains_key("access_token") || tokens.contains_key("error");
    (is_token_response && upstream.protocol != UpstreamProtocol::OpenId).then_some(tokens)
}

/// The claims that the provider returns for these tokens, and the time of authentication.
fn account_claims(
    on: &Context<'_>,
    upstream: &Upstream,
    metadata: &Metadata,
    flow: &UpstreamLogin,
    tokens: &Map<String, Value>,
) -> Result<(Map<String, Value>, Option<Wall>), EarlyExit<UpstreamFault>> {
    let token = |name: &str| tokens.get(name).and_then(Value::as_str);
    let access_token =
        || token("access_token").ok_or(UpstreamFault::Untrue("the token response contains no access token"));
    if upstream.protocol != UpstreamProtocol::OpenId {
        let authenticated = auth_time(on, flow, &Map::new())?;
        let claims = match upstream.protocol {
            UpstreamProtocol::GitHub => github::fetch_claims(on, upstream, access_token()?)?,
            _ => parse_object(fetch(on, bearer_request(access_token()?, &upstream.userinfo_endpoint))?)?,
        };
        return Ok((claims, authenticated));
    }
    let id_token = token("id_token").ok_or(UpstreamFault::Untrue("the token response contains no ID token"))?;
    let expected = ExpectedClaims { upstream, jwks_uri: &metadata.jwks_uri, nonce: &flow.nonce() };
    let claims = id_token::verified_claims(on, id_token, &expected)?;
    let authenticated = auth_time(on, flow, &claims)?;
    let Some(endpoint) = &metadata.userinfo_endpoint else { return Ok((claims, authenticated)) };
    Ok((userinfo::fetch_and_merge(on, claims, endpoint, access_token()?, &expected)?, authenticated))
}

/// The subject identifier. Many plain OAuth 2.0 providers use a number.
fn subject_claim(claims: &Map<String, Value>) -> Option<String> {
    match claims.get("sub")? {
        Value::String(text) if (1..=MAX_SUBJECT_CHARS).contains(&text.len()) => Some(text.clone()),
        // Larger numbers are rounded when they are parsed, so two users could get the same identifier.
        number => number.as_u64().map(|id| id.to_string()),
    }
}

/// Returns when the user authenticated at the provider, and enforces `max_age` and `prompt=login`.
fn auth_time(
    on: &Context<'_>,
    flow: &UpstreamLogin,
    claims: &Map<String, Value>,
) -> Result<Option<Wall>, EarlyExit<UpstreamFault>> {
    let now_s = on.now.wall.seconds();
    let is_too_old = |at_s: u64| {
        let is_old =
            flow.max_age_s.is_some_and(|max_s| at_s.saturating_add(max_s).saturating_add(MAX_CLOCK_SKEW_S) < now_s);
        is_old || flow.requires_login && at_s.saturating_add(MAX_CLOCK_SKEW_S) < flow.started_at.seconds()
    };
    match claims.get("auth_time").and_then(Value::as_u64) {
        Some(at_s) if is_too_old(at_s) => {
            Err(UpstreamFault::Untrue("the provider did not ask you to sign in again").into())
        }
        Some(at_s) => Ok(Some(Wall(at_s.saturating_mul(1000)))),
        // A provider must return `auth_time` if `max_age` was requested (OpenID Connect Core, section 2).
        None if flow.max_age_s.is_some() => Err(UpstreamFault::Unproven.into()),
        // The browser could have removed `prompt=login` from the request, so only `auth_time` proves a fresh sign-in.
        None if flow.requires_login && !flow.returns_to_own_page() => Err(UpstreamFault::Unproven.into()),
        // The user may view their account, but must sign in again to change it.
        None => Ok(Some(Wall(on.now.wall.0.saturating_sub(ASSUMED_AUTH_AGE_MS)))),
    }
}

/// Builds the request that redeems a code (RFC 6749, section 4.1.3). The client ID and secret are form-encoded
/// (section 2.3.1).
pub(super) fn token_request(
    state: &View,
    upstream: &Upstream,
    metadata: &Metadata,
    code: &str,
    verifier: &str,
) -> UpstreamRequest {
    let encoded = |text: &str| -> Zeroizing<String> {
        Zeroizing::new(form_urlencoded(&[("", text)]).trim_start_matches('=').to_owned())
    };
    let redirect_uri = redirect_uri(state, upstream);
    let mut form = vec![("grant_type", "authorization_code"), ("code", code), ("redirect_uri", &redirect_uri)];
    form.extend((!upstream.skips_pkce).then_some(("code_verifier", verifier)));
    let (id, secret) = (upstream.client_id.as_str(), upstream.client_secret.as_str());
    let authorization = match metadata.auth_method(upstream) {
        UpstreamAuthMethod::SecretBasic => {
            let credentials = Zeroizing::new(format!("{}:{}", *encoded(id), *encoded(secret)));
            Some(Zeroizing::new(format!("Basic {}", STANDARD.encode(&*credentials))))
        }
        UpstreamAuthMethod::SecretPost => {
            form.extend([("client_id", id), ("client_secret", secret)]);
            None
        }
    };
    UpstreamRequest {
        address: metadata.token_endpoint.clone(),
        authorization,
        form: Some(form_urlencoded(&form)),
        anew: true,
        accepts_stale: false,
    }
}

fn form_urlencoded(pairs: &[(&str, &str)]) -> Zeroizing<String> {
    Zeroizing::new(serde_urlencoded::to_string(pairs).expect("pairs of strings make a form"))
}

impl std::fmt::Debug for UpstreamCallback {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "UpstreamCallback({})", self.upstream)
    }
}
