//! An operation's connection to the cluster, and its control over the links of its node.

use crate::client::{Gateway, Probe, ReplicaClient};

#[derive(Clone)]
pub(crate) enum Connection {
    Core(ReplicaClient),
    Http(Gateway),
    Probe(Probe),
}

impl Connection {
    /// The next running node after this one, or the node itself if no other runs.
    pub(super) fn peer_of(&self, node: usize) -> usize {
        let running = match self {
            Connection::Core(client) => client.running_nodes(),
            Connection::Http(gateway) => gateway.running_nodes(),
            Connection::Probe(_) => Vec::new(),
        };
        running.iter().copied().find(|other| *other > node).or(running.first().copied()).unwrap_or(node)
    }

    /// Prepares for requests to this node.
    pub(super) async fn switch_to(&self, node: usize) {
        // Each HTTP request names its node.
        if let Connection::Core(client) = self {
            client.switch_to(node).await;
        }
    }

    /// Cuts all links of the step's node.
    pub(super) fn isolate(&self) {
        match self {
            Connection::Core(client) => client.set_isolated(true),
            Connection::Http(gateway) => gateway.set_isolated(true),
            Connection::Probe(_) => unreachable!("a probe changes nothing"),
        }
    }

    pub(super) fn is_isolated(&self) -> bool {
        match self {
            Connection::Core(client) => client.is_isolated(),
            Connection::Http(gateway) => gateway.is_isolated(),
            Connection::Probe(_) => false,
        }
    }

    /// Restores the links that [`Connection::isolate`] cut, if any, and waits until all nodes agree and are ready.
    pub(super) async fn rejoin(&self) {
        match self {
            Connection::Core(client) => {
                client.set_isolated(false);
                client.await_agreement().await;
            }
            Connection::Http(gateway) => {
                gateway.set_isolated(false);
                gateway.await_agreement().await;
            }
            Connection::Probe(_) => unreachable!("a probe waits for nothing"),
        }
    }
}
