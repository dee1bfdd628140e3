//! Generates the DNS records and the load balancer configuration that route the issuer URL to every node.

use std::net::IpAddr;

use symbolon_core::state::View;
use symbolon_core::uri;
use symbolon_server_base::formats::urls::{path_prefix, without_brackets};
use symbolon_server_http::admin::issuer_url;

const EXAMPLE_HOST: &str = "id.example.org";

pub(super) struct RoutingAdvice {
    /// The issuer's host, or an example if that host cannot be routed to several nodes.
    pub(super) host: String,
    pub(super) is_example: bool,
    pub(super) port: String,
    pub(super) records: String,
    /// The nodes' addresses, one per line.
    pub(super) backends: String,
    /// `None` if TCP passthrough cannot work, because a proxy must terminate TLS or strip a path.
    pub(super) haproxy: Option<String>,
}

impl RoutingAdvice {
    pub(super) fn new(view: &View) -> RoutingAdvice {
        let issuer = &view.config.issuer;
        let is_example = !issuer_url::has_real_host(issuer) || issuer_url::sole_issuer_node(view).is_some();
        let host = if is_example { EXAMPLE_HOST } else { uri::host(issuer) };
        // Peers choose their own addresses, which must not add lines to a configuration.
        let is_plain =
            |url: &&str| url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte));
        let mut addresses = Vec::from_iter(issuer_url::member_addresses(view).map(|(_, url)| url).filter(is_plain));
        addresses.sort_unstable();
        let uses_tls = addresses.iter().chain([&issuer.as_str()]).all(|url| url.starts_with("https://"));
        RoutingAdvice {
            host: host.to_owned(),
            is_example,
            port: port(issuer).to_owned(),
            records: Vec::from_iter(addresses.iter().map(|url| dns_record(host, url))).join("\n"),
            backends: addresses.join("\n"),
            haproxy: (uses_tls && path_prefix(issuer).is_empty()).then(|| haproxy(host, port(issuer), &addresses)),
        }
    }
}

fn port(url: &str) -> &str {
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

fn haproxy(host: &str, public_port: &str, nodes: &[&str]) -> String {
    let server = |(at, url): (usize, &&str)| format!("\n    server node{} {}:{}", at + 1, uri::host(url), port(url));
    let servers = String::from_iter(nodes.iter().enumerate().map(server));
    format!(
        "frontend id
    mode tcp
    bind :{public_port}
    timeout client 50s
    default_backend symbolon

backend symbolon
    mode tcp
    balance leastconn
    timeout connect 5s
    timeout server 50s
    option httpchk GET /readyz
    default-server send-proxy-v2 check on-marked-down shutdown-sessions check-send-proxy check-ssl \
         check-sni {host} verify required ca-file /etc/symbolon/ca.pem{servers}"
    )
}
