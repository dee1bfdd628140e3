//! Starts a node from its settings and ports, and supervises it until it stops. The CLI, the tests and the simulator
//! all use it.

mod backups;
mod certificates;
mod files;
mod reload;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use symbolon_base::callers::TrustedProxies;
use symbolon_base::certificate::{CaAlarms, CertificateFiles};
use symbolon_base::cluster::kubernetes::KubernetesClient;
use symbolon_base::cluster::link::{Identity, LinkEndpoint, Links, TlsSessions};
use symbolon_base::cluster::members::PeerQueryClient;
use symbolon_base::cluster::peer_http::HttpNet;
use symbolon_base::config::cluster_file::ClusterFile;
use symbolon_base::config::{IssuerLocation, SecretError, Settings, UsersError, warn_if_no_admin_group};
use symbolon_base::crypto::identity::{self, IdentityError};
use symbolon_base::crypto::provider as crypto;
use symbolon_base::directory::{self, DirectoryError, Ldap};
use symbolon_base::file_limit::ConnectionBudget;
use symbolon_base::ldap::LdapServer;
use symbolon_base::mail::{self, MailConfigError, Smtp};
use symbolon_base::net::dial::TcpDial;
use symbolon_base::net::fetch::Fetcher;
use symbolon_base::net::listeners::{Listeners, MAX_HEALTH_CONNECTIONS};
use symbolon_base::net::server::{Listen, ListenError, Server, listen};
use symbolon_base::pki::tls::{self, ServerTls, TlsError};
use symbolon_base::ports::{BoxFuture, Mail, Net, NoopObserver, PodVerifier, Ports, Store, StoreError, StoreReport};
use symbolon_base::runtime::clock::{CryptoEntropy, SystemClock};
use symbolon_base::runtime::handle::{DriverInput, Handle, QUEUE_CAPACITY, SharedState};
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_base::runtime::task;
use symbolon_base::telemetry::{EventLogger, Metrics};
use symbolon_core::admin::RecoveryReview;
use symbolon_core::config::Config;
use symbolon_core::replica::{BootError, ClusterKeyError, Effects, IdentityKeys, Replica};
use symbolon_http::settings::{LiveSettings, NetworkConnector};
use symbolon_http::setup::branding::{Branding, BrandingError};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

use self::files::{create_data_dir, follow_cluster_key, rewrite_cluster_file};
pub use self::files::{knows_its_peers, load_cluster_file, load_upstreams, load_users, users_with_warnings};
pub use self::reload::Reloader;
use crate::blocking_pool::WorkerPool;
use crate::driver::{Driver, ExitReason};
use crate::failure_delay::FailureDelay;
use crate::http::{HttpOptions, Responder};
use crate::storage::backup_position::latest_backup_position;
use crate::storage::recording::Recording;
use crate::storage::store::SqliteStorage;

/// After a failure of the store, the next boot waits this long.
const REBOOT_PAUSE: Duration = Duration::from_secs(1);
/// Samples of histograms are sorted into buckets this often.
const METRICS_UPKEEP_INTERVAL: Duration = Duration::from_secs(2);

/// Why a node failed to start or stopped with an error.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The limit on open files is too low.
    #[error("{0}")]
    FileLimit(String),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("users.file: {0}")]
    Users(#[from] UsersError),
    /// A TLS certificate or key cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A file that the section `acme` names cannot be used.
    #[error("{0}")]
    Acme(String),
    /// The secrets of the replica link cannot be used.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// The logo or the texts of the pages cannot be used.
    #[error(transparent)]
    Branding(#[from] BrandingError),
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Mail(#[from] MailConfigError),
    #[error(transparent)]
    Listen(#[from] ListenError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("cannot start the replica: {0}")]
    Boot(#[from] BootError),
    /// A problem with a file that records the node's cluster or its peers.
    #[error("node.identity_file: {path}: {doubt}", path = path.display())]
    Belonging {
        /// The affected file.
        path: PathBuf,
        doubt: ClusterKeyError,
    },
    /// A file or directory cannot be accessed.
    #[error("{key}: {path}: {source}", path = path.display())]
    Io {
        /// The configuration key that names the file.
        key: &'static str,
        /// The affected path.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// Pods may join, but this node is not a pod itself, so it cannot verify their tokens at the API server.
    #[error("kubernetes.account: {0}")]
    NoPod(String),
}

impl NodeError {
    /// Whether the stored data is at fault: rows are unreadable or do not match their digest, or the database file is
    /// corrupt.
    fn is_corruption(&self) -> bool {
        match self {
            NodeError::Boot(error) => matches!(error, BootError::Unsound | BootError::BadRow { .. }),
            NodeError::Store(error) => error.is_corrupt(),
            NodeError::Identity(_) | NodeError::Users(_) | NodeError::Tls(_) | NodeError::Listen(_) => false,
            NodeError::Secret(_) | NodeError::Branding(_) | NodeError::Directory(_) | NodeError::Mail(_) => false,
            NodeError::NoPod(_) | NodeError::Acme(_) | NodeError::FileLimit(_) => false,
            NodeError::Belonging { .. } | NodeError::Io { .. } => false,
        }
    }
}

pub struct Node {
    /// The address on which the node listens.
    pub address: SocketAddr,
    /// The handle for reading the replica's state and sending it requests.
    pub handle: Handle,
    tls: Option<Arc<ArcSwap<ServerTls>>>,
    mtls: Option<Arc<ArcSwap<ServerTls>>>,
    ca_alarms: CaAlarms,
    net: Arc<dyn Net>,
    /// The client for queries to the other cluster members.
    pub members: Arc<PeerQueryClient>,
    mail: Arc<dyn Mail>,
    settings: Arc<LiveSettings>,
    pub links: Option<Arc<Links>>,
    stop: watch::Sender<bool>,
    supervisor_task: JoinHandle<Result<(), NodeError>>,
    recording: Option<Arc<Recording>>,
}

/// Everything that a node needs to start, after all files have been read.
pub struct NodeSetup {
    /// Where its listener is bound.
    pub address: SocketAddr,
    pub keys: IdentityKeys,
    /// The replica's configuration.
    pub config: Arc<Config>,
    /// The server's TLS configuration; `None` for plain HTTP.
    pub tls: Option<Arc<ServerTls>>,
    /// The port at which clients may present certificates (`mtls.listen`), if there is one.
    pub for_clients: Option<(TcpListener, Arc<ServerTls>)>,
    /// The port for health checks (`health.listen`), if there is one.
    pub for_health_checks: Option<Arc<TcpListener>>,
    /// The LDAP server, which may have no ports.
    pub ldap: LdapServer,
    /// The node's end of the replica link; without one, all frames go over HTTP.
    pub link: Option<LinkEndpoint>,
    /// The maximum number of concurrent connections per port.
    pub max_connections: usize,
    /// The trusted load balancers and proxies.
    pub callers: TrustedProxies,
    /// How often the disk is checked.
    pub scrub_interval: Duration,
    pub branding: Branding,
    /// The node's certificate files, with any CA by which it signs for other members; `None` without TLS.
    pub office: Option<CertificateFiles>,
    /// Where the issuer URL is configured.
    pub issuer_place: IssuerLocation,
    /// The configuration from which the other fields were made, for showing and adopting its sections.
    pub settings: Option<Box<Settings>>,
}

pub fn production_ports(settings: &Settings) -> Result<Ports, NodeError> {
    let crypto = crypto::production();
    let clock = Arc::new(SystemClock::default());
    let trust = tls::peer_client_config(settings.gossip_ca.as_deref())?;
    let fetcher = Fetcher::new(settings.outgoing_ca.as_deref(), settings.calls_private_addresses)?;
    let fetcher = Arc::new(fetcher.with_proxies(&settings.proxies));
    let directory = Ldap::from_settings(&settings.directory)?;
    let pods = match settings.kubernetes_account.as_str() {
        "" => None,
        account => Some(KubernetesClient::for_this_pod(account).map_err(NodeError::NoPod)?),
    };
    Ok(Ports {
        net: Arc::new(HttpNet::new(Arc::new(TcpDial), trust)),
        storage: Arc::new(
            SqliteStorage::new(settings.database_file(), settings.peers_file(), clock.clone())
                .with_backup_position(latest_backup_position(settings)),
        ),
        clock,
        entropy: Arc::new(CryptoEntropy(crypto.clone())),
        blocking_pool: Arc::new(WorkerPool::new(
            settings.password_hashes,
            crypto.clone(),
            fetcher,
            directory.clone(),
        )),
        directory,
        mail: Arc::new(Smtp::new(mail::SmtpRelay::from_settings(settings)?)),
        connector: Arc::new(NetworkConnector::new(settings)),
        kerberos: directory::kerberos::implementation(),
        acceptor: directory::kerberos::acceptor(settings)?,
        pods: pods.map(|interface| Arc::new(Arc::new(interface)) as Arc<dyn PodVerifier>),
        observer: Arc::new(NoopObserver),
        crypto,
    })
}

impl Node {
    /// Starts a node on the sockets and files of this machine: when this returns, it listens and its replica is booted.
    ///
    /// # Errors
    /// A file, the listen address or the store cannot be used, or [`Node::start_on`] fails.
    pub async fn start(settings: &Settings, ports: Ports) -> Result<Node, NodeError> {
        Node::start_with_sockets(None, settings, ports).await
    }

    /// Starts a node as [`Node::start`] does, but on sockets that are open already, if there are any.
    ///
    /// # Errors
    /// The errors of [`Node::start`].
    pub async fn start_with_sockets(
        listeners: Option<Listeners>,
        settings: &Settings,
        mut ports: Ports,
    ) -> Result<Node, NodeError> {
        let keys = identity::load(&settings.identity_file, settings.identity_key.as_ref(), &ports.crypto)?;
        let cluster = load_cluster_file(settings)?;
        let key_in_file = cluster.as_ref().map(|cluster| cluster.key);
        let config = replica_config(settings, cluster, &keys)?;
        let branding = Branding::read(settings)?;
        branding.languages.warnings().iter().for_each(|warning| tracing::warn!("{warning}"));
        let tls = match settings.plain {
            true => None,
            false => Some(tls::server_from_settings(settings)?),
        };
        let budget = ConnectionBudget::reserve(settings).map_err(NodeError::FileLimit)?;
        budget.shortage(settings).inspect(|shortage| tracing::warn!("{shortage}"));
        let mut ldap_settings = settings.clone();
        ldap_settings.ldap.connections = budget.ldap;
        create_data_dir(settings)?;
        let listeners = match listeners {
            Some(listeners) => listeners,
            None => Listeners::open(settings).await?,
        };
        let for_clients = open_mtls_port(settings).await?;
        let link = open_link(settings, &mut ports, &keys).await?;
        let mut setup = NodeSetup {
            address: listeners.callers.local_addr().unwrap_or(settings.listen),
            keys,
            config: Arc::new(config),
            tls,
            for_clients,
            for_health_checks: listeners.health,
            ldap: LdapServer::open(&ldap_settings).await?,
            link: Some(link),
            max_connections: budget.http,
            callers: settings.callers.clone(),
            scrub_interval: settings.scrub_interval,
            branding,
            office: CertificateFiles::from_settings(settings),
            issuer_place: settings.issuer_place.clone(),
            settings: Some(Box::new(settings.clone())),
        };
        let acme = certificates::prepare_acme(settings, &mut setup).await?;
        let directory = ports.directory.clone().filter(|_| !settings.directory.nodes.is_empty());
        let clock = ports.clock.clone();
        let backups = backups::BackupScheduler { ports: ports.clone(), keys: setup.keys.clone() };
        let recording = Recording::start_if_configured(settings, &mut ports);
        let node = Node::start_on(listeners.callers, setup, ports).await.map_err(|problem| match problem {
            NodeError::Boot(BootError::Belonging(doubt)) => {
                NodeError::Belonging { path: settings.cluster_file(), doubt }
            }
            other => other,
        })?;
        if key_in_file.as_ref() != node.handle.view().roster.key() {
            rewrite_cluster_file(&settings.cluster_file(), &node.handle.view().roster);
        }
        task::spawn(follow_cluster_key(node.handle.clone(), settings.cluster_file(), node.stop.subscribe()));
        certificates::spawn_certificate_tasks(&node, acme, clock);
        backups.start(&node);
        if let Some(directory) = directory {
            let (file, interval, stop) =
                (settings.hosts_file(), settings.directory.nodes_interval, node.stop.subscribe());
            task::spawn(directory::poll(directory, node.handle.clone(), file, interval, stop));
        }
        Ok(node.with_recording(recording))
    }

    /// Attaches an event recording to the node. The recording ends when the node stops.
    fn with_recording(self, recording: Option<Arc<Recording>>) -> Node {
        if let Some(recording) = recording.clone() {
            task::spawn(recording.monitor_clocks(self.handle.clone(), self.stop.subscribe()));
        }
        Node { recording, ..self }
    }

    /// Starts a node behind this listener. It reaches the world outside only through the listener and the ports.
    ///
    /// # Errors
    /// The store cannot be opened, or the replica refuses the stored data.
    pub async fn start_on(listener: impl Listen, setup: NodeSetup, mut ports: Ports) -> Result<Node, NodeError> {
        let NodeSetup { address, keys, config, tls, for_clients, for_health_checks, link, max_connections, .. } =
            setup;
        let NodeSetup { callers, scrub_interval, branding, office, issuer_place, settings, ldap, .. } = setup;
        let (callers, metrics) = (Arc::new(callers), Arc::new(Metrics::default()));
        let signer = keys.shared_signer();
        let (identity, keys) = (keys.clone(), IdentityBytes(keys.to_bytes()));
        let incarnation = boot_replica(&ports, &config, &keys).await?;
        let shared = Arc::new(SharedState::new(incarnation.replica.view(), EventLogger::new(&metrics)));
        let (handle, inputs) = Handle::new(shared.clone());
        FailureDelay::install(&mut ports, &handle);
        let settings = LiveSettings::install(&mut ports, &handle, settings.as_deref(), &branding);
        let members = Arc::new(PeerQueryClient::new(handle.clone(), &ports, &identity));
        let links = link.as_ref().map(|port| port.links.clone());
        let (tls, net) = (tls.map(|tls| Arc::new(ArcSwap::new(tls))), ports.net.clone());
        let (stop, ca_alarms) = (watch::Sender::new(false), CaAlarms::default());
        let http_options = HttpOptions {
            meters: metrics.clone(),
            branding,
            settings: settings.clone(),
            callers: callers.clone(),
            tls: tls.clone(),
            office,
            ca_alarms: ca_alarms.clone(),
            issuer_place,
            stop: stop.subscribe(),
        };
        let responder =
            Responder::new(handle.clone(), ports.clone(), signer, links.clone(), members.clone(), http_options);
        task::spawn(responder.clone().run_directory_rechecks(stop.subscribe()));

        let mail = ports.mail.clone();
        let for_clients = for_clients.map(|(listener, tls)| Server {
            listener: Arc::new(listener),
            tls: Some(Arc::new(ArcSwap::new(tls))),
            responder: Arc::new(responder.clone()),
            max_connections,
            callers: callers.clone(),
        });
        let mtls = for_clients.as_ref().and_then(|server| server.tls.clone());
        let for_health_checks = for_health_checks.map(|listener| health_server(listener, &responder));
        let ldap = ldap.run(responder.ldap_backend(), stop.subscribe());
        let extra_servers = run_servers(for_clients.into_iter().chain(for_health_checks), &handle, &stop);
        let server =
            Server { listener, tls: tls.clone(), responder: Arc::new(responder.clone()), max_connections, callers };
        let replica_links = maintain_links(link, &handle, &metrics, stop.subscribe());
        let supervisor = Supervisor { ports, keys, shared, scrub_interval, metrics, stop: stop.clone() };
        let services = BackgroundTasks {
            server: Box::pin(server.run_with_drain(handle.clone(), stop.subscribe())),
            extra_servers,
            ldap,
            replica_links,
            responder,
        };
        Ok(Node {
            address,
            handle,
            tls,
            mtls,
            ca_alarms,
            net,
            members,
            mail,
            settings,
            links,
            stop,
            supervisor_task: supervisor.spawn(incarnation, inputs, services),
            recording: None,
        })
    }

    /// Asks the node to stop; [`Node::wait_until_stopped`] resolves once it has stopped.
    pub fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// A switch that stops the node, for code that waits for signals.
    pub fn stop_sender(&self) -> watch::Sender<bool> {
        self.stop.clone()
    }

    /// Waits until the node has stopped, with open requests answered and the last writes on disk.
    pub async fn wait_until_stopped(self) -> Result<(), NodeError> {
        let outcome = self.supervisor_task.await;
        if let Some(recording) = self.recording {
            recording.end().await;
        }
        outcome.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
    }
}

/// One future for each server, which serves until the node stops.
fn run_servers(
    servers: impl Iterator<Item = Server<Arc<TcpListener>>>,
    handle: &Handle,
    stop: &watch::Sender<bool>,
) -> Vec<BoxFuture<()>> {
    servers.map(|server| Box::pin(server.run_with_drain(handle.clone(), stop.subscribe())) as BoxFuture<()>).collect()
}

fn health_server(listener: Arc<TcpListener>, responder: &Responder) -> Server<Arc<TcpListener>> {
    let responder = Arc::new(responder.for_health_checks());
    Server { listener, tls: None, responder, max_connections: MAX_HEALTH_CONNECTIONS, callers: Arc::default() }
}

/// The configuration of the replica. A member that has lost both its database and the copy of its peers is refused.
fn replica_config(
    settings: &Settings,
    cluster: Option<ClusterFile>,
    keys: &IdentityKeys,
) -> Result<Config, NodeError> {
    let has_joined = cluster.as_ref().is_some_and(|cluster| cluster.has_joined(keys.node()));
    if has_joined && !settings.database_file().exists() && !settings.peers_file().exists() {
        return Err(NodeError::Belonging { path: settings.peers_file(), doubt: ClusterKeyError::Alone });
    }
    let mut config =
        Config { upstreams: load_upstreams(settings)?, ..settings.replica_config(load_users(settings)?, cluster) };
    if let Some(hosts) = &mut config.directory_hosts {
        let path = settings.hosts_file();
        *hosts = directory::load_saved(&path).map_err(|source| NodeError::Io {
            key: "node.identity_file",
            path,
            source,
        })?;
    }
    Ok(config)
}

/// Opens the port at which clients may present certificates (`mtls.listen`), if the configuration has one.
async fn open_mtls_port(settings: &Settings) -> Result<Option<(TcpListener, Arc<ServerTls>)>, NodeError> {
    let Some(address) = settings.mtls_listen else { return Ok(None) };
    let tls = tls::mtls_server_config((&settings.tls_cert, &settings.tls_key), settings.client_ca_files())?;
    Ok(Some((listen("mtls.listen", address).await?, tls)))
}

/// Opens this node's end of the replica link, and makes `ports.net` send frames over open links.
async fn open_link(settings: &Settings, ports: &mut Ports, keys: &IdentityKeys) -> Result<LinkEndpoint, NodeError> {
    let links = Links::new(ports.net.clone(), settings.link.load_secrets()?);
    let listener = match settings.link.listen {
        Some(address) => Some(listen("link.listen", address).await?),
        None => None,
    };
    ports.net = links.clone();
    let sessions = Arc::new(TlsSessions::new(listener, Identity::new(keys.shared_signer())));
    Ok(LinkEndpoint { sessions, links, crypto: ports.crypto.clone() })
}

/// Keeps the replica links open until the node stops. It resolves at once if the node has none.
fn maintain_links(
    link: Option<LinkEndpoint>,
    handle: &Handle,
    metrics: &Arc<Metrics>,
    stop: watch::Receiver<bool>,
) -> BoxFuture<()> {
    match link {
        Some(port) => Box::pin(port.run(handle.clone(), metrics.clone(), stop)),
        None => Box::pin(std::future::ready(())),
    }
}

/// The identity as bytes, since every boot consumes the parsed keys.
struct IdentityBytes(zeroize::Zeroizing<[u8; 128]>);

/// One incarnation of the replica, from boot to end.
struct Incarnation {
    replica: Replica,
    boot_effects: Effects,
    store: Box<dyn Store>,
    reports: mpsc::UnboundedReceiver<StoreReport>,
}

/// Boots the replica from what is on disk. Damaged data is moved aside, and the replica then begins empty.
async fn boot_replica(ports: &Ports, config: &Arc<Config>, keys: &IdentityBytes) -> Result<Incarnation, NodeError> {
    match try_boot(ports, config, keys).await {
        Err(problem) if problem.is_corruption() => {
            let lies = ports.storage.set_aside()?;
            tracing::error!(
                %problem,
                lies,
                "the database is damaged and was moved aside; starting with an empty database: the node recovers its \
                 data from its peers, and without peers you must restore a backup"
            );
            try_boot(ports, config, keys).await
        }
        outcome => outcome,
    }
}

async fn try_boot(ports: &Ports, config: &Arc<Config>, keys: &IdentityBytes) -> Result<Incarnation, NodeError> {
    let (sender, reports) = mpsc::unbounded_channel();
    let (store, recovered) = ports.storage.open(sender)?;
    let keys = IdentityKeys::from_bytes(&ports.crypto, keys.0.as_slice()).expect("these bytes came from keys");
    let (seed, now, is_restored) = (ports.entropy.seed(), ports.clock.now(), recovered.is_restored());
    match Replica::boot(config.clone(), ports.crypto.clone(), keys, recovered, seed, now) {
        Ok((replica, boot_effects)) => {
            ports.observer.booted(&replica.view());
            warn_if_no_admin_group(&replica.view());
            if is_restored && replica.view().pinned.is_empty() {
                let RecoveryReview { administrators, providers } = RecoveryReview::from_view(&replica.view());
                tracing::warn!(
                    ?administrators,
                    ?providers,
                    "review these administrators and providers: changes made after the backup are lost"
                );
            }
            Ok(Incarnation { replica, boot_effects, store, reports })
        }
        Err(error) => {
            store.close().await;
            Err(error.into())
        }
    }
}

/// The tasks that a node runs beside its driver.
struct BackgroundTasks {
    /// Serves `http.listen` until the node stops.
    server: BoxFuture<()>,
    /// The servers for clients with certificates and for health checks.
    extra_servers: Vec<BoxFuture<()>>,
    /// Serves LDAP until the node stops.
    ldap: BoxFuture<()>,
    /// Keeps the replica links open until the node stops.
    replica_links: BoxFuture<()>,
    responder: Responder,
}

/// Drives the node's replica, and reboots it after a storage failure.
struct Supervisor {
    ports: Ports,
    keys: IdentityBytes,
    shared: Arc<SharedState>,
    scrub_interval: Duration,
    metrics: Arc<Metrics>,
    stop: watch::Sender<bool>,
}

/// Drains the input queue while no replica runs. Inputs that await an answer are dropped, which signals the failure to
/// their callers. Never returns.
async fn drain_inputs(inputs: &mut mpsc::Receiver<DriverInput>, deferred: &mut Vec<DriverInput>) {
    while let Some(input) = inputs.recv().await {
        if !input.is_awaited() && deferred.len() < QUEUE_CAPACITY {
            deferred.push(input);
        }
    }
    std::future::pending().await
}

impl Supervisor {
    /// Runs the node on a task of its own. This function is not generic, so the driver is compiled only in this crate.
    fn spawn(
        self,
        incarnation: Incarnation,
        inputs: mpsc::Receiver<DriverInput>,
        services: BackgroundTasks,
    ) -> JoinHandle<Result<(), NodeError>> {
        tokio::spawn(self.run(incarnation, inputs, services))
    }

    async fn run(
        self,
        incarnation: Incarnation,
        inputs: mpsc::Receiver<DriverInput>,
        services: BackgroundTasks,
    ) -> Result<(), NodeError> {
        let BackgroundTasks { server, extra_servers, ldap, replica_links, responder } = services;
        let metrics = self.metrics.clone();
        let stop = self.stop.clone();
        // The driver outlives the server, so that open requests still get their answers.
        let (driver_stop, driver_stopped) = watch::channel(false);
        let auditing = responder.clone().maintain_audit_log();
        let notifying = async {
            _ = tokio::join!(responder.clone().run_deliveries(), responder.clone().run_user_notifications())
        };
        let extra: JoinSet<()> = extra_servers.into_iter().collect();
        let serving = async { drop(tokio::join!(server, extra.join_all(), ldap, replica_links)) };
        let shared = self.shared.clone();
        let upkeep = async {
            loop {
                tokio::time::sleep(METRICS_UPKEEP_INTERVAL).await;
                metrics.drain_histograms();
                shared.facts.flush_suppressed(tokio::time::Instant::now());
            }
        };
        let driving = self.drive_incarnations(incarnation, inputs, driver_stopped);
        tokio::pin!(serving, driving, upkeep, notifying, auditing);
        let ended_early = tokio::select! {
            biased;
            outcome = &mut driving => Some(outcome),
            () = &mut serving => None,
            () = &mut upkeep => None,
            () = &mut notifying => None,
            () = &mut auditing => None,
        };
        stop.send_replace(true);
        match ended_early {
            Some(outcome) => {
                serving.await;
                outcome
            }
            None => {
                driver_stop.send_replace(true);
                driving.await
            }
        }
    }

    async fn drive_incarnations(
        self,
        mut incarnation: Incarnation,
        mut inputs: mpsc::Receiver<DriverInput>,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), NodeError> {
        let (mut deferred, mut missed) = (Vec::new(), 0);
        loop {
            let Incarnation { replica, boot_effects, store, reports } = incarnation;
            let driver =
                Driver::new(replica, store, reports, self.ports.clone(), self.shared.clone(), self.scrub_interval);
            match driver.after_fault(deferred, missed).run(boot_effects, &mut inputs, &mut stop).await {
                ExitReason::Stopped => return Ok(()),
                ExitReason::Unsound => {
                    // The stored data does not match its digest, so the next boot must start with an empty database.
                    self.ports.storage.set_aside()?;
                }
                ExitReason::StoreFailed(_) => {}
            }
            deferred = Vec::new();
            incarnation = loop {
                tokio::select! {
                    biased;
                    () = wait_for_stop(&mut stop) => return Ok(()),
                    () = tokio::time::sleep(REBOOT_PAUSE) => {}
                    () = drain_inputs(&mut inputs, &mut deferred) => {}
                }
                match boot_replica(&self.ports, &self.shared.config(), &self.keys).await {
                    Ok(incarnation) => break incarnation,
                    Err(problem) => self.shared.facts.store_failed(&problem.to_string()),
                }
            };
            missed = inputs.len();
        }
    }
}
