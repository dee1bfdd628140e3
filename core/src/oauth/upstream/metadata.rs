//! The endpoints and capabilities of an upstream provider: discovered for OpenID Connect, configured for plain OAuth 2.0.

use serde::Deserialize;

use super::{fetch, github};
use crate::config::{Upstream, UpstreamAuthMethod, UpstreamProtocol};
use crate::login::UpstreamFault;
use crate::oauth::near_miss::{NearMiss, explained};
use crate::request::{Context, EarlyExit, UpstreamRequest};

/// Google and the values of `prompt` that it supports. It refuses all others, `login` too, and its metadata do not list them.
const GOOGLE_PROMPTS: (&str, [&str; 3]) = ("https://accounts.google.com", ["none", "consent", "select_account"]);

/// The metadata of a provider (OpenID Connect Discovery, section 3).
#[derive(Default, Deserialize)]
pub(super) struct Metadata {
    pub issuer: String,
    pub authorization_endpoint: String,
    pub token_endpoint: String,
    /// Without a userinfo endpoint, the ID token has all claims.
    pub userinfo_endpoint: Option<String>,
    /// Empty for a plain OAuth 2.0 provider.
    pub jwks_uri: String,
    /// The values of `prompt` that the provider supports; `None` if its metadata do not list them.
    pub prompt_values_supported: Option<Vec<String>>,
    pub scopes_supported: Option<Vec<String>>,
    pub token_endpoint_auth_methods_supported: Option<Vec<String>>,
    /// Whether the provider sends `iss` in each authorization response (RFC 9207).
    #[serde(default)]
    pub authorization_response_iss_parameter_supported: bool,
}

impl Metadata {
    /// The metadata of a provider, cached as long as the provider allows. An expired copy is not used, so that users
    /// are not sent to a provider that is down.
    pub fn current(on: &Context<'_>, upstream: &Upstream) -> Result<Metadata, EarlyExit<UpstreamFault>> {
        Metadata::load(on, upstream, false)
    }

    /// The metadata with which to complete a sign-in, even if they cannot be refreshed.
    pub(crate) fn last_known(on: &Context<'_>, upstream: &Upstream) -> Result<Metadata, EarlyExit<UpstreamFault>> {
        Metadata::load(on, upstream, true)
    }

    fn load(
        on: &Context<'_>,
        upstream: &Upstream,
        accepts_stale: bool,
    ) -> Result<Metadata, EarlyExit<UpstreamFault>> {
        let call = || UpstreamRequest { accepts_stale, ..UpstreamRequest::read(Metadata::discovery_url(upstream)) };
        match Metadata::from_config(upstream) {
            Some(metadata) => Ok(metadata),
            None => Ok(Metadata::parse(upstream, fetch(on, call())?)?),
        }
    }

    /// The metadata that follow from the configuration; `None` if they have to be discovered.
    pub(crate) fn from_config(upstream: &Upstream) -> Option<Metadata> {
        match upstream.protocol {
            UpstreamProtocol::OpenId => None,
            UpstreamProtocol::GitHub => Some(github::metadata(upstream)),
            UpstreamProtocol::OAuth2 => Some(Metadata {
                issuer: upstream.issuer.clone(),
                authorization_endpoint: upstream.authorization_endpoint.clone(),
                token_endpoint: upstream.token_endpoint.clone(),
                userinfo_endpoint: Some(upstream.userinfo_endpoint.clone()),
                prompt_values_supported: Some(Vec::new()),
                ..Metadata::default()
            }),
        }
    }

    pub fn discovery_url(upstream: &Upstream) -> String {
        format!("{}/.well-known/openid-configuration", upstream.issuer.trim_end_matches('/'))
    }

    /// Parses and validates a discovery document.
    pub fn parse(upstream: &Upstream, text: &str) -> Result<Metadata, UpstreamFault> {
        let mut metadata: Metadata = serde_json::from_str(text)
            .map_err(|_| UpstreamFault::Untrue("the discovery document is malformed or incomplete"))?;
        // The shared endpoints of Entra ID publish this placeholder, which matches the issuer of no token.
        if metadata.issuer.contains("{tenantid}") {
            return Err(UpstreamFault::Untrue(
                "the issuer URL is multi-tenant; configure the URL that contains your tenant ID",
            ));
        }
        // The two must be identical (OpenID Connect Discovery, section 4.3).
        if metadata.issuer != upstream.issuer {
            return Err(UpstreamFault::Untrue(explained!(
                "the issuer in the discovery document does not match the configured issuer URL",
                NearMiss::between(&upstream.issuer, &metadata.issuer)
            )));
        }
        if upstream.skips_userinfo {
            metadata.userinfo_endpoint = None;
        }
        let Metadata { authorization_endpoint, token_endpoint, userinfo_endpoint, jwks_uri, .. } = &metadata;
        let endpoints = [authorization_endpoint, token_endpoint, jwks_uri];
        let are_secure = endpoints.into_iter().chain(userinfo_endpoint).all(|url| upstream.allows_endpoint(url));
        match are_secure {
            true => Ok(metadata),
            false => Err(UpstreamFault::Untrue("an endpoint in the discovery document does not use HTTPS")),
        }
    }

    /// Whether the provider supports this value of `prompt`.
    pub(crate) fn supports_prompt(&self, prompt: &str) -> bool {
        match &self.prompt_values_supported {
            Some(values) => values.iter().any(|value| value == prompt),
            None => self.issuer != GOOGLE_PROMPTS.0 || GOOGLE_PROMPTS.1.contains(&prompt),
        }
    }

    /// The scopes to request. Many providers send groups only for the scope `groups`, and others reject that scope.
    pub(crate) fn scopes_to_request<'a>(&self, upstream: &'a Upstream) -> Vec<&'a str> {
        let mut scopes: Vec<&str> = upstream.scopes.iter().map(String::as_str).collect();
        match upstream.protocol {
            UpstreamProtocol::OpenId if scopes.is_empty() => {
                scopes.extend(["openid", "profile", "email"]);
                scopes.extend(
                    (upstream.uses_groups() && list_contains(&self.scopes_supported, "groups")).then_some("groups"),
                );
            }
            // Without this scope, the provider would issue no ID token.
            UpstreamProtocol::OpenId if !scopes.contains(&"openid") => scopes.insert(0, "openid"),
            UpstreamProtocol::GitHub if scopes.is_empty() => {
                scopes.push(github::EMAIL_SCOPE);
                scopes.extend(upstream.uses_groups().then_some("read:org"));
            }
            UpstreamProtocol::OpenId | UpstreamProtocol::OAuth2 | UpstreamProtocol::GitHub => {}
        }
        scopes
    }

    /// How to send the client secret. `client_secret_basic` is the default of the standard (RFC 8414, section 2).
    pub fn auth_method(&self, upstream: &Upstream) -> UpstreamAuthMethod {
        let supports = |method| list_contains(&self.token_endpoint_auth_methods_supported, method);
        let requires_post = supports("client_secret_post") && !supports("client_secret_basic");
        let advertised = if requires_post { UpstreamAuthMethod::SecretPost } else { UpstreamAuthMethod::SecretBasic };
        upstream.auth_method.unwrap_or(advertised)
    }
}

fn list_contains(values: &Option<Vec<String>>, wanted: &str) -> bool {
    values.iter().flatten().any(|value| value == wanted)
}
