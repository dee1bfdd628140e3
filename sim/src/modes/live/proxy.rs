//! A fault-injecting proxy in front of one live node, at the address that its peers use. It terminates their TLS,
//! applies the faults that the shared network state selects for each request and response, and connects to the node
//! with TLS.
//!
//! All peers connect to the same address, so the proxy identifies the sender by the ID in each request's header. That
//! ID is reliable, because forged frames go to the node directly. Each direction of each link can therefore be cut,
//! clogged and delayed separately, as in core mode, while connections stay open.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use symbolon_core::config::MAX_FRAME_BYTES;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsAcceptor;

use super::network::{DirectedLink, Network};
use crate::client::api::FRAME_CONTENT_TYPE;
use crate::client::http::{HttpClient, HttpRequest, Reply, TimeoutError};

/// The header with the id of the sender.
const NODE_ID_HEADER: &str = "x-symbolon-node-id";
/// The header with the frame, in requests without a body.
const FRAME_HEADER: &str = "x-symbolon-frame";
/// The paths that `symbolon status` requests at each member's address.
const STATUS_PATHS: [&str; 2] = ["/readyz", "/api/gossip/stats"];
/// The most time that a peer may take for its part of the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// A running proxy; it and its connections end when it is dropped.
pub struct Proxy {
    port: u16,
    task: JoinHandle<()>,
}

struct ProxyTarget {
    to: usize,
    node: HttpClient,
    network: Arc<Network>,
}

/// A peer's request, read in full so that the proxy can delay, duplicate or alter it.
#[derive(Clone)]
struct BufferedRequest {
    method: Method,
    path: String,
    sender: String,
    frame: Vec<u8>,
}

/// The outcome of a proxied request, as its sender sees it.
enum ProxyReply {
    Reply(Response<Full<Bytes>>),
    /// An error, because the request or its reply was lost.
    Lost,
    NoResponse,
}

impl Proxy {
    /// Listens on a free port, for requests to the node with this index in the plan.
    ///
    /// # Errors
    /// No port is free.
    pub(super) async fn start(
        to: usize,
        node: HttpClient,
        tls: Option<TlsAcceptor>,
        network: Arc<Network>,
    ) -> Result<Proxy> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let endpoint = Arc::new(ProxyTarget { to, node, network });
        Ok(Proxy { port, task: tokio::spawn(accept_connections(listener, tls, endpoint)) })
    }

    /// The port to which peers connect.
    pub fn port(&self) -> u16 {
        self.port
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn accept_connections(listener: TcpListener, tls: Option<TlsAcceptor>, endpoint: Arc<ProxyTarget>) {
    let mut open = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            Some(_) = open.join_next() => {}
            // An error here means a connection that is gone already, or a passing lack of file descriptors.
            accepted = listener.accept() => if let Ok((stream, _)) = accepted {
                open.spawn(handle_connection(stream, tls.clone(), endpoint.clone()));
            },
        }
    }
}

async fn handle_connection(stream: TcpStream, tls: Option<TlsAcceptor>, endpoint: Arc<ProxyTarget>) {
    // Setting `TCP_NODELAY` fails only if the connection is broken, which both ends notice themselves.
    let _ = stream.set_nodelay(true);
    match tls {
        None => serve_http(stream, endpoint).await,
        Some(tls) => {
            if let Ok(Ok(stream)) = tokio::time::timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await {
                serve_http(stream, endpoint).await;
            }
        }
    }
}

async fn serve_http(stream: impl tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin, endpoint: Arc<ProxyTarget>) {
    let service = service_fn(move |request| {
        let endpoint = endpoint.clone();
        async move { Ok::<_, Infallible>(endpoint.handle_request(request).await) }
    });
    // Only the sender closes a connection. An idle timeout here would reach it even through a silent partition.
    let _ = http1::Builder::new().header_read_timeout(None).serve_connection(TokioIo::new(stream), service).await;
}

impl ProxyTarget {
    async fn handle_request(self: Arc<Self>, request: Request<Incoming>) -> Response<Full<Bytes>> {
        // Network faults apply between nodes, so an operator still reaches all of them.
        let path = request.uri().path().to_owned();
        if !request.headers().contains_key(NODE_ID_HEADER) && STATUS_PATHS.contains(&path.as_str()) {
            let reply = self.node.send(&HttpRequest { path, ..HttpRequest::default() }).await;
            return reply.map_or_else(|_| lost_message_response(), to_response);
        }

        let Ok(buffered) = BufferedRequest::read(request).await else { return lost_message_response() };
        let Some(from) = self.network.node_index(&buffered.sender) else { return lost_message_response() };
        if self.network.reject_if_blocked(self.to) {
            return lost_message_response();
        }
        // The request has a task of its own, so that it arrives even if its sender stops waiting.
        match tokio::spawn(self.forward(from, buffered)).await {
            Ok(ProxyReply::Reply(response)) => response,
            Ok(ProxyReply::Lost) | Err(_) => lost_message_response(),
            Ok(ProxyReply::NoResponse) => std::future::pending().await,
        }
    }

    /// Carries a request to the node, and the reply back.
    async fn forward(self: Arc<Self>, from: usize, mut buffered: BufferedRequest) -> ProxyReply {
        if buffered.method == Method::POST {
            self.network.capture_frame(&buffered.frame);
        }
        let (outbound, inbound): (DirectedLink, DirectedLink) = ((from, self.to), (self.to, from));
        let faults = self.network.sample_request_faults(outbound, buffered.frame.len());
        if !self.network.transmit(outbound, &faults).await {
            return if faults.silent { ProxyReply::NoResponse } else { ProxyReply::Lost };
        }
        if let Some(late_ms) = faults.twice_ms {
            let (endpoint, buffered) = (self.clone(), buffered.clone());
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(late_ms)).await;
                // The reply to a duplicate is discarded.
                let _ = endpoint.node.send(&buffered.to_http()).await;
            });
        }
        faults.apply_corruption(&mut buffered.frame);
        let mut reply = match self.node.send(&buffered.to_http()).await {
            Ok(reply) => reply,
            // A frozen node sends no error, so the proxy must not send one on its behalf.
            Err(error) if error.is::<TimeoutError>() => return ProxyReply::NoResponse,
            Err(_) => return ProxyReply::Lost,
        };
        let faults = self.network.sample_reply_faults(inbound, reply.body.len());
        if !self.network.transmit(inbound, &faults).await {
            return if faults.silent { ProxyReply::NoResponse } else { ProxyReply::Lost };
        }
        if reply.status.is_success() {
            let mut frame = reply.body.to_vec();
            faults.apply_corruption(&mut frame);
            reply.body = frame.into();
        }
        ProxyReply::Reply(to_response(reply))
    }
}

impl BufferedRequest {
    async fn read(request: Request<Incoming>) -> Result<BufferedRequest> {
        let (head, body) = request.into_parts();
        let header = |name: &str| head.headers.get(name).and_then(|value| value.to_str().ok());
        let sender = header(NODE_ID_HEADER).context("the request has no node ID header")?.to_owned();
        let path = head.uri.path_and_query().context("the request has no path")?.to_string();
        let frame = match header(FRAME_HEADER) {
            Some(text) => URL_SAFE_NO_PAD.decode(text)?,
            None => {
                let body = Limited::new(body, MAX_FRAME_BYTES).collect().await;
                body.map_err(|problem| anyhow::anyhow!("{problem}"))?.to_bytes().into()
            }
        };
        Ok(BufferedRequest { method: head.method, path, sender, frame })
    }

    fn to_http(&self) -> HttpRequest {
        let mut call = HttpRequest { method: self.method.clone(), path: self.path.clone(), ..HttpRequest::default() };
        call.headers.push((NODE_ID_HEADER, self.sender.clone()));
        if self.method == Method::POST {
            call.body = Some((FRAME_CONTENT_TYPE, self.frame.clone()));
        } else {
            call.headers.push((FRAME_HEADER, URL_SAFE_NO_PAD.encode(&self.frame)));
        }
        call
    }
}

fn to_response(reply: Reply) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(reply.body));
    *response.status_mut() = reply.status;
    if let Some(kind) = reply.headers.get(CONTENT_TYPE) {
        response.headers_mut().insert(CONTENT_TYPE, kind.clone());
    }
    response
}

/// The answer for a lost message, as a gateway gives it. If the connection broke instead, the sender would repeat the
/// request at once, and lose it again.
fn lost_message_response() -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::default());
    *response.status_mut() = StatusCode::BAD_GATEWAY;
    response
}
