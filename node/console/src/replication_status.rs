//! Shows the nodes to which a change has replicated. The page after the redirect displays this, so the URL carries
//! the data.

use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::request::Receipt;
use symbolon_core::state::View;
use symbolon_http::node_name::unique_node_name;

/// The maximum number of nodes that a URL lists.
const MAX_NODES_IN_URL: usize = 20;
/// Precedes a list of the nodes that have the change, instead of those that lack it.
const ALL_EXCEPT: &str = "all-except.";

/// The replication status of a change on each node, sorted by node name.
pub(crate) struct ReplicationStatus {
    /// For each node, whether it has stored the change.
    pub(crate) dots: Vec<bool>,
    /// The names of the nodes that lack the change.
    pub(crate) lacking: String,
}

impl ReplicationStatus {
    pub(crate) fn replicated_count(&self) -> usize {
        self.dots.iter().filter(|has| **has).count()
    }

    pub(crate) fn is_fully_replicated(&self) -> bool {
        self.dots.iter().all(|has| *has)
    }

    /// Parses the URL parameter that [`encode_pending_nodes`] wrote.
    pub(super) fn from_url_param(view: &View, lacks: &str) -> ReplicationStatus {
        let mut nodes: Vec<(Arc<str>, bool)> = members(view)
            .map(|node| {
                // A peer that never sent anything has only an address, and no name.
                let address = || view.pinned.get(&node).map(|peer| peer.address.clone()).unwrap_or_default();
                let name = unique_node_name(view, node).unwrap_or_else(address);
                (name, has_change(lacks, node))
            })
            .collect();
        nodes.sort_unstable();
        let lacking: Vec<&str> = nodes.iter().filter(|(_, has)| !has).map(|(name, _)| &**name).collect();
        ReplicationStatus { dots: nodes.iter().map(|(_, has)| *has).collect(), lacking: lacking.join(", ") }
    }
}

/// The nodes that have not acknowledged a change yet, encoded for a URL.
pub(crate) fn encode_pending_nodes(view: &View, receipt: &Receipt) -> String {
    let lacks = |node: &NodeId| *node != view.identity.node && !receipt.held_by.contains(node);
    let (pending, replicated): (Vec<NodeId>, Vec<NodeId>) = members(view).partition(lacks);
    encode(&pending, &replicated)
}

/// Lists the pending nodes or, if they are too many, the others. A node that fits in neither list is shown as pending,
/// so that a page never overstates replication.
fn encode(pending: &[NodeId], replicated: &[NodeId]) -> String {
    let (prefix, nodes) = if pending.len() <= MAX_NODES_IN_URL { ("", pending) } else { (ALL_EXCEPT, replicated) };
    let ids: Vec<String> = nodes.iter().take(MAX_NODES_IN_URL).map(NodeId::to_string).collect();
    format!("{prefix}{}", ids.join("."))
}

/// Whether `node` has the change, according to the result of [`encode`].
fn has_change(encoded: &str, node: NodeId) -> bool {
    let id = node.to_string();
    let is_listed = encoded.split('.').any(|listed| listed == id);
    if encoded.starts_with(ALL_EXCEPT) { is_listed } else { !is_listed }
}

/// The query string for a page that confirms a change. `done` is a keyword of [`super::frame`].
pub(crate) fn confirmation_query(view: &View, done: &str, receipt: &Receipt) -> String {
    let warning = if receipt.is_unreplicated_revocation() { "&unreplicated=revocation" } else { "" };
    let wildcard = if receipt.wildcard_nodes.is_empty() { "" } else { "&wildcard=pending" };
    format!("done={done}&lacks={}{warning}{wildcard}", encode_pending_nodes(view, receipt))
}

/// This node and the peers that it gossips with.
fn members(view: &View) -> impl Iterator<Item = NodeId> {
    let own = view.identity.node;
    std::iter::once(own).chain(view.pinned.keys().copied().filter(move |node| *node != own))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pending_node_is_never_shown_as_replicated() {
        let nodes: Vec<NodeId> = (0..100).map(|byte| NodeId([byte; 16])).collect();
        for (pending, shown) in
            [(0, 100), (MAX_NODES_IN_URL, 100 - MAX_NODES_IN_URL), (MAX_NODES_IN_URL + 1, MAX_NODES_IN_URL), (98, 2)]
        {
            let (pending, replicated) = nodes.split_at(pending);
            let encoded = encode(pending, replicated);
            let count = |nodes: &[NodeId]| nodes.iter().filter(|node| has_change(&encoded, **node)).count();
            assert_eq!((count(pending), count(replicated)), (0, shown), "{encoded}");
            assert!(encoded.len() < 1024, "{encoded}");
        }
    }
}
