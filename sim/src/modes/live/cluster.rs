//! A cluster of real node processes. This module writes their files into a temporary directory, starts them, joins them
//! into one cluster, and stops them.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail};
use tempfile::TempDir;

use super::certificates::{self, Certificates};
use super::config::{self, NodeLocation};
pub use super::config::{PASSWORD, USER};
use super::dial::{Trust, loopback};
use super::network::Network;
pub use super::node::{ClockTrust, LiveNode};
use super::node::{Files, Program, READY_WITHIN};
use super::ports::Ports;
use super::process::{self, Process};
use super::proxy::Proxy;
use crate::client::api::{Api, Session};
use crate::plan::{GossipSettings, TokenSettings};

/// The nodes of a cluster, and how they are to run.
#[derive(Clone, Debug)]
pub struct Layout {
    pub names: Vec<String>,
    /// The ports on which the nodes listen.
    pub ports: Ports,
    /// Whether nodes use TLS with this run's CA, or plain HTTP.
    pub tls: bool,
    /// Whether there is a proxy in front of each node, to which its peers connect.
    pub proxies: bool,
    /// The seed for the random faults that the proxies inject.
    pub seed: u64,
    /// The number of threads that serve requests; the node's default if absent.
    pub workers: Option<usize>,
    pub gossip: GossipSettings,
    pub tokens: TokenSettings,
}

/// Nodes that run or are down. Processes that still run are killed when the cluster is dropped.
pub struct Cluster {
    nodes: Vec<LiveNode>,
    network: Option<Arc<Network>>,
    certificates: Option<Certificates>,
    // The directory is dropped after the nodes that write into it.
    dir: TempDir,
}

/// The node's program refuses its configuration.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NodeConfigError(pub String);

impl Layout {
    /// Nodes `n1`, `n2`, … on free ports with TLS.
    pub fn of(count: usize) -> Layout {
        Layout {
            names: (1..=count).map(|n| format!("n{n}")).collect(),
            ports: Ports::Auto,
            tls: true,
            proxies: false,
            seed: 0,
            workers: None,
            gossip: GossipSettings::default(),
            tokens: TokenSettings::default(),
        }
    }
}

impl Cluster {
    /// Writes certificates, configurations and users into a fresh directory; nothing runs yet.
    ///
    /// # Errors
    /// The node's binary is missing or refuses the settings ([`NodeConfigError`]), a port is in use, or a file cannot be
    /// written.
    pub async fn lay_out(layout: &Layout) -> Result<Cluster> {
        let program = Arc::new(Program { binary: process::node_binary()?, workers: layout.workers });
        let ports = layout.ports.take(layout.names.len())?;
        let dir = tempfile::Builder::new().prefix("symbolon-").tempdir()?;
        let certificates = layout.tls.then(|| certificates::issue(dir.path())).transpose()?;
        let trust = match &certificates {
            Some(files) => Trust::pinned(files.ca.clone())?,
            None => Trust::plain(),
        };
        let network = layout.proxies.then(|| Arc::new(Network::new(layout.seed)));
        config::write_private(&dir.path().join("users.toml"), &config::users()?)?;
        let scheme = if layout.tls { "https" } else { "http" };
        let issuer = format!("{scheme}://127.0.0.1:{}", ports.first().context("the cluster has no nodes")?);
        let mut nodes = Vec::with_capacity(ports.len());
        for (place, (name, port)) in layout.names.iter().zip(ports).enumerate() {
            let proxy = match &network {
                Some(network) => {
                    let tls = certificates.as_ref().map(Certificates::acceptor).transpose()?;
                    Some(Proxy::start(place, loopback(port, trust.clone()), tls, network.clone()).await?)
                }
                None => None,
            };
            let reached_at = proxy.as_ref().map_or(port, Proxy::port);
            let place = NodeLocation { dir: dir.path(), name, port, advertised_port: reached_at, issuer: &issuer };
            let files = prepare(&place, layout, certificates.as_ref(), &program.binary)?;
            let api = Api::new(loopback(port, trust.clone()));
            nodes.push(LiveNode::new(name, port, api, proxy, files, program.clone()));
        }
        Ok(Cluster { nodes, network, certificates, dir })
    }

    /// Starts every node, and waits until all are ready.
    ///
    /// # Errors
    /// A node ends, or is not ready in time; the error shows the end of its log.
    pub async fn start(&mut self) -> Result<()> {
        self.start_some(&(0..self.nodes.len()).collect::<Vec<_>>()).await
    }

    /// Starts these nodes, and waits until they are ready.
    pub async fn start_some(&self, indices: &[usize]) -> Result<()> {
        for place in indices {
            self.nodes[*place].launch(ClockTrust::Judged).await?;
        }
        for place in indices {
            self.ready(*place).await?;
        }
        Ok(())
    }

    /// Waits until a node is ready, and registers its id with the network.
    pub(super) async fn ready(&self, place: usize) -> Result<()> {
        let node = &self.nodes[place];
        node.wait_ready(READY_WITHIN).await?;
        self.register_id(place).await
    }

    /// Registers the id of a node with the network. Until then, nothing that the node sends reaches its peers.
    pub(super) async fn register_id(&self, place: usize) -> Result<()> {
        if let Some(network) = &self.network {
            let info = self.nodes[place].info().await?;
            network
                .admit(info["node_id"].as_str().context("the output of kem-info contains no node_id")?.into(), place);
        }
        Ok(())
    }

    /// Makes the nodes a cluster that is ready for use: logs alice in everywhere, sets one wrapping key, and pins every
    /// pair.
    ///
    /// # Errors
    /// An endpoint of a node refuses.
    pub async fn join(&self) -> Result<Vec<Session>> {
        let mut sessions = Vec::with_capacity(self.nodes.len());
        let key = random_key()?;
        for node in &self.nodes {
            let session = node.api.login(USER, PASSWORD).await?;
            node.api.set_cluster_key(&session, &key).await?;
            sessions.push(session);
        }
        for (place, session) in sessions.iter().enumerate() {
            for other in (0..self.nodes.len()).filter(|other| *other != place) {
                self.pin(place, session, other).await?;
            }
        }
        Ok(sessions)
    }

    /// Pins the keys and the address of node `other` on node `place`, in an administrator's session.
    pub async fn pin(&self, place: usize, admin: &Session, other: usize) -> Result<()> {
        self.nodes[place].api.seed(admin, self.nodes[other].info().await?).await
    }

    /// The nodes, in the order of the layout.
    pub fn nodes(&self) -> &[LiveNode] {
        &self.nodes
    }

    /// The network between the nodes, if the layout has proxies.
    pub fn network(&self) -> Option<&Arc<Network>> {
        self.network.as_ref()
    }

    /// The CA certificate file, if TLS is enabled.
    pub fn ca_file(&self) -> Option<&Path> {
        self.certificates.as_ref().map(|files| files.ca_file.as_path())
    }

    /// The directory of configurations, data and logs.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Kills a node at once, as a power cut would.
    pub async fn kill(&self, place: usize) -> Result<()> {
        self.nodes[place].kill().await
    }

    /// Starts a node that is down, and waits until it is ready.
    pub async fn restart(&self, place: usize) -> Result<()> {
        if !self.nodes[place].launch(ClockTrust::Judged).await? {
            bail!("{} is running; kill or stop it first", self.nodes[place].name);
        }
        self.ready(place).await
    }

    /// Deletes the database of a node that is down; its identity stays.
    pub async fn wipe_database(&self, place: usize) -> Result<()> {
        self.nodes[place].while_down(super::disk::wipe).await
    }

    /// Stops all running nodes, and waits until their processes have ended.
    pub async fn end(&self) -> Result<()> {
        let mut stops = Vec::new();
        for node in &self.nodes {
            stops.extend(node.take().await.map(|process| tokio::spawn(Process::stop(process))));
        }
        for stop in stops {
            stop.await??;
        }
        Ok(())
    }

    /// The end of each node's log.
    pub fn tails(&self) -> String {
        self.nodes.iter().map(|node| format!("    {}\n{}", node.name, node.tail())).collect()
    }
}

/// Makes the identity and the configuration of a node, and has the node's binary validate them.
fn prepare(
    place: &NodeLocation<'_>,
    layout: &Layout,
    certificates: Option<&Certificates>,
    binary: &Path,
) -> Result<Files> {
    let home = place.dir.join(place.name);
    process::run(binary, &["init", path_str(&home)?, "--name", place.name])?;
    let files = Files {
        config: place.dir.join(format!("{}.toml", place.name)),
        data: home.join("data"),
        log: place.dir.join(format!("{}.log", place.name)),
    };
    config::write_private(&files.config, &config::node(place, layout, certificates)?)?;
    process::run(binary, &["config", "check", "--config", path_str(&files.config)?])
        .map_err(|problem| NodeConfigError(format!("{problem:#}")))?;
    Ok(files)
}

fn path_str(path: &Path) -> Result<&str> {
    path.to_str().context("the path of the temporary directory is not valid UTF-8")
}

/// Draws a 256-bit key from the system's random number generator.
pub(super) fn random_key() -> Result<[u8; 32]> {
    let mut key = [0; 32];
    aws_lc_rs::rand::fill(&mut key).map_err(|_| anyhow!("cannot read from the system's random number generator"))?;
    Ok(key)
}

// Released names.
#[doc(hidden)]
pub use self::NodeConfigError as Misconfigured;
