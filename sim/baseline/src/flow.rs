//! Baseline handlers for the authorization code flow. Like a node, they use TLS, sign and encrypt values with the
//! same library, and make one durable write per code. They enforce no policy and trust every app.

use std::path::Path;
use std::sync::{Arc, mpsc};

use anyhow::Result;
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::{get, post};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rusqlite::Connection;
use rustls::ServerConfig;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde::{Deserialize, Serialize};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::tokens::{BaselineKeys, basic_client_id, issue_token};

struct FlowState {
    keys: BaselineKeys,
    cipher: LessSafeKey,
    redeemed: mpsc::Sender<Redemption>,
}

/// A redeemed code that has to be stored, and the channel on which its request waits for the write.
type Redemption = (String, oneshot::Sender<()>);

#[derive(Deserialize)]
struct AuthorizationRequest {
    redirect_uri: String,
    code_challenge: String,
}

#[derive(Deserialize)]
struct TokenRequest {
    code: Option<String>,
    code_verifier: Option<String>,
    refresh_token: Option<String>,
}

#[derive(Serialize)]
struct FlowReply {
    access_token: String,
    id_token: String,
    refresh_token: Option<String>,
    person: String,
    token_type: &'static str,
    expires_in: u64,
}

/// Accepts connections over TLS.
struct TlsListener {
    listener: TcpListener,
    acceptor: TlsAcceptor,
}

/// Serves the handlers until the process ends, with the certificate of the node in this directory.
pub(crate) async fn serve(keys: BaselineKeys, listener: TcpListener, dir: &Path) -> Result<()> {
    let mut key = [0; 32];
    aws_lc_rs::rand::fill(&mut key)?;
    let cipher = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key)?);
    let flow = Arc::new(FlowState { keys, cipher, redeemed: start_store(&dir.join("bare.db"))? });
    let router = Router::new()
        .route("/api/auth/login", post(log_in))
        .route("/authorize", get(authorize))
        .route("/token", post(token))
        .with_state(flow);
    let chain = CertificateDer::pem_file_iter(dir.join("node.pem"))?.collect::<Result<Vec<_>, _>>()?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(chain, PrivateKeyDer::from_pem_file(dir.join("node.key"))?)?;
    axum::serve(TlsListener { listener, acceptor: TlsAcceptor::from(Arc::new(config)) }, router).await?;
    Ok(())
}

/// Starts the thread that writes. Codes that wait at the same time share a transaction, as they do in a node.
fn start_store(path: &Path) -> Result<mpsc::Sender<Redemption>> {
    let connection = Connection::open(path)?;
    connection.pragma_update(None, "journal_mode", "WAL")?;
    connection.pragma_update(None, "synchronous", "FULL")?;
    connection.execute_batch("CREATE TABLE redeemed (code TEXT PRIMARY KEY) WITHOUT ROWID, STRICT;")?;
    let (redeemed, queue) = mpsc::channel::<Redemption>();
    let write = move || -> rusqlite::Result<()> {
        while let Ok(first) = queue.recv() {
            let transaction = connection.unchecked_transaction()?;
            let mut waiting = Vec::new();
            for (code, written) in std::iter::once(first).chain(queue.try_iter()) {
                transaction.prepare_cached("INSERT INTO redeemed (code) VALUES (?1)")?.execute([code])?;
                waiting.push(written);
            }
            transaction.commit()?;
            waiting.into_iter().for_each(|written| written.send(()).unwrap_or_default());
        }
        Ok(())
    };
    // After an error the thread ends, and waiting requests find their channels closed.
    std::thread::spawn(move || write().unwrap_or_else(|problem| eprintln!("database error: {problem}")));
    Ok(redeemed)
}

async fn log_in(State(flow): State<Arc<FlowState>>) -> Result<impl IntoResponse, StatusCode> {
    let session = flow
        .encrypt(b"somebody who signed in a moment ago, with a password")
        .ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(([(header::SET_COOKIE, format!("session={session}; Path=/"))], axum::Json(serde_json::json!({}))))
}

async fn authorize(
    State(flow): State<Arc<FlowState>>,
    headers: HeaderMap,
    Query(request): Query<AuthorizationRequest>,
) -> Result<impl IntoResponse, StatusCode> {
    let cookie = headers.get(header::COOKIE).and_then(|cookie| cookie.to_str().ok()?.strip_prefix("session="));
    let mut user = cookie.and_then(|session| flow.decrypt(session)).ok_or(StatusCode::UNAUTHORIZED)?;
    user.extend_from_slice(request.code_challenge.as_bytes());
    let code = flow.sign_and_encrypt(&user).ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok((StatusCode::SEE_OTHER, [(header::LOCATION, format!("{}?code={code}", request.redirect_uri))]))
}

async fn token(
    State(flow): State<Arc<FlowState>>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<impl IntoResponse, StatusCode> {
    let request: TokenRequest = serde_urlencoded::from_bytes(&body).map_err(|_| StatusCode::BAD_REQUEST)?;
    let client = basic_client_id(&headers).ok_or(StatusCode::UNAUTHORIZED)?;
    let encrypted = request.code.as_ref().or(request.refresh_token.as_ref()).ok_or(StatusCode::BAD_REQUEST)?;
    let user = flow.decrypt(encrypted).ok_or(StatusCode::BAD_REQUEST)?;
    let mut refresh_token = None;
    if let Some(code) = request.code {
        let challenge = symbolon_core::oauth::pkce_challenge(&request.code_verifier.unwrap_or_default());
        if !user.ends_with(challenge.as_bytes()) {
            return Err(StatusCode::BAD_REQUEST);
        }
        let (written, wait) = oneshot::channel();
        flow.redeemed.send((code, written)).map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
        wait.await.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
        refresh_token = flow.sign_and_encrypt(&user);
    }
    let granted = || {
        let [access_token, id_token] = [issue_token(&flow.keys, &client)?, issue_token(&flow.keys, &client)?];
        let user = flow.encrypt(&user)?;
        Some(FlowReply { access_token, id_token, refresh_token, person: user, token_type: "Bearer", expires_in: 600 })
    };
    let reply = granted().ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(([(header::CACHE_CONTROL, "no-store")], axum::Json(reply)))
}

impl FlowState {
    /// Signs and encrypts a value.
    fn sign_and_encrypt(&self, value: &[u8]) -> Option<String> {
        let signature = self.keys.sign(value)?;
        self.encrypt(&[signature.as_ref(), value].concat())
    }

    fn encrypt(&self, value: &[u8]) -> Option<String> {
        let mut nonce = [0; NONCE_LEN];
        aws_lc_rs::rand::fill(&mut nonce).ok()?;
        let (mut ciphertext, unique) = (value.to_vec(), Nonce::assume_unique_for_key(nonce));
        self.cipher.seal_in_place_append_tag(unique, Aad::empty(), &mut ciphertext).ok()?;
        Some(URL_SAFE_NO_PAD.encode([&nonce, ciphertext.as_slice()].concat()))
    }

    /// Decrypts a value without verifying its signature, because nodes cache their own signatures and do not verify
    /// them again.
    fn decrypt(&self, ciphertext: &str) -> Option<Vec<u8>> {
        let bytes = URL_SAFE_NO_PAD.decode(ciphertext).ok()?;
        let (nonce, ciphertext) = bytes.split_first_chunk::<NONCE_LEN>()?;
        let mut value = ciphertext.to_vec();
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let length = self.cipher.open_in_place(nonce, Aad::empty(), &mut value).ok()?.len();
        value.truncate(length);
        Some(value)
    }
}

impl axum::serve::Listener for TlsListener {
    type Io = TlsStream<TcpStream>;
    type Addr = std::net::SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            let Ok((stream, from)) = self.listener.accept().await else { continue };
            // Setting `TCP_NODELAY` fails only for a connection that is closed already.
            stream.set_nodelay(true).unwrap_or_default();
            if let Ok(stream) = self.acceptor.accept(stream).await {
                return (stream, from);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<Self::Addr> {
        self.listener.local_addr()
    }
}
