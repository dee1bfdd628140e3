//! Signs and verifies the JWTs that clients verify themselves: ID tokens, signed userinfo responses and logout
//! tokens. Request handling chooses the key and the claims. The caller signs afterwards, because signing can be slow.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Serialize;
use serde_json::Value;

use super::OAuthError;
use super::jwt::{self, MAX_MAPPED_TOKEN_BYTES};
use super::verify::{TokenError, is_key_retired};
use crate::crypto::JwsAlgorithm;
use crate::keys::thumbprint;
use crate::request::Context;
use crate::state::{Client, JwsSigner, View};
use crate::time::Wall;

/// A token without its signature.
pub struct UnsignedJwt {
    signing_input: String,
    signer: JwsSigner,
}

impl JwsSigner {
    /// Builds an unsigned token. `typ` distinguishes kinds of tokens (RFC 8725, section 3.11), and is `JWT` for ID
    /// tokens.
    pub fn build_jwt(&self, typ: &str, claims: &impl Serialize) -> UnsignedJwt {
        let header = format!(r#"{{"typ":"{typ}","alg":"{}","kid":"{}"}}"#, self.algorithm.name(), self.kid);
        UnsignedJwt {
            signing_input: jwt::encode_unsigned(&URL_SAFE_NO_PAD.encode(header), claims),
            signer: self.clone(),
        }
    }
}

/// The algorithm that a client chose for the JWTs that it verifies itself. RS256 is ignored with `fapi2` (FAPI 2.0 Security Profile, section 5.4).
pub(super) fn client_signing_alg<'a>(client: &Client, named: &'a Option<String>) -> Option<&'a str> {
    let is_allowed = |name: &&str| client.fapi2 != Some(true) || *name != JwsAlgorithm::Rs256.name();
    named.as_deref().filter(is_allowed)
}

/// The key for JWTs that a client verifies itself, by the algorithm in its profile; ES256 if that names none.
pub(super) fn signer_for(view: &View, wanted: Option<&str>) -> Result<JwsSigner, OAuthError> {
    let name = wanted.unwrap_or(JwsAlgorithm::Es256.name());
    let signer = JwsAlgorithm::parse(name).and_then(|algorithm| view.jws_signer(algorithm));
    signer.ok_or_else(|| {
        OAuthError::temporarily_unavailable(&format!("this node has no active signing key for {name}"))
    })
}

impl UnsignedJwt {
    /// Whether signing is slow enough that concurrent signatures must be limited.
    pub fn is_slow(&self) -> bool {
        self.signer.algorithm.is_slow()
    }

    /// Signs the token.
    pub fn sign(self) -> String {
        let UnsignedJwt { signing_input: signed, signer } = self;
        let signature = signer.key.sign(signed.as_bytes());
        jwt::with_signature(signed, &signature)
    }
}

impl View {
    /// Verifies a token of this `typ` that a node signed for a client, and returns its claims. A key is still
    /// accepted for one day after it stops signing, until its last access token has expired. The caller checks all
    /// claims, including the expiry.
    ///
    /// # Errors
    /// Why the token is refused. After [`TokenError::UnknownKey`] a peer may have the key.
    pub fn verify_jws(&self, typ: &str, token: &str, now: Wall) -> Result<Value, TokenError> {
        let ParsedJwt { algorithm, kid, claims, signing_input: signed, signature } =
            ParsedJwt::parse(typ, token).ok_or(TokenError::Malformed)?;
        let issuer = claims.get("iss").and_then(Value::as_str).unwrap_or_default();
        if issuer != self.config.issuer && !self.realm_issuers().any(|realm| realm == issuer) {
            return Err(TokenError::ForeignIssuer);
        }
        if self.key_is_withdrawn(&kid) {
            return Err(TokenError::WithdrawnKey);
        }
        let Some(key) = self.token_keys.get(kid.as_str()) else { return Err(TokenError::UnknownKey(kid)) };
        if is_key_retired(self, key.published.stage, now) {
            return Err(TokenError::RetiredKey);
        }
        if key.verify(algorithm, signed, &signature) { Ok(claims) } else { Err(TokenError::BadSignature) }
    }
}

/// The claims of an ID token that is presented as a hint. Unlike [`View::verify_jws`], this accepts a retired key for
/// as long as a session of its time can last. A hint grants no access, and the caller checks all claims.
pub(super) fn verify_id_token_hint(on: &Context<'_>, token: &str) -> Result<Value, TokenError> {
    let (view, now) = (on.state, on.now.wall);
    let error = match view.verify_jws("JWT", token, now) {
        Err(error @ (TokenError::RetiredKey | TokenError::UnknownKey(_))) => error,
        // A withdrawn key may be compromised, so it is not trusted even for a hint.
        Err(error @ TokenError::WithdrawnKey) => return Err(error),
        verdict => return verdict,
    };
    let ParsedJwt { algorithm, kid, claims, signing_input: signed, signature } =
        ParsedJwt::parse("JWT", token).ok_or(TokenError::Malformed)?;
    // A key ID is its key's thumbprint, so this check prevents a stored key from standing in for another.
    let public = view.retired_key(&kid, now).filter(|public| thumbprint(public) == kid).ok_or(error)?;
    let verifier = on.crypto.jws_verifier(&public).filter(|_| public.algorithm() == algorithm);
    if verifier.is_some_and(|key| key.verify(signed, &signature)) {
        Ok(claims)
    } else {
        Err(TokenError::BadSignature)
    }
}

/// A parsed JWT, not verified yet.
struct ParsedJwt<'a> {
    algorithm: JwsAlgorithm,
    kid: String,
    claims: Value,
    signing_input: &'a [u8],
    signature: Vec<u8>,
}

impl ParsedJwt<'_> {
    /// Parses a JWT; `None` unless it has exactly the form of this cluster's tokens.
    fn parse<'a>(typ: &str, token: &'a str) -> Option<ParsedJwt<'a>> {
        let token = Some(token).filter(|token| token.len() <= MAX_MAPPED_TOKEN_BYTES)?;
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let (algorithm, kid) = jwt::parse_header(typ, header)?;
        let claims: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(claims).ok()?).ok()?;
        // An access token in Keycloak's format has the header of an ID token.
        if claims.get("client_id").is_some() && claims.get(jwt::CLUSTER_ISSUER_CLAIM).is_some() {
            return None;
        }
        let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
        Some(ParsedJwt { algorithm, kid, claims, signing_input: signed.as_bytes(), signature })
    }
}

impl std::fmt::Debug for UnsignedJwt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UnsignedJwt").field("signer", &self.signer).finish_non_exhaustive()
    }
}
