//! Baseline handlers that issue and introspect tokens. They have no state, and accept any client.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Result, anyhow};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair, ParsedPublicKey, Signature,
};
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::post;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};

pub(crate) struct BaselineKeys {
    pair: EcdsaKeyPair,
    public: ParsedPublicKey,
    random: SystemRandom,
    header: String,
}

impl BaselineKeys {
    pub(crate) fn generate() -> Result<BaselineKeys> {
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING)
            .map_err(|_| anyhow!("cannot generate a signing key"))?;
        let public = ParsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, pair.public_key().as_ref())?;
        let header = URL_SAFE_NO_PAD
            .encode(r#"{"alg":"ES256","kid":"-x0bare0x-x0bare0x-x0bare0x-x0bare0x-x0bare0x-","typ":"at+jwt"}"#);
        Ok(BaselineKeys { pair, public, random: SystemRandom::new(), header })
    }

    pub(crate) fn sign(&self, message: &[u8]) -> Option<Signature> {
        self.pair.sign(&self.random, message).ok()
    }
}

#[derive(Deserialize)]
struct TokenForm {
    grant_type: String,
}

#[derive(Deserialize)]
struct IntrospectForm {
    token: String,
}

#[derive(Serialize)]
struct Claims<'a> {
    iss: &'a str,
    sub: &'a str,
    aud: &'a str,
    client_id: &'a str,
    scope: &'a str,
    jti: String,
    iat: u64,
    exp: u64,
}

#[derive(Serialize)]
struct TokenReply {
    access_token: String,
    token_type: &'static str,
    expires_in: u64,
}

pub(crate) fn routes(keys: BaselineKeys) -> Router {
    Router::new().route("/token", post(token)).route("/introspect", post(introspect)).with_state(Arc::new(keys))
}

async fn token(
    State(keys): State<Arc<BaselineKeys>>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<impl IntoResponse, StatusCode> {
    let client = basic_client_id(&headers).ok_or(StatusCode::UNAUTHORIZED)?;
    let form: TokenForm = serde_urlencoded::from_bytes(&body).map_err(|_| StatusCode::BAD_REQUEST)?;
    if form.grant_type != "client_credentials" {
        return Err(StatusCode::BAD_REQUEST);
    }
    let access_token = issue_token(&keys, &client).ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    let reply = TokenReply { access_token, token_type: "Bearer", expires_in: 600 };
    Ok(([(header::CACHE_CONTROL, "no-store")], axum::Json(reply)))
}

async fn introspect(
    State(keys): State<Arc<BaselineKeys>>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<impl IntoResponse, StatusCode> {
    basic_client_id(&headers).ok_or(StatusCode::UNAUTHORIZED)?;
    let form: IntrospectForm = serde_urlencoded::from_bytes(&body).map_err(|_| StatusCode::BAD_REQUEST)?;
    let claims = verify(&keys, &form.token).ok_or(StatusCode::BAD_REQUEST)?;
    let reply = serde_json::json!({"active": true, "sub": claims["sub"], "client_id": claims["client_id"],
        "scope": claims["scope"], "exp": claims["exp"], "iat": claims["iat"], "jti": claims["jti"]});
    Ok(([(header::CACHE_CONTROL, "no-store")], axum::Json(reply)))
}

/// The client id in the `Authorization` header. Any secret is accepted, but not an empty one.
pub(crate) fn basic_client_id(headers: &HeaderMap) -> Option<String> {
    let encoded = headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Basic ")?;
    let pair = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let (id, secret) = pair.split_once(':')?;
    (!secret.is_empty()).then(|| id.to_owned())
}

/// A signed token for this client.
pub(crate) fn issue_token(keys: &BaselineKeys, client: &str) -> Option<String> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
    let mut jti = [0; 16];
    aws_lc_rs::rand::fill(&mut jti).ok()?;
    let claims = Claims {
        iss: "http://127.0.0.1",
        sub: client,
        aud: "http://127.0.0.1",
        client_id: client,
        scope: "orders.read",
        jti: URL_SAFE_NO_PAD.encode(jti),
        iat: now.as_secs(),
        exp: (now + Duration::from_secs(600)).as_secs(),
    };
    let mut token = keys.header.clone();
    token.push('.');
    URL_SAFE_NO_PAD.encode_string(serde_json::to_vec(&claims).ok()?, &mut token);
    let signature = keys.sign(token.as_bytes())?;
    token.push('.');
    URL_SAFE_NO_PAD.encode_string(signature, &mut token);
    Some(token)
}

fn verify(keys: &BaselineKeys, token: &str) -> Option<serde_json::Value> {
    let (signed, signature) = token.rsplit_once('.')?;
    let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
    keys.public.verify_sig(signed.as_bytes(), &signature).ok()?;
    let (_, claims) = signed.split_once('.')?;
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(claims).ok()?).ok()
}
