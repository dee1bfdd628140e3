//! Detects an issuer URL that leads to one node only. Apps cannot reach such a cluster while that node is down.

use std::sync::Arc;

use symbolon_core::config::host_of;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::View;
use symbolon_server_base::formats::urls::origin_of;

use crate::node_name::name_or_id;

/// The member to which the issuer URL leads, as far as addresses show it. Names are not resolved.
pub fn sole_issuer_node(view: &View) -> Option<NodeId> {
    let peers = view.pinned.values().map(|peer| {
        let address = view.nodes.get(&peer.node).map_or(&peer.address, |record| &record.address);
        (peer.node, &**address)
    });
    let members: Vec<(NodeId, &str)> = peers.chain([(view.identity.node, &*view.config.address)]).collect();
    sole_match(&view.config.issuer, &members)
}

/// The display name of [`sole_issuer_node`], if this node has peers. A single node is not expected to be highly available.
pub fn single_point_of_failure(view: &View) -> Option<Arc<str>> {
    sole_issuer_node(view).filter(|_| !view.pinned.is_empty()).map(|node| name_or_id(view, node))
}

/// The only member with the issuer's origin or, failing that, with its host name: a proxy on a node's machine fails
/// with that machine.
fn sole_match<T: Copy>(issuer: &str, members: &[(T, &str)]) -> Option<T> {
    [origin_of, host_of].into_iter().find_map(|part| {
        let mut matches = members.iter().filter(|(_, address)| part(address) == part(issuer));
        matches.next().filter(|_| matches.next().is_none()).map(|(member, _)| *member)
    })
}

#[cfg(test)]
mod tests {
    use super::sole_match;

    #[test]
    fn issuer_matches_one_member_by_origin_or_host() {
        let members = [
            (1, "https://n1.example.org"),
            (2, "https://n2.example.org:8443"),
            (3, "https://127.0.0.1:8003"),
            (4, "https://127.0.0.1:8004"),
            (5, "https://[2001:db8::5]:8443"),
        ];
        for (issuer, expected) in [
            ("https://n1.example.org", Some(1)),
            ("https://N1.example.org:443/auth", Some(1)),
            ("https://n2.example.org", Some(2)),
            ("https://127.0.0.1:8004", Some(4)),
            ("https://[2001:db8::5]", Some(5)),
            ("https://127.0.0.1:8000", None),
            ("https://id.example.org", None),
            ("https://example.org", None),
        ] {
            assert_eq!(sole_match(issuer, &members), expected, "{issuer}");
        }
    }
}
