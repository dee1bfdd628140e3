//! Client authentication with `private_key_jwt` and `client_secret_jwt` (OpenID Connect Core, section 9; RFC 7523).
//! The client presents a JWT signed with its private key or its secret.

use serde_json::Value;
use sha2::{Digest, Sha256};

use super::OAuthError;
use super::client::secret_matches;
use super::client_keys::is_signed_by;
use super::jose::{FAPI2_ALGORITHMS, Jws};
use super::near_miss::{NearMiss, explained};
use super::replay::ReplayCheck;
use crate::request::{Context, EarlyExit};
use crate::state::{Client, ClientAuthMethod, REALM_ENDPOINTS};

/// The value of `client_assertion_type`.
const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
/// An assertion is accepted for at most this long after its `iat`, even if its `exp` is later.
const MAX_AGE_S: u64 = 300;
/// `iat` and `nbf` of an assertion may be this far in the future, since the clocks of clients may run fast.
const CLOCK_SKEW_S: u64 = 30;
/// The maximum length of an assertion's `jti`.
const MAX_JTI_BYTES: usize = 256;

/// Endpoints whose URLs are accepted as `aud`, besides the issuer (RFC 7523, section 3; RFC 9126, section 2).
const AUDIENCE_ENDPOINTS: [&str; 5] = ["/token", "/par", "/introspect", "/revoke", "/device_authorization"];

/// A parsed client assertion. Its signature is not verified yet.
#[derive(Debug)]
pub(super) struct Assertion<'a>(Jws<'a>);

impl<'a> Assertion<'a> {
    /// Parses the parameters `client_assertion_type` and `client_assertion`.
    pub fn read(kind: Option<&str>, text: Option<&'a str>) -> Result<Assertion<'a>, OAuthError> {
        let invalid = |problem: &str| OAuthError::invalid_client(&format!("client_assertion: {problem}"));
        if kind != Some(ASSERTION_TYPE) {
            return Err(invalid(&format!("client_assertion_type must be {ASSERTION_TYPE}")));
        }
        let jws = text
            .and_then(Jws::parse_allowing_hs256)
            .ok_or_else(|| invalid("expected a JWT signed with ES256, PS256 or EdDSA"))?;
        match (jws.string_claim("sub"), jws.string_claim("iss")) {
            (Some(client), Some(issuer)) if client == issuer => Ok(Assertion(jws)),
            _ => Err(invalid("iss and sub must both be the client ID")),
        }
    }

    /// The client id in `sub`.
    pub fn client(&self) -> &str {
        self.0.string_claim("sub").unwrap_or_default()
    }

    /// Whether this client signed the assertion for this server, it is valid now, and its `jti` was not used before.
    pub(crate) fn authenticates_client(
        &self,
        on: &Context<'_>,
        client: &Client,
        replay_check: &ReplayCheck,
    ) -> Result<bool, EarlyExit<OAuthError>> {
        let Assertion(jws) = self;
        let name = jws.string_claim("jti").filter(|name| !name.is_empty() && name.len() <= MAX_JTI_BYTES);
        let (Some(name), Some(expiry)) = (name, self.expires_at(on.now.wall.seconds())) else { return Ok(false) };
        let is_fapi2 = client.fapi2 == Some(true);
        let is_alg_allowed = match &client.token_endpoint_auth_signing_alg {
            Some(only) => only == jws.algorithm,
            None => true,
        };
        let is_strong = FAPI2_ALGORITHMS.contains(&jws.algorithm) || !is_fapi2;
        let is_for_us = self.has_issuer_audience(on, is_fapi2) || self.has_realm_audience(on, client, is_fapi2);
        let near_miss = if is_for_us { None } else { self.audience_near_miss(on, is_fapi2) };
        if !is_alg_allowed || !is_strong || !is_for_us && near_miss.is_none() {
            return Ok(false);
        }
        let is_signed = match client.auth_method {
            ClientAuthMethod::SecretJwt => self.is_signed_with_secret(on),
            _ => is_signed_by(on, client.into(), jws)?,
        };
        // Only a caller who has the client's key learns why the assertion is refused.
        if is_signed && !is_for_us {
            let problem = explained!("the client assertion's aud claim does not identify this server", near_miss);
            return Err(OAuthError::invalid_client(problem).into());
        }
        // The `jti` is recorded only after the signature is verified, so that forged assertions cannot fill the
        // replay cache.
        Ok(is_signed && replay_check.is_first_use(on, self.client(), name, expiry)?)
    }

    fn is_signed_with_secret(&self, on: &Context<'_>) -> bool {
        let known = on.state.accepted_secrets(self.client());
        let shared = on.state.shared_secrets(self.client()).map(|shared| shared.texts.as_slice());
        let is_current = |secret: &&String| {
            bool::from(secret_matches(known, &Sha256::digest(secret.as_bytes()).into(), on.now.wall))
        };
        shared.unwrap_or_default().iter().filter(is_current).any(|secret| self.0.verify_hmac(on, secret))
    }

    /// When the assertion expires, in seconds since 1970; `None` if it is not valid now.
    fn expires_at(&self, now_s: u64) -> Option<u64> {
        let Assertion(jws) = self;
        let latest_s = now_s.saturating_add(CLOCK_SKEW_S);
        let iat = match jws.date_claim("iat") {
            Some(iat) => Some(iat.filter(|iat| *iat <= latest_s)?),
            None => None,
        };
        if let Some(nbf) = jws.date_claim("nbf") {
            nbf.filter(|nbf| *nbf <= latest_s)?;
        }
        let exp = jws.date_claim("exp")??;
        // The `jti` must be remembered until the assertion expires, so its lifetime is capped with or without `iat`.
        let expiry = match iat {
            Some(iat) => exp.min(iat.saturating_add(MAX_AGE_S)),
            None => Some(exp).filter(|exp| *exp <= latest_s.saturating_add(MAX_AGE_S))?,
        };
        (now_s < expiry).then_some(expiry)
    }

    /// How `aud` differs from an accepted value. It has to be identical (RFC 7523, section 3).
    fn audience_near_miss(&self, on: &Context<'_>, is_fapi2: bool) -> Option<NearMiss> {
        let issuer = &on.state.config.issuer;
        let paths = AUDIENCE_ENDPOINTS.iter().filter(|_| !is_fapi2);
        let accepted = paths.map(|path| format!("{}{path}", issuer.trim_end_matches('/'))).chain([issuer.clone()]);
        accepted.filter_map(|accepted| NearMiss::in_audience(&accepted, self.0.claims.get("aud"))).min()
    }

    /// Whether `aud` names the client's Keycloak realm, by the same rules as for the cluster's issuer.
    fn has_realm_audience(&self, on: &Context<'_>, client: &Client, is_fapi2: bool) -> bool {
        let Some(issuer) = on.state.realm_issuer_of(client) else { return false };
        let is_endpoint = |name: &str| REALM_ENDPOINTS.iter().any(|endpoint| endpoint.url(&issuer) == name);
        self.has_audience(is_fapi2, |name| name == issuer || !is_fapi2 && is_endpoint(name))
    }

    /// Whether `aud` names this server. With `fapi2` it has to be the issuer, and nothing else.
    fn has_issuer_audience(&self, on: &Context<'_>, is_fapi2: bool) -> bool {
        let issuer = on.state.config.issuer.as_str();
        let is_endpoint = |name: &str| {
            name.strip_prefix(issuer.trim_end_matches('/')).is_some_and(|path| AUDIENCE_ENDPOINTS.contains(&path))
        };
        self.has_audience(is_fapi2, |name| name == issuer || !is_fapi2 && is_endpoint(name))
    }

    fn has_audience(&self, is_fapi2: bool, is_ours: impl Fn(&str) -> bool) -> bool {
        match self.0.claims.get("aud") {
            Some(Value::String(name)) => is_ours(name),
            Some(Value::Array(names)) => !is_fapi2 && names.iter().filter_map(Value::as_str).any(is_ours),
            _ => false,
        }
    }
}
