//! `symbolon node copy-ca-key`, and the warning for a node that leaves with the cluster CA's key.

use serde_json::json;
use symbolon_api::members::{CaKeyHolders, CaKeyRecipient, Member};

use super::connection::RemoteNode;
use super::show;
use crate::cli::Failure;

const PATH: &str = "/api/admin/members/ca-key";

/// Copies the CA key from the local node to a member.
pub(super) async fn copy(node: &RemoteNode, to: &Member) -> Result<(), Failure> {
    let CaKeyHolders { path, others } = node.call_optional_route(("GET", PATH), None).await?.decode()?;
    if path.is_none() {
        return Err(Failure::Failed(match others.is_empty() {
            true => {
                "neither this node nor a reachable member has the CA key: see docs/operate/certificates.md".into()
            }
            false => format!("this node does not have the CA key: run this command on {}", names(&others)),
        }));
    }
    if to.is_self {
        return Err(Failure::Usage(format!("{} is this node: name another member", show::printable(&to.name))));
    }
    node.call(("POST", PATH), Some(&json!(CaKeyRecipient { node_id: to.node_id.clone() }))).await?;
    match node.json {
        true => show::json(&json!({ "copied_to": to.node_id })),
        false => show::line(&format!("copied the CA key to {}", show::printable(&to.name))),
    }
}

/// Asks a node which members have the CA key. `None` if its release cannot answer.
pub(super) async fn holders(node: &RemoteNode) -> Option<CaKeyHolders> {
    node.get(PATH).await.ok()
}

/// Reports on the CA key of a node that has left. Returns true if it may have the only copy.
pub(super) fn report_after_leaving(holders: Option<&CaKeyHolders>) -> bool {
    let Some(CaKeyHolders { path: Some(path), others }) = holders else { return false };
    let path = show::printable(path);
    match others.is_empty() {
        true => eprintln!(
            "symbolon: warning: this node has the CA key, and no reachable member has a copy. Without it, certificates \
             cannot be renewed.\n  Before you delete this node, copy {path} next to ca.pem on a remaining member."
        ),
        false => eprintln!("symbolon: this node has the CA key in {path}; a copy remains on {}", names(others)),
    }
    others.is_empty()
}

fn names(nodes: &[String]) -> String {
    show::printable(&nodes.join(", "))
}
