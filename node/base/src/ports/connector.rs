//! The interface to the servers that the cluster's replicated settings name: mail, LDAP, SCIM apps and webhooks.

use std::net::IpAddr;
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::delivery::{OutboundRequest, SendResult};

use super::{BoxFuture, Directory, Relay};
use crate::config::{DirectorySettings, MailSettings};

/// Creates clients without connecting. `Ok(None)` selects the node's own port instead.
pub trait Connector: Send + Sync {
    /// The relay for these mail settings.
    fn relay(&self, _mail: &MailSettings) -> Result<Option<Arc<dyn Relay>>, String> {
        Ok(None)
    }

    /// Sends one request to a SCIM app or a webhook. The caller drops the future when its timeout expires.
    fn deliver(&self, _request: OutboundRequest) -> BoxFuture<SendResult> {
        Box::pin(std::future::ready(Err("this node has no HTTP client for deliveries".to_owned())))
    }

    /// Whether an IP address belongs to this machine.
    fn is_own_address(&self, _address: IpAddr) -> bool {
        false
    }

    /// What this machine's routes and interfaces show about a client's address. It is called for each request.
    fn address_role(&self, _address: IpAddr) -> AddressRole {
        AddressRole::Other
    }

    /// The IP addresses of a host; none if the name cannot be resolved.
    fn resolve(&self, _host: &str) -> BoxFuture<Vec<IpAddr>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Like [`Connector::resolve`], but never falls back to an earlier answer.
    fn resolve_uncached(&self, host: &str) -> BoxFuture<Vec<IpAddr>> {
        self.resolve(host)
    }

    /// Sends up to `requests` requests to one address of the issuer URL. It stops at the first failed connection, and
    /// after a few seconds.
    fn probe_issuer(&self, _issuer: &str, _address: IpAddr, _requests: usize) -> BoxFuture<Vec<IssuerAnswer>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// The client for this directory.
    fn directory(&self, _directory: &DirectorySettings) -> Result<Option<Arc<dyn Directory>>, String> {
        Ok(None)
    }
}

/// The relation of an IP address to the machine or container in which the node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressRole {
    /// The next hop of one of its routes.
    Gateway,
    /// The address of one of its interfaces, including secondary and floating addresses.
    Interface,
    /// Any other address.
    Other,
}

/// The result of one request to the issuer URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IssuerAnswer {
    /// This node answered, and is ready.
    Node(NodeId),
    /// The HTTP status of any other response.
    Status(u16),
    /// There was no response, for this reason.
    Failed(String),
}

/// Uses the node's own ports for all settings.
pub struct NoopConnector;

impl Connector for NoopConnector {}
