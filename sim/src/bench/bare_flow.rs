//! Bare handlers for the code flow, to compare a node with: the same TLS, the same signatures and sealed values with
//! the same library, and one durable write for each code. They have no rules, and trust every app.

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

use super::bare::{BareKeys, basic, issue};

struct Flow {
    keys: BareKeys,
    sealing: LessSafeKey,
    redeemed: mpsc::Sender<Redeemed>,
}

/// A redeemed code that has to be stored, and the channel on which its request waits for the write.
type Redeemed = (String, oneshot::Sender<()>);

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
struct OverTls {
    listener: TcpListener,
    acceptor: TlsAcceptor,
}

/// Serves the handlers until the process ends, with the certificate of the node in this directory.
pub(super) async fn serve(keys: BareKeys, listener: TcpListener, dir: &Path) -> Result<()> {
    let mut key = [0; 32];
    aws_lc_rs::rand::fill(&mut key)?;
    let sealing = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key)?);
    let flow = Arc::new(Flow { keys, sealing, redeemed: start_store(&dir.join("bare.db"))? });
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
    axum::serve(OverTls { listener, acceptor: TlsAcceptor::from(Arc::new(config)) }, router).await?;
    Ok(())
}

/// Starts the thread that writes. Codes that wait at the same time share a transaction, as they do in a node.
fn start_store(path: &Path) -> Result<mpsc::Sender<Redeemed>> {
    let connection = Connection::open(path)?;
    connection.pragma_update(None, "journal_mode", "WAL")?;
    connection.pragma_update(None, "synchronous", "FULL")?;
    connection.execute_batch("CREATE TABLE redeemed (code TEXT PRIMARY KEY) WITHOUT ROWID, STRICT;")?;
    let (redeemed, queue) = mpsc::channel::<Redeemed>();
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

async fn log_in(State(flow): State<Arc<Flow>>) -> Result<impl IntoResponse, StatusCode> {
    let session = flow
        .hide(b"somebody who signed in a moment ago, with a password")
        .ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(([(header::SET_COOKIE, format!("session={session}; Path=/"))], axum::Json(serde_json::json!({}))))
}

async fn authorize(
    State(flow): State<Arc<Flow>>,
    headers: HeaderMap,
    Query(request): Query<AuthorizationRequest>,
) -> Result<impl IntoResponse, StatusCode> {
    let cookie = headers.get(header::COOKIE).and_then(|cookie| cookie.to_str().ok()?.strip_prefix("session="));
    let mut person = cookie.and_then(|session| flow.show(session)).ok_or(StatusCode::UNAUTHORIZED)?;
    person.extend_from_slice(request.code_challenge.as_bytes());
    let code = flow.seal(&person).ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok((StatusCode::SEE_OTHER, [(header::LOCATION, format!("{}?code={code}", request.redirect_uri))]))
}

async fn token(
    State(flow): State<Arc<Flow>>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<impl IntoResponse, StatusCode> {
    let request: TokenRequest = serde_urlencoded::from_bytes(&body).map_err(|_| StatusCode::BAD_REQUEST)?;
    let client = basic(&headers).ok_or(StatusCode::UNAUTHORIZED)?;
    let sealed = request.code.as_ref().or(request.refresh_token.as_ref()).ok_or(StatusCode::BAD_REQUEST)?;
    let person = flow.show(sealed).ok_or(StatusCode::BAD_REQUEST)?;
    let mut refresh_token = None;
    if let Some(code) = request.code {
        let challenge = symbolon_core::oauth::challenge(&request.code_verifier.unwrap_or_default());
        if !person.ends_with(challenge.as_bytes()) {
            return Err(StatusCode::BAD_REQUEST);
        }
        let (written, wait) = oneshot::channel();
        flow.redeemed.send((code, written)).map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
        wait.await.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
        refresh_token = flow.seal(&person);
    }
    let granted = || {
        let [access_token, id_token] = [issue(&flow.keys, &client)?, issue(&flow.keys, &client)?];
        let person = flow.hide(&person)?;
        Some(FlowReply { access_token, id_token, refresh_token, person, token_type: "Bearer", expires_in: 600 })
    };
    let reply = granted().ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(([(header::CACHE_CONTROL, "no-store")], axum::Json(reply)))
}

impl Flow {
    /// Signs and hides a value.
    fn seal(&self, value: &[u8]) -> Option<String> {
        let signature = self.keys.sign(value)?;
        self.hide(&[signature.as_ref(), value].concat())
    }

    fn hide(&self, value: &[u8]) -> Option<String> {
        let mut nonce = [0; NONCE_LEN];
        aws_lc_rs::rand::fill(&mut nonce).ok()?;
        let (mut hidden, unique) = (value.to_vec(), Nonce::assume_unique_for_key(nonce));
        self.sealing.seal_in_place_append_tag(unique, Aad::empty(), &mut hidden).ok()?;
        Some(URL_SAFE_NO_PAD.encode([&nonce, hidden.as_slice()].concat()))
    }

    /// Opens a sealed value. Nodes cache their own signatures, and do not verify them again.
    fn show(&self, hidden: &str) -> Option<Vec<u8>> {
        let bytes = URL_SAFE_NO_PAD.decode(hidden).ok()?;
        let (nonce, hidden) = bytes.split_first_chunk::<NONCE_LEN>()?;
        let mut value = hidden.to_vec();
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let length = self.sealing.open_in_place(nonce, Aad::empty(), &mut value).ok()?.len();
        value.truncate(length);
        Some(value)
    }
}

impl axum::serve::Listener for OverTls {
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
