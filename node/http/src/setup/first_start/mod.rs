//! The first start of a node. In an empty directory, the process serves a setup page whose form creates the node.
//! Until then it has no identity and signs nothing, which also protects a node whose volume was lost.
//!
//! A new node in its place would be a second issuer behind the load balancer. The setup page shares its sockets with
//! the node, so the port never closes and probes do not kill a waiting server.

mod files;
pub mod link;
pub mod state;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use symbolon_base::config::options::OptionValue;
use symbolon_base::config::{self, ConfigProblem, Settings};
use symbolon_base::crypto::provider as crypto;
use symbolon_base::net::listeners::{Listeners, MAX_HEALTH_CONNECTIONS};
use symbolon_base::net::server::{Respond, Server};
use symbolon_base::permissions::{create_node_dir, describe_write_error};
use symbolon_base::pki::tls;
use symbolon_base::ports::Clock as _;
use symbolon_base::runtime::clock::SystemClock;
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_base::runtime::task;
use symbolon_core::crypto::Crypto;
use symbolon_core::time::Wall;
use tokio::sync::watch;
use zeroize::Zeroizing;

use self::link::{SetupLinkKey, SetupLock};
pub(crate) use self::state::SetupState;
use crate::setup::branding::Branding;
use crate::setup::new_node::{DEFAULT_CLUSTER_NAME, InitialConfig, conflicting_entry};

/// The setup page has one user, and must work under a low limit on open files.
const MAX_SETUP_CONNECTIONS: usize = 128;
/// The configuration of a node in its directory.
pub const CONFIG_FILE: &str = "symbolon.toml";
/// A placeholder for the node's address until one is configured. Names under `invalid` never exist (RFC 6761, section
/// 6.4).
const UNSET_ADDRESS: &str = "https://unset.invalid";
/// Entries that a directory may have before its first start: a certificate of the operator's own, and remains of an earlier start.
const ALLOWED_ENTRIES: [&str; 3] = ["tls", link::KEY_FILE, files::COMMITTED_DIR];

/// Environment variables, as pairs of name and value.
pub type Environment = Vec<(String, String)>;

/// The kind of content found in the directory of a node.
pub enum NodeDirectory {
    /// The directory holds a node, possibly with files missing.
    Node,
    /// The directory has no node yet, and awaits setup.
    Vacant(Box<PendingSetup>),
}

/// A directory that waits for its first start.
pub struct PendingSetup {
    dir: PathBuf,
    environment: Environment,
    /// The settings as far as they are known before the setup.
    pub settings: Settings,
    /// Whether the operator wrote a configuration.
    has_config: bool,
    crypto: Crypto,
}

/// Determines whether a directory contains a node. If an earlier setup was interrupted after the form was submitted,
/// it is completed first.
///
/// # Errors
/// The configuration is invalid, or the directory contains unexpected files.
pub fn inspect_dir(dir: &Path, environment: Environment) -> Result<NodeDirectory, String> {
    files::install_staged_files(dir, &environment)?;
    let has_config = dir.join(CONFIG_FILE).exists();
    let settings = read_settings(dir, environment.clone())?;
    let traces = [
        settings.identity_file.clone(),
        settings.database_file(),
        settings.peers_file(),
        settings.cluster_file(),
        settings.invitation_file(),
    ];
    let trace = traces.into_iter().find(|trace| trace.exists());
    let unexpected = || conflicting_entry(dir, &ALLOWED_ENTRIES);
    match (has_config, trace.or_else(|| if has_config { None } else { unexpected() })) {
        (true, Some(_)) => return Ok(NodeDirectory::Node),
        (false, Some(found)) => {
            return Err(format!(
                "{} has no {CONFIG_FILE}, but {} exists: restore the node's configuration file, or use an empty \
                 directory for a new node",
                dir.display(),
                found.display()
            ));
        }
        (_, None) => {}
    }
    let (dir, crypto) = (dir.to_owned(), crypto::production());
    let mut settings = settings;
    if settings.address == UNSET_ADDRESS {
        settings.address = local_origin(&settings, settings.listen.port());
    }
    if settings.issuer == UNSET_ADDRESS {
        settings.issuer = settings.address.clone();
    }
    Ok(NodeDirectory::Vacant(Box::new(PendingSetup { dir, environment, settings, has_config, crypto })))
}

/// Reads the settings of a directory, which are provisional if it has no configuration file yet. It writes nothing.
///
/// # Errors
/// The configuration is invalid.
pub fn read_settings(dir: &Path, environment: Environment) -> Result<Settings, String> {
    let path = dir.join(CONFIG_FILE);
    let settings = match path.exists() {
        true => config::read(&path, environment),
        false => config::parse(&path, &provisional_config(), environment),
    };
    settings.map_err(format_problems)
}

/// Formats the problems of a configuration, one per line.
fn format_problems(problems: Vec<ConfigProblem>) -> String {
    problems.iter().map(ConfigProblem::to_string).collect::<Vec<_>>().join("\n")
}

/// A provisional configuration for a node that is not set up yet. Environment variables take precedence over it.
fn provisional_config() -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name = Some(host.trim()).filter(|host| !host.is_empty()).unwrap_or("n1");
    let listen = Settings::blank().listen;
    InitialConfig {
        cluster: DEFAULT_CLUSTER_NAME,
        issuer: None,
        name,
        listen,
        address: Some(UNSET_ADDRESS),
        http: "",
    }
    .to_toml()
}

/// The origin at which this machine reaches a process that listens on this port.
fn local_origin(settings: &Settings, port: u16) -> String {
    let (scheme, ip) = (if settings.plain { "http" } else { "https" }, settings.listen.ip());
    match ip.is_loopback() || ip.is_unspecified() {
        true => format!("{scheme}://localhost:{port}"),
        false => format!("{scheme}://{}", SocketAddr::new(ip, port)),
    }
}

impl PendingSetup {
    /// Whether the operator set this option to a text that is not empty.
    fn is_set(&self, key: &str) -> bool {
        matches!(self.settings.given.get(key), Some(OptionValue::Text(text)) if !text.is_empty() && text != UNSET_ADDRESS)
    }

    /// The public address, if the operator chose it already.
    fn chosen_issuer(&self) -> Option<&str> {
        (self.has_config || self.is_set("cluster.issuer")).then_some(&*self.settings.issuer)
    }

    /// The origin at which a browser most likely reaches this process, which listens on this port.
    fn likely_origin(&self, port: u16) -> String {
        // An address such as `http://symbolon:8080` resolves only for a proxy in the same container network.
        let host = url::Url::parse(&self.settings.address).ok().and_then(|url| url.domain().map(str::to_owned));
        let is_internal = self.settings.plain && host.is_some_and(|host| host != "localhost" && !host.contains('.'));

        if self.is_set("http.address") && !(is_internal && self.is_set("cluster.issuer")) {
            return self.settings.address.clone();
        }
        if self.is_set("cluster.issuer") {
            return self.settings.issuer.clone();
        }
        local_origin(&self.settings, port)
    }

    /// Begins to serve `page` to callers, and `health` on the port for health checks. Only one process can do so in a
    /// directory.
    ///
    /// # Errors
    /// Messages: the directory cannot be written, the address is taken, or the configuration does not fit.
    pub async fn open<A: Respond + 'static>(
        self,
        page: fn(Arc<SetupState>) -> A,
        health: fn(Arc<SetupState>) -> A,
    ) -> Result<SetupServer, String> {
        let users = self.settings.users_file.clone();
        let config = self.dir.join(CONFIG_FILE);
        match users {
            None => {
                let config = config.display();
                return Err(format!(
                    "{config}: users.file: is required to store the first administrator: add file = \"users.toml\" \
                     to the [users] section"
                ));
            }
            Some(users) if users.exists() => {
                let (users, identity) = (users.display(), self.settings.identity_file.display());
                return Err(format!(
                    "{users} exists, but {identity} is missing: restore the identity file, or move the users file \
                     elsewhere to set up a new node"
                ));
            }
            Some(_) => {}
        }
        create_node_dir(&self.dir).map_err(|problem| describe_write_error(&self.dir, &self.dir, &problem))?;
        let listeners = Listeners::open(&self.settings).await.map_err(|e| e.to_string())?;
        let port = listeners.callers.local_addr().map_or(self.settings.listen.port(), |address| address.port());
        let lock = SetupLock::acquire(&self.dir, self.likely_origin(port), &self.crypto)?;
        let uses_own_ca = self.make_certificate()?;
        let Settings { tls_cert, tls_key, plain, callers, connections, .. } = &self.settings;
        let tls = (!plain).then(|| tls::load_server_tls(tls_cert, tls_key)).transpose().map_err(|e| e.to_string())?;
        let languages = Branding::read(&self.settings).map_err(|e| e.to_string())?.languages;
        let (callers, max_connections) = (Arc::new(callers.clone()), (*connections).min(MAX_SETUP_CONNECTIONS));
        let warns = uses_own_ca && !plain && !self.is_set("cluster.issuer");
        let is_known = self.is_set("http.address") || self.is_set("cluster.issuer");
        let is_anywhere = self.settings.listen.ip().is_unspecified() && !is_known;
        let link = lock.key.create_link(now());
        let here = Some(local_origin(&self.settings, port)).filter(|here| is_known && !link.starts_with(here));
        let created = watch::Sender::new(false);
        let state = Arc::new(SetupState::new(self, lock, languages, created.clone()));
        let (responder, tls) = (Arc::new(page(state.clone())), tls.map(|tls| Arc::new(ArcSwap::new(tls))));
        if let Some(listener) = listeners.health.clone() {
            let responder = Arc::new(health(state));
            let server = Server {
                listener,
                tls: None,
                responder,
                max_connections: MAX_HEALTH_CONNECTIONS,
                callers: Arc::default(),
            };
            task::spawn(server.run(created.subscribe()));
        }
        let server = Server { listener: listeners.callers.clone(), tls, responder, max_connections, callers };
        // The server stops when the node is made, after it has answered the open requests.
        task::spawn(server.run(created.subscribe()));
        Ok(SetupServer { link, here, is_anywhere, warns, listeners, created })
    }

    /// Makes a node that joins the cluster of this name and issuer when it is served.
    ///
    /// # Errors
    /// Messages: the configuration does not fit, or the directory cannot be written.
    pub fn create_joining_node(&self, cluster: &str, issuer: &str, invitation: &str) -> Result<(), String> {
        create_node_dir(&self.dir).map_err(|problem| describe_write_error(&self.dir, &self.dir, &problem))?;
        // The lock keeps other processes from making a node in this directory meanwhile.
        let _lock = SetupLock::acquire(&self.dir, self.likely_origin(self.settings.listen.port()), &self.crypto)?;
        self.make_certificate()?;
        self.create_node(files::UserSource::Invited { cluster, invitation }, issuer)
    }
}

/// A running server for the setup page.
pub struct SetupServer {
    pub link: Zeroizing<String>,
    /// The origin of this process on its own machine, if the link leads to a public address that the operator chose.
    pub here: Option<String>,
    /// Whether the link's host is `localhost`, which users on other machines must replace.
    pub is_anywhere: bool,
    /// Whether browsers warn about the certificate of the page.
    pub warns: bool,
    listeners: Listeners,
    created: watch::Sender<bool>,
}

impl SetupServer {
    /// Waits until the node is made. Returns the sockets, on which the node is served next.
    pub async fn wait_for_setup(self) -> Listeners {
        let mut created = self.created.subscribe();
        wait_for_stop(&mut created).await;
        self.listeners
    }
}

/// A new link to the setup page that a process serves for this directory; `None` if no process serves one.
///
/// # Errors
/// A message: the directory cannot be read.
pub fn new_setup_link(dir: &Path) -> Result<Option<Zeroizing<String>>, String> {
    Ok(SetupLinkKey::read(dir)?.map(|key| key.create_link(now())))
}

fn now() -> Wall {
    SystemClock::default().now().wall
}
