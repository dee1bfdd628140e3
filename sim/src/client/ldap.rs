//! The client for a node's LDAP port.

use anyhow::{Context, Result};
use ldap3_proto::proto::LdapMsg;
use tokio::sync::{mpsc, oneshot};

pub(crate) type PendingRequest = (LdapMsg, oneshot::Sender<Result<Vec<LdapMsg>>>);

/// A connection to a node's LDAP port. Dropping it closes the socket.
pub(crate) struct LdapConnection(pub(crate) mpsc::UnboundedSender<PendingRequest>);

impl LdapConnection {
    /// Sends a request, and returns its entries followed by its final response.
    pub(crate) async fn send(&self, request: LdapMsg) -> Result<Vec<LdapMsg>> {
        let (reply, responses) = oneshot::channel();
        self.0.send((request, reply)).ok();
        responses.await.context("the node refuses the LDAP connection")?
    }
}
