//! Signing in at another OpenID provider, where this server is a client (OpenID Connect Core, section 3.1). The browser
//! carries all that is needed on the way back, sealed in `state` or in its cookie, so any node can continue the
//! sign-in; the cookie ties it to this browser. No call is retried: a failure ends the sign-in.

mod come_back;
mod id_token;
mod leave;

pub use come_back::{ComeBack, Returned};
pub use leave::{LeaveFor, Left};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use serde::Deserialize;

use super::authorize::hash;
use super::near_miss::{NearMiss, explained};
use crate::ask::{Call, Context, Stop, Work};
use crate::config::Upstream;
use crate::login::UpstreamFault;
use crate::state::View;
use crate::time::Wall;

/// A sign-in at a provider may take this long.
const JOURNEY_MS: u64 = 3600 * 1000;
/// Clocks of providers may differ by this much from ours.
const LEEWAY_S: u64 = 60;
/// Google and the values of `prompt` that it supports. It refuses all others, `login` too, and its metadata do not list them.
const GOOGLE: (&str, [&str; 3]) = ("https://accounts.google.com", ["none", "consent", "select_account"]);

/// A sign-in at an upstream provider, as `state` or the cookie carries it.
#[derive(Encode, Decode)]
struct Journey {
    /// The provider, by its name in the configuration.
    #[n(0)]
    upstream: String,
    /// The query of the request with which the person goes on afterwards.
    #[n(1)]
    request: String,
    /// The PKCE code verifier (RFC 7636).
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    verifier: [u8; 32],
    /// The hash of the browser's cookie.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    browser: [u8; 32],
    #[n(4)]
    begun: Wall,
    /// Whether the person has to authenticate anew.
    #[n(5)]
    must_ask: bool,
    #[n(6)]
    max_age_s: Option<u64>,
    /// The session of a user who wants to link the upstream account to their own; empty for a plain sign-in.
    #[n(7)]
    #[cbor(with = "minicbor::bytes")]
    ties: Vec<u8>,
}

impl Journey {
    /// The nonce of the ID token: the hash of the browser's cookie, in 43 characters. It binds the token to this browser.
    fn nonce(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.browser)
    }

    fn verifier(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.verifier)
    }

    /// Whether the person continues to a page of this server, and not to an app.
    fn leads_to_us(&self) -> bool {
        self.request.starts_with("to=")
    }
}

/// The metadata of a provider (OpenID Connect Discovery, section 3).
#[derive(Deserialize)]
struct Metadata {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    /// Without a userinfo endpoint, the ID token has all claims.
    userinfo_endpoint: Option<String>,
    jwks_uri: String,
    /// The values of `prompt` that the provider supports; `None` if its metadata do not list them.
    prompt_values_supported: Option<Vec<String>>,
    /// Whether the provider sends `iss` in each authorization response (RFC 9207).
    #[serde(default)]
    authorization_response_iss_parameter_supported: bool,
}

impl Metadata {
    /// The metadata of a provider, cached as long as the provider allows.
    fn of(on: &Context<'_>, upstream: &Upstream) -> Result<Metadata, Stop<UpstreamFault>> {
        let address = format!("{}/.well-known/openid-configuration", upstream.issuer.trim_end_matches('/'));
        let text = asked(on, Call::read(address))?;
        let metadata: Metadata = serde_json::from_str(text)
            .map_err(|_| UpstreamFault::Untrue("the discovery document is malformed or incomplete"))?;
        if metadata.issuer.contains("{tenantid}") {
            return Err(UpstreamFault::Untrue(
                "the issuer URL is multi-tenant; configure the URL that contains your tenant ID",
            )
            .into());
        }
        if metadata.issuer != upstream.issuer {
            return Err(UpstreamFault::Untrue(explained!(
                "the issuer in the discovery document does not match the configured issuer URL",
                NearMiss::between(&upstream.issuer, &metadata.issuer)
            ))
            .into());
        }
        let Metadata { authorization_endpoint, token_endpoint, userinfo_endpoint, jwks_uri, .. } = &metadata;
        let is_plain = upstream.issuer.starts_with("http://");
        let is_safe =
            |address: &String| address.starts_with("https://") || is_plain && address.starts_with("http://");
        let are_safe =
            [authorization_endpoint, token_endpoint, jwks_uri].into_iter().chain(userinfo_endpoint).all(is_safe);
        match are_safe {
            true => Ok(metadata),
            false => Err(UpstreamFault::Untrue("an endpoint in the discovery document does not use HTTPS").into()),
        }
    }

    /// Whether the provider supports this value of `prompt`.
    fn takes_prompt(&self, prompt: &str) -> bool {
        match &self.prompt_values_supported {
            Some(values) => values.iter().any(|value| value == prompt),
            None => self.issuer != GOOGLE.0 || GOOGLE.1.contains(&prompt),
        }
    }
}

/// The provider's response to a call. If the call was not made yet, the decision stops and asks for it.
fn asked<'a>(on: &Context<'a>, call: Call) -> Result<&'a str, Stop<UpstreamFault>> {
    match on.known.called(&call.address) {
        Some((Some(text), _)) => Ok(text),
        Some((None, _)) => Err(UpstreamFault::Unreachable.into()),
        None => Err(Stop::Work(Work::Call(call))),
    }
}

fn provider<'a>(state: &'a View, name: &str) -> Result<&'a Upstream, UpstreamFault> {
    state.config.upstreams.iter().find(|upstream| upstream.name == name).ok_or(UpstreamFault::Unknown)
}

/// Where the provider sends people back: the same on every node.
fn redirect_uri(state: &View, upstream: &Upstream) -> String {
    format!("{}/ui/upstream/{}/back", state.config.issuer.trim_end_matches('/'), upstream.name)
}
