//! The first start of a node. In an empty directory the process serves a setup page, and the form on it makes the node. Until then there is no
//! identity, so nothing is signed in anybody's name, even if the directory is only empty because its volume got lost.

mod desk;
mod files;
pub mod link;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use symbolon_core::crypto::Crypto;
use symbolon_core::time::Wall;
use tokio::sync::watch;
use zeroize::Zeroizing;

pub(crate) use self::desk::{SetupError, SetupForm, SetupState, meant};
use self::link::{LinkKey, SetupLock};
use crate::config::options::Given;
use crate::config::{self, Problem, Settings};
use crate::crypto::provider as crypto;
use crate::net::listeners::{HEALTH_CONNECTIONS, Listeners};
use crate::net::server::{Respond, Server, affordable};
use crate::pki::tls;
use crate::runtime::clock::SystemClock;
use crate::runtime::ports::Clock as _;
use crate::runtime::shutdown::stopped;
use crate::runtime::task;
use crate::setup::branding::Branding;
use crate::setup::new_node::{Basics, CLUSTER, in_the_way};

/// The configuration of a node in its directory.
pub const CONFIG: &str = "symbolon.toml";
/// A placeholder for the address of a node until somebody chooses one. Names under `invalid` never exist (RFC 6761, section 6.4).
const NOWHERE: &str = "https://unset.invalid";
/// Entries that a directory may have before its first start: a certificate of the operator's own, and remains of an earlier start.
const MAY_BE_THERE: [&str; 3] = ["tls", link::FILE, files::DONE];

/// Options that the environment gives: names of variables and their values.
pub type Environment = Vec<(String, String)>;

/// The kind of content found in the directory of a node.
pub enum NodeDirectory {
    /// The directory holds a node, possibly with files missing.
    Node,
    /// Nothing yet.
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

// The released name.
#[doc(hidden)]
pub use PendingSetup as Vacant;

/// Looks at the directory of a node. If an earlier setup was interrupted after the form was sent, the node is finished first.
///
/// # Errors
/// Messages: what is wrong with the configuration, or what is in the way.
pub fn look_at(dir: &Path, environment: Environment) -> Result<NodeDirectory, String> {
    files::install(dir, &environment)?;
    let path = dir.join(CONFIG);
    let has_config = path.exists();
    let settings = match has_config {
        true => config::read(&path, environment.clone()),
        false => config::parse(&path, &provisional(), environment.clone()),
    };
    let settings = settings.map_err(told)?;
    let traces = [
        settings.identity_file.clone(),
        settings.database(),
        settings.peers_file(),
        settings.cluster_file(),
        settings.invitation_file(),
    ];
    let trace = traces.into_iter().find(|trace| trace.exists());
    let stranger = || in_the_way(dir, &MAY_BE_THERE);
    match (has_config, trace.or_else(|| if has_config { None } else { stranger() })) {
        (true, Some(_)) => return Ok(NodeDirectory::Node),
        (false, Some(found)) => {
            return Err(format!(
                "{} has no {CONFIG}, but {} exists: restore the node's configuration file, or use an empty \
                 directory for a new node",
                dir.display(),
                found.display()
            ));
        }
        (_, None) => {}
    }
    let (dir, crypto) = (dir.to_owned(), crypto::production());
    let mut settings = settings;
    if settings.address == NOWHERE {
        settings.address = here(&settings, settings.listen.port());
    }
    if settings.issuer == NOWHERE {
        settings.issuer = settings.address.clone();
    }
    Ok(NodeDirectory::Vacant(Box::new(PendingSetup { dir, environment, settings, has_config, crypto })))
}

/// Formats the problems of a configuration, one per line.
fn told(problems: Vec<Problem>) -> String {
    problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("\n")
}

/// A provisional configuration for a node that is not set up yet. Environment variables take precedence over it.
fn provisional() -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name = Some(host.trim()).filter(|host| !host.is_empty()).unwrap_or("n1");
    let listen = Settings::blank().listen;
    Basics { cluster: CLUSTER, issuer: None, name, listen, address: Some(NOWHERE), http: "" }.text()
}

/// The origin at which this machine reaches a process that listens on this port.
fn here(settings: &Settings, port: u16) -> String {
    let (scheme, ip) = (if settings.plain { "http" } else { "https" }, settings.listen.ip());
    match ip.is_loopback() || ip.is_unspecified() {
        true => format!("{scheme}://localhost:{port}"),
        false => format!("{scheme}://{}", SocketAddr::new(ip, port)),
    }
}

impl PendingSetup {
    /// Whether the operator set this option to a text that is not empty.
    fn gives(&self, key: &str) -> bool {
        matches!(self.settings.given.get(key), Some(Given::Text(text)) if !text.is_empty() && text != NOWHERE)
    }

    /// The public address, if the operator chose it already.
    fn chosen_issuer(&self) -> Option<&str> {
        (self.has_config || self.gives("cluster.issuer")).then_some(&*self.settings.issuer)
    }

    /// The origin at which people most likely reach this process, which listens on this port.
    fn origin(&self, port: u16) -> String {
        if self.gives("http.address") {
            return self.settings.address.clone();
        }
        if self.gives("cluster.issuer") {
            return self.settings.issuer.clone();
        }
        here(&self.settings, port)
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
        let config = self.dir.join(CONFIG);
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
        std::fs::create_dir_all(&self.dir).map_err(|problem| format!("{}: {problem}", self.dir.display()))?;
        let listeners = Listeners::open(&self.settings).await.map_err(|e| e.to_string())?;
        let port = listeners.callers.local_addr().map_or(self.settings.listen.port(), |address| address.port());
        let waiting = SetupLock::begin(&self.dir, self.origin(port), &self.crypto)?;
        let is_for_development = self.make_certificate()?;
        let Settings { tls_cert, tls_key, plain, callers, connections, .. } = &self.settings;
        let tls = (!plain).then(|| tls::server(tls_cert, tls_key)).transpose().map_err(|e| e.to_string())?;
        let languages = Branding::read(&self.settings).map_err(|e| e.to_string())?.languages;
        let (callers, max_connections) = (Arc::new(callers.clone()), affordable(*connections, 0));
        let warns = is_for_development && !plain && !self.gives("cluster.issuer");
        let is_known = self.gives("http.address") || self.gives("cluster.issuer");
        let is_anywhere = self.settings.listen.ip().is_unspecified() && !is_known;
        let link = waiting.key.link(now());
        let here = Some(here(&self.settings, port)).filter(|here| is_known && !link.starts_with(here));
        let made = watch::Sender::new(false);
        let desk = Arc::new(SetupState::new(self, waiting, languages, made.clone()));
        let (responder, tls) = (Arc::new(page(desk.clone())), tls.map(|tls| Arc::new(ArcSwap::new(tls))));
        if let Some(listener) = listeners.health.clone() {
            let responder = Arc::new(health(desk));
            let server = Server {
                listener,
                tls: None,
                responder,
                max_connections: HEALTH_CONNECTIONS,
                callers: Arc::default(),
            };
            task::spawn(server.run(made.subscribe()));
        }
        let server = Server { listener: listeners.callers.clone(), tls, responder, max_connections, callers };
        // The server stops when the node is made, after it has answered the open requests.
        task::spawn(server.run(made.subscribe()));
        Ok(SetupServer { link, here, is_anywhere, warns, listeners, made })
    }

    /// Makes a node that joins the cluster of this name and issuer when it is served.
    ///
    /// # Errors
    /// Messages: the configuration does not fit, or the directory cannot be written.
    pub fn join(&self, cluster: &str, issuer: &str, invitation: &str) -> Result<(), String> {
        std::fs::create_dir_all(&self.dir).map_err(|problem| format!("{}: {problem}", self.dir.display()))?;
        // The lock keeps other processes from making a node in this directory meanwhile.
        let _waiting = SetupLock::begin(&self.dir, self.origin(self.settings.listen.port()), &self.crypto)?;
        self.make_certificate()?;
        self.make(files::UserSource::Invited { cluster, invitation }, issuer)
    }
}

/// A page that is served.
pub struct SetupServer {
    pub link: Zeroizing<String>,
    /// The origin of this process on its own machine, if the link leads to a public address that the operator chose.
    pub here: Option<String>,
    /// Whether people on other machines have to replace the host in the link, which is `localhost`.
    pub is_anywhere: bool,
    /// Whether browsers warn about the certificate of the page.
    pub warns: bool,
    listeners: Listeners,
    made: watch::Sender<bool>,
}

impl SetupServer {
    /// Waits until the node is made. Returns the sockets, on which the node is served next.
    pub async fn made(self) -> Listeners {
        let mut made = self.made.subscribe();
        stopped(&mut made).await;
        self.listeners
    }
}

/// A new link to the setup page that a process serves for this directory; `None` if no process serves one.
///
/// # Errors
/// A message: the directory cannot be read.
pub fn another_link(dir: &Path) -> Result<Option<Zeroizing<String>>, String> {
    Ok(LinkKey::read(dir)?.map(|key| key.link(now())))
}

fn now() -> Wall {
    SystemClock::default().now().wall
}
