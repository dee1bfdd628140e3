//! `symbolon node copy-ca-key`, and advice about the cluster CA's key when the membership changes.

use serde_json::json;
use symbolon_api::members::{CaKeyHolders, CaKeyRecipient, Member};

use super::connection::RemoteNode;
use super::show;
use crate::cli::Failure;

const PATH: &str = "/api/admin/members/ca-key";

/// Copies the CA key from the local node to a member.
pub(super) async fn copy(node: &RemoteNode, to: &Member) -> Result<(), Failure> {
    let CaKeyHolders { path, others, .. } = node.call(("GET", PATH), None).await?.decode()?;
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

/// Recommends copying the only CA key to the invited node, or warns that the key is missing.
pub(super) async fn advise_before_invitation(node: &RemoteNode) {
    let Some(holders) = holders_for_advice(node).await else { return };
    if holders.path.is_some() && holders.others.is_empty() {
        eprintln!(
            "symbolon: no other reachable member has the CA key. After the new node has joined, run `symbolon node \
             copy-ca-key NAME` on this node's host, so that the key survives the loss of this machine."
        );
    }
    warn_if_missing(&holders);
}

/// Warns if the CA key was lost with the expelled nodes, or may have been stolen from them.
pub(super) async fn advise_after_expulsion(node: &RemoteNode, is_compromised: bool) {
    let Some(holders) = holders_for_advice(node).await else { return };
    if !is_compromised {
        return warn_if_missing(&holders);
    }

    // A compromised node could deny having the key, so its own report cannot rule this out.
    eprintln!(
        "symbolon: warning: create a new CA, unless the expelled nodes never had the CA key. The first node has it, \
         as do nodes that got it from `node copy-ca-key`, `init --like` or `tls.ca_dir`.\n  With that key, an \
         attacker can still impersonate the issuer to your apps: see \"Replace a stolen CA key\" in \
         docs/operate/certificates.md."
    );
}

async fn holders_for_advice(node: &RemoteNode) -> Option<CaKeyHolders> {
    if node.json {
        return None;
    }
    holders(node).await.filter(|holders| holders.uses_cluster_ca == Some(true))
}

fn warn_if_missing(holders: &CaKeyHolders) {
    if holders.path.is_none() && holders.others.is_empty() {
        eprintln!(
            "symbolon: warning: no reachable member has the CA key, so apps that trust the cluster CA would reject a \
             new node.\n  Before you add one, see \"Recover the CA\" in docs/operate/certificates.md."
        );
    }
}

/// Reports on the CA key of a node that has left. Returns true if it may have the only copy.
pub(super) fn report_after_leaving(holders: Option<&CaKeyHolders>) -> bool {
    let Some(CaKeyHolders { path: Some(path), others, .. }) = holders else { return false };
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
