//! The interface for creating mail and LDAP clients from the cluster's replicated settings.

use std::net::IpAddr;
use std::sync::Arc;

use super::{BoxFuture, Directory, Relay};
use crate::config::{DirectorySettings, MailSettings};

/// Creates clients without connecting. `Ok(None)` selects the node's own port instead.
pub trait Connector: Send + Sync {
    /// The relay for these mail settings.
    fn relay(&self, _mail: &MailSettings) -> Result<Option<Arc<dyn Relay>>, String> {
        Ok(None)
    }

    /// The IP addresses of a host; none if the name cannot be resolved.
    fn resolve(&self, _host: &str) -> BoxFuture<Vec<IpAddr>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// The client for this directory.
    fn directory(&self, _directory: &DirectorySettings) -> Result<Option<Arc<dyn Directory>>, String> {
        Ok(None)
    }
}

/// Uses the node's own ports for all settings.
pub struct NoopConnector;

impl Connector for NoopConnector {}
