//! An HTTP client for external services that the operator has configured. It applies the same proxy settings and SSRF
//! guard as other outgoing requests.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::{Request, Response};
use rustls::ClientConfig;
use symbolon_core::request::UrlSource;

use super::guard::SsrfGuard;
use super::route::Connector;
use crate::config::ProxySettings;

/// The maximum size of a response body.
const MAX_BYTES: usize = 256 << 10;
/// The timeout for connecting, sending and reading together.
const TIMEOUT: Duration = Duration::from_secs(30);

/// An HTTP client with its own trust store. It follows no redirects.
pub(crate) struct ServiceClient(Connector);

impl ServiceClient {
    pub(crate) fn new(trust: Arc<ClientConfig>, proxies: &ProxySettings) -> ServiceClient {
        ServiceClient(Connector::new(trust, SsrfGuard { allows_private: false }).with_proxies(proxies))
    }

    /// Sends a request with an absolute URL, and reads the whole response.
    pub(crate) async fn send(&self, request: Request<Full<Bytes>>) -> Result<Response<Bytes>, String> {
        let exchange = async {
            let (head, body) = self.0.send(UrlSource::Administrator, request).await?.into_parts();
            let body = Limited::new(body, MAX_BYTES).collect().await.map_err(|e| e.to_string())?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or_else(|_| Err("the request timed out".to_owned()))
    }
}
