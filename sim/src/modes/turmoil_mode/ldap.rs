//! LDAP under turmoil: the production server on each node, and a client on the callers' simulated host. The client's
//! codec is a third party's, so that it checks the server's encoding.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::BytesMut;
use ldap3_proto::LdapCodec;
use ldap3_proto::proto::{LdapMsg, LdapOp};
use symbolon_server::config::LdapSettings;
use symbolon_server::ldap::{LdapServer, TlsMode};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio_util::codec::{Decoder, Encoder};

use super::network::SimListener;
use super::socket::Socket;
use crate::client::{LdapConnection, PendingRequest};

const PORT: u16 = 389;
const TIMEOUT: Duration = Duration::from_secs(60);

/// The LDAP server of a node. Turmoil mode has no TLS.
pub(super) async fn ldap_server() -> LdapServer {
    let idle_timeout = Duration::from_secs(900);
    let settings = LdapSettings { allow_plain: true, connections: 64, idle_timeout, ..LdapSettings::default() };
    let listener = SimListener::bind_to(PORT).await.expect("no other listener has this port");
    LdapServer::new(settings).with_port(listener, TlsMode::StartTls)
}

impl LdapConnection {
    /// A connection, and the job that owns its socket. Turmoil requires that the job runs on a simulated host.
    pub(super) fn new(node: Arc<str>) -> (LdapConnection, impl Future<Output = ()> + Send + 'static) {
        let (sender, mut requests) = mpsc::unbounded_channel::<PendingRequest>();
        let job = async move {
            let Ok(mut socket) = Socket::connect((&*node, PORT)).await else { return };
            while let Some((request, reply)) = requests.recv().await {
                let responses = tokio::time::timeout(TIMEOUT, round_trip(&mut socket, request)).await;
                reply.send(responses.context("the LDAP request timed out").flatten()).ok();
            }
        };
        (LdapConnection(sender), job)
    }
}

async fn round_trip(socket: &mut Socket, request: LdapMsg) -> Result<Vec<LdapMsg>> {
    let (mut codec, mut buffer, mut responses) = (LdapCodec::default(), BytesMut::new(), Vec::new());
    let id = request.msgid;
    codec.encode(request, &mut buffer)?;
    socket.write_all(&buffer.split()).await?;
    loop {
        while let Some(response) = codec.decode(&mut buffer)? {
            ensure!(response.msgid == id, "an LDAP response has the wrong message ID");
            let is_final = !matches!(response.op, LdapOp::SearchResultEntry(_));
            responses.push(response);
            if is_final {
                return Ok(responses);
            }
        }
        buffer.reserve(1024);
        ensure!(socket.read_buf(&mut buffer).await? > 0, "the node closed the LDAP connection");
    }
}
