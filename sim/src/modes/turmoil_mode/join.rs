//! Joins a cluster with the production client code. Only the connection and the files are simulated.

use anyhow::{Result, anyhow, bail};
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use hyper::{Request, Response};
use symbolon_server::cluster::join::{JoiningNode, Transport};
use symbolon_server::cluster::peer_http::SECRET_HEADER;

use crate::modes::CallResult;
use crate::modes::client::api::Api;
use crate::modes::client::http::HttpRequest;
use crate::plan::action::{Admission, Applicant, NodeInvitation};

/// Presents the invitation to the node behind `api`, whichever member it names, as a load balancer might.
pub async fn join(api: Api, (applicant, invitation): (Applicant, NodeInvitation)) -> Result<CallResult> {
    let NodeInvitation::Text(invitation, _) = invitation else {
        bail!("the invitation was created in another simulation mode")
    };
    let Applicant { keys, config, crypto, link_secrets } = applicant;
    let transport: Transport = Box::new(move |_, request| {
        let api = api.clone();
        Box::pin(async move { exchange(&api, request).await.map_err(|error| format!("{error:#}")) })
    });
    let cluster = (config.cluster.as_str(), config.issuer.as_str());
    let newcomer = JoiningNode::new(keys, &config.address, cluster, link_secrets, crypto, transport);
    let welcome = newcomer.show_invitation(&invitation).await.map_err(|problem| anyhow!(problem))?;
    Ok(CallResult::Admitted(Admission::new(
        welcome.file.key,
        welcome.file.statements.iter(),
        welcome.peers.into_iter(),
    )))
}

async fn exchange(api: &Api, request: Request<Full<Bytes>>) -> Result<Response<Bytes>> {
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
