//! The client for a node's LDAP port.

use anyhow::{Context, Result, bail};
use ldap3_proto::control::LdapControl;
use ldap3_proto::proto::{LdapBindCred, LdapBindRequest, LdapMsg, LdapOp, LdapResultCode};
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

pub(crate) fn user_dn(app: &str, user: &str) -> String {
    format!("uid={user},ou=people,dc={app},dc=symbolon")
}

pub(crate) fn bind_request(dn: String, password: &str) -> LdapMsg {
    let request = LdapBindRequest { version: 3, dn, cred: LdapBindCred::Simple(password.to_owned()) };
    LdapMsg { msgid: 1, op: LdapOp::BindRequest(request), ctrl: Vec::new() }
}

/// The result code, the DNs of the entries, and the paging cookie.
type Response = (LdapResultCode, Vec<String>, Vec<u8>);

pub(crate) async fn send_once(on: &LdapConnection, request: LdapMsg) -> Result<Response> {
    let (mut code, mut dns, mut next) = (LdapResultCode::Other, Vec::new(), Vec::new());
    for response in on.send(request).await? {
        match response.op {
            LdapOp::SearchResultEntry(entry) => dns.push(entry.dn),
            LdapOp::SearchResultDone(result) => code = result.code,
            LdapOp::BindResponse(response) => code = response.res.code,
            _ => bail!("an LDAP response has an unexpected type"),
        }
        if let [LdapControl::SimplePagedResults { cookie, .. }] = &response.ctrl[..] {
            next.clone_from(cookie);
        }
    }
    Ok((code, dns, next))
}
