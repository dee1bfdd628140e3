//! Warns that a cluster is not highly available because its issuer URL leads to one node only.

use symbolon_api::status::ClusterStatus;

use super::connection::RemoteNode;
use super::show;

/// The warning's stable name in JSON output.
pub(super) const NAME: &str = "issuer_on_one_node";

/// An issuer URL and the only node to which it leads.
pub(super) struct IssuerWarning {
    issuer: String,
    node: String,
    /// Whether the cluster has more than one member. A single node is not expected to be highly available.
    pub(super) has_peers: bool,
}

impl IssuerWarning {
    /// Reads the warning from a response of `/api/admin/status`.
    pub(super) fn from_status(status: &ClusterStatus) -> Option<IssuerWarning> {
        let node = status.nodes.iter().find(|node| node.owns_issuer == Some(true))?;
        Some(IssuerWarning {
            issuer: show::printable(status.issuer.as_ref()?),
            node: show::printable(&node.name),
            has_peers: status.nodes.iter().filter(|node| node.status == "member").count() > 1,
        })
    }

    /// Requests the warning from a node. A failed request yields no warning, so that it fails no other command.
    pub(super) async fn fetch(node: &RemoteNode) -> Option<IssuerWarning> {
        IssuerWarning::from_status(&node.call(("GET", "/api/admin/status"), None).await.ok()?.decode_or_warn()?)
    }

    /// Prints the warning to standard error, where it does not disturb scripts.
    pub(super) fn print(&self) {
        let IssuerWarning { issuer, node, .. } = self;
        eprintln!(
            "symbolon: warning: the issuer URL {issuer} points only to node {node}, so the cluster is \
             not highly available: no user can sign in while {node} is down.\n  Set cluster.issuer on \
             every node to a name that resolves to all nodes. To keep the current name, first run \
             `symbolon node set-address` on {node}. See docs/operate/issuer-url.md."
        );
    }
}
