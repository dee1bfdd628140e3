//! Generates the configuration that routes the issuer URL to every member: keepalived for a floating address, or a
//! load balancer. The CLI, the console and the manual's examples all use it.
//!
//! Peers choose their own names and addresses, so values are validated rather than quoted: none that reaches a
//! template has a character with a meaning in any of the formats.

mod keepalived;
mod proxies;

use symbolon_base::formats::urls::{origin_of, path_prefix};
use symbolon_core::fault::Message;
use symbolon_core::state::ProxyOrigin;

pub use self::keepalived::FloatingOptions;
pub use self::proxies::{NodeTrust, Proxy, ProxyOptions};
use super::addresses::{is_loopback, is_same_host, is_shared};

/// A member of the cluster, as a node lists it.
#[derive(Clone, Debug)]
pub struct Member {
    pub name: String,
    /// The member's `http.address`.
    pub address: String,
    /// Whether the member runs on the machine that is being configured.
    pub is_self: bool,
}

/// A configuration file.
#[derive(Clone, Debug)]
pub struct Generated {
    /// Where the file is usually installed. It is never the program's main file.
    pub path: &'static str,
    pub text: String,
}

/// An issuer URL, and at least two members that can take over from each other.
#[derive(Clone, Debug)]
pub struct Layout {
    issuer: ProxyOrigin,
    /// The issuer's path without a trailing slash. It is usually empty.
    prefix: String,
    /// Sorted by address, so that every member prints the same file.
    nodes: Vec<Node>,
}

#[derive(Clone, Debug)]
struct Node {
    /// Not validated.
    name: String,
    origin: ProxyOrigin,
    is_self: bool,
}

impl Layout {
    /// Validates what every failover method requires.
    pub fn new(issuer: &str, members: &[Member]) -> Result<Layout, Message> {
        if members.len() < 2 {
            return Err(Message::new(
                "failover_single_member",
                "failover requires at least two nodes: add one with `symbolon node invite`",
                &[],
            ));
        }

        let prefix = path_prefix(issuer);
        if !prefix.is_empty() && !is_plain(&prefix, "/-._~") {
            return Err(unusable_url(issuer));
        }

        let mut nodes = Vec::new();
        for Member { name, address, is_self } in members {
            nodes.push(Node { name: name.clone(), origin: parse_origin(address)?, is_self: *is_self });
        }
        nodes.sort_by_key(|node| (node.origin.ip(), node.origin.host.clone(), node.origin.port));

        let layout = Layout { issuer: parse_origin(&origin_of(issuer))?, prefix, nodes };
        layout.nodes.iter().try_for_each(|node| layout.check_node(node))?;
        Ok(layout)
    }

    pub fn issuer(&self) -> &ProxyOrigin {
        &self.issuer
    }

    /// The members' addresses.
    pub fn origins(&self) -> impl Iterator<Item = &ProxyOrigin> {
        self.nodes.iter().map(|node| &node.origin)
    }

    /// Whether all members run on one machine, as in a trial. Names are not resolved.
    pub fn is_on_one_machine(&self) -> bool {
        self.origins().all(is_loopback) || self.origins().all(|it| is_same_host(it, &self.nodes[0].origin))
    }

    fn check_node(&self, node: &Node) -> Result<(), Message> {
        let origin = &node.origin;
        let is_shared = is_shared(origin, self.origins().chain([&self.issuer]));
        // Such a host leads to a different machine, depending on who connects and when.
        let is_ambiguous = is_loopback(origin) || is_same_host(origin, &self.issuer);
        if is_shared || (is_ambiguous && !self.is_on_one_machine()) {
            return Err(Message::new(
                "failover_shared_address",
                "node {node:?} has no address of its own: change its http.address from {host} to a URL at which \
                 other machines reach only this node, and restart it",
                &[&node.name, &origin.host],
            ));
        }

        if !origin.is_tls && self.nodes_use_tls() {
            return Err(Message::new(
                "failover_mixed_schemes",
                "node {node:?} serves plain HTTP, but others use TLS: give http.plain the same value on every node",
                &[&node.name],
            ));
        }
        Ok(())
    }

    fn nodes_use_tls(&self) -> bool {
        self.origins().any(|origin| origin.is_tls)
    }

    /// Checks that clients can use the nodes without a proxy that terminates TLS or removes the issuer's path.
    fn check_direct_access(&self) -> Result<(), Message> {
        if self.prefix.is_empty() && self.issuer.is_tls == self.nodes_use_tls() {
            return Ok(());
        }
        Err(Message::new(
            "failover_requires_http_proxy",
            "the issuer URL has a path or a different scheme than the nodes, so clients cannot connect to them \
             directly: use an HTTP proxy",
            &[],
        ))
    }

    /// Checks that a proxy on this node's machine can listen on the issuer's port.
    fn check_port_is_free(&self, node: &Node) -> Result<(), String> {
        if node.origin.port != self.issuer.port {
            return Ok(());
        }
        Err(format!(
            "node {:?} uses the issuer's port {}, which the proxy on its machine needs: change the port in its \
             http.listen and http.address, or use keepalived without a proxy",
            node.name, self.issuer.port
        ))
    }
}

fn parse_origin(url: &str) -> Result<ProxyOrigin, Message> {
    ProxyOrigin::parse(url).filter(|origin| origin.wildcard_domain().is_none()).ok_or_else(|| unusable_url(url))
}

fn unusable_url(url: &str) -> Message {
    Message::new(
        "failover_unusable_url",
        "the URL {url:?} cannot be written into a configuration file: remove its special characters from \
         http.address or cluster.issuer",
        &[&url],
    )
}

/// Whether the text is not empty, and has only ASCII letters, digits and the given punctuation.
fn is_plain(text: &str, punctuation: &str) -> bool {
    !text.is_empty() && text.chars().all(|char| char.is_ascii_alphanumeric() || punctuation.contains(char))
}
