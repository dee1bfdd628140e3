//! Changes the addresses of simulated nodes, and determines which peers cannot know of a change yet.

use super::SimulatedCluster;

/// A node's first address has its scheme's default port. The later ones have consecutive ports from this one.
const FIRST_CHANGED_PORT: u16 = 8001;

/// Configures a stopped node with an address that no node has had.
pub(super) fn assign_new_address(cluster: &mut dyn SimulatedCluster, node: usize) {
    let host = &mut cluster.run_mut().conditions.hosts[node];
    let port = host.changed_port.map_or(FIRST_CHANGED_PORT, |port| port + 1);
    host.changed_port = Some(port);

    let config = cluster.member(node).config;
    let (scheme, _) = config.address.split_once("://").expect("a simulated node's address is an origin");
    let address = format!("{scheme}://{}:{port}", config.name);
    cluster.edit_config(node, Box::new(move |config| config.address.clone_from(&address)));
}

/// The peers that a running node may be unable to contact, because it has no record with their new address.
pub(super) fn peers_with_unknown_address(cluster: &dyn SimulatedCluster, node: usize) -> Vec<usize> {
    let mut peers = Vec::new();
    for (peer, host) in cluster.run().conditions.hosts.iter().enumerate().filter(|(peer, _)| *peer != node) {
        let Some(port) = host.changed_port else { continue };
        let Some(view) = cluster.view(node) else { break };

        let authority = format!("//{}:{port}", cluster.plan().nodes[peer]);
        if !view.nodes.values().any(|record| record.address.ends_with(&authority)) {
            peers.push(peer);
        }
    }
    peers
}
