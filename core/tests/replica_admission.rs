//! Tests the node allowlist. It matches nodes by ID, and also by name if this node has pinned their keys.

use crate::common::cluster::Cluster;

/// n1 and n2 know each other, n2 and n3 too; n1 has never met n3.
fn three_node_chain() -> Cluster {
    let mut cluster = Cluster::unpinned(3);
    for (one, other) in [(0, 1), (1, 0), (1, 2), (2, 1)] {
        cluster.pin(one, other);
    }
    cluster.run_ms(10_000);
    cluster
}

fn is_admitted(cluster: &Cluster, index: usize, owner: usize) -> bool {
    let owner = cluster.nodes[owner].keys.node();
    cluster.nodes[index].view.token_keys.values().any(|key| key.owner == owner)
}

fn set_allowlist(cluster: &mut Cluster, index: usize, listed: &[&str]) {
    cluster
        .edit_config(index, |config| config.allowed_nodes = listed.iter().map(|entry| (*entry).to_owned()).collect());
    cluster.run_ms(5_000);
}

#[test]
fn node_pinned_by_a_peer_is_admitted_without_an_allowlist() {
    let cluster = three_node_chain();
    assert!(is_admitted(&cluster, 0, 2) && is_admitted(&cluster, 2, 0));
}

#[test]
fn allowlisted_name_admits_only_a_pinned_node() {
    let mut cluster = three_node_chain();
    set_allowlist(&mut cluster, 0, &["n2", "n3"]);
    assert!(is_admitted(&cluster, 0, 0), "a node always counts for itself");
    assert!(is_admitted(&cluster, 0, 1), "a pinned node by its name");
    assert!(!is_admitted(&cluster, 0, 2), "anybody can call himself n3");
}

#[test]
fn allowlisted_id_admits_an_unpinned_node() {
    let mut cluster = three_node_chain();
    let stranger = cluster.nodes[2].keys.node().to_string();
    set_allowlist(&mut cluster, 0, &["n2", &stranger]);
    assert!(is_admitted(&cluster, 0, 2));
    set_allowlist(&mut cluster, 0, &["n2"]);
    assert!(!is_admitted(&cluster, 0, 2));
}
