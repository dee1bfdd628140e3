//! An HTTP server on a loopback port that records requests, and stands in for a SCIM app or a webhook receiver.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

/// The server stops when it is dropped.
pub struct MockReceiver {
    /// The origin, without a trailing slash.
    pub url: String,
    state: Arc<Mutex<ReceiverState>>,
    server: JoinHandle<()>,
}

struct ReceiverState {
    requests: Vec<Received>,
    respond: Box<dyn FnMut(&Received) -> Reply + Send>,
}

#[derive(Clone, Debug)]
pub struct Received {
    pub method: String,
    /// The path and the query.
    pub target: String,
    pub headers: HeaderMap,
    pub body: String,
    pub at: Instant,
    pub peer: SocketAddr,
}

impl Received {
    /// A header's value, or an empty string.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().expect("an ASCII header"))
    }

    /// The body, or null if it is not JSON.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }
}

pub struct Reply {
    head: hyper::http::response::Builder,
    body: String,
    delay: Duration,
}

impl Reply {
    pub fn status(status: u16) -> Reply {
        Reply { head: Response::builder().status(status), body: String::new(), delay: Duration::ZERO }
    }

    pub fn json(status: u16, body: &Value) -> Reply {
        Reply { body: body.to_string(), ..Reply::status(status).header("content-type", "application/json") }
    }

    pub fn header(self, name: &'static str, value: &str) -> Reply {
        Reply { head: self.head.header(name, value), ..self }
    }

    pub fn after(self, delay: Duration) -> Reply {
        Reply { delay, ..self }
    }
}

impl MockReceiver {
    pub async fn start(respond: impl FnMut(&Received) -> Reply + Send + 'static) -> MockReceiver {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("a bound socket"));
        let state = Arc::new(Mutex::new(ReceiverState { requests: Vec::new(), respond: Box::new(respond) }));
        MockReceiver { url, server: tokio::spawn(serve(listener, state.clone())), state }
    }

    pub fn requests(&self) -> Vec<Received> {
        self.state.lock().expect("no panic").requests.clone()
    }

    /// The first matching request, which may have arrived before this call.
    pub async fn wait_for(&self, mut is_match: impl FnMut(&Received) -> bool) -> Received {
        let started = Instant::now();
        loop {
            if let Some(request) = self.requests().into_iter().find(&mut is_match) {
                return request;
            }
            assert!(started.elapsed() < Duration::from_secs(30), "no matching request: {:#?}", self.requests());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

impl Drop for MockReceiver {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn serve(listener: TcpListener, state: Arc<Mutex<ReceiverState>>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, peer)) = listener.accept().await {
        let state = state.clone();
        let service = service_fn(move |request| handle(state.clone(), peer, request));
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

async fn handle(
    state: Arc<Mutex<ReceiverState>>,
    peer: SocketAddr,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    let body = String::from_utf8_lossy(&body.collect().await.expect("a complete body").to_bytes()).into_owned();
    let (method, target) = (head.method.to_string(), head.uri.to_string());
    let received = Received { method, target, headers: head.headers, body, at: Instant::now(), peer };
    let reply = {
        let mut state = state.lock().expect("no panic");
        state.requests.push(received.clone());
        (state.respond)(&received)
    };
    tokio::time::sleep(reply.delay).await;
    Ok(reply.head.body(Full::from(reply.body)).expect("a valid response"))
}
