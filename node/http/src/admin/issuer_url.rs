//! Finds out to which nodes the issuer URL leads. If it leads to one only, apps cannot reach the cluster while that
//! node is down.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use symbolon_base::formats::urls::{origin_of, without_brackets};
use symbolon_base::ports::{Connector, IssuerAnswer};
use symbolon_core::config::host_of;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::View;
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
/// Limits a whole probe, including name resolution and the wait for an earlier probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(15);
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Allows one probe at a time.
struct ProbeLock(Mutex<()>);

impl Component for ProbeLock {
    fn new(_: BucketHashKey) -> ProbeLock {
        ProbeLock(Mutex::new(()))
    }
}

/// The result of a [`probe`].
pub struct ProbeReport {
    /// The distinct answers of each address of the issuer URL; empty if its name cannot be resolved.
    pub answers: Vec<(IpAddr, IssuerAnswer)>,
    /// The IP addresses of each member's machine, as this node resolves them.
    machines: BTreeMap<NodeId, BTreeSet<IpAddr>>,
}

impl ProbeReport {
    /// The member whose machine has every address at which a node answered, or every node that answered, if another
    /// member runs elsewhere. A proxy on that machine reaches several nodes, but fails with the machine.
    pub fn sole_machine(&self) -> Option<NodeId> {
        let answers = self.answers.iter().filter_map(|(address, answer)| match answer {
            IssuerAnswer::Node(node) => Some((canonical(*address), *node)),
            _ => None,
        });
        let (answering, responders): (BTreeSet<IpAddr>, BTreeSet<NodeId>) = answers.unzip();
        let is_sole = |machine: &BTreeSet<IpAddr>| {
            let has_addresses = !answering.is_disjoint(machine)
                && answering.iter().all(|address| self.may_belong_to(machine, *address));
            let runs_here = |node| self.machines.get(node).is_some_and(|other| !other.is_disjoint(machine));
            let has_responders = responders.len() > 1 && responders.iter().all(runs_here);
            (has_addresses || has_responders) && self.machines.values().any(|other| other.is_disjoint(machine))
        };
        self.machines.iter().find(|(_, machine)| is_sole(machine)).map(|(node, _)| *node)
    }

    /// Completes this node's addresses. Its own name often resolves to a loopback address on its machine.
    fn add_own_addresses(&mut self, own: NodeId, connector: &dyn Connector) {
        let probed = self.answers.iter().map(|(address, _)| canonical(*address));
        let known = probed.chain(self.machines.values().flatten().copied());
        let addresses = Vec::from_iter(known.filter(|address| connector.is_own_address(*address)).chain([LOOPBACK]));
        self.machines.entry(own).or_default().extend(addresses);
    }

    /// Whether all members have an IP address in common.
    pub fn members_share_machine(&self) -> bool {
        let is_common = |address| self.machines.values().all(|machine| machine.contains(address));
        self.machines.values().flatten().any(is_common)
    }

    /// A member that is known only by its IPv4 address may also have the issuer's IPv6 address, and vice versa.
    fn may_belong_to(&self, machine: &BTreeSet<IpAddr>, address: IpAddr) -> bool {
        let is_family_known = machine.iter().any(|it| !it.is_loopback() && it.is_ipv4() == address.is_ipv4());
        let is_assigned = self.machines.values().any(|other| other.contains(&address));
        machine.contains(&address) || !(is_family_known || is_assigned)
    }
}

/// Maps all loopback addresses to one, because they name the same machine.
fn canonical(address: IpAddr) -> IpAddr {
    if address.to_canonical().is_loopback() { LOOPBACK } else { address.to_canonical() }
}

/// Sends several requests to each address of the issuer URL, and resolves the members' hosts. Returns `None` if that
/// takes too long.
pub async fn probe(app: &App) -> Option<ProbeReport> {
    let (view, connector) = (app.handle.view(), app.settings.connector());
    let (members, lock) = (Vec::from_iter(member_addresses(&view)), app.component::<ProbeLock>());
    let mut report = probe_within(PROBE_TIMEOUT, &lock.0, connector, &view.config.issuer, &members).await?;
    report.add_own_addresses(view.identity.node, connector);
    Some(report)
}

async fn probe_within(
    limit: Duration,
    lock: &Mutex<()>,
    connector: &dyn Connector,
    issuer: &str,
    members: &[(NodeId, &str)],
) -> Option<ProbeReport> {
    let requests = (REQUESTS_PER_NODE * members.len()).min(MAX_REQUESTS_PER_ADDRESS);
    let report = async {
        let _turn = lock.lock().await;
        let (answers, machines) =
            tokio::join!(collect_answers(connector, issuer, requests), resolve_members(connector, members));
        ProbeReport { answers, machines }
    };
    tokio::time::timeout(limit, report).await.ok()
}

async fn resolve_members(
    connector: &dyn Connector,
    members: &[(NodeId, &str)],
) -> BTreeMap<NodeId, BTreeSet<IpAddr>> {
    let mut tasks = JoinSet::new();
    for &(node, url) in members {
        let addresses = connector.resolve(&lookup_name(url));
        tasks.spawn(async move { (node, BTreeSet::from_iter(addresses.await.into_iter().map(canonical))) });
    }
    BTreeMap::from_iter(tasks.join_all().await)
}

async fn collect_answers(connector: &dyn Connector, issuer: &str, requests: usize) -> Vec<(IpAddr, IssuerAnswer)> {
    let addresses = BTreeSet::from_iter(connector.resolve_uncached(&lookup_name(issuer)).await);
    let mut tasks = JoinSet::new();
    for address in addresses.into_iter().take(MAX_PROBED_ADDRESSES) {
        let answers = connector.probe_issuer(issuer, address, requests);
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
    // `localhost` also resolves to ::1, and clients fall back at once if only 127.0.0.1 accepts connections.
    if distinct.iter().any(|(address, answer)| *address == LOOPBACK && matches!(answer, IssuerAnswer::Node(_))) {
        distinct.retain(|(address, answer)| {
            *address != Ipv6Addr::LOCALHOST || !matches!(answer, IssuerAnswer::Failed(_))
        });
    }
    distinct.sort_by_key(|(address, _)| *address);
    distinct
}

/// The name to resolve for a URL. Browsers treat `*.localhost` as `localhost` (RFC 6761, section 6.3), but not every
/// system resolver does.
fn lookup_name(url: &str) -> String {
    let host = host_of(url);
    if host.ends_with(".localhost") { "localhost" } else { without_brackets(&host) }.to_owned()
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

/// Whether all members have the same host. Names are not resolved.
pub fn members_share_host(view: &View) -> bool {
    nodes_share_host(view, &Vec::from_iter(view.current_nodes()))
}

/// Whether these members have the same host. Names are not resolved.
pub fn nodes_share_host(view: &View, nodes: &[NodeId]) -> bool {
    let addresses = member_addresses(view).filter(|(node, _)| nodes.contains(node));
    BTreeSet::from_iter(addresses.map(|(_, address)| machine_of(address))).len() == 1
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
    [origin_of, machine_of].into_iter().find_map(|part| {
        let key = |url: &str| part(&with_canonical_loopback(url));
        let mut matches = members.iter().filter(|(_, address)| key(address) == key(issuer));
        matches.next().filter(|_| matches.next().is_none()).map(|(member, _)| *member)
    })
}

/// The host of a URL, or `localhost` for any loopback address, because they all belong to the same machine.
fn machine_of(url: &str) -> String {
    let host = host_of(url);
    let is_loopback = without_brackets(&host).parse().is_ok_and(|address: IpAddr| canonical(address) == LOOPBACK);
    if is_loopback { "localhost".to_owned() } else { host }
}

/// Writes 127.0.0.1 and ::1 as `localhost`, because that name leads to both.
fn with_canonical_loopback(url: &str) -> String {
    match &*host_of(url) {
        host @ ("127.0.0.1" | "[::1]") => url.replacen(host, "localhost", 1),
        _ => url.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use symbolon_base::ports::BoxFuture;

    use super::*;

    const NODES: [NodeId; 3] = [NodeId([1; 16]), NodeId([2; 16]), NodeId([3; 16])];

    /// Resolves a host to the addresses that it lists, and answers like a balancer for two nodes. It opens no socket.
    struct FakeNetwork(Vec<(&'static str, &'static str)>);

    impl Connector for FakeNetwork {
        fn resolve(&self, host: &str) -> BoxFuture<Vec<IpAddr>> {
            let Some((_, addresses)) = self.0.iter().find(|(name, _)| *name == host) else {
                return Box::pin(std::future::pending());
            };
            let addresses = addresses.split_whitespace().map(|it| it.parse().expect("an IP address"));
            Box::pin(std::future::ready(Vec::from_iter(addresses)))
        }

        fn is_own_address(&self, address: IpAddr) -> bool {
            address == IpAddr::from([192, 0, 2, 1])
        }

        fn probe_issuer(&self, _: &str, address: IpAddr, _: usize) -> BoxFuture<Vec<IssuerAnswer>> {
            let answers = match address == IpAddr::from([192, 0, 2, 99]) {
                true => vec![IssuerAnswer::Status(502)],
                false if address == Ipv6Addr::LOCALHOST => vec![IssuerAnswer::Failed("refused".to_owned())],
                false => vec![IssuerAnswer::Node(NODES[0]), IssuerAnswer::Node(NODES[1])],
            };
            Box::pin(std::future::ready(answers))
        }
    }

    async fn probe_fake(network: &FakeNetwork, lock: &Mutex<()>, limit: Duration) -> Option<ProbeReport> {
        let members = Vec::from_iter(NODES.into_iter().zip(["https://n1", "https://n2", "https://n3"]));
        probe_within(limit, lock, network, "https://id", &members).await
    }

    #[tokio::test]
    async fn proxy_on_one_members_machine_is_detected_unless_all_members_share_it() {
        let apart = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];
        for (issuer, [n1, n2, n3], sole, is_shared) in [
            ("192.0.2.1", apart, Some(0), false),
            ("192.0.2.2 192.0.2.99", apart, Some(1), false),
            ("192.0.2.1 2001:db8::1", apart, Some(0), false),
            ("192.0.2.1", ["192.0.2.1", "192.0.2.1", "192.0.2.3"], Some(0), false),
            ("192.0.2.1", ["192.0.2.1", "", ""], Some(0), false),
            ("192.0.2.1 2001:db8::2", ["192.0.2.1", "2001:db8::2", "192.0.2.3"], None, false),
            ("192.0.2.1 192.0.2.2", apart, None, false),
            ("192.0.2.1 192.0.2.50", apart, None, false),
            ("192.0.2.50", apart, None, false),
            ("192.0.2.50", ["192.0.2.1", "192.0.2.1", "192.0.2.3"], Some(0), false),
            ("192.0.2.50", ["192.0.2.1", "192.0.2.2", "192.0.2.1"], None, false),
            ("192.0.2.1", ["192.0.2.1"; 3], None, true),
            ("127.0.0.1 ::1", ["127.0.0.1", "127.0.0.2", "::1"], None, true),
        ] {
            let network = FakeNetwork(vec![("id", issuer), ("n1", n1), ("n2", n2), ("n3", n3)]);
            let report = probe_fake(&network, &Mutex::new(()), PROBE_TIMEOUT).await.expect("a report");
            let found = (report.sole_machine(), report.members_share_machine());
            assert_eq!(found, (sole.map(|at: usize| NODES[at]), is_shared), "{issuer} with {n1}, {n2}, {n3}");
        }
    }

    #[tokio::test]
    async fn proxy_on_this_machine_is_detected_although_the_nodes_name_resolves_to_loopback() {
        for (issuer, sole) in [("192.0.2.1", Some(NODES[0])), ("192.0.2.50", None)] {
            let network =
                FakeNetwork(vec![("id", issuer), ("n1", "127.0.1.1"), ("n2", "192.0.2.2"), ("n3", "192.0.2.3")]);
            let mut report = probe_fake(&network, &Mutex::new(()), PROBE_TIMEOUT).await.expect("a report");
            report.add_own_addresses(NODES[0], &network);
            assert_eq!(report.sole_machine(), sole);
        }
    }

    #[tokio::test]
    async fn probe_times_out_while_resolving_or_waiting_for_its_turn() {
        let (lock, limit) = (Mutex::new(()), Duration::from_millis(20));
        let network = |names: &[&'static str]| FakeNetwork(names.iter().map(|name| (*name, "192.0.2.1")).collect());
        assert!(probe_fake(&network(&["n1", "n2", "n3"]), &lock, limit).await.is_none());
        assert!(probe_fake(&network(&["id", "n1", "n2"]), &lock, limit).await.is_none());
        let complete = network(&["id", "n1", "n2", "n3"]);
        let turn = lock.try_lock().expect("a timeout releases the lock");
        assert!(probe_fake(&complete, &lock, limit).await.is_none());
        drop(turn);
        assert!(probe_fake(&complete, &lock, PROBE_TIMEOUT).await.is_some());
    }

    #[tokio::test]
    async fn subdomains_of_localhost_resolve_like_localhost() {
        let network = FakeNetwork(vec![("localhost", "127.0.0.1"), ("id.notlocalhost", "")]);
        let answers = collect_answers(&network, "https://id.localhost:8443", 1).await;
        assert_eq!(Vec::from_iter(answers.iter().map(|(address, _)| *address)), [LOOPBACK; 2]);
        assert!(collect_answers(&network, "https://id.notlocalhost", 1).await.is_empty());
    }

    #[tokio::test]
    async fn refused_ipv6_loopback_is_reported_only_if_ipv4_loopback_does_not_answer() {
        for (addresses, has_failure) in [("127.0.0.1 ::1", false), ("192.0.2.1 ::1", true)] {
            let answers = collect_answers(&FakeNetwork(vec![("id", addresses)]), "https://id", 1).await;
            assert_eq!(answers.iter().any(|(_, answer)| matches!(answer, IssuerAnswer::Failed(_))), has_failure);
        }
    }

    #[test]
    fn local_balancer_matches_no_member_if_several_use_loopback_addresses() {
        let with = |second| [(1, "https://127.0.0.1:8443"), (2, second)];
        assert_eq!(sole_match("https://localhost:8000", &with("https://127.0.0.2:8443")), None);
        assert_eq!(sole_match("https://localhost:8443", &with("https://127.0.0.2:8443")), Some(1));
        assert_eq!(sole_match("https://localhost:8000", &with("https://192.0.2.2:8443")), Some(1));
    }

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
