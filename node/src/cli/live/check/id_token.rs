//! Verifies an ID token as an app does: by the keys at `/jwks` (OpenID Connect Core, section 3.1.3.7).

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use symbolon_server::crypto::provider as crypto;

/// The claims that the app expects in an ID token.
pub(super) struct ExpectedClaims<'a> {
    pub(super) issuer: &'a str,
    pub(super) client: &'a str,
    pub(super) nonce: &'a str,
    pub(super) now_s: u64,
}

/// The subject of a token that is signed by one of these keys, and has the expected claims.
pub(super) fn subject(token: &str, keys: &Value, expected: &ExpectedClaims<'_>) -> Result<String, String> {
    let malformed = || "the ID token is malformed".to_owned();
    let (signed, signature) = token.rsplit_once('.').ok_or_else(malformed)?;
    let (header, claims) = signed.split_once('.').ok_or_else(malformed)?;
    let part = |text: &str| -> Option<Value> { serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok() };
    let (header, claims) = part(header).zip(part(claims)).ok_or_else(malformed)?;
    let keys = keys["keys"].as_array().ok_or("the key set is malformed")?;
    let key = keys.iter().find(|key| key["kid"] == header["kid"]);
    let key = key.ok_or("the key that signed the ID token is not in the key set")?;
    if !is_signed(key, signed, signature).ok_or("the ID token is not signed with ES256")? {
        return Err("the ID token's signature is invalid".into());
    }
    let wrong = |name: &str| Err(format!("the ID token has an unexpected {name} claim: {}", claims[name]));
    match () {
        () if claims["iss"] != expected.issuer => wrong("iss"),
        () if claims["aud"] != expected.client => wrong("aud"),
        () if claims["nonce"] != expected.nonce => wrong("nonce"),
        () if claims["exp"].as_u64().is_none_or(|exp| exp <= expected.now_s) => wrong("exp"),
        () => claims["sub"].as_str().map(str::to_owned).ok_or_else(malformed),
    }
}

/// Whether the signature is valid; `None` if the key is not an ES256 key.
fn is_signed(key: &Value, signed: &str, signature: &str) -> Option<bool> {
    let bytes = |text: &str| URL_SAFE_NO_PAD.decode(text).ok();
    let coordinate = |name: &str| bytes(key[name].as_str()?).filter(|bytes| bytes.len() == 32);
    let point = [&[4][..], &coordinate("x")?, &coordinate("y")?].concat();
    let key = crypto::production().ecdsa.verifying_key(point.as_slice().try_into().ok()?)?;
    let signature = bytes(signature)?;
    Some(signature.as_slice().try_into().is_ok_and(|signature| key.verify(signed.as_bytes(), signature)))
}
