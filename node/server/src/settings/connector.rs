//! The production connector, which creates SMTP and LDAP clients from replicated settings.

use std::sync::Arc;

use crate::config::{DirectorySettings, MailSettings, Settings};
use crate::directory::Ldap;
use crate::mail::SmtpRelay;
use crate::runtime::ports::{Connector, Directory, Relay};

/// Creates clients that use the real network.
pub struct NetworkConnector {
    /// Only the options that mail needs from outside its section.
    node: Settings,
}

impl NetworkConnector {
    /// The connector of a node with this configuration.
    pub fn new(node: &Settings) -> NetworkConnector {
        let (issuer, outgoing_ca, proxies) = (node.issuer.clone(), node.outgoing_ca.clone(), node.proxies.clone());
        NetworkConnector { node: Settings { issuer, outgoing_ca, proxies, ..Settings::blank() } }
    }
}

impl Connector for NetworkConnector {
    fn relay(&self, mail: &MailSettings) -> Result<Option<Arc<dyn Relay>>, String> {
        SmtpRelay::of(&Settings { mail: mail.clone(), ..self.node.clone() }).map_err(|problem| problem.to_string())
    }

    fn directory(&self, directory: &DirectorySettings) -> Result<Option<Arc<dyn Directory>>, String> {
        Ldap::of(directory).map_err(|problem| problem.to_string())
    }
}
