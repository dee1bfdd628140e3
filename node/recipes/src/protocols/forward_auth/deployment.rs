//! The validated values from which a proxy's configuration is written, and the patterns that all proxies share.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use sha2::{Digest, Sha256};
use symbolon_core::apps::forward_auth::{AMBIGUOUS_PATH_PARTS, SHARED_CHECK_PATH};
use symbolon_core::state::{ProxyOrigin, is_public_path};
use symbolon_core::uri;

use crate::protocols::ConnectedApp;

/// The upstream of an app that has no `upstream_url`.
pub(super) const DEFAULT_UPSTREAM: &str = "http://127.0.0.1:8080";
/// Where the proxy reads the certificate of the nodes' private CA.
pub(crate) const CA_FILE: &str = "/etc/symbolon/ca.pem";
/// The public CAs, on Debian, Ubuntu and Alpine.
pub(crate) const SYSTEM_CA_FILE: &str = "/etc/ssl/certs/ca-certificates.crt";

/// The fact with the name that selects each node's certificate from the cluster CA, if the node has one.
pub const SERVER_NAME_FACT: &str = "server_name";
/// The fact with a member's address that leads through a proxy, if there is one.
pub const PROXIED_NODE_FACT: &str = "proxied_node";
/// The fact that is present if an HTTP proxy may serve the issuer URL.
pub const PROXIED_ISSUER_FACT: &str = "proxied_issuer";

/// Matches a path that is never public. The pattern must be applied without regard to case, and is valid in both RE2
/// and PCRE.
pub(super) static AMBIGUOUS_PATH_PATTERN: LazyLock<String> = LazyLock::new(|| {
    format!(r"{}|[\x00-\x1f]", escape_regex(&AMBIGUOUS_PATH_PARTS.join("|")).replace('\\', r"\x5c"))
});
/// Matches the lowercase names of the headers that a complete configuration removes from a client's request.
pub(super) const RESERVED_HEADERS: &str = "^remote(?:[^a-z0-9]|(?:user|name|email|groups)$)";
/// Matches adjacent cookies of Symbolon in a `Cookie` header, with their separators. A request can have several,
/// because browsers share cookies between the ports of a host.
pub(super) const SITE_COOKIE_PATTERN: &str =
    "^(?:(?:__Host-)?symbolon_[^;]*;? *)+|(?:; *(?:__Host-)?symbolon_[^;]*)+";

/// An ID of up to this length can be its own label.
const MAX_LABEL_BYTES: usize = 32;

const INCOMPLETE: &str = "a proxy configuration requires an origin of the app and the address of a node";

/// What a proxy's configuration needs regardless of the app. No value has a character that needs quoting.
pub(super) struct ProxyCluster {
    /// The nodes, of which there is at least one. They all have the same scheme.
    pub(super) nodes: Vec<ProxyOrigin>,
    /// The issuer's origin.
    pub(super) issuer: ProxyOrigin,
    /// Whether an HTTP proxy may serve the issuer URL, so that a check must not use it.
    pub(super) is_issuer_proxied: bool,
    /// The server that a proxy requests and verifies in a handshake with any node.
    pub(super) tls_server: ProxyOrigin,
    pub(super) has_private_ca: bool,
    /// Whether browsers use `https`, although requests reach the proxy over plain HTTP.
    pub(super) is_behind_tunnel: bool,
}

impl ProxyCluster {
    /// Validates all values again, because the CLI receives them from a node.
    pub(super) fn new(connection: &ConnectedApp<'_>, is_behind_tunnel: bool) -> Result<ProxyCluster, String> {
        if let Some(address) = connection.facts.get(PROXIED_NODE_FACT) {
            return Err(format!(
                "the node address {address} leads through a proxy, where another server could answer the checks; on \
                 that node, run `symbolon node set-address URL` with the URL of its own port, and restart it"
            ));
        }

        let mut nodes = connection.nodes.iter().map(|node| parse_server(node)).collect::<Result<Vec<_>, _>>()?;
        if nodes.is_empty() {
            return Err(INCOMPLETE.to_owned());
        }
        // A proxy uses one scheme for a group of servers.
        if nodes.iter().any(|node| node.is_tls) {
            nodes.retain(|node| node.is_tls);
        }

        let scheme = connection.issuer.split(':').next().unwrap_or_default();
        let issuer = parse_server(&format!("{scheme}://{}", uri::authority(connection.issuer)))?;
        let tls_server = match connection.facts.get(SERVER_NAME_FACT) {
            Some(name) => parse_server(&format!("https://{name}"))?,
            None => issuer.clone(),
        };
        Ok(ProxyCluster {
            nodes,
            issuer,
            is_issuer_proxied: connection.facts.contains_key(PROXIED_ISSUER_FACT),
            tls_server,
            has_private_ca: connection.ca.is_some(),
            is_behind_tunnel,
        })
    }

    pub(super) fn nodes_use_tls(&self) -> bool {
        self.nodes.iter().all(|node| node.is_tls)
    }

    /// Whether the proxy reads [`CA_FILE`].
    pub(super) fn needs_ca_file(&self) -> bool {
        self.nodes_use_tls() && self.has_private_ca
    }

    /// The CA file that verifies the nodes, for proxies that have no default.
    pub(super) fn ca_file(&self) -> &'static str {
        if self.has_private_ca { CA_FILE } else { SYSTEM_CA_FILE }
    }

    /// How often a proxy tries to reach a node. Concurrent requests share the rotation, so one request may be sent to
    /// the same node twice.
    ///
    /// An attempt ends after two seconds, in which a node can wait for five lookups at its peers. The node keeps what it
    /// fetched, so a check that needs even more succeeds in a later attempt.
    pub(super) fn max_attempts(&self) -> String {
        (2 * self.nodes.len()).to_string()
    }

    /// The path of the endpoint `relay`, `subrequest` or `envoy` that selects the app by its host name.
    pub(super) fn shared_check_path(&self, kind: &str) -> String {
        format!("{SHARED_CHECK_PATH}/{kind}{}", self.scheme_suffix())
    }

    fn scheme_suffix(&self) -> &'static str {
        if self.is_behind_tunnel { "-https" } else { "" }
    }
}

/// An app, its sites and the nodes. No value has a character that needs quoting in a proxy's syntax.
pub(super) struct ProxyDeployment {
    /// Identifies the app in file names.
    pub(super) label: String,
    /// The prefix of the names in the configuration. It is unique to the app, so that apps can share a proxy.
    pub(super) name: String,
    /// The path of the app's check endpoints, without their last segment.
    pub(super) endpoint: String,
    pub(super) sites: Vec<ProxyOrigin>,
    pub(super) upstream: ProxyOrigin,
    pub(super) public_paths: Vec<String>,
    pub(super) cluster: ProxyCluster,
    /// Whether the app reads the scheme from `X-Scheme` instead of `X-Forwarded-Proto`.
    pub(super) reads_x_scheme: bool,
}

impl ProxyDeployment {
    /// Validates all values again, because the CLI receives them from a node.
    pub(super) fn new(connection: &ConnectedApp<'_>, cluster: ProxyCluster) -> Result<ProxyDeployment, String> {
        let ConnectedApp { id, client, .. } = *connection;
        if let Some(path) = client.public_paths.iter().find(|path| !is_public_path(path)) {
            return Err(unusable(path));
        }

        let sites = client.origins.iter().map(|site| ProxyOrigin::parse(site).ok_or_else(|| unusable(site)));
        let sites = sites.collect::<Result<Vec<_>, _>>()?;
        if sites.is_empty() {
            return Err(INCOMPLETE.to_owned());
        }
        if let Some(site) = sites.iter().find(|site| cluster.is_behind_tunnel && !site.is_tls) {
            let host = authority(site);
            return Err(format!("behind a tunnel, every origin must use https: change or remove http://{host}"));
        }

        let label = short_label(id);
        Ok(ProxyDeployment {
            name: format!("symbolon-{label}"),
            label,
            endpoint: format!("/forward-auth/{}", uri::encode(id)),
            sites,
            upstream: parse_server(client.upstream_url.as_deref().unwrap_or(DEFAULT_UPSTREAM))?,
            public_paths: client.public_paths.clone(),
            cluster,
            reads_x_scheme: reads_x_scheme(connection),
        })
    }

    /// The path of one of the app's check endpoints. Behind a tunnel, `kind` must accept a fixed scheme.
    pub(super) fn check_path(&self, kind: &str) -> String {
        format!("{}/{kind}{}", self.endpoint, self.cluster.scheme_suffix())
    }

    /// The origins at which the proxy receives the app's requests. A tunnel delivers them all to port 80.
    pub(super) fn listening_sites(&self) -> Vec<ProxyOrigin> {
        if !self.cluster.is_behind_tunnel {
            return self.sites.clone();
        }
        let hosts = BTreeSet::from_iter(self.sites.iter().map(|site| site.host.clone()));
        hosts.into_iter().map(|host| ProxyOrigin { is_tls: false, host, port: 80 }).collect()
    }

    /// A proxy's directive that sets `X-Scheme`, or nothing if the app does not need it.
    pub(super) fn x_scheme_directive<'a>(&self, directive: &'a str) -> &'a str {
        if self.reads_x_scheme { directive } else { "" }
    }

    /// The directive that replaces an app's `Referrer-Policy: no-referrer`, if the app has an `http` site. Browsers
    /// send such a site's own forms with `Origin: null` and without `Sec-Fetch-Site`, which the check must refuse.
    pub(super) fn referrer_directive(&self, directive: &str) -> String {
        if self.sites.iter().all(|site| site.is_tls) {
            return String::new();
        }
        format!("# Over http, no-referrer makes the forms of the app look cross-origin.\n{directive}")
    }

    /// Any site, for a format that has one scheme for all of them.
    pub(super) fn require_single_scheme(&self) -> Result<&ProxyOrigin, String> {
        let site = self.sites.first().filter(|first| self.sites.iter().all(|site| site.is_tls == first.is_tls));
        site.ok_or_else(|| {
            "this format requires that all origins of the app use the same scheme; add separate apps for http and \
             https"
                .to_owned()
        })
    }

    /// The listening sites, grouped by their scheme and port. No group is empty.
    pub(super) fn sites_by_listener(&self) -> Vec<Vec<ProxyOrigin>> {
        let mut sites = self.listening_sites();
        sites.sort_by_key(|site| (site.port, site.is_tls));
        sites.chunk_by(|one, other| (one.port, one.is_tls) == (other.port, other.is_tls)).map(<[_]>::to_vec).collect()
    }

    /// A pattern that matches a whole public path, without the query; `None` if the app has none. It must be combined
    /// with [`AMBIGUOUS_PATH_PATTERN`].
    pub(super) fn public_pattern(&self) -> Option<String> {
        let pattern =
            |path: &String| format!("{}{}", escape_regex(path), if path.ends_with('/') { "[^?]*" } else { "" });
        let patterns: Vec<String> = self.public_paths.iter().map(pattern).collect();
        (!patterns.is_empty()).then(|| format!("(?:{})", patterns.join("|")))
    }
}

/// Whether the app reads the scheme from `X-Scheme` instead of `X-Forwarded-Proto`.
pub(super) fn reads_x_scheme(connection: &ConnectedApp<'_>) -> bool {
    connection.recipe == Some("calibre-web")
}

fn parse_server(text: &str) -> Result<ProxyOrigin, String> {
    ProxyOrigin::parse(text).filter(|server| server.wildcard_domain().is_none()).ok_or_else(|| unusable(text))
}

fn unusable(value: &str) -> String {
    format!("{value:?} cannot be written into a proxy configuration")
}

/// The ID itself if it is short and plain. Any other ID is abbreviated, and stays unique through its hash. A label has
/// no dots, and an underscore only before a hash.
fn short_label(id: &str) -> String {
    let is_plain = |char: &char| char.is_ascii_lowercase() || char.is_ascii_digit() || *char == '-';
    let plain: String = id.chars().filter(is_plain).take(MAX_LABEL_BYTES).collect();
    if plain == id {
        return plain;
    }
    let hash = data_encoding::HEXLOWER.encode(&Sha256::digest(id.as_bytes())[..6]);
    format!("{plain}_{hash}")
}

/// A pattern that matches a validated path or DNS name.
pub(crate) fn escape_regex(text: &str) -> String {
    text.replace('.', "[.]")
}

/// A pattern that matches the hosts of a site.
pub(super) fn host_pattern(site: &ProxyOrigin) -> String {
    match site.wildcard_domain() {
        Some(domain) => format!("[^.]+[.]{}", escape_regex(domain)),
        None => escape_regex(&site.host.replace('[', r"\[")),
    }
}

/// The host and port, even if the port is the default.
pub(crate) fn host_and_port(origin: &ProxyOrigin) -> String {
    format!("{}:{}", origin.host, origin.port)
}

pub(crate) fn scheme(origin: &ProxyOrigin) -> &'static str {
    if origin.is_tls { "https" } else { "http" }
}

pub(crate) fn url(origin: &ProxyOrigin) -> String {
    format!("{}://{}", scheme(origin), host_and_port(origin))
}

/// The host and port as a browser sends them in `Host`.
pub(crate) fn authority(origin: &ProxyOrigin) -> String {
    uri::without_default_port(scheme(origin), &host_and_port(origin)).to_owned()
}

pub(crate) fn join_lines(lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().collect::<Vec<_>>().join("\n")
}

/// Replaces each `<<name>>` in a template. A placeholder on a line of its own stands for any number of lines, which
/// get its indentation.
pub(crate) fn fill_template(template: &str, values: &[(&str, &str)]) -> String {
    let values: Vec<(String, &str)> = values.iter().map(|(name, value)| (format!("<<{name}>>"), *value)).collect();
    let mut text = String::new();
    for line in template.lines() {
        match values.iter().find(|(placeholder, _)| placeholder == line.trim_start()) {
            Some((placeholder, block)) => {
                let indent = &line[..line.len() - placeholder.len()];
                text.extend(block.lines().flat_map(|line| [if line.is_empty() { "" } else { indent }, line, "\n"]));
            }
            None => {
                text += &values.iter().fold(line.to_owned(), |line, (name, value)| line.replace(name, value));
                text.push('\n');
            }
        }
    }
    text
}
