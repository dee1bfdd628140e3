//! The commands, proxy configurations and DNS records with which the failover page routes the issuer URL to every node.

use std::net::IpAddr;
use std::sync::Arc;

use symbolon_base::formats::urls::without_brackets;
use symbolon_core::state::View;
use symbolon_core::uri;
use symbolon_http::admin::issuer_url;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::node_name::name_or_id;
use symbolon_http::pages::PageContext;
use symbolon_http::pages::launch_url::is_loopback;
use symbolon_http::setup::deployment::Deployment;
use symbolon_recipes::failover::{Layout, Member, Proxy, ProxyOptions};

pub(crate) const EXAMPLE_HOST: &str = "id.example.org";
/// The lowest port that is proposed for a load balancer on the nodes' machine.
const FIRST_BALANCER_PORT: u16 = 9443;
const KEEPALIVED_DIR: &str = "/etc/keepalived/conf.d";
/// Includes the generated file once, and loads it without interrupting other VRRP instances.
const ENABLE_KEEPALIVED: &str = r"sudo grep -qsE '^\s*include.*conf\.d/(symbolon|\*)' /etc/keepalived/keepalived.conf ||
  printf '\ninclude conf.d/symbolon.conf\n' | sudo tee -a /etc/keepalived/keepalived.conf
sudo apt install keepalived curl nftables
sudo systemctl reload-or-restart keepalived";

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
    /// The commands that set up keepalived on one machine. Its file depends on that machine's interfaces.
    pub(super) keepalived: String,
    /// The configuration for TCP passthrough, or why that cannot work.
    pub(super) haproxy: Result<String, String>,
    /// The command that prints the configuration of a proxy that terminates TLS.
    pub(super) proxy_command: String,
    pub(super) drill_command: String,
    /// Whether all nodes share one machine, where only a load balancer can reach them all.
    pub(super) is_local: bool,
    /// The commands that start HAProxy on the machine of all nodes.
    pub(super) local_haproxy: Option<String>,
    /// See [`proposed_local_issuer`].
    pub(super) local_issuer: Option<String>,
}

impl RoutingAdvice {
    pub(super) fn new(app: &PageContext, view: &View) -> RoutingAdvice {
        let issuer = &view.config.issuer;
        let is_example = !issuer_url::has_real_host(issuer);
        let host = if is_example { EXAMPLE_HOST } else { uri::host(issuer) };
        // Peers choose their own addresses, which must not add lines to a configuration.
        let is_plain =
            |url: &&str| url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte));
        let mut addresses = Vec::from_iter(issuer_url::member_addresses(view).map(|(_, url)| url).filter(is_plain));
        addresses.sort_unstable();

        let is_local = is_local(view);
        let local_issuer = proposed_local_issuer(view);
        let trial = generate(app, view, local_issuer.as_ref().unwrap_or(issuer), Proxy::HaproxyTrial);

        RoutingAdvice {
            host: if is_local { uri::host(issuer) } else { host }.to_owned(),
            is_example,
            issuer_node: issuer_url::sole_issuer_node(view).map(|node| name_or_id(view, node)),
            port: port(issuer).to_owned(),
            records: Vec::from_iter(addresses.iter().map(|url| dns_record(host, url))).join("\n"),
            backends: addresses.join("\n"),
            keepalived: keepalived_commands(&app.branding.home),
            haproxy: generate(app, view, &issuer.replacen(uri::host(issuer), host, 1), Proxy::HaproxyPassthrough),
            proxy_command: app.branding.home.command(&["failover", "settings", "--as", "nginx"]),
            drill_command: command_on_any_member(&app.branding.home, &["check", "failover"]),
            local_haproxy: trial.ok().filter(|_| is_local).map(|config| trial_commands(&config)),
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

/// The generator's output for the current members, or its translated refusal.
fn generate(app: &PageContext, view: &View, issuer: &str, proxy: Proxy) -> Result<String, String> {
    let members = Vec::from_iter(issuer_url::member_addresses(view).map(|(node, address)| Member {
        name: name_or_id(view, node).to_string(),
        address: address.to_owned(),
        is_self: node == view.identity.node,
    }));

    let generated = Layout::new(issuer, &members).and_then(|layout| layout.proxy(proxy, &ProxyOptions::default()));
    generated.map(|file| file.text.trim_end().to_owned()).map_err(|problem| app.text.localize_sentence(&problem))
}

/// A container's ID differs between machines, so this names the Compose service instead.
fn command_on_any_member(deployment: &Deployment, arguments: &[&str]) -> String {
    match deployment {
        Deployment::Container(_) => Deployment::Container("symbolon".into()).command(arguments),
        _ => deployment.command(arguments),
    }
}

fn keepalived_commands(deployment: &Deployment) -> String {
    let generator = command_on_any_member(deployment, &["failover", "settings"]);
    let flags = "--as keepalived --floating-address 192.0.2.10";
    let sudo = if matches!(deployment, Deployment::Elsewhere(_)) { "sudo " } else { "" };
    let generate = match deployment {
        // A container can neither see the host's interfaces, nor write the host's files.
        Deployment::Container(_) | Deployment::Pod(..) => format!(
            "{generator} \\\n  {flags}/24 --interface eth0 > symbolon.conf &&\n  \
             sudo install -D -m 644 -t {KEEPALIVED_DIR} symbolon.conf"
        ),
        Deployment::Machine | Deployment::Elsewhere(_) => {
            format!("{sudo}{generator} \\\n  {flags} \\\n  --output-dir {KEEPALIVED_DIR}")
        }
    };
    format!("{generate}\n{ENABLE_KEEPALIVED}")
}

/// Debian keeps HAProxy outside a regular user's `PATH`.
fn trial_commands(config: &str) -> String {
    format!(
        "cat > symbolon-haproxy.cfg <<'END'\n{config}\nEND\nPATH=\"$PATH:/usr/sbin\" haproxy -f symbolon-haproxy.cfg"
    )
}
