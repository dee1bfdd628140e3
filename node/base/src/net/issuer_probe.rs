//! Finds out which nodes answer at one address of the issuer URL. The requests carry no credentials.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::header::{CACHE_CONTROL, HOST};
use socket2::{SockRef, TcpKeepalive};
use tokio::time::{Instant, timeout_at};

use super::dial::{Connection, Dial, Dialler, Stream, Target};
use super::tcp;
use crate::config::Settings;
use crate::pki::authority::CA_CERT_FILE;
use crate::pki::tls;
use crate::ports::{BoxFuture, IssuerAnswer};

/// The response header in which the readiness endpoint returns the ID of its node.
pub const RESPONDER_HEADER: &str = "x-symbolon-node-id";
/// The time limit for all requests to one address.
const TIMEOUT: Duration = Duration::from_secs(6);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// The longest response that is read.
const MAX_RESPONSE_BYTES: usize = 64 << 10;

/// Requests the readiness endpoint below the issuer URL.
#[derive(Clone, Default)]
pub struct IssuerProbe {
    /// The CA files that are trusted in addition to the system's trust store.
    cas: Vec<PathBuf>,
    /// The cluster CA, which is trusted if this file exists.
    cluster_ca: PathBuf,
}

/// Connects to one address, whatever the host name.
struct FixedAddress(IpAddr);

impl Dial for FixedAddress {
    fn dial(&self, _: String, port: u16) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let address = SocketAddr::new(self.0, port);
        Box::pin(async move {
            let stream = tcp::connect(address).await?;

            // If a machine acknowledges a request and then loses power, nothing is retransmitted. Only a keepalive
            // probe makes the address's next owner reset the connection.
            let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_INTERVAL).with_interval(KEEPALIVE_INTERVAL);
            SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }
}

impl IssuerProbe {
    /// The probe of a node with this configuration.
    pub fn new(node: &Settings) -> IssuerProbe {
        let cas = node.gossip_ca.iter().chain(&node.outgoing_ca).cloned().collect();
        IssuerProbe { cas, cluster_ca: node.tls_cert.with_file_name(CA_CERT_FILE) }
    }

    /// Also trusts the CA in this file.
    pub fn trusting(mut self, ca: Option<PathBuf>) -> IssuerProbe {
        self.cas.extend(ca);
        self
    }

    /// A client for one address of the issuer URL.
    ///
    /// # Errors
    /// The URL is invalid, or a CA file cannot be read.
    pub fn client(&self, issuer: &str, address: IpAddr) -> Result<IssuerClient, String> {
        let cas = Vec::from_iter(self.cas.iter().chain(self.cluster_ca.is_file().then_some(&self.cluster_ca)));
        let trust = tls::issuer_client_config(&cas).map_err(|problem| problem.to_string())?;

        let target = Target::parse(issuer)?;
        let root = issuer.trim_end_matches('/').split_once(&target.authority).map_or("", |(_, path)| path);
        let dialler = Dialler::new(Arc::new(FixedAddress(address)), trust);
        Ok(IssuerClient { dialler, target, path: format!("{root}/readyz") })
    }

    /// See [`Connector::probe_issuer`](crate::ports::Connector::probe_issuer).
    pub fn run(&self, issuer: &str, address: IpAddr, requests: usize) -> BoxFuture<Vec<IssuerAnswer>> {
        let (probe, issuer) = (self.clone(), issuer.to_owned());
        Box::pin(async move {
            let client = match probe.client(&issuer, address) {
                Ok(client) => client,
                Err(problem) => return vec![IssuerAnswer::Failed(problem)],
            };
            let (deadline, mut answers) = (Instant::now() + TIMEOUT, Vec::new());
            // A balancer that prefers the node with the fewest connections moves on only if they stay open.
            let mut open = Vec::new();
            while answers.len() < requests && !matches!(answers.last(), Some(IssuerAnswer::Failed(_))) {
                // Each request gets a new connection, because a TCP load balancer chooses the node once for each.
                let mut connection = None;
                match timeout_at(deadline, client.request(&mut connection)).await {
                    Ok(answer) => answers.push(answer),
                    Err(_) => answers.push(IssuerAnswer::Failed(format!("no response within {TIMEOUT:?}"))),
                }
                open.extend(connection);
            }
            answers
        })
    }
}

/// Requests the readiness endpoint at one address of the issuer URL.
pub struct IssuerClient {
    dialler: Dialler,
    target: Target,
    path: String,
}

impl IssuerClient {
    /// Sends one request, without a timeout, and leaves a reusable connection in `idle`. Like other HTTP clients, it
    /// retries on a new connection if the idle one was closed.
    pub async fn request(&self, idle: &mut Option<Connection>) -> IssuerAnswer {
        if let Some(connection) = idle.take()
            && let Ok(answer) = self.send(connection, idle).await
        {
            return answer;
        }

        match self.dialler.connect(&self.target).await {
            Ok(connection) => self.send(connection, idle).await.unwrap_or_else(IssuerAnswer::Failed),
            Err(problem) => IssuerAnswer::Failed(problem),
        }
    }

    async fn send(&self, mut connection: Connection, idle: &mut Option<Connection>) -> Result<IssuerAnswer, String> {
        let request = Request::get(&self.path).header(HOST, &self.target.authority);
        let request = request.header(CACHE_CONTROL, "no-cache").body(Full::default()).map_err(|e| e.to_string())?;
        let (head, body) = connection.send_request(request).await.map_err(|e| e.to_string())?.into_parts();
        if Limited::new(body, MAX_RESPONSE_BYTES).collect().await.is_ok() {
            *idle = Some(connection);
        }

        let node = head.headers.get(RESPONDER_HEADER).and_then(|id| id.to_str().ok()?.parse().ok());
        let ready_node = node.filter(|_| head.status.is_success());
        Ok(ready_node.map_or(IssuerAnswer::Status(head.status.as_u16()), IssuerAnswer::Node))
    }
}
