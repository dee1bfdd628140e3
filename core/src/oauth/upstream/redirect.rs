//! Builds the redirect that starts a sign-in at an upstream provider.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use zeroize::Zeroizing;

use super::{Metadata, UpstreamLogin, find_provider, hash, redirect_uri};
use crate::config::{Upstream, UpstreamProtocol};
use crate::login::{Session, UpstreamFault};
use crate::oauth::authorize::{Reauthentication, pkce_challenge};
use crate::oauth::sealed::{self, PayloadKind};
use crate::request::{Context, Decision, DecisionResult, EarlyExit};
use crate::state::Activity;
use crate::uri;

/// The URL length that every provider accepts. Entra ID refuses URLs of some 2,000 characters (AADSTS90015).
const MAX_URL_CHARS: usize = 1500;
/// The maximum length of the cookie's value. Browsers store 4,096 bytes, including the name and attributes (RFC 6265,
/// section 6.1).
const MAX_COOKIE_CHARS: usize = 3800;

/// Starts a sign-in at an upstream provider.
#[derive(Debug)]
pub struct StartUpstreamSignIn {
    /// The provider, by its name in the configuration.
    pub upstream: String,
    /// The query string of the request to resume after the sign-in.
    pub request: String,
    /// The session of a user who wants to link the upstream account to their own. The session has to be fresh, as for
    /// any new way to sign in.
    pub ties: Option<Session>,
}

/// A redirect to an upstream provider.
pub struct UpstreamRedirect {
    /// The URL of the authorization request.
    pub address: String,
    /// The cookie that binds the callback to this browser.
    pub cookie: Zeroizing<String>,
}

impl Decision for StartUpstreamSignIn {
    type Value = UpstreamRedirect;
    type Fault = UpstreamFault;

    const NAME: &'static str = "leave_for_upstream";

    fn subject(&self) -> String {
        self.upstream.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<UpstreamRedirect, UpstreamFault> {
        Ok((self.build_redirect(on)?, Vec::new()))
    }
}

impl StartUpstreamSignIn {
    fn build_redirect(&self, on: &Context<'_>) -> Result<UpstreamRedirect, EarlyExit<UpstreamFault>> {
        let upstream = find_provider(on.state, &self.upstream)?;
        if self.ties.as_ref().is_some_and(|session| !session.may_change(on.state, on.now.wall)) {
            return Err(UpstreamFault::TooLate.into());
        }
        let fresh =
            Reauthentication::read(on, &self.request).map_err(|stop| stop.map(|()| UpstreamFault::Damaged))?;
        let metadata = Metadata::current(on, upstream)?;
        let cookie = Zeroizing::new(URL_SAFE_NO_PAD.encode(*on.crypto.bytes::<32>()));
        let flow = UpstreamLogin {
            upstream: upstream.name.clone(),
            resume_query: self.request.clone(),
            verifier: *on.crypto.bytes(),
            cookie_hash: hash(&cookie),
            started_at: on.now.wall,
            requires_login: fresh.prompt.contains(&"login"),
            max_age_s: fresh.max_age_s,
            link_session: self.ties.as_ref().map(|session| session.sid.to_vec()).unwrap_or_default(),
        };
        let signer = on.state.signer.as_ref().filter(|_| on.state.may(Activity::Issue(on.now)));
        let signer = signer.ok_or(UpstreamFault::NotReady)?;
        let sealed = sealed::seal(on, PayloadKind::UpstreamLogin, signer, &flow).ok_or(UpstreamFault::Damaged)?;
        let address = |state: &str| authorization_url(on, upstream, &metadata, &flow, state, &fresh);
        let usual = address(&sealed);
        // The sign-in travels in `state`, which keeps the cookie small, unless the URL would be too long for some providers.
        if usual.len() > MAX_URL_CHARS && cookie.len() + 1 + sealed.len() <= MAX_COOKIE_CHARS {
            let address = address(&flow.nonce());
            return Ok(UpstreamRedirect { address, cookie: Zeroizing::new(format!("{}.{sealed}", *cookie)) });
        }
        Ok(UpstreamRedirect { address: usual, cookie })
    }
}

/// Builds the URL of the authorization request.
fn authorization_url(
    on: &Context<'_>,
    upstream: &Upstream,
    metadata: &Metadata,
    flow: &UpstreamLogin,
    state: &str,
    fresh: &Reauthentication,
) -> String {
    let mut query = vec![
        ("response_type", "code".to_owned()),
        ("client_id", upstream.client_id.clone()),
        ("redirect_uri", redirect_uri(on.state, upstream)),
        ("state", state.to_owned()),
    ];
    let scopes = metadata.scopes_to_request(upstream);
    query.extend((!scopes.is_empty()).then(|| ("scope", scopes.join(" "))));
    query.extend(upstream.uses_form_post.then(|| ("response_mode", "form_post".to_owned())));
    if !upstream.skips_pkce {
        query.push(("code_challenge", pkce_challenge(&flow.pkce_verifier())));
        query.push(("code_challenge_method", "S256".to_owned()));
    }
    if upstream.protocol == UpstreamProtocol::OpenId {
        query.push(("nonce", flow.nonce()));
        query.extend(fresh.max_age_s.map(|age_s| ("max_age", age_s.to_string())));
    }
    let prompt = prompt_values(metadata, fresh);
    query.extend((!prompt.is_empty()).then(|| ("prompt", prompt.join(" "))));
    let query = serde_urlencoded::to_string(query).expect("pairs of strings make a query");
    uri::with_query(&metadata.authorization_endpoint, &query)
}

/// Returns the `prompt` values to send. An unsupported value falls back to `select_account`.
fn prompt_values(metadata: &Metadata, fresh: &Reauthentication) -> Vec<&'static str> {
    let requested =
        fresh.prompt.iter().map(|&prompt| if metadata.supports_prompt(prompt) { prompt } else { "select_account" });
    let mut prompt: Vec<&str> = requested.filter(|prompt| metadata.supports_prompt(prompt)).collect();
    prompt.dedup();
    // Entra ID lists no supported values, and rejects more than one (AADSTS90023). `login` comes first.
    if metadata.prompt_values_supported.is_none() {
        prompt.truncate(1);
    }
    prompt
}

/// Prints neither the address nor the cookie: both carry secrets.
impl std::fmt::Debug for UpstreamRedirect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("UpstreamRedirect")
    }
}
