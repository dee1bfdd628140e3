//! Proofs of possession (RFC 9449): a client signs each request with a key, and its tokens are useless to anybody who
//! lacks that key.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::OAuthError;
use super::jose::{Jws, STRONG_ALGORITHMS, thumbprint};
use super::near_miss::{NearMiss, explained};
use super::once::Once;
use super::sealed::{self, SealedKind};
use crate::ask::{Context, Known};
use crate::crypto::Crypto;
use crate::state::{REALM_ENDPOINTS, View};
use crate::time::Now;
use crate::uri::dpop_target;

/// A DPoP proof is accepted for this long after its nonce was made.
const NONCE_AGE_S: u64 = 300;
/// Without a nonce, a DPoP proof is valid for this long before and after its `iat`.
const AGE_S: u64 = 60;
/// Bytes of its `jti`.
const MAX_NAME_BYTES: usize = 256;

/// A DPoP proof from a request, not verified yet.
#[derive(Debug)]
pub struct KeyProof {
    text: String,
    once: Once,
}

/// The HTTP request that a DPoP proof has to name.
pub(super) struct ProofTarget<'a> {
    pub method: &'a str,
    /// The path below the issuer.
    pub path: &'a str,
    /// The access token that comes with the DPoP proof.
    pub token: Option<&'a str>,
}

/// Why a DPoP proof is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BadProof {
    /// What is wrong with it.
    Invalid(&'static str),
    /// The proof's nonce is stale. The response carries a fresh one.
    StaleNonce,
    /// This node remembers too many proofs to accept another one.
    Full,
}

impl KeyProof {
    /// The value of a `DPoP` header.
    pub fn new(text: impl Into<String>) -> KeyProof {
        KeyProof { text: text.into(), once: Once::default() }
    }

    /// Verifies the proof for this request, and returns the thumbprint of its key.
    pub(super) fn key(&self, on: &Context<'_>, shown: &ProofTarget<'_>) -> Result<String, BadProof> {
        let wrong = BadProof::Invalid;
        let jws = Jws::read(&self.text).filter(|jws| STRONG_ALGORITHMS.contains(&jws.algorithm));
        let jws = jws.ok_or(wrong("expected a JWT signed with ES256, PS256 or EdDSA"))?;
        if jws.header.get("typ").and_then(Value::as_str) != Some("dpop+jwt") {
            return Err(wrong("the typ header must be dpop+jwt"));
        }
        let name = jws.text("jti").filter(|name| !name.is_empty() && name.len() <= MAX_NAME_BYTES);
        let name = name.ok_or(wrong("jti is missing"))?;
        let named = jws.text("htu").and_then(dpop_target);
        let origins = [&on.state.config.issuer].into_iter().chain(&on.state.config.certificates_at);
        let own =
            origins.filter_map(|origin| dpop_target(&format!("{}{}", origin.trim_end_matches('/'), shown.path)));
        let is_alias = |issuer: String| {
            let mut aliases = REALM_ENDPOINTS.iter().filter(|endpoint| endpoint.native == shown.path);
            named.is_some() && aliases.any(|endpoint| dpop_target(&endpoint.url(&issuer)) == named)
        };
        let is_here = own.clone().any(|own| Some(&own) == named.as_ref()) || on.state.realm_issuers().any(is_alias);
        if jws.text("htm") != Some(shown.method) || !is_here {
            let near_miss = named.filter(|_| !is_here).and_then(|named| NearMiss::among(own, &named));
            return Err(wrong(explained!("htm and htu must match the request's method and URL", near_miss)));
        }
        let hash = |token: &str| URL_SAFE_NO_PAD.encode(Sha256::digest(token));
        if shown.token.is_some_and(|token| jws.text("ath") != Some(&hash(token))) {
            return Err(wrong("ath does not match the hash of the access token"));
        }
        let ends = ends(on, &jws)?;
        let key = jws.header.get("jwk").filter(|key| jws.is_signed_with(on, key));
        let key = key
            .and_then(thumbprint)
            .ok_or(wrong("the signature cannot be verified with the key in the jwk header"))?;
        match self.once.is_first(on, &key, name, ends) {
            Ok(true) => Ok(key),
            Ok(false) => Err(wrong("it has already been used")),
            Err(_) => Err(BadProof::Full),
        }
    }
}

/// When a proof expires, if it is valid now. The time in its nonce counts, which a node of this cluster set; without a nonce, the `iat` of the
/// client.
fn ends(on: &Context<'_>, jws: &Jws<'_>) -> Result<u64, BadProof> {
    let now_s = on.now.wall.seconds();
    let made = jws.date("iat").flatten().ok_or(BadProof::Invalid("iat is missing"))?;
    let is_over = jws.date("exp").is_some_and(|ends| ends.is_none_or(|ends| ends <= now_s));
    let is_early = jws.date("nbf").is_some_and(|begins| begins.is_none_or(|begins| begins > now_s + AGE_S));
    if is_over || is_early {
        return Err(BadProof::Invalid("it has expired or is not yet valid (check exp and nbf)"));
    }
    let Some(nonce) = jws.claims.get("nonce") else {
        let is_now = made.abs_diff(now_s) <= AGE_S;
        return if is_now {
            Ok(made + AGE_S)
        } else {
            Err(BadProof::Invalid("iat must be within 60 seconds of the server's time"))
        };
    };
    let drift_s = on.state.config.gossip.max_clock_drift.as_secs();
    let opened = nonce.as_str().and_then(|nonce| sealed::decrypt(on, SealedKind::Nonce, nonce).ok());
    let dated = opened.and_then(|bytes| Some(u64::from_be_bytes(bytes.as_slice().try_into().ok()?)));
    match dated.filter(|dated| *dated <= now_s + drift_s && now_s <= dated + NONCE_AGE_S) {
        Some(dated) => Ok(dated + NONCE_AGE_S),
        None => Err(BadProof::StaleNonce),
    }
}

/// A nonce for the next DPoP proofs of a client, valid on every node. `None` while there is no key to seal it with.
pub fn fresh_nonce(state: &View, now: Now, crypto: &Crypto) -> Option<String> {
    let on = Context { state, known: &Known::default(), now, crypto };
    sealed::encrypt(&on, SealedKind::Nonce, &now.wall.seconds().to_be_bytes())
}

impl From<BadProof> for OAuthError {
    fn from(bad: BadProof) -> OAuthError {
        match bad {
            BadProof::Invalid(why) => OAuthError::of("invalid_dpop_proof", &format!("invalid DPoP proof: {why}")),
            BadProof::StaleNonce => {
                OAuthError::of("use_dpop_nonce", "retry with the nonce from the DPoP-Nonce header")
            }
            BadProof::Full => {
                OAuthError::temporarily_unavailable("this node's replay cache is full: try again later")
            }
        }
    }
}
