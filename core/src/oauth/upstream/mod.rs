//! Sign-in at an upstream OpenID provider, with this server as the client (OpenID Connect Core, section 3.1). The
//! flow's state is encrypted in the `state` parameter or in a cookie, so any node can handle the callback. The cookie
//! binds the flow to the browser. No request is retried: a failure ends the sign-in.
//!
//! Plain OAuth 2.0 providers use the same flow. They issue no ID token, so their sign-ins never count as fresh.

mod callback;
mod github;
mod id_token;
mod metadata;
mod probe;
mod redirect;
mod refusal;
mod userinfo;

pub use callback::{UpstreamCallback, UpstreamCallbackResult};
pub use probe::{ProbeResponse, ProbeStep, probe_upstream};
pub use redirect::{StartUpstreamSignIn, UpstreamRedirect};
pub use refusal::ProviderRefusal;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use self::metadata::Metadata;
use super::authorize::hash;
use crate::config::Upstream;
use crate::login::UpstreamFault;
use crate::request::{Context, EarlyExit, UpstreamRequest, Work};
use crate::state::View;
use crate::time::Wall;

/// The maximum duration of a sign-in at a provider.
const FLOW_TTL_MS: u64 = 3600 * 1000;
/// The tolerated clock skew between a provider and this node.
const MAX_CLOCK_SKEW_S: u64 = 60;

/// The state of an upstream sign-in, stored in the `state` parameter or the cookie.
#[derive(Encode, Decode)]
struct UpstreamLogin {
    /// The provider, by its name in the configuration.
    #[n(0)]
    upstream: String,
    /// The query string of the request to resume after the sign-in.
    #[n(1)]
    resume_query: String,
    /// The PKCE code verifier (RFC 7636).
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    verifier: [u8; 32],
    /// The hash of the browser's cookie.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    cookie_hash: [u8; 32],
    #[n(4)]
    started_at: Wall,
    /// Whether the user must authenticate again (`prompt=login`).
    #[n(5)]
    requires_login: bool,
    #[n(6)]
    max_age_s: Option<u64>,
    /// The session of a user who wants to link the upstream account to their own; empty for a plain sign-in.
    #[n(7)]
    #[cbor(with = "minicbor::bytes")]
    link_session: Vec<u8>,
}

impl UpstreamLogin {
    /// The nonce of the ID token: the hash of the browser's cookie, in 43 characters. It binds the token to this browser.
    fn nonce(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.cookie_hash)
    }

    fn pkce_verifier(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.verifier)
    }

    /// Whether the user continues to one of this server's pages rather than to an app.
    fn returns_to_own_page(&self) -> bool {
        self.resume_query.starts_with("to=")
    }
}

/// The provider's response to a call. If the call was not made yet, the decision stops and asks for it.
fn fetch<'a>(on: &Context<'a>, call: UpstreamRequest) -> Result<&'a str, EarlyExit<UpstreamFault>> {
    match on.known.provider_response(&call.address) {
        Some((Some(text), _)) => Ok(text),
        Some((None, _)) => Err(UpstreamFault::Unreachable.into()),
        None => Err(EarlyExit::Work(Work::Call(call))),
    }
}

fn bearer_request(access_token: &str, address: &str) -> UpstreamRequest {
    let authorization = Some(Zeroizing::new(format!("Bearer {access_token}")));
    UpstreamRequest { address: address.to_owned(), authorization, form: None, anew: true, accepts_stale: false }
}

fn parse_object(text: &str) -> Result<Map<String, Value>, UpstreamFault> {
    serde_json::from_str(text).map_err(|_| UpstreamFault::Untrue("the response is not a JSON object"))
}

fn find_provider<'a>(state: &'a View, name: &str) -> Result<&'a Upstream, UpstreamFault> {
    state.upstreams().find(|upstream| upstream.name == name).ok_or(UpstreamFault::Unknown)
}

/// The callback URL, which is the same on every node.
fn redirect_uri(state: &View, upstream: &Upstream) -> String {
    format!("{}/ui/upstream/{}/back", state.config.issuer.trim_end_matches('/'), upstream.name)
}
