//! `symbolon app retired-hosts` and `symbolon app release-host`, and the warning about nodes that lack a new host.

use symbolon_api::receipt::Receipt;
use symbolon_api::retired_hosts::{PATH, RetiredHost};

use super::connection::{RemoteNode, path_segment};
use super::{WaitArgs, apply_change, fetch_all_at, show, show_list};
use crate::cli::Failure;

pub(super) async fn list_retired(node: &RemoteNode) -> Result<(), Failure> {
    let hosts = fetch_all_at::<RetiredHost>(node, PATH, "hosts").await?;
    show_list(node, hosts, &["host", "former_app", "wildcard_app"].map(show::field))
}

pub(super) async fn release(node: &RemoteNode, host: &str, wait: &WaitArgs) -> Result<(), Failure> {
    let path = format!("{PATH}/{}", path_segment(host));
    apply_change(node, ("DELETE", &path), None, wait, &format!("released {host}")).await.map(drop)
}

/// Names the nodes that have not confirmed a new host below a wildcard.
pub(super) fn warn_of_wildcard_nodes(receipt: &Receipt) {
    if receipt.wildcard_nodes.is_empty() {
        return;
    }

    eprintln!(
        "WARNING: these nodes may still apply a wildcard's access rule to the new host: {}.\n  \
         Do not add its route to the proxy until `symbolon status` shows that they have caught up.",
        show::printable(&receipt.wildcard_nodes.join(", "))
    );
}
