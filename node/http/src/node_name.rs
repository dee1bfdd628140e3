//! The display names of nodes. If two machines have the same name, the start of their ids distinguishes them.

use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::state::View;

/// How many digits of a node's id are shown beside an ambiguous name.
const ID_PREFIX_DIGITS: usize = 8;

/// The name of a node, with the start of its id if another node has the same name. `None` if the node is unknown.
///
/// A departed node does not make a current node's name ambiguous, so a reinstalled machine keeps its bare name.
pub fn unique_node_name(view: &View, node: NodeId) -> Option<Arc<str>> {
    let record = view.nodes.get(&node)?;
    let is_current = |node: NodeId| node == view.identity.node || view.pinned.contains_key(&node);
    let is_relevant = |other: NodeId| other != node && (is_current(other) || !is_current(node));
    let is_ambiguous = view.nodes.values().any(|other| other.name == record.name && is_relevant(other.node));
    Some(match is_ambiguous {
        true => format!("{} ({})", record.name, &node.to_string()[..ID_PREFIX_DIGITS]).into(),
        false => record.name.clone(),
    })
}

/// The display name of a node, or its whole id if the node is unknown.
pub fn name_or_id(view: &View, node: NodeId) -> Arc<str> {
    unique_node_name(view, node).unwrap_or_else(|| node.to_string().into())
}

/// Another current member that announces this node's address. At most one of them can be reached there.
pub fn member_at_same_address(view: &View, node: NodeId) -> Option<NodeId> {
    let address = &view.nodes.get(&node)?.address;
    let is_current = |other: NodeId| other == view.identity.node || view.pinned.contains_key(&other);
    let others = view.nodes.values().filter(|other| other.node != node && other.address == *address);
    others.map(|other| other.node).find(|other| is_current(*other))
}
