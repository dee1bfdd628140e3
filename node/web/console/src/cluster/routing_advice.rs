//! Generates the DNS records and the load balancer configuration that route the issuer URL to every node.

use std::net::IpAddr;
use std::sync::Arc;

use symbolon_core::state::View;
use symbolon_core::uri;
use symbolon_server_base::formats::urls::{path_prefix, without_brackets};
use symbolon_server_http::admin::issuer_url;
use symbolon_server_http::i18n::Texts;
use symbolon_server_http::i18n::sentence::SafeHtml;
use symbolon_server_http::node_name::name_or_id;
use symbolon_server_http::pages::launch_url::is_loopback;

pub(crate) const EXAMPLE_HOST: &str = "id.example.org";
/// The lowest port that is proposed for a load balancer on the nodes' machine.
const FIRST_BALANCER_PORT: u16 = 9443;

pub(super) struct RoutingAdvice {
    /// The issuer's host, or an example if that host cannot be routed to several nodes.
    pub(super) host: String,
    pub(super) is_example: bool,
    /// The node that uses the issuer's host as its own address, and needs another one first.
    pub(super) issuer_node: Option<Arc<str>>,
    pub(super) port: String,
    pub(super) records: String,
    /// The nodes' addresses, one per line.
    pub(super) backends: String,
    /// `None` if TCP passthrough cannot work, because a proxy must terminate TLS or strip a path.
    pub(super) haproxy: Option<String>,
    /// Whether all nodes share one machine, where only a load balancer can reach them all.
    pub(super) is_local: bool,
    /// The commands that start HAProxy on the machine of all nodes.
    pub(super) local_haproxy: Option<String>,
    /// See [`proposed_local_issuer`].
    pub(super) local_issuer: Option<String>,
}

impl RoutingAdvice {
    pub(super) fn new(view: &View) -> RoutingAdvice {
        let issuer = &view.config.issuer;
        let is_example = !issuer_url::has_real_host(issuer);
        let host = if is_example { EXAMPLE_HOST } else { uri::host(issuer) };
        // Peers choose their own addresses, which must not add lines to a configuration.
        let is_plain =
            |url: &&str| url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte));
        let mut addresses = Vec::from_iter(issuer_url::member_addresses(view).map(|(_, url)| url).filter(is_plain));
        addresses.sort_unstable();
        let uses_tls = addresses.iter().chain([&issuer.as_str()]).all(|url| url.starts_with("https://"));
        let can_pass_through = uses_tls && path_prefix(issuer).is_empty();
        let (is_local, local_issuer) = (is_local(view), proposed_local_issuer(view));
        let balancer = local_issuer.as_ref().unwrap_or(issuer);
        RoutingAdvice {
            host: if is_local { uri::host(issuer) } else { host }.to_owned(),
            is_example,
            issuer_node: issuer_url::sole_issuer_node(view).map(|node| name_or_id(view, node)),
            port: port(issuer).to_owned(),
            records: Vec::from_iter(addresses.iter().map(|url| dns_record(host, url))).join("\n"),
            backends: addresses.join("\n"),
            haproxy: can_pass_through.then(|| remote_haproxy(host, issuer, &addresses)),
            local_haproxy: (can_pass_through && is_local).then(|| local_haproxy(balancer, &addresses)),
            is_local,
            local_issuer,
        }
    }
}

/// Whether all nodes share one machine, or the only node accepts no peers from other machines.
fn is_local(view: &View) -> bool {
    issuer_url::members_share_host(view) && (view.current_nodes().count() > 1 || is_loopback(&view.config.address))
}

/// The issuer URL with a port for a load balancer, if all nodes share one machine and a node has the current port.
pub(crate) fn proposed_local_issuer(view: &View) -> Option<String> {
    let issuer = &view.config.issuer;
    let is_taken = issuer_url::member_addresses(view).any(|(_, url)| port(url) == port(issuer));
    let authority = format!("{}:{}", uri::host(issuer), unused_port(view, FIRST_BALANCER_PORT));
    (is_local(view) && is_taken).then(|| issuer.replacen(uri::authority(issuer), &authority, 1))
}

/// The lowest port from `first` on that neither a member nor the issuer URL has.
pub(super) fn unused_port(view: &View, first: u16) -> u16 {
    let urls = || issuer_url::member_addresses(view).map(|(_, url)| url).chain([view.config.issuer.as_str()]);
    (first..u16::MAX).find(|candidate| urls().all(|url| port(url).parse() != Ok(*candidate))).unwrap_or(first)
}

/// How to make this node reachable from other machines, if its address is a loopback address.
pub(crate) fn loopback_notice(view: &View, texts: &Texts) -> Option<SafeHtml<'static>> {
    let (address, port) = (&view.config.address, port(&view.config.address));
    let (listen, example) = (format!("0.0.0.0:{port}"), format!("https://192.0.2.7:{port}"));
    is_loopback(address).then(|| texts.cluster.only_here(address, listen, example).into_owned())
}

pub(crate) fn port(url: &str) -> &str {
    let explicit = uri::authority(url).strip_prefix(uri::host(url)).and_then(|rest| rest.strip_prefix(':'));
    explicit.unwrap_or(if url.starts_with("https://") { "443" } else { "80" })
}

fn dns_record(host: &str, node: &str) -> String {
    let node = without_brackets(uri::host(node));
    match node.parse() {
        Ok(IpAddr::V4(_)) => format!("{host}. 60 IN A {node}"),
        Ok(IpAddr::V6(_)) => format!("{host}. 60 IN AAAA {node}"),
        Err(_) => format!("{host}. 60 IN A <IP address of {node}>"),
    }
}

fn remote_haproxy(host: &str, issuer: &str, nodes: &[&str]) -> String {
    let options = format!(
        "send-proxy-v2 check-send-proxy check-ssl check-sni {host} verify required ca-file /etc/symbolon/ca.pem"
    );
    haproxy(&format!(":{}", port(issuer)), &options, nodes)
}

/// A trial needs no PROXY header, so the nodes' configuration stays as it is. The health check does not leave the
/// machine, and clients still verify the nodes' certificates. Debian keeps HAProxy outside a regular user's `PATH`.
fn local_haproxy(issuer: &str, nodes: &[&str]) -> String {
    let interface =
        if is_loopback(issuer) { uri::host(issuer).replace("localhost", "127.0.0.1") } else { String::new() };
    let config = haproxy(&format!("{interface}:{}", port(issuer)), "check-ssl verify none", nodes);
    format!(
        "cat > symbolon-haproxy.cfg <<'END'\n{config}\nEND\nPATH=\"$PATH:/usr/sbin\" haproxy -f symbolon-haproxy.cfg"
    )
}

fn haproxy(bind: &str, server_options: &str, nodes: &[&str]) -> String {
    let server = |(at, url): (usize, &&str)| format!("\n    server node{} {}:{}", at + 1, uri::host(url), port(url));
    let servers = String::from_iter(nodes.iter().enumerate().map(server));
    format!(
        "frontend id
    mode tcp
    bind {bind}
    timeout client 50s
    default_backend symbolon

backend symbolon
    mode tcp
    balance leastconn
    timeout connect 5s
    timeout server 50s
    option httpchk GET /readyz
    default-server check on-marked-down shutdown-sessions {server_options}{servers}"
    )
}
