//! Opens connections to the origin of a node, over TLS or plain TCP. It sends no requests.

use std::io;
use std::sync::Arc;

use arc_swap::ArcSwap;
use http_body_util::Full;
use hyper::Uri;
use hyper::body::Bytes;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::io::AsyncWriteExt;
use tokio_rustls::TlsConnector;

use crate::callers::PROXY_UNKNOWN_HEADER;
use crate::formats::urls;
use crate::net::tcp;
use crate::ports::BoxFuture;
use crate::runtime::task;

/// An open connection, which handles one request at a time.
pub type Connection = SendRequest<Full<Bytes>>;

/// A network byte stream.
pub trait Stream: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin {}
impl<T: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin> Stream for T {}

/// Opens byte streams. Simulations use their own implementation.
pub trait Dial: Send + Sync {
    /// Connects to a host and port.
    fn dial(&self, host: String, port: u16) -> BoxFuture<io::Result<Box<dyn Stream>>>;
}

/// Connects through the operating system.
pub struct TcpDial;

impl Dial for TcpDial {
    fn dial(&self, host: String, port: u16) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let stream = tcp::resolve_and_connect(&host, port).await?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }
}

/// Connects from a machine that the server treats as a load balancer, and sends a PROXY header that names no caller.
pub(crate) struct ProxyProtocolDial;

impl Dial for ProxyProtocolDial {
    fn dial(&self, host: String, port: u16) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let mut stream = TcpDial.dial(host, port).await?;
            stream.write_all(PROXY_UNKNOWN_HEADER).await?;
            Ok(stream)
        })
    }
}

/// Opens HTTP connections.
pub(crate) struct Dialler {
    dial: Arc<dyn Dial>,
    tls: ArcSwap<ClientConfig>,
}

impl Dialler {
    /// Connects through `dial`. Servers must have a certificate that `tls` trusts.
    pub(crate) fn new(dial: Arc<dyn Dial>, tls: Arc<ClientConfig>) -> Dialler {
        Dialler { dial, tls: ArcSwap::new(tls) }
    }

    /// Connects through another `dial`.
    pub(crate) fn with_dial(self, dial: Arc<dyn Dial>) -> Dialler {
        Dialler { dial, ..self }
    }

    /// Uses another TLS configuration for new connections.
    pub(crate) fn set_tls_config(&self, tls: Arc<ClientConfig>) {
        self.tls.store(tls);
    }

    /// Connects to an origin only to fetch its certificates, using this TLS configuration; none without TLS.
    ///
    /// # Errors
    /// The errors of [`Dialler::connect`].
    pub(crate) async fn fetch_certificates(
        &self,
        target: &Target,
        tls: Arc<ClientConfig>,
    ) -> Result<Vec<CertificateDer<'static>>, String> {
        let Some(name) = &target.tls_server_name else { return Ok(Vec::new()) };
        let io = |e: io::Error| format!("{}: {e}", target.authority);
        let stream = self.dial.dial(target.host.clone(), target.port).await.map_err(io)?;
        let stream = TlsConnector::from(tls).connect(name.clone(), stream).await.map_err(io)?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        Ok(chain.iter().map(|one| one.clone().into_owned()).collect())
    }

    /// Connects to an origin.
    ///
    /// # Errors
    /// A message that names the authority and the problem.
    pub(crate) async fn connect(&self, target: &Target) -> Result<Connection, String> {
        let io = |e: io::Error| format!("{}: {e}", target.authority);
        let stream = self.dial.dial(target.host.clone(), target.port).await.map_err(io)?;
        handshake(self.upgrade_to_tls(target, stream).await.map_err(io)?).await
    }

    /// Starts TLS on a stream to an origin, if the origin uses it.
    pub(crate) async fn upgrade_to_tls(
        &self,
        target: &Target,
        stream: Box<dyn Stream>,
    ) -> io::Result<Box<dyn Stream>> {
        let Some(name) = &target.tls_server_name else { return Ok(stream) };
        Ok(Box::new(TlsConnector::from(self.tls.load_full()).connect(name.clone(), stream).await?))
    }
}

/// Starts HTTP/1.1 on an open stream.
pub(crate) async fn handshake(stream: Box<dyn Stream>) -> Result<Connection, String> {
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(|e| e.to_string())?;
    // With hyper, requests make progress only while the connection's future is polled.
    task::spawn(async move {
        if let Err(problem) = connection.await {
            tracing::debug!(%problem, "connection to a peer closed");
        }
    });
    Ok(sender)
}

/// A parsed origin.
pub struct Target {
    /// Host and port, as in the `Host` header.
    pub authority: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    tls_server_name: Option<ServerName<'static>>,
}

impl Target {
    /// Parses an origin.
    ///
    /// # Errors
    /// A message with an example of a valid origin.
    pub fn parse(origin: &str) -> Result<Target, String> {
        let invalid = || format!("{origin:?} is not a valid origin; expected a value such as https://10.0.0.1:8443");
        let uri: Uri = origin.parse().map_err(|_| invalid())?;
        let (scheme, authority) = (uri.scheme_str().ok_or_else(invalid)?, uri.authority().ok_or_else(invalid)?);
        let host = urls::without_brackets(authority.host()).to_owned();
        let (tls, port) = match scheme {
            "https" => (Some(ServerName::try_from(host.clone()).map_err(|_| invalid())?), 443),
            "http" => (None, 80),
            _ => return Err(invalid()),
        };
        Ok(Target {
            authority: authority.to_string(),
            host,
            port: authority.port_u16().unwrap_or(port),
            tls_server_name: tls,
        })
    }

    /// The current addresses of the host.
    ///
    /// # Errors
    /// The name cannot be resolved.
    pub async fn resolve(&self) -> io::Result<Vec<std::net::SocketAddr>> {
        super::resolver::resolve_uncached(&self.host, self.port).await
    }

    /// The same destination, with the TLS server name of `other` if both use TLS.
    pub(crate) fn with_server_name_of(self, other: Target) -> Target {
        Target { tls_server_name: self.tls_server_name.map(|own| other.tls_server_name.unwrap_or(own)), ..self }
    }

    /// Returns true if the connection is encrypted.
    pub fn is_secure(&self) -> bool {
        self.tls_server_name.is_some()
    }

    /// Returns true if the host is `localhost` or a loopback address.
    pub fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }
}
