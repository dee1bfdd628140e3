//! Generates the VRRP instance with which keepalived keeps a floating address on a machine that can serve the issuer URL.
//!
//! The machines find each other by multicast, so the file stays valid when members change.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use symbolon_base::callers::Network;

use super::{Generated, Layout, Node, is_loopback, is_plain};
use crate::protocols::forward_auth::deployment::{authority, fill_template, scheme, url};

const TEMPLATE: &str = include_str!("../../data/failover/keepalived.conf");
const DIRECT_CHECK: &str = include_str!("../../data/failover/keepalived-direct.conf");
const PROXY_CHECK: &str = include_str!("../../data/failover/keepalived-proxy.conf");
const NODE_CHECK: &str = include_str!("../../data/failover/keepalived-node.conf");

/// The checks do not leave the machine, so they need not verify the certificate.
const CURL: &str = "/usr/bin/curl -q -gks -m 3 -o /dev/null";
/// Linux's limit on the name of an interface.
const MAX_INTERFACE_BYTES: usize = 15;

/// The floating address, and what is known about the machine that is being configured.
#[derive(Clone, Debug)]
pub struct FloatingOptions {
    pub address: IpAddr,
    pub prefix_len: u32,
    pub interface: String,
    /// Defaults to the last byte of the address, on which all machines agree.
    pub router_id: Option<u8>,
    /// Whether a proxy on each machine serves the issuer's port.
    pub is_behind_proxy: bool,
    /// Whether the node serves LDAP or mutual TLS, which a proxy does not forward.
    pub has_other_listeners: bool,
    /// The node's `http.listen`, if it is known and applies to the machine rather than to a container.
    pub listen: Option<SocketAddr>,
    /// The IP addresses of the members' host names.
    pub resolved: BTreeMap<String, Vec<IpAddr>>,
}

impl FloatingOptions {
    fn with_prefix(&self) -> String {
        format!("{}/{}", self.address, self.prefix_len)
    }

    /// The address's network, if a machine in it can have the address.
    fn network(&self) -> Option<Network> {
        let is_assignable = match self.address {
            IpAddr::V4(address) => {
                let broadcast = u32::MAX.checked_shr(self.prefix_len).unwrap_or(0);
                (1..broadcast).contains(&(address.to_bits() & broadcast))
            }
            IpAddr::V6(address) => self.prefix_len < 127 && !address.is_unicast_link_local(),
        };
        let is_special = self.address.is_loopback() || self.address.is_multicast() || self.address.is_unspecified();
        Network::parse(&self.with_prefix()).filter(|_| is_assignable && !is_special && self.prefix_len > 0)
    }

    /// The node's addresses in the floating address's family. A machine often resolves its own name to loopback.
    fn addresses_of(&self, node: &Node) -> Vec<IpAddr> {
        let resolved = self.resolved.get(&node.origin.host).into_iter().flatten().copied();
        let is_comparable = |ip: &IpAddr| ip.is_ipv4() == self.address.is_ipv4() && !ip.is_loopback();
        resolved.chain(node.origin.ip()).filter(is_comparable).collect()
    }
}

impl Layout {
    /// Returns one machine's configuration, and adds a warning for each member that may be unable to take over.
    pub fn keepalived(&self, options: &FloatingOptions, warnings: &mut Vec<String>) -> Result<Generated, String> {
        let FloatingOptions { address, interface, .. } = options;
        if !is_plain(interface, "-._") || interface.len() > MAX_INTERFACE_BYTES {
            return Err(format!("{interface:?} is not a valid interface name: `ip -brief address` lists them"));
        }
        if self.is_on_one_machine() {
            return Err("all nodes run on one machine, so a floating address cannot move: add a node on another \
                        machine, or use a load balancer"
                .to_owned());
        }
        if is_loopback(&self.issuer) || self.issuer.ip().is_some_and(|ip| ip != *address) {
            return Err(format!(
                "the issuer's host {} cannot lead to {address}: set cluster.issuer to a name for that address",
                self.issuer.host
            ));
        }

        let candidates = self.nodes_in_network(options, warnings)?;
        if options.is_behind_proxy {
            candidates.iter().try_for_each(|node| self.check_port_is_free(node))?;
        } else {
            self.check_direct_access().map_err(|problem| format!("{}, and pass --behind-proxy", problem.text))?;
            self.check_listeners(&candidates, options)?;
        }
        Ok(Generated { path: "/etc/keepalived/conf.d/symbolon.conf", text: self.render_keepalived(options) })
    }

    /// The members that can take the address. Others, such as a third node at another site, only replicate.
    fn nodes_in_network(&self, options: &FloatingOptions, warnings: &mut Vec<String>) -> Result<Vec<&Node>, String> {
        let floating = options.with_prefix();
        let network = options.network().ok_or_else(|| {
            format!(
                "{floating} cannot be a floating address: choose an unused address in the machines' network, with \
                 that network's prefix length"
            )
        })?;

        let mut candidates = Vec::new();
        let mut remaining = self.nodes.len();
        for node in &self.nodes {
            let label = format!("node {:?} at {}", node.name, node.origin.host);
            let addresses = options.addresses_of(node);
            if addresses.contains(&options.address) {
                return Err(format!("{label} already has the address {}: choose an unused one", options.address));
            }
            if addresses.is_empty() {
                warnings.push(format!("cannot determine whether {label} is in the network of {floating}"));
            }
            if addresses.is_empty() || addresses.iter().any(|address| network.contains(*address)) {
                candidates.push(node);
                continue;
            }

            remaining -= 1;
            let problem = format!("{label} is outside the network of {floating}, and cannot take that address");
            if node.is_self || remaining < 2 {
                return Err(format!("{problem}: choose one in the nodes' network, or use a load balancer"));
            }
            warnings.push(problem);
        }
        Ok(candidates)
    }

    /// Checks that the nodes accept connections to the issuer's port at the floating address.
    fn check_listeners(&self, nodes: &[&Node], options: &FloatingOptions) -> Result<(), String> {
        let port = self.issuer.port;
        if let Some(node) = nodes.iter().find(|node| node.origin.port != port) {
            return Err(format!(
                "node {:?} uses port {}, but the issuer URL has port {port}: change the port in its http.listen and \
                 http.address, or pass --behind-proxy if each machine runs a proxy",
                node.name, node.origin.port
            ));
        }

        // The IPv6 wildcard also accepts IPv4 connections.
        let is_reachable = |listen: SocketAddr| {
            listen.port() == port && listen.ip().is_unspecified() && (listen.is_ipv6() || options.address.is_ipv4())
        };
        match options.listen {
            Some(listen) if !is_reachable(listen) => Err(format!(
                "this node listens on {listen}, which excludes {}: set http.listen to {}:{port}, and restart it",
                SocketAddr::new(options.address, port),
                if options.address.is_ipv4() { "0.0.0.0" } else { "[::]" }
            )),
            _ => Ok(()),
        }
    }

    fn render_keepalived(&self, options: &FloatingOptions) -> String {
        // A deprecated IPv6 address is never the source of outgoing connections, which would break when it moves.
        let (family, loopback, last_byte, flags) = match options.address {
            IpAddr::V4(address) => ("ip", "127.0.0.1", address.octets()[3], ""),
            IpAddr::V6(address) => ("ip6", "[::1]", address.octets()[15], " preferred_lft 0"),
        };

        let mut check = fill_template(
            if options.is_behind_proxy { PROXY_CHECK } else { DIRECT_CHECK },
            &[
                ("curl", &format!("{CURL} --connect-to ::{loopback}:")),
                ("issuer", &format!("{}://{}{}", scheme(&self.issuer), authority(&self.issuer), self.prefix)),
                ("family", family),
                ("address", &options.address.to_string()),
                ("port", &self.issuer.port.to_string()),
            ],
        );

        let checks_node = options.is_behind_proxy && options.has_other_listeners;
        let checked_node = self.nodes.iter().find(|node| node.is_self && checks_node);
        if let Some(node) = checked_node {
            check += &fill_template(NODE_CHECK, &[("curl", CURL), ("node", &url(&node.origin))]);
        }

        fill_template(
            TEMPLATE,
            &[
                // A negative weight keeps the priority equal to that of a machine without this check.
                ("track_node", checked_node.map_or("", |_| "symbolon_node weight -20")),
                ("check", &check),
                ("family", family),
                ("ip", &options.address.to_string()),
                ("interface", &options.interface),
                ("router_id", &options.router_id.unwrap_or(last_byte.max(1)).to_string()),
                ("address", &format!("{}{flags}", options.with_prefix())),
            ],
        )
    }
}
