//! Connects outgoing HTTP requests, either directly to an address that the SSRF guard allows, or through a proxy.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::header::{HOST, HeaderName, HeaderValue, PROXY_AUTHORIZATION, USER_AGENT};
use hyper::{Request, Response, Uri};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use symbolon_core::request::UrlSource;
use symbolon_core::uri::without_scheme;

use super::guard::SsrfGuard;
use crate::config::ProxySettings;
use crate::formats::urls;
use crate::net::dial::{self, Dial, Dialler, Stream, Target, TcpDial};
use crate::net::{resolver, tcp};
use crate::pki::tls;
use crate::runtime::task;

/// Web application firewalls and the GitHub API reject requests without a `User-Agent`.
const USER_AGENT_VALUE: HeaderValue = HeaderValue::from_static(concat!("Symbolon/", env!("CARGO_PKG_VERSION")));
/// The timeout for resolving a name that the proxy resolves again. Behind a proxy, local DNS may never respond.
const OPTIONAL_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// A connection to one origin, which the guard has allowed.
pub(super) struct OpenConnection {
    sender: dial::Connection,
    /// The scheme and authority that a proxy needs before each path, or an empty string.
    target_prefix: String,
    headers: Vec<(HeaderName, HeaderValue)>,
}

impl OpenConnection {
    /// Sends a request to the path and query of its URL.
    pub async fn send(&mut self, mut request: Request<Full<Bytes>>) -> Result<Response<Incoming>, String> {
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        let target = format!("{}/{}", self.target_prefix, path.strip_prefix('/').unwrap_or(path));
        *request.uri_mut() = target.parse().map_err(|_| "invalid URL")?;
        request.headers_mut().extend(self.headers.iter().cloned());
        self.sender.send_request(request).await.map_err(|e| e.to_string())
    }

    /// Whether the server has kept the connection open after the previous response.
    pub(crate) async fn is_reusable(&mut self) -> bool {
        self.sender.ready().await.is_ok()
    }
}

/// Opens the connections for outgoing requests.
pub(super) struct Connector {
    dialler: Dialler,
    guard: SsrfGuard,
    proxies: Matcher,
}

impl Connector {
    pub fn new(trust: Arc<ClientConfig>, guard: SsrfGuard) -> Connector {
        Connector {
            dialler: Dialler::new(Arc::new(TcpDial), trust),
            guard,
            proxies: Matcher::builder().build_lossy(),
        }
    }

    pub fn with_proxies(self, proxies: &ProxySettings) -> Connector {
        let proxies = Matcher::builder()
            .http(proxies.http_proxy())
            .https(proxies.https_proxy())
            .no(proxies.no_proxy_hosts())
            .build_lossy();
        Connector { proxies, ..self }
    }

    /// Sends a request with an absolute URL.
    pub async fn send(&self, source: UrlSource, request: Request<Full<Bytes>>) -> Result<Response<Incoming>, String> {
        let mut connection = self.connect(source, request.uri()).await?;
        connection.send(request).await
    }

    /// Connects to the origin of an absolute URL.
    pub async fn connect(&self, source: UrlSource, url: &Uri) -> Result<OpenConnection, String> {
        let target = parse_target(url)?;
        let (mut target_prefix, mut headers) = (String::new(), Vec::new());
        let stream = match self.proxies.intercept(url) {
            None => self.connect_directly(source, &target).await?,
            Some(proxy) => {
                let destination = self.proxy_destination(source, &target).await?;
                let stream = self.connect_to_proxy(&proxy).await?;
                if target.is_secure() {
                    open_tunnel(stream, &destination, &proxy).await?
                } else {
                    // Most proxies allow tunnels only to port 443.
                    target_prefix = format!("http://{destination}");
                    headers.extend(proxy.basic_auth().map(|auth| (PROXY_AUTHORIZATION, auth.clone())));
                    stream
                }
            }
        };
        let host = HeaderValue::try_from(&target.authority).map_err(|_| "invalid URL")?;
        headers.extend([(HOST, host), (USER_AGENT, USER_AGENT_VALUE)]);
        let sender = dial::handshake(self.upgrade_to_tls(&target, stream).await?).await?;
        Ok(OpenConnection { sender, target_prefix, headers })
    }

    /// Connects to the very address that was checked, so DNS cannot substitute another one.
    async fn connect_directly(&self, source: UrlSource, target: &Target) -> Result<Box<dyn Stream>, String> {
        let allowed = self.guard.allowed_addresses(source, &resolve_host(source, target).await?)?;
        let addresses: Vec<_> = allowed.into_iter().map(|address| SocketAddr::new(address, target.port)).collect();
        let stream = tcp::connect(addresses.as_slice()).await;
        Ok(Box::new(stream.map_err(|error| format!("{}: {error}", target.authority))?))
    }

    /// The host and port to which the proxy is asked to connect.
    async fn proxy_destination(&self, source: UrlSource, target: &Target) -> Result<String, String> {
        let resolved = match source {
            UrlSource::SelfRegistered => resolve_host(source, target).await?,
            UrlSource::Administrator => {
                let lookup = tokio::time::timeout(OPTIONAL_LOOKUP_TIMEOUT, resolve_host(source, target)).await;
                lookup.ok().and_then(Result::ok).unwrap_or_default()
            }
        };
        let host = self.guard.host_for_proxy(source, &target.host, &resolved)?;
        Ok(without_scheme(&urls::join_origin("http", &host, target.port)).to_owned())
    }

    /// The operator chose the proxy, so the guard does not apply to it. The matcher has removed its credentials.
    async fn connect_to_proxy(&self, proxy: &Intercept) -> Result<Box<dyn Stream>, String> {
        let target = parse_target(proxy.uri())?;
        let stream = match TcpDial.dial(target.host.clone(), target.port).await {
            Ok(stream) => self.upgrade_to_tls(&target, stream).await,
            Err(error) => Err(format!("{}: {error}", target.authority)),
        };
        stream.map_err(|problem| format!("cannot connect to the proxy {problem}"))
    }

    /// Starts TLS if the target uses it. An error states the cause and the remedy.
    async fn upgrade_to_tls(&self, target: &Target, stream: Box<dyn Stream>) -> Result<Box<dyn Stream>, String> {
        let if_not_tls = "check the port, or whether the URL should start with http://";
        let stream = self.dialler.upgrade_to_tls(target, stream).await;
        stream.map_err(|error| format!("{}: {}", target.authority, tls::explain_handshake(&error, if_not_tls)))
    }
}

fn parse_target(url: &Uri) -> Result<Target, String> {
    let (scheme, authority) = url.scheme_str().zip(url.authority()).ok_or("invalid URL")?;
    Target::parse(&format!("{scheme}://{authority}"))
}

async fn resolve_host(source: UrlSource, target: &Target) -> Result<Vec<IpAddr>, String> {
    let found = match source {
        UrlSource::Administrator => resolver::resolve(&target.host, target.port).await,
        UrlSource::SelfRegistered => resolver::resolve_self_registered(&target.host, target.port).await,
    };
    Ok(found.map_err(|e| format!("{}: {e}", target.authority))?.iter().map(SocketAddr::ip).collect())
}

/// Opens a tunnel through a proxy (RFC 9110, section 9.3.6).
async fn open_tunnel(
    stream: Box<dyn Stream>,
    destination: &str,
    proxy: &Intercept,
) -> Result<Box<dyn Stream>, String> {
    let failed = |problem: hyper::Error| format!("cannot open a tunnel through the proxy: {problem}");
    let mut request = Request::connect(destination).header(HOST, destination).header(USER_AGENT, USER_AGENT_VALUE);
    if let Some(auth) = proxy.basic_auth() {
        request = request.header(PROXY_AUTHORIZATION, auth);
    }
    let request = request.body(Full::<Bytes>::default()).map_err(|_| "invalid URL")?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(failed)?;
    task::spawn(async move {
        if let Err(problem) = connection.with_upgrades().await {
            tracing::debug!(%problem, "connection to the proxy closed");
        }
    });
    let response = sender.send_request(request).await.map_err(failed)?;
    if !response.status().is_success() {
        let status = response.status();
        return Err(format!(
            "the proxy refused to connect to {destination} ({status}): check its rules and credentials"
        ));
    }
    Ok(Box::new(TokioIo::new(hyper::upgrade::on(response).await.map_err(failed)?)))
}
