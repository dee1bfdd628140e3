//! Joins a cluster with the production client code. Only the connection and the files are simulated.

use std::sync::Arc;

use anyhow::{Result, anyhow, bail};
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use hyper::{Request, Response};
use symbolon_core::admin::Invitation;
use symbolon_core::config::Config;
use symbolon_core::crypto::{Crypto, PublicPoint};
use symbolon_core::link::Secrets;
use symbolon_core::replica::{IdentityKeys, Table};
use symbolon_core::state::{PinnedPeer, Statement};
use symbolon_core::testkit::Disk;
use symbolon_core::wire::row;
use symbolon_server::cluster::join::{JoinTransport, JoiningNode};
use symbolon_server::cluster::peer_http::SECRET_HEADER;

use super::api::Api;
use super::calls::CallResult;
use super::http::HttpRequest;

/// Presents the invitation to the node behind `api`, whichever member it names, as a load balancer might.
pub(crate) async fn join_cluster(
    api: Api,
    (applicant, invitation): (Applicant, NodeInvitation),
) -> Result<CallResult> {
    let NodeInvitation::Text(invitation, _) = invitation else {
        bail!("the invitation was created in another simulation mode")
    };
    let Applicant { keys, config, crypto, link_secrets } = applicant;
    let transport: JoinTransport = Box::new(move |_, request| {
        let api = api.clone();
        Box::pin(async move { send_request(&api, request).await.map_err(|error| format!("{error:#}")) })
    });
    let cluster = (config.cluster.as_str(), config.issuer.as_str());
    let newcomer = JoiningNode::new(keys, &config.address, cluster, link_secrets, crypto, transport);
    let welcome = newcomer.present_invitation(&invitation).await.map_err(|problem| anyhow!(problem))?;
    Ok(CallResult::Admitted(Admission::new(
        welcome.file.key,
        welcome.file.statements.iter(),
        welcome.peers.into_iter(),
    )))
}

async fn send_request(api: &Api, request: Request<Full<Bytes>>) -> Result<Response<Bytes>> {
    let (head, body) = request.into_parts();
    let proof = head.headers.get(SECRET_HEADER).and_then(|value| value.to_str().ok());
    let request = HttpRequest {
        method: head.method.clone(),
        path: head.uri.to_string(),
        headers: proof.map(|proof| (SECRET_HEADER, proof.to_owned())).into_iter().collect(),
        body: Some(("application/json", body.collect().await?.to_bytes().to_vec())),
        ..HttpRequest::default()
    };
    let reply = api.http().send(&request).await?;
    let mut response = Response::new(reply.body);
    (*response.status_mut(), *response.headers_mut()) = (reply.status, reply.headers);
    Ok(response)
}

/// An invitation, as the core or the admin API returns it, and its ID.
#[derive(Clone, Debug)]
pub enum NodeInvitation {
    Core(Invitation, String),
    Text(String, String),
}

/// The identity and settings of a node that asks to join.
#[derive(Clone)]
pub struct Applicant {
    pub keys: IdentityKeys,
    pub config: Arc<Config>,
    pub crypto: Crypto,
    pub link_secrets: Secrets,
}

/// The data that a new node stores before its first start.
#[derive(Clone, Debug)]
pub struct Admission {
    /// The cluster key and the membership statements, as in `Config::cluster_key`.
    pub cluster_file: (PublicPoint, Vec<Vec<u8>>),
    pub pins: Disk,
}

impl Admission {
    pub fn new<'a>(
        key: PublicPoint,
        statements: impl Iterator<Item = &'a Statement>,
        peers: impl Iterator<Item = PinnedPeer>,
    ) -> Admission {
        let pins = peers.map(|peer| ((Table::Pinned, peer.node.0.to_vec()), row::encode_pinned(&peer))).collect();
        Admission { cluster_file: (key, statements.map(Statement::to_bytes).collect()), pins }
    }
}
