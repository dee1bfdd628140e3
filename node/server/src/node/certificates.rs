//! Starts the tasks that maintain a node's certificates: the warnings about `tls.cert`, and the ACME client.

use std::sync::Arc;

use symbolon_base::acme::{AcmeCa, HTTP01_CONNECTIONS, Http01Responder, Renewer, watch_peers};
use symbolon_base::certificate;
use symbolon_base::config::Settings;
use symbolon_base::net::server::{Server, listen};
use symbolon_base::pki::tls::{AcmeCertificate, AcmeState};
use symbolon_base::ports::Clock;
use symbolon_base::runtime::task;
use tokio::net::TcpListener;

use super::{Node, NodeError, NodeSetup};

/// The ACME client of a node that is about to start.
pub(super) struct PreparedAcme {
    state: Arc<AcmeState>,
    ca: AcmeCa,
    http: Option<TcpListener>,
}

/// If ACME is enabled, reads its files, opens its port, and adds the stored certificate to the node's TLS ports.
pub(super) async fn prepare_acme(
    settings: &Settings,
    setup: &mut NodeSetup,
) -> Result<Option<PreparedAcme>, NodeError> {
    if !settings.acme.enabled {
        return Ok(None);
    }
    let ca = AcmeCa::from_settings(settings).map_err(NodeError::Acme)?;
    let http = match settings.acme.http_listen {
        Some(address) => Some(listen("acme.http_listen", address).await?),
        None => None,
    };
    let stored = AcmeCertificate::read(&settings.acme_certificate_file()).unwrap_or_else(|problem| {
        tracing::warn!(problem, "cannot use the stored ACME certificate; ordering a new one");
        None
    });
    let state = Arc::new(AcmeState::new(settings, stored));
    for tls in setup.tls.iter_mut().chain(setup.for_clients.iter_mut().map(|(_, tls)| tls)) {
        *tls = tls.clone().with_acme(Some(state.clone()));
    }
    Ok(Some(PreparedAcme { state, ca, http }))
}

/// Starts the tasks, which end when the node stops.
pub(super) fn spawn_certificate_tasks(node: &Node, acme: Option<PreparedAcme>, clock: Arc<dyn Clock>) {
    if let Some(serving) = node.tls.clone() {
        task::spawn(certificate::monitor_certificate(serving, clock, node.stop.subscribe()));
    }
    let Some(PreparedAcme { state, ca, http }) = acme else { return };
    if let Some(listener) = http {
        let responder = Arc::new(Http01Responder(state.clone()));
        // A load balancer that sends a PROXY header to `http.listen` is expected to send one here, too.
        let callers = Arc::new(state.settings.callers.clone());
        let server = Server { listener, tls: None, responder, max_connections: HTTP01_CONNECTIONS, callers };
        task::spawn(server.run(node.stop.subscribe()));
    }
    if let Some(serving) = node.tls.clone().filter(|_| state.settings.has_acme_issuer()) {
        task::spawn(watch_peers(state.clone(), serving, node.members.clone(), node.stop.subscribe()));
    }
    task::spawn(Renewer::new(state, node.members.clone(), ca).run(node.stop.subscribe()));
}
