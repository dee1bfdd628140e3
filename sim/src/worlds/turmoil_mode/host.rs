//! Runs the production node on a simulated host, with the ports of this world, from its start to its end. It decides
//! nothing.

use std::sync::Arc;

use symbolon_core::admin::{PeerInfo, PinPeer};
use symbolon_core::ask::{Actor, Work, Worked};
use symbolon_core::replica::Fact;
use symbolon_core::state::View;
use symbolon_server::cluster::link::{Links, Port};
use symbolon_server::config::IssuerPlace;
use symbolon_server::mail::Smtp;
use symbolon_server::net::callers::Callers;
use symbolon_server::runtime::node::{Node, NodeError, Setup};
use symbolon_server::runtime::ports::{BlockingPool, Entropy, Net, Observer, OwnPorts, Pending, Ports};
use symbolon_server::setup::branding::Branding;

use super::clock::{SkewedClock, true_ms};
use super::disk::MemoryStorage;
use super::network::{SimListener, WeatheredNet, http};
use super::place::Place;
use super::record::Seen;
use super::requests::CountingListener;
use super::sessions::NodeSessions;
use super::weather::NetworkFaults;
use crate::checks::Continuity;
use crate::worlds::planted::Planted;
use crate::worlds::simulated;

const BOOT: u64 = 202;
/// The most connections to a node at one time.
const MAX_CONNECTIONS: usize = 256;

/// Runs one incarnation of a node. An operator pins its peers each time, as a provisioning tool would.
pub(super) async fn live(
    place: Arc<Place>,
    weather: Arc<NetworkFaults>,
    peers: Arc<[PeerInfo]>,
    planted: Option<Planted>,
) -> turmoil::Result {
    if !place.incarnation().runs {
        return Ok(());
    }
    if planted == Some(Planted::PanicInTask) {
        tokio::spawn(async { panic!("a detached task of the node panicked") });
    }
    let outcome = run(&place, weather, &peers).await;
    place.record.add(true_ms(), place.index, Seen::Ended);
    let mut incarnation = place.incarnation();
    (incarnation.runs, incarnation.handle) = (false, None);
    incarnation.gave_up = outcome.err();
    Ok(())
}

async fn run(place: &Arc<Place>, weather: Arc<NetworkFaults>, peers: &[PeerInfo]) -> Result<(), NodeError> {
    let listener = SimListener::bind().await.expect("a host that begins has its port to itself");
    let (net, link) = net(place, weather.clone()).await;
    let lacks_cluster_key = place.incarnation().lacks_cluster_key;
    let config = place.incarnation().joined_config.clone().unwrap_or_else(|| place.config.clone());
    let setup = Setup {
        address: listener.address().expect("it is bound"),
        keys: place.keys(),
        config: simulated::config_on_disk(&config, lacks_cluster_key),
        tls: None,
        for_clients: None,
        for_health_checks: None,
        ldap: if place.has_errands { super::ldap::server().await } else { Default::default() },
        link,
        max_connections: MAX_CONNECTIONS,
        callers: Callers::default(),
        scrub_interval: place.disk().scrub_interval(),
        branding: Branding::default(),
        office: None,
        issuer_place: IssuerPlace::default(),
        settings: place.settings.clone().map(Box::new),
    };
    let listener = CountingListener(listener, place.tally.clone());
    let node = Node::start_on(listener, setup, ports(place.clone(), weather, net)).await?;
    {
        let mut incarnation = place.incarnation();
        (incarnation.handle, incarnation.stopper) = (Some(node.handle.clone()), Some(node.stopper()));
    }
    let is_clone = |peer: &&PeerInfo| peer.node == place.keys().node();
    for peer in peers.iter().filter(|peer| !is_clone(peer)) {
        // If the node ends while it starts, it needs no peers.
        node.handle.ask(Actor::Operator, PinPeer(peer.clone()), None).await.ok();
    }
    node.ended().await
}

/// The network through which a node reaches its peers: HTTP, and the open replica links if the plan has a port for
/// them.
async fn net(place: &Arc<Place>, weather: Arc<NetworkFaults>) -> (Arc<dyn Net>, Option<Port>) {
    let http = Arc::new(http(weather));
    if !place.keyring.has_port() {
        return (http, None);
    }
    let links = Links::new(http, place.keyring.secrets());
    place.incarnation().links = Some(links.clone());
    let sessions = NodeSessions::bind(place.clone()).await.expect("a host that begins has its port to itself");
    (links.clone(), Some(Port { sessions: Arc::new(sessions), links, crypto: place.crypto.clone() }))
}

fn ports(place: Arc<Place>, weather: Arc<NetworkFaults>, net: Arc<dyn Net>) -> Ports {
    Ports {
        net: Arc::new(WeatheredNet { place: place.clone(), weather, inner: net }),
        storage: Arc::new(MemoryStorage(place.clone())),
        clock: Arc::new(SkewedClock(place.clone())),
        entropy: Arc::new(SeededEntropy(place.clone())),
        blocking_pool: Arc::new(AtOnce(place.clone())),
        directory: place.has_errands.then(|| place.outside.clone() as _),
        mail: if place.has_errands { place.outside.clone() } else { Arc::new(Smtp::default()) },
        connector: if place.has_errands { place.outside.clone().connector() } else { Arc::new(OwnPorts) },
        kerberos: None,
        acceptor: place.has_errands.then(|| place.outside.clone() as _),
        pods: None,
        crypto: place.crypto.clone(),
        observer: Arc::new(Watch(place)),
    }
}

/// Gives each incarnation of a node its random seed.
struct SeededEntropy(Arc<Place>);

impl Entropy for SeededEntropy {
    fn seed(&self) -> [u8; 32] {
        let draw = self.0.chance.at_ms(true_ms()).at(BOOT).at(self.0.incarnation().number).at(true_ms());
        simulated::bytes(draw)
    }
}

struct AtOnce(Arc<Place>);

impl BlockingPool for AtOnce {
    fn work(&self, work: Work) -> Pending<Option<Worked>> {
        if let Some(failure) = self.0.app_outages.failure(&work, true_ms()) {
            return Box::pin(std::future::ready(Some(failure)));
        }
        if let Work::GenerateRsaKey = work {
            let key = self.0.crypto.bytes::<40>().to_vec();
            return Box::pin(std::future::ready(Some(Worked::RsaKey(key.into()))));
        }
        if let Work::Tell { app, text, .. } = &work {
            self.0.outside.receive_logout_token(text);
            let (app, token) = (app.clone(), text.clone());
            self.0.record.add(true_ms(), self.0.index, Seen::Told { app, token });
        }
        Box::pin(std::future::ready(Some(simulated::work(work))))
    }

    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        job();
    }
}

/// Records everything that the node reports to observers.
struct Watch(Arc<Place>);

impl Observer for Watch {
    fn booted(&self, view: &Arc<View>) {
        let mut incarnation = self.0.incarnation();
        let disk =
            if std::mem::take(&mut incarnation.disk_is_another) { Continuity::Broken } else { Continuity::Kept };
        incarnation.view = Some(view.clone());
        incarnation.began = self.0.clock().now(true_ms()).wall;
        self.0.record.add(true_ms(), self.0.index, Seen::Booted { view: view.clone(), disk });
    }

    fn published(&self, view: &Arc<View>) {
        let at_ms = true_ms();
        let before = self.0.incarnation().view.replace(view.clone()).unwrap_or_else(|| view.clone());
        let wall = self.0.clock().now(at_ms).wall;
        self.0.record.add(at_ms, self.0.index, Seen::Published { before, after: view.clone(), wall });
    }

    fn noted(&self, fact: &Fact) {
        self.0.record.add(true_ms(), self.0.index, Seen::Noted(fact.clone()));
    }
}
