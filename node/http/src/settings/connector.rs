//! The production connector, which creates SMTP, LDAP and HTTP clients from replicated settings.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::sync::Arc;

use symbolon_base::config::{DirectorySettings, MailSettings, Settings};
use symbolon_base::directory::Ldap;
use symbolon_base::mail::SmtpRelay;
use symbolon_base::net::fetch::DeliveryClient;
use symbolon_base::net::host_addresses::HostAddressCache;
use symbolon_base::net::issuer_probe::IssuerProbe;
use symbolon_base::net::resolver;
use symbolon_base::ports::{AddressRole, BoxFuture, Connector, Directory, IssuerAnswer, Relay};
use symbolon_core::config::host_of;
use symbolon_core::delivery::{OutboundRequest, SendResult};

/// Creates clients that use the real network.
pub struct NetworkConnector {
    /// Only the options that mail and the directory need from outside their sections.
    node_settings: Settings,
    deliveries: Arc<DeliveryClient>,
    issuer_probe: IssuerProbe,
    host_addresses: HostAddressCache,
}

impl NetworkConnector {
    /// The connector of a node with this configuration.
    pub fn new(node: &Settings) -> NetworkConnector {
        let (issuer, outgoing_ca, proxies) = (node.issuer.clone(), node.outgoing_ca.clone(), node.proxies.clone());
        NetworkConnector {
            node_settings: Settings { issuer, outgoing_ca, proxies, ..Settings::blank() },
            deliveries: Arc::new(DeliveryClient::new(node)),
            issuer_probe: IssuerProbe::new(node),
            host_addresses: HostAddressCache::load(),
        }
    }
}

impl Connector for NetworkConnector {
    fn relay(&self, mail: &MailSettings) -> Result<Option<Arc<dyn Relay>>, String> {
        SmtpRelay::from_settings(&Settings { mail: mail.clone(), ..self.node_settings.clone() })
            .map_err(|problem| problem.to_string())
    }

    fn deliver(&self, request: OutboundRequest) -> BoxFuture<SendResult> {
        let client = self.deliveries.clone();
        Box::pin(async move { client.send(request).await })
    }

    fn is_own_address(&self, address: IpAddr) -> bool {
        // Connecting a UDP socket sends nothing, but selects the source address. A bind would succeed for any address
        // with `ip_nonlocal_bind`, which is common beside keepalived.
        let any: IpAddr = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let source =
            UdpSocket::bind((any, 0)).and_then(|socket| socket.connect((address, 9)).and(socket.local_addr()));
        source.is_ok_and(|source| source.ip() == address)
    }

    fn address_role(&self, address: IpAddr) -> AddressRole {
        self.host_addresses.role(address)
    }

    fn resolve(&self, host: &str) -> BoxFuture<Vec<IpAddr>> {
        let host = host.to_owned();
        Box::pin(async move {
            resolver::resolve(&host, 0).await.into_iter().flatten().map(|address| address.ip()).collect()
        })
    }

    fn resolve_uncached(&self, host: &str) -> BoxFuture<Vec<IpAddr>> {
        let host = host.to_owned();
        Box::pin(async move {
            resolver::resolve_uncached(&host, 0).await.into_iter().flatten().map(|address| address.ip()).collect()
        })
    }

    fn probe_issuer(&self, issuer: &str, address: IpAddr, requests: usize) -> BoxFuture<Vec<IssuerAnswer>> {
        self.issuer_probe.run(issuer, address, requests)
    }

    fn directory(&self, directory: &DirectorySettings) -> Result<Option<Arc<dyn Directory>>, String> {
        let directory = DirectorySettings { hbac_host: host_of(&self.node_settings.issuer), ..directory.clone() };
        Ldap::from_settings(&directory).map_err(|problem| problem.to_string())
    }
}
