//! Finds out to which nodes the issuer URL leads. If it leads to one only, apps cannot reach the cluster while that
//! node is down.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use symbolon_core::config::host_of;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::View;
use symbolon_server_base::formats::urls::{origin_of, without_brackets};
use symbolon_server_base::ports::IssuerAnswer;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;
use crate::node_name::name_or_id;

/// The maximum number of the issuer's addresses that a probe contacts.
const MAX_PROBED_ADDRESSES: usize = 16;
/// With this many requests per node, a balancer that chooses at random rarely hides the second node.
const REQUESTS_PER_NODE: usize = 8;
const MAX_REQUESTS_PER_ADDRESS: usize = 32;

/// Allows one probe at a time.
struct ProbeLock(Mutex<()>);

impl Component for ProbeLock {
    fn new(_: BucketHashKey) -> ProbeLock {
        ProbeLock(Mutex::new(()))
    }
}

/// Sends several requests to each address of the issuer URL, and returns the distinct answers of each. The result is
/// empty if the name cannot be resolved.
pub async fn probe(app: &App) -> Vec<(IpAddr, IssuerAnswer)> {
    let _turn = app.component::<ProbeLock>().0.lock().await;
    let (issuer, connector) = (app.handle.view().config.issuer.clone(), app.settings.connector());
    let requests = (REQUESTS_PER_NODE * app.handle.view().current_nodes().count()).min(MAX_REQUESTS_PER_ADDRESS);
    let addresses = BTreeSet::from_iter(connector.resolve(without_brackets(&host_of(&issuer))).await);
    let mut tasks = JoinSet::new();
    for address in addresses.into_iter().take(MAX_PROBED_ADDRESSES) {
        let answers = connector.probe_issuer(&issuer, address, requests);
        tasks.spawn(async move { (address, answers.await) });
    }
    let mut distinct = Vec::new();
    while let Some(Ok((address, answers))) = tasks.join_next().await {
        for answer in answers.into_iter().map(|answer| (address, answer)) {
            if !distinct.contains(&answer) {
                distinct.push(answer);
            }
        }
    }
    distinct.sort_by_key(|(address, _)| *address);
    distinct
}

/// Whether the issuer's host is a DNS name that other machines can use.
pub fn has_real_host(issuer: &str) -> bool {
    let host = host_of(issuer);
    without_brackets(&host).parse::<IpAddr>().is_err() && host.rsplit('.').next() != Some("localhost")
}

/// The address of each member, including this node.
pub fn member_addresses(view: &View) -> impl Iterator<Item = (NodeId, &str)> {
    let peers = view.pinned.values().filter(|peer| !view.roster.is_removed(peer.node)).map(|peer| {
        let address = view.nodes.get(&peer.node).map_or(&peer.address, |record| &record.address);
        (peer.node, &**address)
    });
    peers.chain([(view.identity.node, &*view.config.address)])
}

/// The member to which the issuer URL leads, as far as addresses show it. Names are not resolved.
pub fn sole_issuer_node(view: &View) -> Option<NodeId> {
    sole_match(&view.config.issuer, &Vec::from_iter(member_addresses(view)))
}

/// The display name of [`sole_issuer_node`], if this node has peers. A single node is not expected to be highly available.
pub fn single_point_of_failure(view: &View) -> Option<Arc<str>> {
    sole_issuer_node(view).filter(|_| !view.pinned.is_empty()).map(|node| name_or_id(view, node))
}

/// The only member with the issuer's origin or, failing that, with its host name: a proxy on a node's machine fails
/// with that machine.
fn sole_match<T: Copy>(issuer: &str, members: &[(T, &str)]) -> Option<T> {
    [origin_of, host_of].into_iter().find_map(|part| {
        let key = |url: &str| part(&with_canonical_loopback(url));
        let mut matches = members.iter().filter(|(_, address)| key(address) == key(issuer));
        matches.next().filter(|_| matches.next().is_none()).map(|(member, _)| *member)
    })
}

/// Writes 127.0.0.1 and ::1 as `localhost`, because all three name the same machine.
fn with_canonical_loopback(url: &str) -> String {
    match &*host_of(url) {
        host @ ("127.0.0.1" | "[::1]") => url.replacen(host, "localhost", 1),
        _ => url.to_owned(),
    }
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
            ("https://localhost:8003", Some(3)),
            ("https://[::1]:8004", Some(4)),
            ("https://127.0.0.1:8000", None),
            ("https://localhost:8000", None),
            ("https://127.0.0.2:8003", None),
            ("https://id.example.org", None),
            ("https://example.org", None),
        ] {
            assert_eq!(sole_match(issuer, &members), expected, "{issuer}");
        }
    }
}
