//! Generates the issuer's configuration for HAProxy, nginx, Caddy and Traefik.
//!
//! Each proxy opens a new connection for every request. A failed connection attempt can be repeated at another node
//! for any method, whereas a POST that was sent on a pooled connection may already have used a single-use code.

use std::collections::BTreeSet;

use symbolon_base::pki::tls::CLUSTER_SERVER_NAME;
use symbolon_core::fault::Message;

use super::{Generated, Layout, Node, is_loopback, is_plain};
use crate::protocols::forward_auth::deployment::{
    CA_FILE, SYSTEM_CA_FILE, authority, escape_regex, fill_template, host_and_port, join_lines, scheme, url,
};

const HAPROXY: &str = include_str!("../../data/failover/haproxy.cfg");
const NGINX: &str = include_str!("../../data/failover/nginx.conf");
const CADDY: &str = include_str!("../../data/failover/caddy.Caddyfile");
const TRAEFIK: &str = include_str!("../../data/failover/traefik.yml");

const HAPROXY_HTTP_BACKEND: &str = "\
timeout server 30s
# A request on a pooled connection to a dead machine could not be retried.
option http-server-close
# End the requests in progress on a machine that has lost power.
option srvtcpka
srvtcpka-idle 1s
srvtcpka-intvl 1s
srvtcpka-cnt 4";

/// Backup servers would not do in TCP mode: their connections would stay open after another node became ready.
const HAPROXY_TCP_FRONTEND: &str = "\
# In a rolling restart, wait for the check of the node that has just returned.
tcp-request inspect-delay 2s
tcp-request content accept if { nbsrv(symbolon) gt 0 } || WAIT_END";

const HAPROXY_BACKUPS: &str = "\
# In a rolling restart, a node may drain before the previous one has passed a check.
option allbackups
<<servers>>";

const NGINX_NODE_TLS: &str = "
# nginx before 1.23.4 does not enable TLS 1.3 by default.
proxy_ssl_protocols TLSv1.3;
proxy_ssl_trusted_certificate <<ca_file>>;
proxy_ssl_verify on;
proxy_ssl_verify_depth 3;
proxy_ssl_name <<host>>;
proxy_ssl_server_name on;";

/// Unlike `rewrite`, this leaves the rest of the path encoded as it was sent.
const NGINX_STRIP_PREFIX: &str = "\
map $request_uri $symbolon_uri {
    ~^<<prefix>>/?(?<symbolon_rest>.*) /$symbolon_rest;
    default $request_uri;
}

";

/// A service that prefers the ready nodes of one group.
const TRAEFIK_SERVICE: &str = "\
<<name>>:
  failover: {service: <<group>>, fallback: <<fallback>>}
<<group>>:
  loadBalancer:
    serversTransport: symbolon
    healthCheck: {path: /readyz, interval: 1s, timeout: 900ms}
    servers:
      <<servers>>";

/// A load balancer and its mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proxy {
    Haproxy,
    /// Forwards TCP connections with a PROXY header.
    HaproxyPassthrough,
    /// Forwards TCP connections on the machine of all nodes. It needs no files, and no change to the nodes.
    HaproxyTrial,
    Nginx,
    Caddy,
    Traefik,
}

/// How a proxy verifies the nodes' certificates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NodeTrust {
    /// It requests the certificate from the cluster CA, which a change of the public certificate does not affect.
    #[default]
    ClusterCa,
    /// It requests the issuer's certificate, which the operator's own CA signed.
    OwnCa,
    /// It requests the issuer's certificate, and uses the system's CAs by default.
    PublicCas,
}

/// Where a proxy runs, and its certificates. Paths refer to the proxy's machine.
#[derive(Clone, Debug, Default)]
pub struct ProxyOptions {
    /// Whether the proxy shares a machine with the member that has `is_self`, and prefers it.
    pub is_local: bool,
    pub certificate: Option<String>,
    pub key: Option<String>,
    pub ca_file: Option<String>,
    pub trust: NodeTrust,
    /// Whether Caddy obtains the certificate.
    pub uses_acme: bool,
    /// The resolver with which Traefik obtains the certificate.
    pub resolver: Option<String>,
    /// Traefik's entry point. Defaults to the issuer's scheme.
    pub entry_point: Option<String>,
}

impl ProxyOptions {
    /// The file with which the proxy verifies the nodes.
    pub fn ca_file(&self) -> &str {
        self.ca_file.as_deref().unwrap_or(if self.trust == NodeTrust::PublicCas { SYSTEM_CA_FILE } else { CA_FILE })
    }

    fn certificate(&self) -> &str {
        self.certificate.as_deref().unwrap_or("/etc/ssl/id.pem")
    }

    fn key(&self) -> &str {
        self.key.as_deref().unwrap_or("/etc/ssl/id.key")
    }

    fn check(&self) -> Result<(), String> {
        for path in [&self.certificate, &self.key, &self.ca_file].into_iter().flatten() {
            if !path.starts_with('/') || !is_plain(path, "/-._+@") {
                return Err(format!("the path {path:?} must be absolute, with only letters, digits and /-._+@"));
            }
        }
        match [&self.resolver, &self.entry_point].into_iter().flatten().find(|name| !is_plain(name, "-_")) {
            Some(name) => Err(format!("the name {name:?} must have only letters, digits, hyphens and underscores")),
            None => Ok(()),
        }
    }
}

impl Layout {
    /// Returns a proxy's configuration. Errors that only the CLI's options can cause have no translation.
    pub fn proxy(&self, proxy: Proxy, options: &ProxyOptions) -> Result<Generated, Message> {
        options.check()?;
        if matches!(proxy, Proxy::HaproxyPassthrough | Proxy::HaproxyTrial) {
            self.check_direct_access()?;
        }
        if proxy == Proxy::Nginx && self.nodes_use_tls() && self.server_name(options).is_none() {
            return Err(Message::new(
                "failover_nginx_requires_name",
                "nginx cannot verify a certificate for an IP address: use a DNS name in cluster.issuer, or another \
                 proxy",
                &[],
            ));
        }

        let mut layout = self.clone();
        if options.is_local {
            layout.nodes.sort_by_key(|node| !node.is_self);
            layout.check_local(proxy)?;
        }

        let (path, text) = match proxy {
            Proxy::Nginx => ("/etc/nginx/conf.d/symbolon.conf", layout.nginx(options)),
            Proxy::Caddy => ("/etc/caddy/symbolon.caddy", layout.caddy(options)),
            Proxy::Traefik => ("/etc/traefik/dynamic/symbolon.yml", layout.traefik(options)),
            Proxy::Haproxy | Proxy::HaproxyPassthrough | Proxy::HaproxyTrial => {
                ("/etc/haproxy/symbolon.cfg", layout.haproxy(proxy, options))
            }
        };
        Ok(Generated { path, text })
    }

    fn check_local(&self, proxy: Proxy) -> Result<(), String> {
        if proxy == Proxy::HaproxyPassthrough {
            return Err("--passthrough cannot work with --local, because peers would require a PROXY header from \
                        this machine's node too: let HAProxy terminate TLS, or use keepalived without a proxy"
                .to_owned());
        }
        let own = self.nodes.iter().find(|node| node.is_self);
        self.check_port_is_free(own.ok_or("--local requires a member: run this on its machine, without --url")?)
    }

    /// The name that a proxy requests from the nodes. `None` for an IP address, which SNI cannot contain.
    fn server_name(&self, options: &ProxyOptions) -> Option<&str> {
        match options.trust {
            NodeTrust::ClusterCa => Some(CLUSTER_SERVER_NAME),
            NodeTrust::OwnCa | NodeTrust::PublicCas => self.issuer.ip().is_none().then_some(&*self.issuer.host),
        }
    }

    /// The name or IP address that the nodes' certificates must cover.
    fn verified_host(&self, options: &ProxyOptions) -> &str {
        self.server_name(options).unwrap_or(self.issuer.bare_host())
    }

    /// A proxy that listens on IPv6 fails to start on a machine without it, so it does so only if the cluster does.
    fn uses_ipv6(&self) -> bool {
        self.origins().chain([&self.issuer]).any(|origin| origin.ip().is_some_and(|ip| ip.is_ipv6()))
    }

    fn haproxy(&self, proxy: Proxy, options: &ProxyOptions) -> String {
        let is_http = proxy == Proxy::Haproxy;
        let port = self.issuer.port;
        let certificate = options.certificate.as_deref().unwrap_or("/etc/ssl/id-and-key.pem");
        let tls = only_if(is_http && self.issuer.is_tls, format!(" ssl crt {certificate} alpn h2,http/1.1"));
        let bind = match self.issuer.ip() {
            Some(ip) if ip.is_loopback() => format!("bind {}{tls}", host_and_port(&self.issuer)),
            None if is_loopback(&self.issuer) => format!("bind 127.0.0.1:{port}{tls}"),
            _ if self.uses_ipv6() => format!("bind :::{port} v4v6{tls}"),
            _ => format!("bind :{port}{tls}"),
        };
        let strip = format!("http-request replace-path ^{}/?(.*) /\\1", escape_regex(&self.prefix));
        let frontend = format!("option forwardfor\n{}", only_if(!self.prefix.is_empty(), strip));

        // Members' names make HAProxy's log readable, but it requires them to be plain and unique.
        let names = self.nodes.iter().map(|node| &node.name).filter(|name| is_plain(name, "-._"));
        let has_usable_names = BTreeSet::from_iter(names).len() == self.nodes.len();
        let servers = |suffix: &str, flags: &str| {
            join_lines(self.nodes.iter().zip(1..).map(|(node, number)| {
                let name = if has_usable_names { node.name.clone() } else { format!("node{number}") };
                format!("server {name}{suffix} {}{flags}", host_and_port(&node.origin))
            }))
        };
        let backups = fill_template(HAPROXY_BACKUPS, &[("servers", &servers(":any", " backup no-check"))]);

        fill_template(
            HAPROXY,
            &[
                ("global", only_if(is_http, "global\n    tune.bufsize 32768\n\n")),
                ("mode", if is_http { "http" } else { "tcp" }),
                ("bind", &bind),
                ("frontend", if is_http { &frontend } else { HAPROXY_TCP_FRONTEND }),
                ("balance", if options.is_local { "first" } else { "leastconn" }),
                ("backend", if is_http { HAPROXY_HTTP_BACKEND } else { "timeout server 50s" }),
                ("server_options", &self.haproxy_server_options(proxy, options)),
                ("servers", &servers("", "")),
                ("backups", &only_if(is_http, backups)),
            ],
        )
    }

    fn haproxy_server_options(&self, proxy: Proxy, options: &ProxyOptions) -> String {
        let host = self.verified_host(options);
        let has_name = self.server_name(options).is_some();
        let check_sni = only_if(has_name, format!("check-sni {host} "));
        let verify = format!("{check_sni}verify required ca-file {}", options.ca_file());

        let (connections, tls) = match proxy {
            Proxy::HaproxyPassthrough => {
                ("on-marked-down shutdown-sessions send-proxy-v2 check-send-proxy", format!("check-ssl {verify}"))
            }
            // The health check does not leave the machine, and clients still verify the nodes' certificates.
            Proxy::HaproxyTrial => ("on-marked-down shutdown-sessions", "check-ssl verify none".to_owned()),
            _ => ("", format!("ssl {}{verify}", only_if(has_name, format!("sni str({host}) ")))),
        };
        let lines = [connections, only_if(self.nodes_use_tls(), tls.as_str())];
        join_lines(lines.iter().filter(|line| !line.is_empty()).map(|line| format!("default-server {line}")))
    }

    fn nginx(&self, options: &ProxyOptions) -> String {
        let servers = |nodes: &[Node], flags: &str| {
            join_lines(nodes.iter().map(|node| format!("server {}{flags};", host_and_port(&node.origin))))
        };
        // nginx skips a failed server for ten seconds, which in a rolling restart can apply to all of them.
        let (preferred, backups) = match options.is_local {
            true => (servers(&self.nodes[..1], " max_fails=0"), &self.nodes[1..]),
            false => (servers(&self.nodes, ""), &self.nodes[..]),
        };

        let port = format!("{}{}", self.issuer.port, only_if(self.issuer.is_tls, " ssl"));
        let listen = format!("listen {port};\n{}", only_if(self.uses_ipv6(), format!("listen [::]:{port};")));
        let certificate =
            format!("ssl_certificate {};\nssl_certificate_key {};", options.certificate(), options.key());
        let node_tls =
            fill_template(NGINX_NODE_TLS, &[("ca_file", options.ca_file()), ("host", self.verified_host(options))]);
        let map = fill_template(NGINX_STRIP_PREFIX, &[("prefix", &escape_regex(&self.prefix))]);

        fill_template(
            NGINX,
            &[
                ("map", &only_if(!self.prefix.is_empty(), map)),
                ("uri", only_if(!self.prefix.is_empty(), "$symbolon_uri")),
                ("servers", &join_lines([preferred, servers(backups, " backup max_fails=0")])),
                ("retry_servers", &servers(&self.nodes, " max_fails=0")),
                ("listen", &listen),
                ("host", &self.issuer.host),
                ("certificate", &only_if(self.issuer.is_tls, certificate)),
                ("node_tls", &only_if(self.nodes_use_tls(), node_tls)),
                ("scheme", scheme(&self.nodes[0].origin)),
            ],
        )
    }

    fn caddy(&self, options: &ProxyOptions) -> String {
        let certificate = format!("tls {} {}", options.certificate(), options.key());
        let host = self.verified_host(options);
        let node_tls = format!("tls_timeout 2s\ntls_server_name {host}\ntls_trust_pool file {}", options.ca_file());

        fill_template(
            CADDY,
            &[
                ("site", &format!("{}{}", only_if(!self.issuer.is_tls, "http://"), authority(&self.issuer))),
                ("certificate", &only_if(self.issuer.is_tls && !options.uses_acme, certificate)),
                ("strip", &only_if(!self.prefix.is_empty(), format!("uri strip_prefix {}", self.prefix))),
                ("servers", &Vec::from_iter(self.origins().map(url)).join(" ")),
                ("policy", if options.is_local { "first" } else { "round_robin" }),
                ("node_tls", &only_if(self.nodes_use_tls(), node_tls)),
            ],
        )
    }

    fn traefik(&self, options: &ProxyOptions) -> String {
        let services = if options.is_local {
            let own = traefik_service("symbolon", "symbolon-local", &self.nodes[..1], "symbolon-fallback");
            own + &traefik_service("symbolon-fallback", "symbolon-peers", &self.nodes[1..], "symbolon-any")
        } else {
            traefik_service("symbolon", "symbolon-ready", &self.nodes, "symbolon-any")
        };

        let certificate = format!(
            "tls:\n  certificates:\n    - certFile: {}\n      keyFile: {}",
            options.certificate(),
            options.key()
        );
        let resolver = options.resolver.as_ref().map(|name| format!("certResolver: \"{name}\""));
        let host = self.issuer.bare_host();
        let node_tls = format!("serverName: \"{}\"\nrootCAs: [{}]", self.verified_host(options), options.ca_file());
        let strip = format!("symbolon-strip:\n  stripPrefix: {{prefixes: [{}]}}", self.prefix);
        let has_prefix = !self.prefix.is_empty();

        fill_template(
            TRAEFIK,
            &[
                ("certificate", &only_if(self.issuer.is_tls && resolver.is_none(), certificate)),
                ("entry_point", options.entry_point.as_deref().unwrap_or(scheme(&self.issuer))),
                ("host", host),
                ("middlewares", if has_prefix { "symbolon-strip, symbolon-retry" } else { "symbolon-retry" }),
                ("tls", &only_if(self.issuer.is_tls, format!("tls: {{{}}}", resolver.unwrap_or_default()))),
                ("strip", &only_if(has_prefix, strip)),
                ("services", &services),
                ("servers", &traefik_servers(&self.nodes)),
                ("node_tls", &only_if(self.nodes_use_tls(), node_tls)),
            ],
        )
    }
}

fn traefik_service(name: &str, group: &str, nodes: &[Node], fallback: &str) -> String {
    let servers = traefik_servers(nodes);
    fill_template(TRAEFIK_SERVICE, &[("name", name), ("group", group), ("fallback", fallback), ("servers", &servers)])
}

fn traefik_servers(nodes: &[Node]) -> String {
    join_lines(nodes.iter().map(|node| format!("- url: {}", url(&node.origin))))
}

/// The text, or an empty one, which removes its placeholder's line from a template.
fn only_if<T: Default>(condition: bool, text: T) -> T {
    if condition { text } else { T::default() }
}
