//! A cluster of real node processes. This module writes their files into a temporary directory, starts them, joins them
//! into one cluster, and stops them.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail};
use tempfile::TempDir;

use super::certificates::{self, Certificates};
use super::config::{self, NodeLocation};
pub use super::config::{PASSWORD, USER};
use super::dial::{TlsTrust, loopback_client};
use super::network::Network;
pub use super::node::{ClockTrust, LiveNode};
use super::node::{NodeFiles, NodeProgram, READY_TIMEOUT};
use super::ports::PortSelection;
use super::process::{self, Process};
use super::proxy::Proxy;
use crate::client::api::{Api, Session};
use crate::plan::{GossipSettings, TokenSettings};

/// The nodes of a cluster, and how they are to run.
#[derive(Clone, Debug)]
pub struct ClusterLayout {
    pub names: Vec<String>,
    /// The ports on which the nodes listen.
    pub ports: PortSelection,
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

impl ClusterLayout {
    /// Nodes `n1`, `n2`, … on free ports with TLS.
    pub fn with_nodes(count: usize) -> ClusterLayout {
        ClusterLayout {
            names: (1..=count).map(|n| format!("n{n}")).collect(),
            ports: PortSelection::Auto,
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
    pub async fn create_files(layout: &ClusterLayout) -> Result<Cluster> {
        let program = Arc::new(NodeProgram { binary: process::node_binary()?, workers: layout.workers });
        let ports = layout.ports.find_free_ports(layout.names.len())?;
        let dir = tempfile::Builder::new().prefix("symbolon-").tempdir()?;
        let certificates = layout.tls.then(|| certificates::issue(dir.path())).transpose()?;
        let trust = match &certificates {
            Some(files) => TlsTrust::pinned(files.ca.clone())?,
            None => TlsTrust::plain(),
        };
        let network = layout.proxies.then(|| Arc::new(Network::new(layout.seed)));
        config::write_private(&dir.path().join("users.toml"), &config::users_toml()?)?;
        let scheme = if layout.tls { "https" } else { "http" };
        let issuer = format!("{scheme}://127.0.0.1:{}", ports.first().context("the cluster has no nodes")?);
        let mut nodes = Vec::with_capacity(ports.len());
        for (index, (name, port)) in layout.names.iter().zip(ports).enumerate() {
            let proxy = match &network {
                Some(network) => {
                    let tls = certificates.as_ref().map(Certificates::acceptor).transpose()?;
                    Some(Proxy::start(index, loopback_client(port, trust.clone()), tls, network.clone()).await?)
                }
                None => None,
            };
            let reached_at = proxy.as_ref().map_or(port, Proxy::port);
            let index = NodeLocation { dir: dir.path(), name, port, advertised_port: reached_at, issuer: &issuer };
            let files = prepare_node(&index, layout, certificates.as_ref(), &program.binary)?;
            let api = Api::new(loopback_client(port, trust.clone()));
            nodes.push(LiveNode::new(name, port, api, proxy, files, program.clone()));
        }
        Ok(Cluster { nodes, network, certificates, dir })
    }

    /// Starts every node, and waits until all are ready.
    ///
    /// # Errors
    /// A node ends, or is not ready in time; the error shows the end of its log.
    pub async fn start(&mut self) -> Result<()> {
        self.start_nodes(&(0..self.nodes.len()).collect::<Vec<_>>()).await
    }

    /// Starts these nodes, and waits until they are ready.
    pub(crate) async fn start_nodes(&self, indices: &[usize]) -> Result<()> {
        for index in indices {
            self.nodes[*index].launch(ClockTrust::Judged).await?;
        }
        for index in indices {
            self.await_ready(*index).await?;
        }
        Ok(())
    }

    /// Waits until a node is ready, and registers its id with the network.
    pub(super) async fn await_ready(&self, index: usize) -> Result<()> {
        let node = &self.nodes[index];
        node.wait_ready(READY_TIMEOUT).await?;
        self.register_id(index).await
    }

    /// Registers the id of a node with the network. Until then, nothing that the node sends reaches its peers.
    pub(super) async fn register_id(&self, index: usize) -> Result<()> {
        if let Some(network) = &self.network {
            let info = self.nodes[index].kem_info().await?;
            network.register_node(
                info["node_id"].as_str().context("the output of kem-info contains no node_id")?.into(),
                index,
            );
        }
        Ok(())
    }

    /// Makes the nodes a cluster that is ready for use: logs alice in everywhere, sets one wrapping key, and pins every
    /// pair.
    ///
    /// # Errors
    /// An endpoint of a node refuses.
    pub async fn bootstrap(&self) -> Result<Vec<Session>> {
        let mut sessions = Vec::with_capacity(self.nodes.len());
        let key = random_key()?;
        for node in &self.nodes {
            let session = node.api.login(USER, PASSWORD).await?;
            node.api.set_cluster_key(&session, &key).await?;
            sessions.push(session);
        }
        for (index, session) in sessions.iter().enumerate() {
            for other in (0..self.nodes.len()).filter(|other| *other != index) {
                self.pin_peer(index, session, other).await?;
            }
        }
        Ok(sessions)
    }

    /// Pins the keys and the address of node `other` on the given node, in an administrator's session.
    pub async fn pin_peer(&self, index: usize, admin: &Session, other: usize) -> Result<()> {
        self.nodes[index].api.pin_peer(admin, self.nodes[other].kem_info().await?).await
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

    /// Kills a node's process at once.
    pub async fn kill(&self, index: usize) -> Result<()> {
        self.nodes[index].kill().await
    }

    /// Starts a node that is down, and waits until it is ready.
    pub async fn restart(&self, index: usize) -> Result<()> {
        if !self.nodes[index].launch(ClockTrust::Judged).await? {
            bail!("{} is running; kill or stop it first", self.nodes[index].name);
        }
        self.await_ready(index).await
    }

    /// Deletes the database of a node that is down; its identity stays.
    pub async fn wipe_database(&self, index: usize) -> Result<()> {
        self.nodes[index].while_down(super::disk::wipe).await
    }

    /// Stops all running nodes, and waits until their processes have ended.
    pub async fn stop_all(&self) -> Result<()> {
        let mut stops = Vec::new();
        for node in &self.nodes {
            stops.extend(node.take_process().await.map(|process| tokio::spawn(Process::stop(process))));
        }
        for stop in stops {
            stop.await??;
        }
        Ok(())
    }

    /// The end of each node's log.
    pub(crate) fn log_tails(&self) -> String {
        self.nodes.iter().map(|node| format!("    {}\n{}", node.name, node.log_tail())).collect()
    }
}

/// Makes the identity and the configuration of a node, and has the node's binary validate them.
fn prepare_node(
    index: &NodeLocation<'_>,
    layout: &ClusterLayout,
    certificates: Option<&Certificates>,
    binary: &Path,
) -> Result<NodeFiles> {
    let home = index.dir.join(index.name);
    process::run(binary, &["init", path_str(&home)?, "--name", index.name])?;
    let files = NodeFiles {
        config: index.dir.join(format!("{}.toml", index.name)),
        data: home.join("data"),
        log: index.dir.join(format!("{}.log", index.name)),
    };
    config::write_private(&files.config, &config::node_toml(index, layout, certificates)?)?;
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
