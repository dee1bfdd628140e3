//! The baseline handler for forward auth checks, which only decrypts one cookie.

use std::sync::Arc;

use anyhow::{Result, anyhow};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::routing::get;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// The handler's path. A node serves the checks of the app `app0` at the same path.
pub const CHECK_PATH: &str = "/forward-auth/app0/check";

/// The start of the site cookie, up to its value.
const COOKIE: &str = "__Host-symbolon_site=";
const NONCE: [u8; 12] = [0; 12];
const TAG_BYTES: usize = 16;

fn cookie_key() -> Result<LessSafeKey> {
    UnboundKey::new(&AES_256_GCM, &[7; 32]).map(LessSafeKey::new).map_err(|_| anyhow!("cannot create a key"))
}

/// A cookie that the handler accepts, `length` bytes long with its name. Its content starts with the username.
///
/// # Errors
/// The encryption fails.
pub fn cookie_of_length(length: usize) -> Result<String> {
    let mut content = b"eva".to_vec();
    content.resize((length - COOKIE.len()) * 3 / 4 - NONCE.len() - TAG_BYTES, 0);
    let sealed =
        cookie_key()?.seal_in_place_append_tag(Nonce::assume_unique_for_key(NONCE), Aad::empty(), &mut content);
    sealed.map_err(|_| anyhow!("cannot encrypt a cookie"))?;
    Ok(format!("{COOKIE}{}", URL_SAFE_NO_PAD.encode([&NONCE[..], &content].concat())))
}

/// The handler's key is expanded once, it checks nothing, and it returns one header.
pub(crate) fn routes() -> Result<Router> {
    let check = |State(key): State<Arc<LessSafeKey>>, request: Request| async move {
        decrypt_user(&key, &request).map(|user| [("remote-user", user)]).ok_or(StatusCode::UNAUTHORIZED)
    };
    Ok(Router::new().route(CHECK_PATH, get(check)).with_state(Arc::new(cookie_key()?)))
}

fn decrypt_user(key: &LessSafeKey, request: &Request) -> Option<HeaderValue> {
    let mut cookies = request.headers().get(header::COOKIE)?.to_str().ok()?.split("; ");
    let mut bytes = URL_SAFE_NO_PAD.decode(cookies.find_map(|pair| pair.strip_prefix(COOKIE))?).ok()?;
    let (nonce, sealed) = bytes.split_first_chunk_mut::<12>()?;
    let content = key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed).ok()?;
    HeaderValue::from_bytes(content.split(|byte| *byte == 0).next()?).ok()
}
