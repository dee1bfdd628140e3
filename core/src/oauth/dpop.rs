//! DPoP (RFC 9449): a client signs each request with a key to which its tokens are bound, so a stolen token cannot be
//! used without that key.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::OAuthError;
use super::jose::{FAPI2_ALGORITHMS, Jws, thumbprint};
use super::near_miss::{NearMiss, explained};
use super::replay::ReplayCheck;
use super::sealed::{self, PayloadKind};
use crate::crypto::Crypto;
use crate::request::{Context, WorkResults};
use crate::state::{REALM_ENDPOINTS, View};
use crate::time::Now;
use crate::uri::dpop_target;

/// A DPoP proof is accepted for this long after its nonce was made.
const NONCE_TTL_S: u64 = 300;
/// Without a nonce, a DPoP proof is valid for this long before and after its `iat`.
const IAT_WINDOW_S: u64 = 60;
/// The maximum length of a proof's `jti`.
const MAX_JTI_BYTES: usize = 256;

/// A DPoP proof from a request, not verified yet.
#[derive(Debug)]
pub struct DpopProof {
    text: String,
    replay_check: ReplayCheck,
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
pub enum DpopError {
    /// The proof is invalid for the given reason.
    Invalid(&'static str),
    /// The proof's nonce is stale. The response carries a fresh one.
    StaleNonce,
    /// This node's replay cache is full.
    Full,
}

impl DpopProof {
    /// The value of a `DPoP` header.
    pub fn new(text: impl Into<String>) -> DpopProof {
        DpopProof { text: text.into(), replay_check: ReplayCheck::default() }
    }

    /// Verifies the proof for this request, and returns the thumbprint of its key.
    pub(super) fn verify(&self, on: &Context<'_>, target: &ProofTarget<'_>) -> Result<String, DpopError> {
        let invalid = DpopError::Invalid;
        let jws = Jws::parse(&self.text).filter(|jws| FAPI2_ALGORITHMS.contains(&jws.algorithm));
        let jws = jws.ok_or(invalid("expected a JWT signed with ES256, PS256 or EdDSA"))?;
        if jws.header.get("typ").and_then(Value::as_str) != Some("dpop+jwt") {
            return Err(invalid("the typ header must be dpop+jwt"));
        }
        let jti = jws.string_claim("jti").filter(|jti| !jti.is_empty() && jti.len() <= MAX_JTI_BYTES);
        let jti = jti.ok_or(invalid("jti is missing"))?;
        let htu = jws.string_claim("htu").and_then(dpop_target);
        // A client that uses mutual TLS calls the same endpoint at another origin.
        let origins = [&on.state.config.issuer].into_iter().chain(&on.state.config.certificates_at);
        let own =
            origins.filter_map(|origin| dpop_target(&format!("{}{}", origin.trim_end_matches('/'), target.path)));
        let is_alias = |issuer: String| {
            let mut aliases = REALM_ENDPOINTS.iter().filter(|endpoint| endpoint.native == target.path);
            htu.is_some() && aliases.any(|endpoint| dpop_target(&endpoint.url(&issuer)) == htu)
        };
        let is_own_url = own.clone().any(|own| Some(&own) == htu.as_ref()) || on.state.realm_issuers().any(is_alias);
        if jws.string_claim("htm") != Some(target.method) || !is_own_url {
            let near_miss = htu.filter(|_| !is_own_url).and_then(|htu| NearMiss::find_closest(own, &htu));
            return Err(invalid(explained!("htm and htu must match the request's method and URL", near_miss)));
        }
        let hash = |token: &str| URL_SAFE_NO_PAD.encode(Sha256::digest(token));
        if target.token.is_some_and(|token| jws.string_claim("ath") != Some(&hash(token))) {
            return Err(invalid("ath does not match the hash of the access token"));
        }
        let expiry = proof_expiry(on, &jws)?;
        let key = jws.header.get("jwk").filter(|key| jws.is_signed_with(on, key));
        let key = key
            .and_then(thumbprint)
            .ok_or(invalid("the signature cannot be verified with the key in the jwk header"))?;
        // The replay cache is updated last, so that invalid proofs do not fill it.
        match self.replay_check.is_first_use(on, &key, jti, expiry) {
            Ok(true) => Ok(key),
            Ok(false) => Err(invalid("it has already been used")),
            // A proof that cannot be recorded could be replayed, so it is rejected.
            Err(_) => Err(DpopError::Full),
        }
    }
}

/// Returns the expiry time of a proof that is valid now. It is based on the nonce's timestamp, which this cluster
/// set, or on the client's `iat` if there is no nonce.
fn proof_expiry(on: &Context<'_>, jws: &Jws<'_>) -> Result<u64, DpopError> {
    let now_s = on.now.wall.seconds();
    let iat = jws.date_claim("iat").flatten().ok_or(DpopError::Invalid("iat is missing"))?;
    let is_expired = jws.date_claim("exp").is_some_and(|expiry| expiry.is_none_or(|expiry| expiry <= now_s));
    let is_early = jws.date_claim("nbf").is_some_and(|nbf| nbf.is_none_or(|nbf| nbf > now_s + IAT_WINDOW_S));
    if is_expired || is_early {
        return Err(DpopError::Invalid("it has expired or is not yet valid (check exp and nbf)"));
    }
    let Some(nonce) = jws.claims.get("nonce") else {
        let is_recent = iat.abs_diff(now_s) <= IAT_WINDOW_S;
        return if is_recent {
            Ok(iat + IAT_WINDOW_S)
        } else {
            Err(DpopError::Invalid("iat must be within 60 seconds of the server's time"))
        };
    };
    // The nonce may come from a node whose clock is ahead of this one's.
    let drift_s = on.state.config.gossip.max_clock_drift.as_secs();
    let plaintext = nonce.as_str().and_then(|nonce| sealed::decrypt(on, PayloadKind::DpopNonce, nonce).ok());
    let issued = plaintext.and_then(|bytes| Some(u64::from_be_bytes(bytes.as_slice().try_into().ok()?)));
    match issued.filter(|issued| *issued <= now_s + drift_s && now_s <= issued + NONCE_TTL_S) {
        Some(issued) => Ok(issued + NONCE_TTL_S),
        None => Err(DpopError::StaleNonce),
    }
}

/// Creates a nonce for a client's next DPoP proofs, valid on every node. `None` while there is no key to encrypt it
/// with.
pub fn fresh_nonce(state: &View, now: Now, crypto: &Crypto) -> Option<String> {
    let on = Context::new(state, WorkResults::none(), now, crypto);
    sealed::encrypt(&on, PayloadKind::DpopNonce, &now.wall.seconds().to_be_bytes())
}

impl From<DpopError> for OAuthError {
    fn from(error: DpopError) -> OAuthError {
        match error {
            DpopError::Invalid(why) => {
                OAuthError::with_code("invalid_dpop_proof", &format!("invalid DPoP proof: {why}"))
            }
            DpopError::StaleNonce => {
                OAuthError::with_code("use_dpop_nonce", "retry with the nonce from the DPoP-Nonce header")
            }
            DpopError::Full => {
                OAuthError::temporarily_unavailable("this node's replay cache is full: try again later")
            }
        }
    }
}
