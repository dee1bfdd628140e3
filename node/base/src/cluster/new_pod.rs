//! Support for a Kubernetes pod that is not a member yet: finds the members behind the pods' service, and answers
//! health checks while the pod waits.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::{Request, StatusCode, Uri};
use serde_json::json;
use symbolon_api::readiness::{Condition, Readiness};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::config::Settings;
use crate::formats::urls::without_brackets;
use crate::net::client::{Client, ServerTrust};
use crate::net::listeners::MAX_HEALTH_CONNECTIONS;
use crate::net::resolver;
use crate::net::server::{ListenError, Respond, Server, listen};
use crate::ports::BoxFuture;
use crate::runtime::task;

/// How long one pod may take to identify its cluster.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum number of addresses that one search probes.
const MAX_PROBES: usize = 64;
/// The reason that `/readyz` reports.
const WAITING_REASON: &str = "waiting_to_join";

/// A pod that belongs to a cluster, by its own unauthenticated claim. Joining verifies the claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberPod {
    /// The pod's origin, with its IP address as the host.
    pub origin: String,
    /// The name of its cluster.
    pub cluster: String,
    /// The issuer URL of its cluster.
    pub issuer: String,
}

/// The headless service that resolves to all pods, including those that are not members yet.
#[derive(Clone, Debug)]
pub struct PodService {
    scheme: String,
    host: String,
    port: u16,
}

impl PodService {
    /// Parses the service's origin; `None` if it is not an HTTP or HTTPS URL.
    pub fn parse(origin: &str) -> Option<PodService> {
        let uri: Uri = origin.parse().ok()?;
        let (scheme, default_port) = match uri.scheme_str()? {
            "https" => ("https", 443),
            "http" => ("http", 80),
            _ => return None,
        };
        let host = Some(without_brackets(uri.host()?)).filter(|host| !host.is_empty())?.to_owned();
        Some(PodService { scheme: scheme.to_owned(), host, port: uri.port_u16().unwrap_or(default_port) })
    }

    /// Finds a member. Each address is probed, because a pod that is waiting for setup accepts connections too.
    /// The search starts at a different address for each `attempt`, so that one faulty member cannot block a pod.
    ///
    /// # Errors
    /// A message with the result for each address.
    pub async fn find_member(&self, attempt: usize) -> Result<MemberPod, String> {
        let resolved = resolver::resolve(&self.host, self.port).await;
        let resolved: BTreeSet<SocketAddr> =
            resolved.map_err(|problem| format!("{}: {problem}", self.host))?.into_iter().collect();
        let mut addresses = Vec::from_iter(resolved);
        let start = attempt.checked_rem(addresses.len()).unwrap_or_default();
        addresses.rotate_left(start);
        // The probe sends no secrets, and joining verifies the pod's claim, so its certificate is not checked here.
        let client = Client::with_trust(ServerTrust::Anybody, None)?;
        let mut problems = Vec::new();
        for address in addresses.into_iter().take(MAX_PROBES) {
            match probe_pod(&client, format!("{}://{address}", self.scheme)).await {
                Ok(member) => return Ok(member),
                Err(problem) => problems.push(problem),
            }
        }
        Err(format!("no pod behind {} is a member: {}", self.host, problems.join("; ")))
    }
}

async fn probe_pod(client: &Client, origin: String) -> Result<MemberPod, String> {
    let request = client.send(&origin, ("GET", "/api/gossip/kem-info"), &[], None);
    let response = tokio::time::timeout(PROBE_TIMEOUT, request).await;
    let body = response.map_err(|_| format!("{origin} did not respond"))??.require_success(&origin)?.body;
    match (body["cluster"].as_str(), body["issuer"].as_str()) {
        (Some(cluster), Some(issuer)) => {
            Ok(MemberPod { origin, cluster: cluster.to_owned(), issuer: issuer.to_owned() })
        }
        _ => Err(format!("{origin} did not report its cluster")),
    }
}

/// Reports on `health.listen` that the pod is alive but not ready, so that the kubelet does not restart it.
pub struct HealthServer {
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl HealthServer {
    /// Starts the server; `None` if `health.listen` is not set.
    ///
    /// # Errors
    /// The address is in use, or does not belong to this host.
    pub async fn start(settings: &Settings) -> Result<Option<HealthServer>, ListenError> {
        let Some(address) = settings.health_listen else { return Ok(None) };
        let server = Server {
            listener: Arc::new(listen("health.listen", address).await?),
            tls: None,
            responder: Arc::new(NotReadyResponder),
            max_connections: MAX_HEALTH_CONNECTIONS,
            callers: Arc::default(),
        };
        let stop = watch::Sender::new(false);
        Ok(Some(HealthServer { task: task::spawn(server.run(stop.subscribe())), stop }))
    }

    /// Stops the server, and returns when its port is free.
    pub async fn stop(self) {
        self.stop.send_replace(true);
        self.task.await.unwrap_or_default();
    }
}

struct NotReadyResponder;

impl Respond for NotReadyResponder {
    fn answer(self: Arc<Self>, request: Request<Incoming>) -> BoxFuture<Response<Body>> {
        let response = if request.uri().path() == "/livez" {
            Json(json!({ "alive": true })).into_response()
        } else {
            let detail = "this pod has not joined the cluster yet: see its log for the reason".to_owned();
            let readiness = Readiness {
                ready: false,
                reasons: vec![Condition { name: WAITING_REASON.to_owned(), detail }],
                alarms: Vec::new(),
                version: env!("CARGO_PKG_VERSION").to_owned(),
            };
            (StatusCode::SERVICE_UNAVAILABLE, Json(readiness)).into_response()
        };
        Box::pin(async move { response })
    }
}
