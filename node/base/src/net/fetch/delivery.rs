//! The HTTP client for SCIM apps and webhooks. It applies the same proxies and SSRF guard as other outgoing requests,
//! but uses none of their slots, so a dead receiver cannot delay a sign-in.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use http_body_util::Full;
use hyper::Request;
use hyper::body::Bytes;
use hyper::header::{HeaderValue, RETRY_AFTER};
use symbolon_core::delivery::{MAX_RESPONSE_BYTES, OutboundRequest, OutboundResponse, RetryAfter, SendResult};
use symbolon_core::request::UrlSource;
use symbolon_core::time::Wall;
use tokio::time::Instant;

use super::guard::SsrfGuard;
use super::read_response;
use super::route::{Connector, OpenConnection};
use crate::config::{ProxySettings, Settings};
use crate::formats::urls::origin_of;
use crate::pki::tls;

/// A server may close an idle connection while a request is on its way, so only a burst of requests shares one.
const MAX_IDLE_TIME: Duration = Duration::from_millis(500);
/// The number of cached clients. Beyond it, the least recently used one is dropped.
const MAX_IDLE_CLIENTS: usize = 128;
/// The limits for the body of an error response that the caller does not depend on.
const MAX_ERROR_BYTES: usize = 4096;
const ERROR_BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// Sends deliveries. It follows no redirects, and the caller sets the timeout.
pub struct DeliveryClient {
    default_ca: Option<PathBuf>,
    proxies: ProxySettings,
    idle: Mutex<VecDeque<OriginClient>>,
}

/// The trust store and the latest connection for one origin and CA.
struct OriginClient {
    origin: String,
    ca: String,
    connector: Connector,
    connection: Option<(OpenConnection, Instant)>,
}

impl DeliveryClient {
    /// The client of a node with this configuration.
    pub fn new(node: &Settings) -> DeliveryClient {
        DeliveryClient { default_ca: node.outgoing_ca.clone(), proxies: node.proxies.clone(), idle: Mutex::default() }
    }

    /// Sends a request once.
    pub async fn send(&self, request: OutboundRequest) -> SendResult {
        let mut client = self.take_client(origin_of(&request.url), &request.ca)?;
        let result = client.send(request).await;
        let mut idle = self.idle_clients();
        idle.push_front(client);
        idle.truncate(MAX_IDLE_CLIENTS);
        result
    }

    fn take_client(&self, origin: String, ca: &str) -> Result<OriginClient, String> {
        let mut idle = self.idle_clients();
        let position = idle.iter().position(|client| client.origin == origin && client.ca == ca);
        if let Some(client) = position.and_then(|position| idle.remove(position)) {
            return Ok(client);
        }
        drop(idle);
        let trust = match ca {
            "" => tls::outgoing_client_config(self.default_ca.as_deref()).map_err(|error| error.to_string())?,
            pem => tls::client_config_from_pem("ca", pem)?,
        };
        let connector = Connector::new(trust, SsrfGuard { allows_private: false }).with_proxies(&self.proxies);
        Ok(OriginClient { origin, ca: ca.to_owned(), connector, connection: None })
    }

    fn idle_clients(&self) -> MutexGuard<'_, VecDeque<OriginClient>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl OriginClient {
    async fn send(&mut self, outbound: OutboundRequest) -> SendResult {
        let mut request = Request::builder().method(outbound.method).uri(&outbound.url);
        for (name, value) in outbound.headers {
            request = request.header(name, value.as_bytes());
        }
        for (name, value) in outbound.custom_headers {
            request = request.header(name, value.as_bytes());
        }
        let request = request
            .body(Full::new(Bytes::from(outbound.body)))
            .map_err(|_| "the URL or the token contains invalid characters")?;
        let mut connection = match self.take_connection().await {
            Some(connection) => connection,
            None => self.connector.connect(UrlSource::Administrator, request.uri()).await?,
        };
        let response = connection.send(request).await?;
        let status = response.status().as_u16();
        let retry_after = response.headers().get(RETRY_AFTER).and_then(parse_retry_after);
        if status >= 400 && !outbound.reads_body {
            // The body may explain the refusal, but its size or delay must not hide the status.
            let read = tokio::time::timeout(ERROR_BODY_TIMEOUT, read_response(response, Some(MAX_ERROR_BYTES))).await;
            let body = read.ok().and_then(Result::ok).map(|(_, body)| body.to_vec()).unwrap_or_default();
            return Ok(OutboundResponse { status, retry_after, body });
        }

        let (_, body) = match read_response(response, outbound.reads_body.then_some(MAX_RESPONSE_BYTES)).await {
            // The status confirms the change. Some apps also return the whole group, however large it is.
            Err(_) if outbound.method == "PATCH" && outbound.url.contains("/Groups/") => {
                return Ok(OutboundResponse { status, retry_after: None, body: Vec::new() });
            }
            result => result?,
        };
        self.connection = Some((connection, Instant::now()));
        Ok(OutboundResponse { status, retry_after, body: body.into() })
    }

    async fn take_connection(&mut self) -> Option<OpenConnection> {
        let (mut connection, last_used) = self.connection.take()?;
        (last_used.elapsed() < MAX_IDLE_TIME && connection.is_reusable().await).then_some(connection)
    }
}

/// Parses `Retry-After` (RFC 9110, section 10.2.3).
pub(crate) fn parse_retry_after(value: &HeaderValue) -> Option<RetryAfter> {
    let text = value.to_str().ok()?.trim();
    Some(match text.parse() {
        Ok(seconds) => RetryAfter::Delay(Duration::from_secs(seconds)),
        Err(_) => {
            RetryAfter::Date(Wall(0).after(httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok()?))
        }
    })
}
