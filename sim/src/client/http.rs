//! A small HTTP/1.1 client with keep-alive connections and request timeouts. It stores no cookies. Each mode supplies
//! its own connector.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{CONTENT_TYPE, COOKIE, HOST, HeaderMap};
use hyper::{Method, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use symbolon_core::request::SideEffect;
use tokio::io::{AsyncRead, AsyncWrite};

/// How long one exchange may take, connecting included.
pub const TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of response bytes that are read.
const MAX_REPLY_BYTES: usize = 8 << 20;
/// The maximum number of idle connections that a client keeps for reuse.
const MAX_IDLE_CONNECTIONS: usize = 64;

/// An open connection, on which requests go one after another.
pub type RequestSender = SendRequest<Full<Bytes>>;

/// A connection that is being opened.
pub type ConnectFuture = Pin<Box<dyn Future<Output = Result<RequestSender>> + Send>>;

/// Opens connections to one origin.
pub trait HttpConnector: Send + Sync {
    /// Opens a new connection.
    fn open(&self) -> ConnectFuture;
}

/// A function that is called with each request, its outcome, and the time that it took.
pub(crate) type RequestObserver = Arc<dyn Fn(&HttpRequest, &Result<Reply>, Duration) + Send + Sync>;

/// A client of one origin.
#[derive(Clone)]
pub struct HttpClient {
    authority: Arc<str>,
    connector: Arc<dyn HttpConnector>,
    idle: Arc<Mutex<Vec<RequestSender>>>,
    observer: Option<RequestObserver>,
}

#[derive(Clone, Debug, Default)]
pub struct HttpRequest {
    pub method: Method,
    /// The path, with its query.
    pub path: String,
    pub cookie: Option<String>,
    pub authorization: Option<String>,
    pub headers: Vec<(&'static str, String)>,
    /// The media type and the body.
    pub body: Option<(&'static str, Vec<u8>)>,
}

#[derive(Clone, Debug)]
pub struct Reply {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// The error for a request that timed out.
#[derive(Debug, thiserror::Error)]
#[error("no response from {from} within {} s", TIMEOUT.as_secs())]
pub(crate) struct TimeoutError {
    /// The host and port of the server that did not respond.
    pub from: Arc<str>,
}

impl HttpClient {
    /// Creates a client for the server at `authority` (host and port), which connects through `open`.
    pub fn new(authority: &str, open: Arc<dyn HttpConnector>) -> HttpClient {
        HttpClient { authority: authority.into(), connector: open, idle: Arc::default(), observer: None }
    }

    /// Reports every request that [`HttpClient::send`] makes to `observer`.
    pub(crate) fn with_observer(self, observer: RequestObserver) -> HttpClient {
        HttpClient { observer: Some(observer), ..self }
    }

    /// Sends one request, and reads the whole answer.
    ///
    /// # Errors
    /// There is no connection, or it breaks; the answer is too long, or comes too late.
    pub async fn send(&self, call: &HttpRequest) -> Result<Reply> {
        // A node that leaves first spends up to nine seconds on handing over its audit log.
        let is_leave = call.path.starts_with("/api/admin/members/leave");
        self.send_within(call, if is_leave { 3 * TIMEOUT } else { TIMEOUT }).await
    }

    pub(crate) async fn send_within(&self, call: &HttpRequest, timeout: Duration) -> Result<Reply> {
        let began = tokio::time::Instant::now();
        let outcome = match tokio::time::timeout(timeout, self.round_trip(call)).await {
            Ok(outcome) => outcome.with_context(|| format!("{} {} on {}", call.method, call.path, self.authority)),
            Err(_) => Err(TimeoutError { from: self.authority.clone() }.into()),
        };
        if let Some(observer) = &self.observer {
            observer(call, &outcome, began.elapsed());
        }
        outcome
    }

    /// Sends a request on a connection of its own, and returns the body of the answer as it comes.
    ///
    /// # Errors
    /// The connection fails, or the response has an unsuccessful status.
    pub async fn stream(&self, call: &HttpRequest) -> Result<hyper::body::Incoming> {
        let head = async { anyhow::Ok(self.connector.open().await?.send_request(self.build_request(call)?).await?) };
        let response = tokio::time::timeout(TIMEOUT, head)
            .await
            .map_err(|_| TimeoutError { from: self.authority.clone() })??;
        ensure!(response.status().is_success(), "{}: {}", call.path, response.status());
        Ok(response.into_body())
    }

    /// Forgets the idle connections, as after a restart of the server.
    pub(crate) fn drop_idle_connections(&self) {
        self.idle.lock().expect("nobody panics while holding it").clear();
    }

    async fn round_trip(&self, call: &HttpRequest) -> Result<Reply> {
        while let Some(mut sender) = self.take_idle_connection() {
            if sender.ready().await.is_err() {
                continue;
            }
            match sender.try_send_request(self.build_request(call)?).await {
                Ok(response) => return self.read_response(sender, response).await,
                Err(mut error) => {
                    // A request that was never written can be sent again: the server had closed this connection.
                    if error.take_message().is_none() {
                        return Err(error.into_error().into());
                    }
                }
            }
        }
        let mut sender = self.connector.open().await?;
        let response = sender.send_request(self.build_request(call)?).await?;
        self.read_response(sender, response).await
    }

    fn take_idle_connection(&self) -> Option<RequestSender> {
        self.idle.lock().expect("nobody panics while holding it").pop()
    }

    fn build_request(&self, call: &HttpRequest) -> Result<hyper::Request<Full<Bytes>>> {
        let mut request = hyper::Request::builder().method(&call.method).uri(&call.path);
        request = request.header(HOST, &*self.authority);
        if let Some(cookie) = &call.cookie {
            request = request.header(COOKIE, cookie);
        }
        if let Some(authorization) = &call.authorization {
            request = request.header(hyper::header::AUTHORIZATION, authorization);
        }
        for (name, value) in &call.headers {
            request = request.header(*name, value);
        }
        if call.path.starts_with("/api/admin/") && call.headers.iter().all(|(name, _)| *name != "symbolon-confirm") {
            let names = Vec::from_iter(super::confirmations().iter().map(SideEffect::name));
            request = request.header("symbolon-confirm", names.join(","));
        }
        let mut body = Bytes::new();
        if let Some((media_type, bytes)) = &call.body {
            request = request.header(CONTENT_TYPE, *media_type);
            body = Bytes::from(bytes.clone());
        }
        Ok(request.body(Full::new(body))?)
    }

    async fn read_response(
        &self,
        sender: RequestSender,
        response: hyper::Response<hyper::body::Incoming>,
    ) -> Result<Reply> {
        let (head, body) = response.into_parts();
        let Ok(body) = Limited::new(body, MAX_REPLY_BYTES).collect().await else {
            bail!("the response was truncated or exceeds {MAX_REPLY_BYTES} bytes");
        };
        let mut idle = self.idle.lock().expect("nobody panics while holding it");
        if idle.len() < MAX_IDLE_CONNECTIONS {
            idle.push(sender);
        }
        Ok(Reply { status: head.status, headers: head.headers, body: body.to_bytes() })
    }
}

/// Starts HTTP/1.1 on a stream. A separate task drives the connection until the sender is dropped.
///
/// # Errors
/// The handshake fails.
pub async fn handshake<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(stream: S) -> Result<RequestSender> {
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    Ok(sender)
}

pub(crate) fn get(path: &str) -> HttpRequest {
    HttpRequest { path: path.into(), ..HttpRequest::default() }
}

pub(crate) fn post_form(path: &str, fields: &[(&str, &str)]) -> HttpRequest {
    post_encoded(path, serde_urlencoded::to_string(fields).expect("pairs of strings make a form"))
}

pub(crate) fn post_encoded(path: &str, form: String) -> HttpRequest {
    let body = Some(("application/x-www-form-urlencoded", form.into_bytes()));
    HttpRequest { method: Method::POST, body, ..get(path) }
}

/// A request with a JSON body, or without a body if it is null.
pub(crate) fn with_json(method: Method, path: &str, body: &Value) -> HttpRequest {
    let body = (!body.is_null()).then(|| ("application/json", body.to_string().into_bytes()));
    HttpRequest { method, body, ..get(path) }
}

pub(crate) fn string_field(object: &Value, field: &str) -> Result<String> {
    Ok(object[field].as_str().with_context(|| format!("the response has no {field}"))?.to_owned())
}
