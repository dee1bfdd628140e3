//! Opens loopback connections, in plaintext or with TLS under the run's CA.

use std::sync::Arc;

use anyhow::Result;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::client::http::{ConnectFuture, HttpClient, HttpConnector, handshake};

/// The TLS settings of a client: either no TLS, or the one certificate authority that it trusts.
#[derive(Clone)]
pub(crate) struct TlsTrust(Option<TlsConnector>);

impl TlsTrust {
    /// Connects without TLS, for benchmarks on loopback.
    pub(crate) fn plain() -> TlsTrust {
        TlsTrust(None)
    }

    /// Connects with TLS, and trusts only this certificate authority.
    pub(crate) fn pinned(ca: CertificateDer<'static>) -> Result<TlsTrust> {
        let mut roots = RootCertStore::empty();
        roots.add(ca)?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(TlsTrust(Some(TlsConnector::from(Arc::new(config)))))
    }
}

/// Creates an HTTP client for the server on this port of 127.0.0.1.
pub(crate) fn loopback_client(port: u16, trust: TlsTrust) -> HttpClient {
    HttpClient::new(&format!("127.0.0.1:{port}"), Arc::new(LoopbackConnector { port, trust }))
}

struct LoopbackConnector {
    port: u16,
    trust: TlsTrust,
}

impl HttpConnector for LoopbackConnector {
    fn open(&self) -> ConnectFuture {
        let (port, trust) = (self.port, self.trust.clone());
        Box::pin(async move {
            let stream = TcpStream::connect(("127.0.0.1", port)).await?;
            stream.set_nodelay(true)?;
            match trust.0 {
                None => handshake(stream).await,
                Some(connector) => {
                    let name = ServerName::try_from("127.0.0.1").expect("an address is a server name");
                    handshake(connector.connect(name, stream).await?).await
                }
            }
        })
    }
}
