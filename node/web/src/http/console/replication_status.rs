//! Shows the nodes to which a change has replicated. The page after the redirect displays this, so the URL carries
//! the data.

use std::collections::BTreeSet;
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::request::Receipt;
use symbolon_core::state::View;

use crate::http::admin::node_name::name_of;

/// The maximum number of nodes that a URL lists as lacking the change. Further nodes are omitted.
const MAX_NAMED: usize = 20;

/// The nodes that hold a change, sorted by name.
pub(in crate::http) struct ReplicationStatus {
    /// For each node whether it holds the change.
    pub(in crate::http) dots: Vec<bool>,
    /// The names of the nodes that lack the change.
    pub(in crate::http) lacking: String,
}

impl ReplicationStatus {
    pub(in crate::http) fn count(&self) -> usize {
        self.dots.iter().filter(|has| **has).count()
    }

    pub(in crate::http) fn is_everywhere(&self) -> bool {
        self.dots.iter().all(|has| *has)
    }

    /// Parses the URL parameter that [`lacking`] wrote.
    pub(super) fn read(view: &View, lacks: &str) -> ReplicationStatus {
        let lacks: BTreeSet<&str> = lacks.split('.').filter(|id| !id.is_empty()).collect();
        let mut nodes: Vec<(Arc<str>, bool)> = members(view)
            .map(|node| {
                // A peer that never sent anything has only an address, and no name.
                let address = || view.pinned.get(&node).map(|peer| peer.address.clone()).unwrap_or_default();
                let name = name_of(view, node).unwrap_or_else(address);
                (name, !lacks.contains(node.to_string().as_str()))
            })
            .collect();
        nodes.sort_unstable();
        let lacking: Vec<&str> = nodes.iter().filter(|(_, has)| !has).map(|(name, _)| &**name).collect();
        ReplicationStatus { dots: nodes.iter().map(|(_, has)| *has).collect(), lacking: lacking.join(", ") }
    }
}

/// The nodes that have not acknowledged a change yet, encoded for a URL.
pub(super) fn lacking(view: &View, receipt: &Receipt) -> String {
    let lacks = |node: &NodeId| *node != view.identity.node && !receipt.held_by.contains(node);
    let ids: Vec<String> = members(view).filter(lacks).take(MAX_NAMED).map(|node| node.to_string()).collect();
    ids.join(".")
}

/// The query string for a page that confirms a change. `done` is a keyword of [`super::frame`].
pub(super) fn confirmation_query(view: &View, done: &str, receipt: &Receipt) -> String {
    let warning = if receipt.is_unreplicated_revocation() { "&unreplicated=revocation" } else { "" };
    format!("done={done}&lacks={}{warning}", lacking(view, receipt))
}

/// This node and the peers that it gossips with.
fn members(view: &View) -> impl Iterator<Item = NodeId> {
    let own = view.identity.node;
    std::iter::once(own).chain(view.pinned.keys().copied().filter(move |node| *node != own))
}
