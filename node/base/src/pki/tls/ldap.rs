//! The TLS configuration of the LDAP ports.

use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::{TLS12, TLS13};

use super::{ServerTls, provider};

/// A configuration that presents whichever certificate `node` would present at the time of each handshake, so that
/// reloads, renewals and ACME apply to it.
pub(crate) fn ldap_server_config(node: Arc<ArcSwap<ServerTls>>, allow_tls12: bool) -> Arc<ServerConfig> {
    let versions = if allow_tls12 { &[&TLS13, &TLS12][..] } else { &[&TLS13] };
    let builder = ServerConfig::builder_with_provider(provider()).with_protocol_versions(versions);
    let builder = builder.expect("the provider supports both versions").with_no_client_auth();
    let mut config = builder.with_cert_resolver(Arc::new(NodeCertificate(node)));
    config.send_tls13_tickets = 1;
    Arc::new(config)
}

struct NodeCertificate(Arc<ArcSwap<ServerTls>>);

impl ResolvesServerCert for NodeCertificate {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.load().config.cert_resolver.resolve(hello)
    }
}

impl std::fmt::Debug for NodeCertificate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeCertificate").finish_non_exhaustive()
    }
}
