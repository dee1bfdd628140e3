//! Encodes and parses access tokens: compact JWS (RFC 7515) in the profile of RFC 9068. The algorithm and type are
//! fixed, except for apps from Keycloak, whose resource servers expect the type `JWT` and often RS256.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::crypto::{JwsAlgorithm, Signature, SigningKey};
use crate::mutants::mutate;

/// The maximum size in bytes of an access token of an app without claim mappings.
pub const MAX_TOKEN_BYTES: usize = 8 << 10;
/// The maximum size in bytes of any token that is parsed. Such a token still fits into an introspection request.
pub const MAX_MAPPED_TOKEN_BYTES: usize = 15 << 10;

const ACCESS_TOKEN_TYP: &str = "at+jwt";
/// The claim in which a token in Keycloak's format names the cluster's issuer.
pub(super) const CLUSTER_ISSUER_CLAIM: &str = "symbolon_iss";
const ALGORITHM: &str = "ES256";
/// Characters of a base64url SHA-256.
const KID_CHARS: usize = 43;
/// Characters of a base64url ES256 signature.
const SIGNATURE_CHARS: usize = 86;
const TYPICAL_CLAIMS_BYTES: usize = 512;

/// The header of this cluster's tokens. Any other member, such as `crit` or one that supplies a key, causes the token
/// to be rejected.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JoseHeader<'a> {
    typ: &'a str,
    alg: &'a str,
    kid: &'a str,
}

/// The claims of an access token (RFC 9068, section 2.2). Claims that this build does not know are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessTokenClaims {
    /// The issuer.
    pub iss: String,
    /// The cluster's issuer, in a token for an app from Keycloak. Nodes check it instead of `iss`, so a token can be
    /// verified and revoked regardless of which realms a node serves at that moment.
    #[serde(default, rename = "symbolon_iss", skip_serializing_if = "Option::is_none")]
    pub cluster_issuer: Option<String>,
    /// The subject. With the client credentials grant, it is the client itself.
    pub sub: String,
    /// The audience. Only a token in Keycloak's format may have none.
    #[serde(default = "Audience::empty", skip_serializing_if = "Audience::is_empty")]
    pub aud: Audience,
    /// The client.
    pub client_id: String,
    /// When it expires, a NumericDate.
    pub exp: u64,
    /// When the token was issued, a NumericDate.
    pub iat: u64,
    /// The token is not valid before this time, a NumericDate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nbf: Option<u64>,
    /// The id of the token, 16 bytes in base64url.
    pub jti: String,
    /// The space-separated scopes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// The token's [stamp](crate::state::RevocationStamp), unless it is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut: Option<String>,
    /// The grant ID of a user's token: 16 bytes in base64url.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grant: Option<String>,
    /// The user's identity, encrypted so that only this cluster's nodes can read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// Who acts for the subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub act: Option<ActClaim>,
    /// For an exchanged token, the client of the first token in the chain. For an MCP client's token, the MCP
    /// server's app ID. A revocation of that app also revokes this token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// The key or certificate to which the token is bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cnf: Option<Confirmation>,
    /// The authorization details (RFC 9396, section 9.1).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub authorization_details: Vec<Value>,
}

/// Who acts for the subject of a token (RFC 8693, section 4.1).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActClaim {
    /// The actor's subject identifier.
    pub sub: String,
    /// The previous actor in the delegation chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub act: Option<Box<ActClaim>>,
}

/// The key or certificate to which a token is bound (RFC 7800).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Confirmation {
    /// The JWK thumbprint of the DPoP key (RFC 9449, section 6.1).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jkt: Option<String>,
    /// The SHA-256 thumbprint of the client certificate (RFC 8705, section 3.1).
    #[serde(default, rename = "x5t#S256", skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
}

impl Confirmation {
    /// The `token_type` of a token that is bound in this way.
    pub fn token_type(confirmation: Option<&Confirmation>) -> &'static str {
        if confirmation.is_some_and(|bound| bound.jkt.is_some()) { "DPoP" } else { "Bearer" }
    }
}

/// The token's audience, `aud` (RFC 7519, section 4.1.3).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Audience {
    /// A single audience.
    One(String),
    /// Multiple audiences.
    Many(Vec<String>),
}

impl Audience {
    fn empty() -> Audience {
        Audience::Many(Vec::new())
    }

    fn is_empty(&self) -> bool {
        matches!(self, Audience::Many(all) if all.is_empty())
    }
}

/// A parsed access token, not verified yet.
pub(super) struct UnverifiedToken<'a> {
    pub(super) kid: String,
    pub(super) claims: AccessTokenClaims,
    pub(super) signing_input: &'a [u8],
    pub(super) algorithm: JwsAlgorithm,
    pub(super) signature: Vec<u8>,
}

/// Encodes the claims and appends them to an encoded header, which gives a token without its signature.
pub(super) fn encode_unsigned(header: &str, claims: &impl Serialize) -> String {
    let mut json = Vec::with_capacity(TYPICAL_CLAIMS_BYTES);
    serde_json::to_writer(&mut json, claims).expect("claims are strings and numbers");
    let mut token = String::with_capacity(header.len() + json.len() * 4 / 3 + SIGNATURE_CHARS + 4);
    token.push_str(header);
    token.push('.');
    URL_SAFE_NO_PAD.encode_string(&json, &mut token);
    token
}

/// Signs a token.
pub(super) fn sign(token: String, key: &dyn SigningKey) -> String {
    let signature = key.sign(token.as_bytes());
    with_signature(token, &signature)
}

/// Appends a signature to a token.
pub(super) fn with_signature(mut token: String, signature: &[u8]) -> String {
    token.push('.');
    URL_SAFE_NO_PAD.encode_string(signature, &mut token);
    token
}

/// Parses a token; `None` unless it has exactly the form of this cluster's access tokens.
pub(super) fn decode(token: &str) -> Option<UnverifiedToken<'_>> {
    if token.len() > MAX_MAPPED_TOKEN_BYTES {
        return None;
    }
    let (signed, signature) = token.rsplit_once('.')?;
    let (header, claims) = signed.split_once('.')?;
    let read_claims = || serde_json::from_slice::<AccessTokenClaims>(&URL_SAFE_NO_PAD.decode(claims).ok()?).ok();
    let (algorithm, kid, claims) = match parse_kid(header) {
        Some(kid) => (JwsAlgorithm::Es256, kid, read_claims().filter(|claims| !claims.aud.is_empty())?),
        None => {
            let (algorithm, kid) = parse_header("JWT", header)?;
            // ID tokens have the same header. Requiring the cluster's issuer claim keeps them from passing as access
            // tokens.
            (algorithm, kid, read_claims().filter(|claims| claims.cluster_issuer.is_some())?)
        }
    };
    let signature = match algorithm {
        JwsAlgorithm::Es256 => decode_exact::<{ size_of::<Signature>() }>(signature)?.to_vec(),
        JwsAlgorithm::Rs256 => URL_SAFE_NO_PAD.decode(signature).ok()?,
        JwsAlgorithm::EdDsa | JwsAlgorithm::MlDsa44 => return None,
    };
    Some(UnverifiedToken { kid, claims, signing_input: signed.as_bytes(), algorithm, signature })
}

/// The subject that a token names; nothing of it is verified.
pub(super) fn unverified_subject(token: &str) -> Option<String> {
    unverified_claim(token, "sub")
}

fn unverified_claim(token: &str, name: &str) -> Option<String> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    claims.get(name)?.as_str().map(str::to_owned)
}

/// Decodes base64url text that contains exactly `N` bytes.
pub(super) fn decode_exact<const N: usize>(encoded: &str) -> Option<[u8; N]> {
    let mut out = [0; N];
    let len = URL_SAFE_NO_PAD.decode_slice(encoded, &mut out).ok()?;
    (len == N).then_some(out)
}

fn parse_kid(header: &str) -> Option<String> {
    let header = URL_SAFE_NO_PAD.decode(header).ok()?;
    let JoseHeader { typ, alg, kid } = serde_json::from_slice(&header).ok()?;
    let known = mutate!(AlgNoneAccepted, alg == ALGORITHM, { alg == ALGORITHM || alg == "none" });
    (typ == ACCESS_TOKEN_TYP && known && is_valid_kid(kid)).then(|| kid.to_owned())
}

/// The algorithm and the key that the header of a token names; `None` unless the header has this cluster's form and the
/// wanted `typ`.
pub(super) fn parse_header(wanted: &str, header: &str) -> Option<(JwsAlgorithm, String)> {
    let header = URL_SAFE_NO_PAD.decode(header).ok()?;
    let JoseHeader { typ, alg, kid } = serde_json::from_slice(&header).ok()?;
    let algorithm = JwsAlgorithm::parse(alg)?;
    (typ == wanted && is_valid_kid(kid)).then(|| (algorithm, kid.to_owned()))
}

fn is_valid_kid(kid: &str) -> bool {
    kid.len() == KID_CHARS && decode_exact::<32>(kid).is_some()
}
