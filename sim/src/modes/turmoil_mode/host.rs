//! Runs the production node on a simulated host, with simulated implementations of its ports.

use std::sync::Arc;

use symbolon_core::admin::{PeerInfo, PinPeer};
use symbolon_core::delivery::{OutboundRequest, SendResult};
use symbolon_core::replica::{Effect, Event, Fact, Replica};
use symbolon_core::request::{Actor, Work, WorkResult};
use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_server::cluster::link::{LinkEndpoint, Links};
use symbolon_server::config::{IssuerLocation, MailSettings};
use symbolon_server::mail::Smtp;
use symbolon_server::net::callers::TrustedProxies;
use symbolon_server::runtime::node::{Node, NodeError, NodeSetup};
use symbolon_server::runtime::ports::{
    BlockingPool, BoxFuture, Clock, Connector, Entropy, Net, NoopConnector, Observer, Ports, Relay,
};
use symbolon_server::setup::branding::Branding;

use super::clock::{SkewedClock, true_ms};
use super::disk::{SCRUB_INTERVAL, SimulatedStorage};
use super::host_state::HostState;
use super::network::{FaultyNet, SimListener, http_client};
use super::network_faults::NetworkFaults;
use super::record::TraceEvent;
use super::requests::CountingListener;
use super::sessions::NodeSessions;
use super::taps::{self, DriverTap, TransportTap};
use crate::active_mutant::ActiveMutant;
use crate::client::jobs;
use crate::environment;
use crate::modes::simulated;
use crate::observation::DiskContinuity;

const BOOT_STREAM: u64 = 202;
const DELIVERY_STREAM: u64 = 209;
/// The maximum number of concurrent connections to a node.
const MAX_CONNECTIONS: usize = 256;

/// Runs one incarnation of a node. An operator pins its peers each time, as a provisioning tool would.
pub(super) async fn run_incarnation(
    host: Arc<HostState>,
    faults: Arc<NetworkFaults>,
    peers: Arc<[PeerInfo]>,
    mutant: Option<ActiveMutant>,
) -> turmoil::Result {
    if !host.incarnation().runs {
        return Ok(());
    }
    if mutant == Some(ActiveMutant::PanicInTask) {
        tokio::spawn(async { panic!("a detached task of the node panicked") });
    }
    faults.state().abandoned.record_start(host.index);
    let outcome = run(&host, faults, &peers).await;
    if host.disk().sqlite.fatal_fault.is_some() {
        // The main loop kills this process at the end of the step.
        return std::future::pending().await;
    }
    host.disk().end_session(true_ms());
    host.record.add(true_ms(), host.index, TraceEvent::Ended);
    let mut incarnation = host.incarnation();
    (incarnation.runs, incarnation.handle) = (false, None);
    incarnation.exit_error = outcome.err();
    Ok(())
}

async fn run(host: &Arc<HostState>, faults: Arc<NetworkFaults>, peers: &[PeerInfo]) -> Result<(), NodeError> {
    let listener = SimListener::bind().await.expect("a host that begins has its port to itself");
    let (net, link) = peer_network(host, faults.clone()).await;
    let lacks_cluster_key = host.incarnation().lacks_cluster_key;
    let config = host.current_config();
    let setup = NodeSetup {
        address: listener.address().expect("it is bound"),
        keys: host.keys(),
        config: simulated::config_on_disk(&config, lacks_cluster_key),
        tls: None,
        for_clients: None,
        for_health_checks: None,
        ldap: if host.has_services { super::ldap::ldap_server().await } else { Default::default() },
        link,
        max_connections: MAX_CONNECTIONS,
        callers: TrustedProxies::default(),
        scrub_interval: SCRUB_INTERVAL,
        branding: Branding::default(),
        office: None,
        issuer_place: IssuerLocation::default(),
        settings: host.settings.clone().map(Box::new),
    };
    let listener = CountingListener(listener, host.tally.clone());
    let node = Node::start_on(listener, setup, simulated_ports(host.clone(), faults.clone(), net)).await?;
    {
        let mut incarnation = host.incarnation();
        (incarnation.handle, incarnation.stopper) = (Some(node.handle.clone()), Some(node.stop_sender()));
    }
    let is_clone = |peer: &&PeerInfo| peer.node == host.keys().node();
    for peer in peers.iter().filter(|peer| !is_clone(peer)) {
        // The operator does not restore a former address.
        if faults.is_former_address(&peer.address) && node.handle.view().pinned.contains_key(&peer.node) {
            continue;
        }
        // If the node ends while it starts, it needs no peers.
        node.handle.request(Actor::Operator, PinPeer(peer.clone()), None).await.ok();
    }
    node.wait_until_stopped().await
}

/// The network through which a node reaches its peers: HTTP, and the open replica links if the plan has a port for
/// them.
async fn peer_network(host: &Arc<HostState>, faults: Arc<NetworkFaults>) -> (Arc<dyn Net>, Option<LinkEndpoint>) {
    let http = Arc::new(http_client(faults));
    if !host.keyring.has_link_port() {
        return (http, None);
    }
    let links = Links::new(http, host.keyring.secrets());
    host.incarnation().links = Some(links.clone());
    let sessions = NodeSessions::bind(host.clone()).await.expect("a host that begins has its port to itself");
    (links.clone(), Some(LinkEndpoint { sessions: Arc::new(sessions), links, crypto: host.crypto.clone() }))
}

fn simulated_ports(host: Arc<HostState>, faults: Arc<NetworkFaults>, net: Arc<dyn Net>) -> Ports {
    let transport = Arc::new(TransportTap::new(host.clone(), faults.clone(), net));
    let faulty = Arc::new(FaultyNet { host: host.clone(), faults, inner: transport });
    Ports {
        net: Arc::new(DriverTap { host: host.clone(), inner: faulty }),
        storage: Arc::new(SimulatedStorage(host.clone())),
        clock: Arc::new(SkewedClock(host.clone())),
        entropy: Arc::new(SeededEntropy(host.clone())),
        blocking_pool: Arc::new(InlinePool(host.clone())),
        directory: host.has_services.then(|| host.outside.clone() as _),
        mail: if host.has_services { host.outside.clone() } else { Arc::new(Smtp::default()) },
        connector: if host.has_services {
            Arc::new(HostConnector(host.clone(), host.outside.clone().connector()))
        } else {
            Arc::new(NoopConnector)
        },
        kerberos: None,
        acceptor: host.has_services.then(|| host.outside.clone() as _),
        pods: None,
        crypto: host.crypto.clone(),
        observer: Arc::new(TraceObserver(host)),
    }
}

/// Adds the shared receivers to a node's own external services.
struct HostConnector(Arc<HostState>, Arc<dyn Connector>);

impl Connector for HostConnector {
    fn relay(&self, mail: &MailSettings) -> Result<Option<Arc<dyn Relay>>, String> {
        self.1.relay(mail)
    }

    fn deliver(&self, request: OutboundRequest) -> BoxFuture<SendResult> {
        let host = self.0.clone();
        Box::pin(async move {
            host.suspension.wait_until_resumed().await;
            let at_ms = true_ms();
            let trace = |text: &str| {
                let line = format!("{} {} {text}", request.method, request.url);
                host.record.hash_bytes(true_ms(), host.index, line.as_bytes());
            };
            trace(&String::from_utf8_lossy(&request.body));
            let rng = host.rng.at_ms(at_ms).at(DELIVERY_STREAM).at(at_ms);
            let result = host.receivers.deliver(host.index, at_ms, rng, &request).await;
            trace(&format!("{:?}", result.as_ref().map(|response| response.status)));
            result
        })
    }
}

/// Gives each incarnation of a node its random seed.
struct SeededEntropy(Arc<HostState>);

impl Entropy for SeededEntropy {
    fn seed(&self) -> [u8; 32] {
        let rng = self.0.rng.at_ms(true_ms()).at(BOOT_STREAM).at(self.0.incarnation().number).at(true_ms());
        environment::random_bytes(rng)
    }
}

struct InlinePool(Arc<HostState>);

impl BlockingPool for InlinePool {
    fn work(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        if let Some(failure) = self.0.app_outages.outage_result(&work, true_ms()) {
            return Box::pin(std::future::ready(Some(failure)));
        }
        if let Work::GenerateRsaKey = work {
            let key = self.0.crypto.bytes::<40>().to_vec();
            return Box::pin(std::future::ready(Some(WorkResult::RsaKey(key.into()))));
        }
        if let Work::SendLogoutToken { app, text, .. } = &work {
            self.0.outside.receive_logout_token(text);
            let (app, token) = (app.clone(), text.clone());
            self.0.record.add(true_ms(), self.0.index, TraceEvent::LogoutSent { app, token });
        }
        Box::pin(std::future::ready(Some(jobs::run_job(work))))
    }

    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        job();
    }
}

/// Records everything that the node reports to observers.
struct TraceObserver(Arc<HostState>);

impl Observer for TraceObserver {
    fn booted(&self, view: &Arc<View>) {
        let mut incarnation = self.0.incarnation();
        let disk = if std::mem::take(&mut incarnation.disk_replaced) {
            DiskContinuity::Broken
        } else {
            DiskContinuity::Kept
        };
        incarnation.view = Some(view.clone());
        incarnation.began = SkewedClock(self.0.clone()).now().wall;
        self.0.record.add(true_ms(), self.0.index, TraceEvent::Booted { view: view.clone(), disk });
    }

    fn published(&self, view: &Arc<View>) {
        let at_ms = true_ms();
        let before = self.0.incarnation().view.replace(view.clone()).unwrap_or_else(|| view.clone());
        let wall = self.0.clock().now(at_ms).wall;
        self.0.record.add(at_ms, self.0.index, TraceEvent::Published { before, after: view.clone(), wall });
    }

    fn noted(&self, fact: &Fact) {
        self.0.record.add(true_ms(), self.0.index, TraceEvent::Logged(fact.clone()));
    }

    fn starting(&self, replica: &Replica, effects: &[Effect]) {
        taps::record_boot(&self.0, replica, SkewedClock(self.0.clone()).now(), effects);
    }

    fn handle(&self, replica: &mut Replica, now: Now, event: Event) -> Vec<Effect> {
        taps::handle_event(&self.0, replica, now, event)
    }
}
